"""Adds the packages of a project's roles/requirements.txt to those that hosts get."""

from __future__ import annotations

import shutil
from contextlib import chdir
from pathlib import Path

from primetime.artifacts import bundle
from primetime.core.build_once import build_once
from primetime.core.paths import project
from primetime.rolespec.project_packages import FILE, ensure, is_listed


def added_to(own: Path, scratch: Path, python: str, architecture: str) -> Path:
    """A folder with primetime's `own` unpacked wheels for hosts, and these packages in this machine's versions."""
    if not is_listed():
        return own
    folder, merged = ensure(), scratch / f"packages-{architecture}"

    def build(making: Path) -> Path:
        lines = [f"-f {(folder / 'wheels').as_uri()}", f"-c {(folder / 'versions.txt').as_uri()}"]
        (making / "hosts.txt").write_text("\n".join([*lines, f"-r {(project() / FILE).as_uri()}"]))
        with chdir(project()):  # the base of relative paths in the list
            bundle.install_wheels(making / "site", making / "hosts.txt", python, False, architecture=architecture)
        return making / "site"

    site = build_once(folder / f"hosts-{python}-{architecture}", build)
    taken = {path.name.partition("-")[0].lower() for path in own.iterdir()}
    left_out = [path.name for path in site.iterdir() if path.name.partition("-")[0].lower() in taken]
    shutil.copytree(site, merged, ignore=lambda parent, _: left_out if Path(parent) == site else [])
    shutil.copytree(own, merged, dirs_exist_ok=True)
    return merged
