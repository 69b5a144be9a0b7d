"""Keeps the files that a role without services overwrites, such as /etc/motd, and puts them back at its removal."""

from __future__ import annotations

import posixpath
import shlex
from collections.abc import Callable, Collection

FOLDER = "/var/lib/primetime-replaced"  # has each file under its full path


def backup_commands(paths: Collection[str], query: Callable[[str], str]) -> tuple[str, ...]:
    """Commands that copy the existing files among `paths` that have no copy yet."""
    if not paths:
        return ()
    without_copy = sorted(set(paths) - set(_backed_up_paths(query)))
    if not without_copy:
        return ()
    files = query(f"find {shlex.join(without_copy)} -maxdepth 0 ! -type d || true")  # `dest` may be a folder
    return tuple(map(_copy_command, files.splitlines()))


def _copy_command(path: str) -> str:
    copy = FOLDER + path
    return (
        f"mkdir -p -m 700 {FOLDER} {shlex.quote(posixpath.dirname(copy))} && "
        f"cp -aT {shlex.quote(path)} {FOLDER}/.new && mv -T {FOLDER}/.new {shlex.quote(copy)}"
    )


def restore_commands(needed: Collection[str], query: Callable[[str], str]) -> tuple[str, ...]:
    """Commands that put back the files that no role declares any more."""
    moves = [shlex.join(["mv", "-T", FOLDER + path, path]) for path in _backed_up_paths(query) if path not in needed]
    return (*moves, f"find {FOLDER} -type d -empty -delete") if moves else ()


def _backed_up_paths(query: Callable[[str], str]) -> list[str]:
    lines = query(f"find {FOLDER} ! -type d ! -path {FOLDER}/.new 2>/dev/null || true").splitlines()
    return sorted(line.removeprefix(FOLDER) for line in lines if line.startswith(FOLDER))
