"""The Python packages that a project's roles import, from its roles/requirements.txt.

They are installed into the cache, and come after primetime's own packages: every role gets primetime's pyinfra.
"""

from __future__ import annotations

import hashlib
import re
import shutil
import sys
import sysconfig
from pathlib import Path

from primetime.artifacts import bundle
from primetime.artifacts.pip import run_pip
from primetime.core import project_modules
from primetime.core.build_once import build_once
from primetime.core.paths import REPO, cache, project

FILE = "roles/requirements.txt"
OWN_LOCK = REPO / "requirements" / "run.lock"
_INCLUDED = re.compile(r"(?m)^\s*(?:-[rc]|--requirement|--constraint)[\s=]*(\S+)")


def activate() -> None:
    """Make them and the project's modules importable. Installs them at first use; PrimetimeError if pip fails."""
    is_bundled = project() == REPO / "project"  # an instance on EC2 has them with primetime's own
    if _is_listed() and not is_bundled and (site := str(_ensure() / "site")) not in sys.path:
        own = str(project())  # its files must not hide a package
        sys.path.insert(len(sys.path) - (sys.path[-1] == own), site)
    project_modules.make_importable()


def folders() -> list[str]:
    """The entries of PYTHONPATH with which another process finds them."""
    return [str(_ensure() / "site")] if _is_listed() else []


def added_to(own: Path, scratch: Path, python: str, architecture: str) -> Path:
    """A folder with primetime's `own` unpacked wheels for hosts, and these packages in this machine's versions."""
    if not _is_listed():
        return own
    folder, merged = _ensure(), scratch / f"packages-{architecture}"

    def build(making: Path) -> Path:
        lines = [f"-f {(folder / 'wheels').as_uri()}", f"-c {(folder / 'versions.txt').as_uri()}"]
        (making / "hosts.txt").write_text("\n".join([*lines, f"-r {(project() / FILE).as_uri()}"]))
        bundle.install_wheels(making / "site", making / "hosts.txt", python, False, architecture=architecture)
        return making / "site"

    site = build_once(folder / f"hosts-{python}-{architecture}", build)
    taken = {path.name.partition("-")[0].lower() for path in own.iterdir()}
    left_out = [path.name for path in site.iterdir() if path.name.partition("-")[0].lower() in taken]
    shutil.copytree(site, merged, ignore=lambda parent, _: left_out if Path(parent) == site else [])
    shutil.copytree(own, merged, dirs_exist_ok=True)
    return merged


def _is_listed() -> bool:
    file = project() / FILE
    return file.is_file() and bool(re.search(r"(?m)^\s*[^#\s]", file.read_text("utf-8-sig", "replace")))


def _content(file: Path) -> bytes:
    """A file of requirements, and those that it includes with -r or -c."""
    files = [file.resolve()]
    for including in files:
        names = _INCLUDED.findall(including.read_text("utf-8-sig", "replace"))
        files += [
            path for name in names if (path := (including.parent / name).resolve()).is_file() and path not in files
        ]
    return b"".join(path.read_bytes() for path in files)


def _ensure() -> Path:
    """The folder with their wheels, their versions, and `site`, where they are unpacked for this machine."""
    file, own = project() / FILE, OWN_LOCK.read_text()
    digest = hashlib.sha256(f"{sysconfig.get_config_var('SOABI')} {own}".encode() + _content(file)).hexdigest()[:12]

    def build(scratch: Path) -> Path:
        made = scratch / "made"
        run_pip(["wheel", "--wheel-dir", str(made / "wheels")], file, scratch)  # also of those published as source
        names = {name.replace("-", "_") for name in re.findall(r"(?m)^([\w-]+)==", own)}
        wheels = [path for path in sorted(made.glob("wheels/*")) if path.name.partition("-")[0].lower() not in names]
        (made / "versions.txt").write_text("".join("==".join(path.name.split("-")[:2]) + "\n" for path in wheels))
        options = ["--no-deps", "--no-index", "--find-links", str(made / "wheels"), "--target", str(made / "site")]
        run_pip(["install", *options], made / "versions.txt", scratch)
        return made

    return build_once(cache() / "role-packages" / digest, build)
