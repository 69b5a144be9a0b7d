# Managed by primetime (roles/logs); edits are lost
# ruff: noqa: PTH118  (pathlib would be slow in each scan)
"""Declarations of log files, and the names that belong to them. Nothing here reads a file."""

from __future__ import annotations

import os
import re
import time
import warnings
from collections.abc import Collection, Iterable
from fnmatch import fnmatchcase

_WILDCARD = re.compile(r"[*?]|\[[^]]*\]?")
_NUMBERED = re.compile(r"(.+?)([._-]\d[\d._T-]*)(\.[a-z]+)?")  # .1, -20270306 or .2027-03-06, and an extension
_DATE = re.compile(r"[._-]20\d\d[-_.]?\d\d[-_.]?\d\d")
_UNREADABLE = (".bz2", ".lz4", ".xz", ".zip", ".zst")


def has_wildcard(pattern: str) -> bool:
    return bool(_WILDCARD.search(pattern))


def matches(name: str, pattern: str) -> bool:
    """As in a shell, a wildcard does not match a leading dot."""
    if name.startswith(".") and not pattern.startswith("."):
        return False
    return fnmatchcase(name, pattern)


def matches_path(path: str, pattern: str) -> bool:
    names = path.split("/")
    patterns = pattern.split("/")
    return len(names) == len(patterns) and all(map(matches, names, patterns))


def _compile(starts: str) -> re.Pattern[bytes] | None:
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")  # `check` has shown them
        return re.compile(starts.encode()) if starts else None


class Source:
    """An entry of logs_sender_files."""

    def __init__(
        self, name: str, path: str, starts: str = "", exclude: str | Iterable[str] = (), begin: str = "start"
    ) -> None:
        self.name = name
        self.path = path
        self.folder_pattern, self.name_pattern = os.path.split(path)
        self.starts: re.Pattern[bytes] | None = None
        self.problem = ""
        try:
            self.starts = _compile(starts)
        except re.error as error:  # the control machine has a newer Python
            self.problem = f"This host's Python refuses its starts ({error}), so each line is a record"
        self.exclude = [exclude] if isinstance(exclude, str) else list(exclude)
        self.begins_at_end = begin == "end"
        self.is_new = True  # no scan has used this declaration yet
        self.since_s = time.time() - 1  # files that were rotated earlier are not sent; their clock is coarse

    def excludes(self, path: str) -> bool:
        name = path.rpartition("/")[2]
        return any(matches(name, pattern) or matches_path(path, pattern) for pattern in self.exclude)

    def rank(self) -> tuple[bool, int, str]:
        """Of two declarations that cover a file, the lower rank takes it. That is the more exact path."""
        literal = _WILDCARD.sub("", self.path)
        return has_wildcard(self.path), -len(literal), self.name


UNDECLARED = Source("", "")  # of a saved position whose declaration was removed


class Claim:
    """The meaning of a file's name for a declaration.

    | name         | path of its records | origin  | is_rotated | looks_like_copy |
    | app.log      | app.log             | app.log | no         | no              |
    | app.log.1    | app.log             | app.log | yes        | yes             |
    | app.1.log    | app.1.log           | app.log | no         | yes             |
    | app-6380.log | app-6380.log        | app.log | no         | no              |

    The last two may be logs of their own, so only their content can show that they come from app.log.
    """

    def __init__(self, source: Source, path: str, origin: str, is_rotated: bool, looks_like_copy: bool) -> None:
        self.source = source
        self.path = path
        self.origin = origin
        self.is_rotated = is_rotated
        self.looks_like_copy = looks_like_copy


class Sources:
    """All declarations, the most exact one first."""

    def __init__(self, sources: Iterable[Source]) -> None:
        self.all = sorted(sources, key=Source.rank)

    def find_owner(self, path: str) -> Source:
        for source in self.all:
            if matches_path(path, source.path) and not source.excludes(path):
                return source
        return UNDECLARED

    def find_claims(self, path: str, neighbours: Collection[str]) -> list[Claim]:
        """The declarations that cover a file or its name before a rotation. `neighbours` are names in its folder."""
        folder, name = os.path.split(path)
        claims = []
        for source in self.all:
            if not matches_path(folder, source.folder_pattern):
                continue
            claim = _make_claim(source, folder, name, neighbours)
            if claim and not source.excludes(path) and not source.excludes(claim.path):
                claims.append(claim)
        return claims


def _make_claim(source: Source, folder: str, name: str, neighbours: Collection[str]) -> Claim | None:
    if name.endswith(_UNREADABLE):
        return None
    plain = name.removesuffix(".gz")
    is_packed = plain != name
    is_declared = matches(plain, source.name_pattern)
    own_path = os.path.join(folder, plain)
    for stem, number, is_certain in _list_stems(plain):
        if not matches(stem, source.name_pattern):
            continue
        if is_declared and stem not in neighbours:
            continue
        origin = os.path.join(folder, stem)
        if is_certain:
            return Claim(source, origin, origin, is_rotated=True, looks_like_copy=True)
        if is_declared and not source.excludes(origin):
            looks_like_copy = is_packed or number.startswith(".")
            return Claim(source, own_path, origin, is_packed, looks_like_copy)
    if is_declared:
        return Claim(source, own_path, own_path, is_rotated=is_packed, looks_like_copy=is_packed)
    return None


def _list_stems(name: str) -> list[tuple[str, str, bool]]:
    """The names that a file may have had: (name, the added number, whether only a rotation adds such a number).

    The longest name comes first, since the first numbers may belong to it, as in app-2-2027-03-06.log.
    """
    parts = _NUMBERED.fullmatch(name)
    if not parts:
        return []
    base, numbers, extension = parts.groups("")
    cuts = {0} | {date.start() for date in _DATE.finditer(numbers)}
    stems = []
    for cut in sorted(cuts, reverse=True):
        number = numbers[cut:]
        is_certain = not extension or bool(_DATE.match(number))
        stems.append((base + numbers[:cut] + extension, number, is_certain))
    return stems
