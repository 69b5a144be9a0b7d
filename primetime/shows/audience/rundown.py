"""Reads a show's rundown from a CSV file or a workbook: start, end and name of each part.

Times are positions in the show (0:00, 12:30, 1:02:30) or times of day (20:15, 20:27:30). The latter need the show's
start time.

The header may be in one of 16 European languages. Without a known header, the first two columns with times are start
and end. Headings and totals are skipped. Without starts, a row is a total only if its duration is the sum of its
section or of all parts.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
from itertools import accumulate, pairwise
from typing import BinaryIO, NamedTuple

from primetime.core.errors import UsageError
from primetime.core.event import MAX_POS_MS
from primetime.core.terminal.visible import DIRECTION_MARKS
from primetime.shows.audience import rundown_columns, times
from primetime.shows.audience.rundown_columns import DURATION, END, START, TITLE, Columns
from primetime.shows.audience.times import HOURS_MINUTES, MINUTES_SECONDS, UNITS, Time
from primetime.shows.spreadsheets import csv_files
from primetime.shows.spreadsheets.csv_text import Row

DAY_S = 86_400
MAX_ROWS = 100_000  # more than one for each second of the longest show
MAX_CELLS = 10_000_000
MAX_BYTES = 100_000_000  # a workbook may have pictures
EARLY_S = 3600  # a rundown may begin this long before its show
LATEST_FIRST_S = 600  # the position of the first part
SHORTEST_SHOW_S = 300  # if minutes and seconds give a shorter show, hours and minutes may have been meant
LONGEST_SHOW_S = 6 * 3600  # if a 12-hour clock gives a longer show, it was probably not meant
TOTALS = {"total", "totals", "sum", "summe", "gesamt", "gesamtdauer", "totale", "totaal", "totalt", "suma", "razem"}
OF_TOTALS = {"time", "running", "runtime", "duration", "length", "show", "planned", "min", "dauer", "zeit", "sendung"}
CHOOSE_UNIT = "add --times h:mm or --times m:ss, or write them like 0:05:00"


@dataclass(frozen=True)
class Part:
    """A part of a show, with its position in milliseconds."""

    from_ms: int
    to_ms: int
    name: str


class Rundown(NamedTuple):
    """The parts in order, notes about assumptions, and a description of the columns that were used."""

    parts: list[Part]
    notes: list[str]
    columns: str


@dataclass(frozen=True)
class _Row:
    line: int
    start: Time | None  # None: it begins where the part before it ends
    end: Time | None
    duration: str
    name: str


def read(
    content: bytes | BinaryIO, where: str, start_s: int | None, unit: str | None = None, sheet: str | None = None
) -> Rundown:
    """Read a rundown. `start_s`: the show's start in seconds since midnight; `unit`: the meaning of times like 5:30.

    Raises UsageError with the line and the cause if the file is invalid or ambiguous.
    """
    table = csv_files.read(content, where, rundown_columns.score, sheet)
    columns = rundown_columns.find(_all_rows(table, where), where)
    notes = list(table.notes)
    rows, skipped = _rows(columns, where, notes)
    if skipped:
        notes.append(f"{where}: skipped as headings or totals: line {', '.join(map(str, skipped))}")
    if any(row.start and row.start.has_frames for row in rows):
        notes.append(f"{where}: frames are ignored, and parts begin at whole seconds")
    if START in columns.roles:
        starts, ends = _place(rows, columns, start_s, unit, where, notes)
    else:
        starts, ends = _add_up(rows, columns.unit(DURATION) or unit, where)
    return Rundown(_parts(rows, starts, ends, where, notes), notes, str(columns))


def _place(
    rows: list[_Row], columns: Columns, start_s: int | None, unit: str | None, where: str, notes: list[str]
) -> tuple[list[int], list[int | None]]:
    """The starts and ends of a rundown with starts. A part without one begins where the part before it ends."""
    written, ends, meaning = _positions(rows, start_s, columns.unit(START) or unit, where, notes)
    fixed = dict(zip((row.line for row in rows if row.start), written, strict=True))
    lengths: list[int | None] = [None] * len(rows)
    if any(row.duration and not row.end for row in rows):
        lengths = _durations(rows, written, columns.unit(DURATION), unit, meaning, where)
    starts = []
    for number, (row, length) in enumerate(zip(rows, lengths, strict=True)):
        start = fixed[row.line] if row.start else ends[number - 1]
        if start is None:
            raise UsageError(
                f"{where}:{row.line}: {row.name} has no start, and the part before it has no end or duration",
                hint="write one of these three",
            )
        starts.append(start)
        if ends[number] is None and length is not None:
            ends[number] = start + length
    return starts, ends


def _all_rows(table: csv_files.Table, where: str) -> list[Row]:
    rows, cells = [], 0
    for row in table.rows:
        line, texts = row
        rows.append((line, [_without_marks(text) for text in texts]))
        cells += len(texts)
        if len(rows) > MAX_ROWS or cells > MAX_CELLS:
            limit = f"{MAX_CELLS:,} cells" if cells > MAX_CELLS else f"{MAX_ROWS:,} rows"
            raise UsageError(f"{where} has more than {limit}", hint="choose a rundown, with a row for each part")
    return rows


def _without_marks(text: str) -> str:
    """In a right-to-left sheet, direction marks surround times. A title keeps its marks."""
    if text.isascii():
        return text
    plain = text.translate(dict.fromkeys(map(ord, DIRECTION_MARKS))).strip()
    is_time = not plain or times.duration_s(plain, UNITS[0]) is not None or times.parse(plain)
    return plain if is_time else text


def clock(text: str) -> int | None:
    """A time of day in seconds; None if the text is not one."""
    time = times.parse(text)
    return time.seconds() if time and time.first < 24 else None


def _rows(columns: Columns, where: str, notes: list[str]) -> tuple[list[_Row], list[int]]:
    """The rows of parts, and the lines of headings and totals."""
    rows: list[_Row] = []
    skipped: list[int] = []
    totals = _totals(columns, where, notes)
    for line, cells in columns.rows:
        start, end, duration, name = (columns.text(cells, role) for role in (START, END, DURATION, TITLE))
        row = _Row(line, times.parse(start), times.parse(end), duration, name)
        is_total = not row.start and line in totals
        has_no_times = not (start or end or duration) or (not row.start and sum(map(bool, cells)) == 1)
        if is_total or has_no_times or not (row.start or name):
            skipped.append(line)
            continue
        follows_a_part = bool(rows) and not start
        causes = {
            "its start is not a time": START in columns.roles and not row.start and not follows_a_part,
            "its end is not a time": end and not row.end,
            "its duration is not a time": duration and not end and times.duration_s(duration, UNITS[0]) is None,
            "it has no title": not name,
        }
        for cause in filter(causes.get, causes):
            raise UsageError(
                f"{where}:{line}: {', '.join(cells)[:60]!r} is not a part of a show, because {cause}",
                hint=f"correct the line, or the header; it was read with {columns}",
            )
        rows.append(row)
    if not rows:
        raise UsageError(f"{where}: no valid row", hint="write a line for each part, as in 20:15,20:27,First round")
    return rows, skipped


def _labels_of_totals(columns: Columns) -> dict[int, set[str]]:
    """For each line without a start, the words of its first cell that begins like a total."""
    labels = {}
    for line, cells in columns.rows:
        if times.parse(columns.text(cells, START)):
            continue
        for words in map(csv_files.words, cells):
            if words and words[0] in TOTALS:
                labels[line] = set(words)
                break
    return labels


def _totals(columns: Columns, where: str, notes: list[str]) -> set[int]:
    """The lines that look like totals. Without starts, only its duration tells `Sum block 1` from the band Sum 41."""
    labels = _labels_of_totals(columns)
    if START in columns.roles or not labels:
        return set(labels)
    totals = {line for line, words in labels.items() if words <= TOTALS | OF_TOTALS}
    for unit in UNITS:
        lengths = {line: times.duration_s(columns.text(cells, DURATION), unit) or 0 for line, cells in columns.rows}
        whole_s = sum(length for line, length in lengths.items() if line not in labels)
        so_far_s = section_s = 0
        for line, length in lengths.items():
            if line in labels and length in (0, section_s, so_far_s, whole_s):
                totals.add(line)
            if line in totals or not length:
                section_s = 0
            else:
                so_far_s += length
                section_s += length
    part_lines = [str(line) for line in labels if line not in totals]
    if part_lines:
        listed = ", ".join(part_lines)
        notes.append(f"{where}: read as parts, because their durations are no sums of others: line {listed}")
    return totals


def _positions(
    rows: list[_Row], start_s: int | None, unit: str | None, where: str, notes: list[str]
) -> tuple[list[int], list[int | None], str | None]:
    """The starts and ends in seconds of the show, and the unit of positions like 5:30 if there are any."""
    starts = [row.start for row in rows if row.start]
    written = [*starts, *(row.end for row in rows if row.end)]
    shown = f"{starts[0].first}:{starts[0].second:02d}"
    are_positions = unit == MINUTES_SECONDS and starts[0].seconds(unit) < LATEST_FIRST_S
    has_12_hours = start_s is not None and not are_positions and _lacks_am_pm(written, start_s)
    if start_s is not None and (has_12_hours or _is_near_start(starts[0], start_s)):
        if has_12_hours:
            notes.append(f"{where}: its times are read as those of a 12-hour clock: for positions, add --times m:ss")
        offset = partial(_offset, start_s=start_s, has_12_hours=has_12_hours)
        start_offsets = [offset(time) for time in starts]
        end_offsets = [offset(row.end) if row.end else None for row in rows]
        return start_offsets, end_offsets, None
    chosen = unit or MINUTES_SECONDS
    if starts[0].is_clock or starts[0].seconds(chosen) >= LATEST_FIRST_S:
        raise UsageError(
            f"{where}:{rows[0].line}: the first part begins at {shown}, which is neither near the show's start time "
            "nor near zero",
            hint=f"add the time of day at which the show began, for example --start {shown}",
        )
    is_short = all(time.third is None for time in written)
    last = max(written, key=Time.seconds)
    if not unit and is_short and len(rows) > 1 and last.seconds(chosen) < SHORTEST_SHOW_S:
        raise UsageError(
            f"{where}: {last.first}:{last.second:02d} could be hours and minutes or minutes and seconds",
            hint=CHOOSE_UNIT,
        )
    if not unit and is_short and starts[0].first and last.first < 24:
        notes.append(
            f"{where}: {shown} is read as minutes and seconds into the show: if it is a time of day, add --start with "
            "the time at which the show began, and write the times with 24 hours"
        )
    ends = [row.end.seconds(chosen) if row.end else None for row in rows]
    return [time.seconds(chosen) for time in starts], ends, chosen if is_short else None


def _offset(time: Time, start_s: int, has_12_hours: bool) -> int:
    """The seconds from the show's start to a time of day."""
    period_s = DAY_S // 2 if has_12_hours and not time.is_clock else DAY_S
    return (time.seconds() - start_s + EARLY_S) % period_s - EARLY_S


def _lacks_am_pm(written: list[Time], start_s: int) -> bool:
    """Whether the times fit the show only on a 12-hour clock, as 8:15 fits a start at 20:15. Timecodes never do."""
    if not all(time.is_clock or (1 <= time.first <= 12 and not time.has_frames) for time in written):
        return False
    by_12, by_24 = ([_offset(time, start_s, has_12_hours) for time in written] for has_12_hours in (True, False))
    return by_12 != by_24 and by_12[0] < EARLY_S and max(by_12) <= LONGEST_SHOW_S


def _is_near_start(first: Time, start_s: int) -> bool:
    """Whether the first time is a time of day near the show's start. 0:00 is a position, also for a show at 23:30."""
    if first.first >= 24 or (start_s and not first.seconds() and not first.is_clock):
        return False
    return (first.seconds() - start_s + EARLY_S) % DAY_S < 2 * EARLY_S


def _durations(
    rows: list[_Row], starts: list[int], labelled: str | None, given: str | None, of_starts: str | None, where: str
) -> list[int | None]:
    """The durations in seconds. Without a unit in the header or from the user, the following starts decide."""
    readings = {unit: [times.duration_s(row.duration, unit) for row in rows] for unit in UNITS}
    if unit := labelled or given:
        return readings[unit]
    if readings[HOURS_MINUTES] == readings[MINUTES_SECONDS]:
        return readings[HOURS_MINUTES]
    steps = [following - start for start, following in pairwise(starts)]
    errors = {}
    for reading, lengths in readings.items():
        pairs = zip(_sum_between_starts(rows, lengths), steps, strict=False)
        errors[reading] = sum(abs(length - step) for length, step in pairs if length)
    best = min(UNITS, key=errors.__getitem__)
    if errors[best] < sum(steps) / 2:  # the other unit is 60 times off
        return readings[best]
    if of_starts and all(times.parse(row.duration) for row in rows if row.duration):
        return readings[of_starts]
    raise _ambiguous_duration(rows, where)


def _sum_between_starts(rows: list[_Row], lengths: list[int | None]) -> list[int]:
    """For each row with a start, its length and those of the following rows without one."""
    sums = []
    for row, length in zip(rows, lengths, strict=True):
        if row.start:
            sums.append(0)
        sums[-1] += length or 0
    return sums


def _add_up(rows: list[_Row], unit: str | None, where: str) -> tuple[list[int], list[int | None]]:
    """The starts and ends of a rundown that has only durations."""
    as_hours, as_minutes = ([times.duration_s(row.duration, each) or 0 for row in rows] for each in UNITS)
    has_numbers = any(row.duration.isdigit() for row in rows)
    if not unit and as_hours != as_minutes and (has_numbers or sum(as_minutes) < SHORTEST_SHOW_S):
        raise _ambiguous_duration(rows, where)
    ends = list(accumulate(as_hours if unit == HOURS_MINUTES else as_minutes))
    return [0, *ends[:-1]], list(ends)


def _ambiguous_duration(rows: list[_Row], where: str) -> UsageError:
    def is_ambiguous(row: _Row) -> bool:
        readings = {times.duration_s(row.duration, unit) for unit in UNITS}
        return len(readings) > 1

    row = next(filter(is_ambiguous, rows))
    return UsageError(f"{where}:{row.line}: the unit of the duration {row.duration} is not clear", hint=CHOOSE_UNIT)


def _parts(rows: list[_Row], starts: list[int], ends: list[int | None], where: str, notes: list[str]) -> list[Part]:
    """Build and check the parts. A part without an end lasts until the next one."""
    parts: dict[int, Part] = {}  # by line
    for row, start, end, following in zip(rows, starts, ends, [*starts[1:], MAX_POS_MS // 1000], strict=True):
        part = Part(start * 1000, (following if end is None else end) * 1000, row.name)
        if part.to_ms < part.from_ms:
            raise UsageError(f"{where}:{row.line}: {part.name} ends before it begins", hint="correct its times")
        if part.to_ms > MAX_POS_MS:
            raise UsageError(f"{where}:{row.line}: {part.name} ends more than 24 hours into the show", hint=CHOOSE_UNIT)
        if part.to_ms <= max(0, part.from_ms):
            notes.append(f"{where}:{row.line}: skipped {part.name}, which has no time in the show")
        else:
            parts[row.line] = Part(max(0, part.from_ms), part.to_ms, part.name)
    if not parts:
        raise UsageError(f"{where}: no part is within the show", hint="check the times, and --start")
    in_order = sorted(parts.items(), key=lambda pair: pair[1].from_ms)
    for (_, earlier), (line, later) in pairwise(in_order):
        if earlier.from_ms == later.from_ms:
            raise UsageError(
                f"{where}:{line}: two parts begin at the same time, {earlier.name} and {later.name}",
                hint="change one of the times, or remove a part",
            )
        if earlier.to_ms > later.from_ms:
            notes.append(f"{where}:{line}: {later.name} overlaps {earlier.name}, so some events count in both")
    return [part for _, part in in_order]
