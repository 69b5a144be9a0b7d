"""Keeps the files that a role without services overwrites, such as /etc/motd, and puts them back at its removal."""

from __future__ import annotations

import posixpath
import shlex
from collections.abc import Callable, Collection

FOLDER = "/var/lib/primetime-replaced"  # has each file under its full path


def backup_commands(paths: Collection[str], ask: Callable[[str], str]) -> tuple[str, ...]:
    """Commands that copy those of these existing files that have no copy yet."""
    new = sorted({*paths} - {*_backed_up_paths(ask)}) if paths else []
    files = ask(f"find {shlex.join(new)} -maxdepth 0 ! -type d || true") if new else ""  # `dest` may be a folder
    return tuple(
        f"mkdir -p -m 700 {FOLDER} {shlex.quote(posixpath.dirname(FOLDER + path))} && "
        f"cp -aT {shlex.quote(path)} {FOLDER}/.new && mv -T {FOLDER}/.new {shlex.quote(FOLDER + path)}"
        for path in files.splitlines()
    )


def restore_commands(needed: Collection[str], ask: Callable[[str], str]) -> tuple[str, ...]:
    """Commands that put back the files that no role declares any more."""
    moves = [shlex.join(["mv", "-T", FOLDER + path, path]) for path in _backed_up_paths(ask) if path not in needed]
    return (*moves, f"find {FOLDER} -type d -empty -delete") if moves else ()


def _backed_up_paths(ask: Callable[[str], str]) -> list[str]:
    lines = ask(f"find {FOLDER} ! -type d ! -path {FOLDER}/.new 2>/dev/null || true").splitlines()
    return sorted(line.removeprefix(FOLDER) for line in lines if line.startswith(FOLDER))
