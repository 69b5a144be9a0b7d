"""The ledger: one row per segment, with the HBase sink's position and its counts up to that position.

The sink writes a row after the events themselves, and resumes from it after a restart. The rows also show which events
are missing.
"""

from __future__ import annotations

import time
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from itertools import chain, groupby
from operator import itemgetter
from sys import intern

from primetime.data.storage.hbase import Cell, Hbase
from primetime.data.storage.hbase.encoding import ConditionalPut
from primetime.data.storage.spool.directory import SegmentId
from primetime.data.storage.tables import dead_letters
from primetime.data.storage.tables.segment_ranges import SegmentRanges

TABLE = "ledger"
# States of a row.
OPEN = "open"
DONE = "done"
CORRUPT = "corrupt"
GATED = "gated"
LOST = "lost"

# Notes of a row.
RESTORED = "restored"  # the backup's name
ACCEPTED = "accepted"  # the date

MERGED = "merged."  # starts the key of a row that replaces many finished ones (ledger_merge.py)
# Notes of a merged row.
RANGES = "ranges"  # the segments that it covers
SEGMENTS = "segments"  # their number
POLLS = "polls"  # if known, the hashes of the polls that these segments name, as a JSON list


LOOK_BACK = 100_000  # segment numbers per worker: 11 days at one per 10 s, scanned in a second or two

_COUNTERS = ("bytes", "records", "read", "stored", "dead", "gated", "crc", "forgotten", "probes")
_RARE = ("forgotten", "probes")  # counters without a cell while they are 0


@dataclass(frozen=True, slots=True)
class Row:
    """A segment's ledger row. Counts are cumulative for the segment, so writing a row is idempotent.

    - `bytes`, `records`, `read`: the position.
    - `dead`: invalid events. `gated` counts those that exceeded the dead letter limit.
    - `forgotten`: events of forgotten viewers, which are stored nowhere.
    - `probes`: probe events of `up` and client reports, which belong to no show.
    - `crc`: checksum over the checksums of all records before the position. It distinguishes this segment from another
      with the same name.
    - `table`: the identity of the table `events` in which the events were stored. Empty in rows of earlier versions.
    - `letters_table`: the same for `deadletters`, from the segment's first dead letter on.
    - `notes`: other cells, such as why the segment is corrupt or that Redis was not waited for.
    """

    state: str = OPEN
    bytes: int = 0
    records: int = 0
    read: int = 0
    stored: int = 0
    dead: int = 0
    gated: int = 0
    crc: int = 0
    forgotten: int = 0
    read_by_show: Mapping[str, int] = field(default_factory=dict)
    stored_by_show: Mapping[str, int] = field(default_factory=dict)
    notes: Mapping[str, str] = field(default_factory=dict)
    probes: int = 0
    table: str = ""
    letters_table: str = ""

    @property
    def is_balanced(self) -> bool:
        """Whether every event that was read is accounted for."""
        return self.read == self.stored + self.dead + self.forgotten + self.probes

    @property
    def is_given_up(self) -> bool:
        return self.state in (LOST, CORRUPT) and ACCEPTED in self.notes

    def last_number(self, first: int) -> int:
        """Return the last number that the row of segment `first` covers."""
        return int(self.notes.get("last", first)) if self.state == LOST else first

    def is_of(self, table: str) -> bool:
        """Return whether the row describes the table `events` with this identity. A row without one is trusted."""
        return self.table in ("", table)

    def with_notes(self, **notes: str) -> Row:
        return replace(self, notes={**self.notes, **notes})

    def texts(self) -> dict[str, str]:
        """Return all cells as text."""
        texts = {name: str(getattr(self, name)) for name in _COUNTERS if name not in _RARE or getattr(self, name)}
        texts |= {f"read:{show}": str(count) for show, count in self.read_by_show.items()}
        texts |= {f"stored:{show}": str(count) for show, count in self.stored_by_show.items()}
        if self.table:
            texts["table"] = self.table
        if self.letters_table:
            texts["letters_table"] = self.letters_table
        return {**self.notes, **texts, "state": self.state}


def from_texts(texts: Mapping[str, str]) -> Row:
    """Build a row from its cells."""
    shows: dict[str, dict[str, int]] = {"read": {}, "stored": {}}
    notes = {}
    for name, text in texts.items():
        head, colon, show = name.partition(":")
        if colon and head in shows:
            shows[head][intern(show)] = int(text)
        elif name not in ("state", "table", "letters_table", *_COUNTERS):
            notes[name] = text
    counters = {name: int(texts.get(name, "0")) for name in _COUNTERS}
    return Row(
        state=intern(texts.get("state", OPEN)),
        read_by_show=shows["read"],
        stored_by_show=shows["stored"],
        notes=notes,
        table=intern(texts.get("table", "")),
        letters_table=texts.get("letters_table", ""),
        **counters,
    )


def readable(texts: Mapping[str, str]) -> Row:
    """Like `from_texts`, but a non-numeric count gives a corrupt row with the notes `reason` and `unreadable`."""
    try:
        return from_texts(texts)
    except ValueError:
        numbers = {name: text for name, text in texts.items() if name in _COUNTERS or ":" in name}
        bad_cell = next(f"{name} = {text!r}" for name, text in numbers.items() if not text.isdecimal())
        row = Row(
            state=CORRUPT, notes={"reason": f"its position in the ledger says {bad_cell}", "unreadable": bad_cell}
        )
        return row.with_notes(accepted=texts[ACCEPTED]) if ACCEPTED in texts else row


def rows_of(cells: Iterable[tuple[bytes, bytes, bytes, int]]) -> Iterator[tuple[SegmentId, Row, int]]:
    """Yield (segment, row, time of its last write in epoch ms) for the ledger's cells in HBase's order."""
    for key, group in groupby(cells, itemgetter(0)):
        row_cells = list(group)
        texts = {name.decode(): value.decode(errors="replace") for _, name, value, _ in row_cells}
        written_ms = max(map(itemgetter(3), row_cells))
        yield SegmentId.parse(key.decode()), readable(texts), written_ms


def scan_rows(hbase: Hbase, start: bytes = b"", stop: bytes = b"") -> Iterator[tuple[SegmentId, Row, int]]:
    """Yield the rows as they are stored, including those that a merged row covers."""
    return rows_of(hbase.scan(TABLE, start, stop))


def everything(hbase: Hbase) -> dict[SegmentId, Row]:
    """Read the ledger. Every segment is counted once: in its own row, or in a merged one."""
    return without_covered({segment: row for segment, row, _ in scan_rows(hbase)})


def stored_counts(hbase: Hbase) -> dict[SegmentId, Row]:
    """Like `everything`, with a third of the bytes: a segment's row has only its state, `crc` and stored events."""
    cells: list[tuple[bytes, bytes, bytes, int]] = []
    for prefix in (b"st", b"crc"):  # "st" selects `state`, `stored` and `stored:SHOW`
        cells += hbase.scan(TABLE, b"", MERGED.encode(), prefix=prefix)
    rows = chain(rows_of(sorted(cells)), scan_rows(hbase, MERGED.encode()))
    return without_covered({segment: row for segment, row, _ in rows})


def events_read(hbase: Hbase, show: str) -> dict[bytes, int]:
    """Return the number of a show's events that shippers have read, by row. A merge does not change their sum."""
    name = b"read:" + show.encode()
    count_cells = hbase.scan(TABLE, b"", b"", prefix=name)
    counts = {row: int(text) for row, qualifier, text, _ in count_cells if qualifier == name}
    merged_keys = [row for row in counts if row.startswith(MERGED.encode())]
    if not merged_keys:
        return counts
    range_cells = hbase.scan(TABLE, merged_keys[0], merged_keys[-1] + b"\0", prefix=RANGES.encode())
    ranges = {row: text.decode(errors="replace") for row, _, text, _ in range_cells if row in counts}
    covered = SegmentRanges(ranges.values())

    def is_counted(row: bytes) -> bool:
        if row >= merged_keys[0]:
            return row in ranges  # a merged row is complete only with its ranges
        return SegmentId.parse(row.decode()) not in covered

    return {row: count for row, count in counts.items() if is_counted(row)}


def written_since(hbase: Hbase, show: str, since_ms: int) -> set[SegmentId]:
    """Return the keys of the rows that may have events of a show that were received from this time on."""
    name = b"read:" + show.encode()
    cells = hbase.scan(TABLE, b"", b"", prefix=name)
    return {SegmentId.parse(row.decode()) for row, cell, _, at_ms in cells if cell == name and at_ms >= since_ms}


def without_covered(rows: Mapping[SegmentId, Row]) -> dict[SegmentId, Row]:
    """Leave out the remains of an unfinished merge."""
    sources = {segment.source for segment in rows}
    covered = SegmentRanges(text for text in merged_words(rows) if text.partition(":")[0] in sources)

    def is_counted(key: SegmentId, row: Row) -> bool:
        if is_merged(key):
            return RANGES in row.notes or row.state == CORRUPT  # a merged row gets its ranges last
        return key not in covered

    return {key: row for key, row in rows.items() if is_counted(key, row)}


def is_merged(key: SegmentId) -> bool:
    """Return whether this is the key of a merged row, and no segment."""
    return key.source.startswith(MERGED)


def merged_ranges(rows: Mapping[SegmentId, Row]) -> SegmentRanges:
    """Return the segments that the merged rows among `rows` cover."""
    return SegmentRanges(merged_words(rows))


def merged_words(rows: Mapping[SegmentId, Row]) -> Iterator[str]:
    """Yield the ranges of the merged rows among `rows`, each as `SOURCE:FIRST:LAST`."""
    return chain.from_iterable(row.notes[RANGES].split() for row in rows.values() if RANGES in row.notes)


def read_merged(hbase: Hbase, source: str = "") -> SegmentRanges:
    """Read the segments that merged rows cover. With `source`, the result is complete only for that one."""
    cells = hbase.scan(TABLE, MERGED.encode(), b"", prefix=RANGES.encode())
    return SegmentRanges(value.decode(errors="replace") for _, _, value, _ in cells if source.encode() in value)


class Ledger:
    """The ledger table. Tracks cell timestamps, so that newer writes win even if the clock was set back."""

    def __init__(self, hbase: Hbase) -> None:
        self._hbase = hbase
        self.lost: dict[SegmentId, int] = {}  # first segment of a run of lost segments → length of the run
        self._written_ms: dict[SegmentId, int] = {}

    def load(self, source: str, first: int, last: int) -> dict[int, Row]:
        """Return the rows of a source's segments `first` to `last`, by number."""
        start = str(SegmentId(source, first))
        stop = str(SegmentId(source, last)) + "\0"
        texts: dict[int, dict[str, str]] = {}
        for row, qualifier, value, time_ms in self._hbase.scan(TABLE, start.encode(), stop.encode()):
            number = int(row[-10:])
            texts.setdefault(number, {})[qualifier.decode()] = value.decode(errors="replace")
            segment = SegmentId(source, number)
            self._written_ms[segment] = max(time_ms, self._written_ms.get(segment, 0))
        return {number: readable(cells) for number, cells in texts.items()}

    def merged_segments(self, source: str) -> SegmentRanges:
        """Return a source's finished segments that no longer have their own rows."""
        return read_merged(self._hbase, source)

    def write(self, rows: Mapping[SegmentId, Row]) -> None:
        """Write rows, each atomically. Safe to retry after HbaseUnavailable."""
        cells = {str(segment).encode(): self._cells(segment, row) for segment, row in rows.items()}
        self._hbase.put(TABLE, cells)
        self._track_losses(rows)

    def advance(self, rows: Mapping[SegmentId, Row], positions: Mapping[SegmentId, int]) -> list[SegmentId]:
        """Write each row if the stored one is at this position, in bytes. Return the segments for which it is not.

        Safe to retry after HbaseUnavailable.
        """
        puts = {}
        for segment, row in rows.items():
            key = str(segment).encode()
            puts[segment] = ConditionalPut(key, self._cells(segment, row), b"bytes", b"%d" % positions[segment])
        refused_keys = self._hbase.put_if(TABLE, puts.values())
        refused = {segment: rows[segment] for segment, put in puts.items() if put.row in refused_keys}
        # An earlier attempt may have written a row, and only its response was lost.
        differing = self.differing(refused)
        self._track_losses({segment: row for segment, row in rows.items() if segment not in differing})
        return differing

    def differing(self, rows: Mapping[SegmentId, Row]) -> list[SegmentId]:
        """Return the segments whose stored row is missing, or has another state or position than the given one.

        Also return those whose events were stored in an earlier table `events` or `deadletters`.
        """
        if not rows:
            return []
        numbers: dict[str, list[int]] = {}
        for segment in rows:
            numbers.setdefault(segment.source, []).append(segment.number)
        stored = {}
        for source, source_numbers in numbers.items():
            for number, row in self.load(source, min(source_numbers), max(source_numbers)).items():
                stored[SegmentId(source, number)] = (row.state, row.bytes)
        table = self.events_table()
        return [
            segment
            for segment, row in rows.items()
            if stored.get(segment) != (row.state, row.bytes) or not row.is_of(table) or self.has_lost_letters(row)
        ]

    def has_lost_letters(self, row: Row) -> bool:
        """Return whether a segment's dead letters were stored in an earlier table `deadletters`."""
        if not row.dead or not row.letters_table:
            return False
        return row.letters_table != self._hbase.identity(dead_letters.TABLE)

    def events_table(self) -> str:
        """Return the identity of the table `events`, which can be lost without the ledger."""
        return self._hbase.identity()

    def load_losses(self, source: str, last: int) -> None:
        """Load the lost segments among a source's latest numbers up to `last`. Later writes keep `lost` current."""
        first = max(1, last - LOOK_BACK)
        start = str(SegmentId(source, first))
        stop = str(SegmentId(source, last)) + "\0"
        states = list(self._hbase.scan(TABLE, start.encode(), stop.encode(), prefix=b"state"))
        for row, _, state, _ in states:
            if state.decode() == LOST:
                number = int(row[-10:])
                lost_row = self.load(source, number, number)[number]
                self._track_losses({SegmentId(source, number): lost_row})

    def _track_losses(self, rows: Mapping[SegmentId, Row]) -> None:
        for segment, row in rows.items():
            self.lost.pop(segment, None)
            if row.state == LOST:
                self.lost[segment] = row.last_number(segment.number) - segment.number + 1

    def forget(self, segment: SegmentId) -> None:
        """Drop the timestamp of a segment that has left the spool: its row will not be written again."""
        self._written_ms.pop(segment, None)

    def _cells(self, segment: SegmentId, row: Row) -> list[Cell]:
        now_ms = time.time_ns() // 1_000_000
        time_ms = max(now_ms, self._written_ms.get(segment, 0) + 1)
        self._written_ms[segment] = time_ms
        return [(name.encode(), text.encode(), time_ms) for name, text in row.texts().items()]
