"""Separates the files that a role has copied into a folder from those that others have put there since."""

from __future__ import annotations

import hashlib
import os
import shlex
import tarfile
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from fnmatch import fnmatch
from pathlib import Path, PurePosixPath
from typing import Any


def copied_names(function: str, arguments: Mapping[str, Any], locate: Callable[[str], Path]) -> list[str]:
    """The names that an operation creates in its folder, or none if they are unknown. Folders end with a slash.

    `function` is the operation's full name, and `locate` finds a file of its role on this machine.
    """
    if function == "pyinfra.operations.files.sync":
        return list(_synced_names(locate(str(arguments["src"])), arguments))
    if function == "primetime.converge.operations.unpack_tar":
        with suppress(OSError, tarfile.TarError), tarfile.open(locate(str(arguments["tar"]))) as tar:
            return _unpacked_names(tar)
    return []


def _unpacked_names(tar: tarfile.TarFile) -> list[str]:
    is_folder = {PurePosixPath(member.name.lstrip("/")): member.isdir() for member in tar}
    is_folder |= {parent: True for path in is_folder for parent in path.parents}
    inside = [path for path in is_folder if path.parts and ".." not in path.parts]
    return [f"{path}/" if is_folder[path] else str(path) for path in inside]


def read_digests(tar: Path) -> dict[str, str]:
    """The SHA-256 of each file in a tar, by its name."""
    digests = {}
    with tarfile.open(tar) as archive:
        for member in archive:
            if not member.issym() and (file := archive.extractfile(member)):
                digests[str(PurePosixPath(member.name.lstrip("/")))] = hashlib.sha256(file.read()).hexdigest()
    return digests


def _synced_names(source: Path, arguments: Mapping[str, Any]) -> Iterator[str]:
    def is_excluded(path: Path, option: str) -> bool:
        patterns = arguments.get(option) or ()
        if isinstance(patterns, str):
            patterns = [patterns]
        return any(fnmatch(str(path), pattern) for pattern in patterns)

    for parent, folders, files in os.walk(source):
        relative = Path(parent).relative_to(source)
        folders[:] = [name for name in folders if not is_excluded(relative / name, "exclude_dir")]
        for name in folders:
            ending = "" if Path(parent, name).is_symlink() else "/"
            yield f"{relative / name}{ending}"
        for name in files:
            if not is_excluded(Path(parent, name), "exclude"):
                yield str(relative / name)


def existing(paths: Sequence[str], query: Callable[[str], str]) -> list[str]:
    """The paths among these that the host has."""
    if not paths:
        return []
    return query(f"ls -d {shlex.join(paths)} 2>/dev/null || true").splitlines()
