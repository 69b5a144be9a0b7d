"""Parses the output of `vagrant --machine-readable`.

A line is `time,target,type,data...`. Vagrant writes a comma within a field as `%!(VAGRANT_COMMA)` and line ends as
`\\n` and `\\r`, but does not escape backslashes: a backslash before an n reads as a line end. Some commands also print
a plain copy of their answer (`ssh-config`); lines that are not rows are skipped.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass

_LINE = re.compile(r"(\d+),([^,]*),([a-z][a-z0-9-]*)((?:,.*)?)", re.DOTALL)
_COMMA = "%!(VAGRANT_COMMA)"


@dataclass(frozen=True)
class Row:
    """One row. `target` is a machine's name, or empty."""

    time_s: int
    target: str
    kind: str
    data: tuple[str, ...]


def rows(text: str) -> list[Row]:
    """All rows in vagrant's output."""
    parsed = map(parse, text.splitlines())
    return [row for row in parsed if row]


def parse(line: str) -> Row | None:
    """The row in a line; None if the line is not a row."""
    match = _LINE.fullmatch(line.rstrip("\r"))
    if match is None:
        return None
    time_s, target, kind, rest = match.groups()
    fields = rest.split(",")[1:]
    return Row(int(time_s), _plain(target), kind, tuple(_plain(field) for field in fields))


def _plain(field: str) -> str:
    return field.replace(_COMMA, ",").replace("\\n", "\n").replace("\\r", "\r")


def by_target(output: Iterable[Row], kind: str) -> dict[str, str]:
    """Machine → the first field of its last row of a kind."""
    of_kind = [row for row in output if row.kind == kind]
    return {row.target: row.data[0] if row.data else "" for row in of_kind}


def progress(row: Row) -> Iterator[str]:
    """The lines of a row's message for users; none for rows that only programs need."""
    if row.kind == "ui" and len(row.data) > 1 and row.data[0] in ("info", "output", "success", "warn"):
        for line in row.data[1].splitlines():
            text = line.removeprefix("==> ").strip()
            if text:
                yield text
