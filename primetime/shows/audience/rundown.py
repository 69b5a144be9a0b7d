"""Reads a show's rundown from a CSV file: start, end and name of each part.

Times are positions in the show (0:00, 12:30, 1:02:30) or times of day (20:15, 20:27:30). The latter need the show's
start time.
"""

from __future__ import annotations

import re
from dataclasses import dataclass, replace

from primetime.core import csv_files
from primetime.core.errors import UsageError
from primetime.core.event import MAX_POS_MS

DAY_S = 86_400
EARLY_S = 3600  # a rundown may begin this long before its show
_TIME = re.compile(r"(\d{1,3})(?:[:.h](\d\d))(?:[:.](\d\d)(?:[.,]\d+)?)?\s*(am|pm|a\.m\.|p\.m\.|uhr|h)?", re.IGNORECASE)


@dataclass(frozen=True)
class Part:
    """A part of a show, with its position in milliseconds."""

    from_ms: int
    to_ms: int
    name: str


@dataclass(frozen=True)
class _Row:
    line: int
    begins: tuple[int, int, int | None]
    ends: tuple[int, int, int | None] | None
    name: str


def read(content: bytes, where: str, start_s: int | None) -> tuple[list[Part], list[str]]:
    """The parts in order, and notes about assumptions. `start_s`: the show's start in seconds since midnight.

    UsageError naming the line that cannot be read, with an example.
    """
    try:
        table = csv_files.read(content, where, _is_data)
    except UsageError as error:
        raise UsageError(f"{error}: write a line for each part, as in 20:15,20:27,First round") from None
    first = next(place for place, (_, cells) in enumerate(table.rows) if _is_data(cells))
    columns = [column for column, cell in enumerate(table.rows[first][1]) if _time(cell)]
    rows = [_row(line, cells, columns, where) for line, cells in table.rows[first:]]
    by_clock = _is_clock(rows[0], start_s, where)
    parts = [_part(row, start_s if by_clock else None) for row in rows]
    following = [part.from_ms for part in parts[1:]] + [MAX_POS_MS]
    ends = zip(parts, following, strict=True)
    whole = [part if part.to_ms >= 0 else replace(part, to_ms=next_ms) for part, next_ms in ends]
    for row, part in zip(rows, whole, strict=True):
        if part.from_ms >= part.to_ms:
            raise UsageError(f"{where}:{row.line}: {part.name} ends before it begins: correct its times")
    if len({part.from_ms for part in whole}) < len(whole):
        raise UsageError(f"{where}: two parts begin at the same time: change one of the times, or remove a part")
    kept = [replace(part, from_ms=max(0, part.from_ms)) for part in whole if part.to_ms > 0]
    return sorted(kept, key=lambda part: part.from_ms), table.notes


def _is_data(cells: list[str]) -> bool:
    return len(cells) > 1 and any(map(_time, cells))


def clock(text: str) -> int | None:
    """A time of day in seconds; None if the text is not one."""
    time = _time(text)
    return _clock_s(time) if time and time[0] < 24 else None


def _row(line: int, cells: list[str], columns: list[int], where: str) -> _Row:
    """`columns`: the columns with a part's start and, if there are two, its end."""
    times = [cells[column] if column < len(cells) else "" for column in columns[:2]]
    names = [cell for column, cell in enumerate(cells) if cell and column not in columns]
    begins, ends = _time(times[0]), _time(times[1]) if len(times) > 1 else None
    if begins is None or not names or (ends is None and any(times[1:])):
        example = "20:15,20:27,First round"
        raise UsageError(
            f"{where}:{line}: {', '.join(cells)[:60]!r} is not a part of a show: write a line such as {example}"
        )
    return _Row(line, begins, ends, names[0])


def _time(text: str) -> tuple[int, int, int | None] | None:
    """The numbers in a time. Hours with pm count from 12."""
    if not (match := _TIME.fullmatch(text.strip())):
        return None
    first, second, third = int(match[1]), int(match[2]), int(match[3]) if match[3] else None
    if second > 59 or (third or 0) > 59:
        return None
    if (half := (match[4] or "").lower()[:1]) in ("a", "p"):
        first = first % 12 + (12 if half == "p" else 0)
    return first, second, third


def _clock_s(time: tuple[int, int, int | None]) -> int:
    return time[0] * 3600 + time[1] * 60 + (time[2] or 0)


def _position_s(time: tuple[int, int, int | None]) -> int:
    """12:30 means twelve and a half minutes, 1:02:30 an hour more."""
    first, second, third = time
    return first * 60 + second if third is None else first * 3600 + second * 60 + third


def _is_clock(row: _Row, start_s: int | None, where: str) -> bool:
    """Whether the times are times of day: the first one is near the show's start, or not near zero."""
    if start_s is not None and row.begins[0] < 24 and (any(row.begins) or not start_s):  # 0:00 of a show at 23:30
        after_s = (_clock_s(row.begins) - start_s + EARLY_S) % DAY_S
        if after_s < 2 * EARLY_S:
            return True
    if _position_s(row.begins) < 10 * 60:
        return False
    shown = f"{row.begins[0]}:{row.begins[1]:02d}"
    raise UsageError(
        f"{where}:{row.line}: the first part begins at {shown}, which is neither near the show's start time nor near "
        f"zero: add the time of day at which the show began, for example --start {shown}"
    )


def _part(row: _Row, start_s: int | None) -> Part:
    """`to_ms` is -1 if the row has no end."""

    def place(time: tuple[int, int, int | None]) -> int:
        if start_s is None:
            return _position_s(time) * 1000
        return ((_clock_s(time) - start_s + EARLY_S) % DAY_S - EARLY_S) * 1000

    return Part(place(row.begins), place(row.ends) if row.ends else -1, row.name)
