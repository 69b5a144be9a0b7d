"""Finds the places that paths lead to, such as /usr/bin/env for /bin/env, and /home/ada/.ssh for ~ada/.ssh.

Its text is sent to the host, so it imports only the standard library of Python 3.10.
"""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple, TypedDict

MAX_LINKS = 40  # as in Linux


class Place(NamedTuple):
    """`name` is the entry of a folder that a path names. If that is a link, `content` is the place that it leads to."""

    name: str
    content: str
    is_folder: bool


class Located(TypedDict):
    """The places of paths `now`, and with the links as `declared`. `backups` are relative to their folder."""

    now: dict[str, Place]
    declared: dict[str, Place]
    backups: list[str]
    empty_folders: list[str]  # in the places of declared links


def locate(paths: Sequence[str], links: Sequence[Sequence[str]], own_links: Mapping[str, str], backups: str) -> Located:
    """`links` are the declared (path, target). `own_links` have their recorded targets, and go unless declared."""
    copies = list_files(backups)
    targets = {resolve(path).name: "" for path, target in own_links.items() if read_link(path) == target}
    for path, target in links:
        targets[resolve(path, targets).name] = target
    return {
        "now": {path: resolve(path) for path in (*paths, *copies)},
        "declared": {path: resolve(path, targets) for path in paths},
        "backups": copies,
        "empty_folders": [place for place, target in targets.items() if target and _is_empty_folder(place)],
    }


def resolve(path: str, targets: Mapping[str, str] | None = None) -> Place:
    """`targets` overrides the links of the host, and is empty where there will be none."""
    expanded = os.path.expanduser(path)  # noqa: PTH111 (pathlib raises for an unknown user)
    if expanded.startswith("~"):
        return Place(path, path, is_folder=False)
    absolute = Path(expanded).absolute()
    overrides = targets or {}
    name = _follow(absolute.parent, overrides) / absolute.name
    content = _follow(name, overrides)
    is_behind_link = any(overrides.get(str(each)) == "" for each in (content, *content.parents))
    return Place(str(name), str(content), content.is_dir() and not is_behind_link)


def list_files(top: str) -> list[str]:
    """The files and links in a folder, with paths as if it were the root."""
    paths = []
    for folder, folders, files in os.walk(top):
        links = [name for name in folders if Path(folder, name).is_symlink()]
        paths += [f"{folder}/{name}".removeprefix(top) for name in (*files, *links)]
    return paths


def read_link(path: str) -> str:
    return str(Path(path).readlink()) if os.path.islink(path) else ""  # noqa: PTH114 (it raises no error)


def _is_empty_folder(path: str) -> bool:
    is_folder = not read_link(path) and resolve(path).name == path and Path(path).is_dir()
    return is_folder and all(each.is_dir() and not each.is_symlink() for each in Path(path).rglob("*"))


def _follow(path: Path, targets: Mapping[str, str]) -> Path:
    reached = Path("/")
    ahead = list(path.parts)
    followed = 0
    while ahead:
        part = ahead.pop(0)
        if part.startswith("/") or part == "..":
            reached = reached.parent if part == ".." else Path("/")
            continue
        target = _target_of(reached / part, targets)
        if target and followed < MAX_LINKS:
            ahead[:0] = Path(target).parts
            followed += 1
        else:
            reached /= part
    return reached


def _target_of(path: Path, targets: Mapping[str, str]) -> str:
    if str(path) in targets:
        return targets[str(path)]
    is_in_new_folder = any(targets.get(str(parent)) == "" for parent in path.parents)
    return "" if is_in_new_folder else read_link(str(path))
