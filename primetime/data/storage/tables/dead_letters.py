"""Dead letters: events that cannot be stored, saved with the reason, up to a limit per source.

`primetime ledger deadletters` lists and replays them.
"""

from __future__ import annotations

import struct
from collections.abc import Sequence
from dataclasses import dataclass

from primetime.data.storage.hbase import Cell, Hbase
from primetime.data.storage.spool.directory import SegmentId

TABLE = "deadletters"
MAX_PER_SOURCE = 10_000  # the default limit
REPLAYED = b"replayed"  # cell of a letter that was stored by a replay: it no longer counts against the limit
UNVERIFIED = b"unverified"  # cell of a letter whose event had no valid token
_ORIGIN = struct.Struct(">QQI")


@dataclass(frozen=True)
class DeadLetter:
    """An invalid event, with its segment, the offset of its record and its index in the record."""

    segment: SegmentId
    offset: int
    index: int
    received_ms: int
    event: bytes
    reason: str
    verified: bool = True

    def row(self) -> bytes:
        """Return the row key: source · 0x00 · segment number · offset · index. A retry writes the same row."""
        return _start(self.segment.source) + _ORIGIN.pack(self.segment.number, self.offset, self.index)

    def cells(self) -> list[Cell]:
        texts = {b"reason": self.reason.encode(), b"event": self.event, b"received_ms": b"%d" % self.received_ms}
        marks = {} if self.verified else {UNVERIFIED: b"yes"}
        return [(name, value, self.received_ms) for name, value in (texts | marks).items()]


class DeadLetters:
    """The dead letter table, for the sources that one sink reads."""

    def __init__(self, hbase: Hbase, limit: int = MAX_PER_SOURCE) -> None:
        self._hbase = hbase
        self._limit = limit
        self.identity = ""  # of the table before the last `store`
        self._stored: dict[str, set[bytes]] = {}  # rows by source
        self._used: dict[str, int] = {}  # rows that count against the limit, by source

    def store(self, letters: Sequence[DeadLetter]) -> list[DeadLetter]:
        """Store letters, and return those over their source's limit. Safe to retry after HbaseUnavailable."""
        identity = self._hbase.identity(TABLE)
        if identity != self.identity:
            self.identity = identity
            self.clear_cache()
        admitted: dict[bytes, list[Cell]] = {}
        refused = []
        sources = {letter.segment.source for letter in letters}
        remaining = {source: self._remaining(source) for source in sources}
        for letter in letters:
            source = letter.segment.source
            row = letter.row()
            if row not in self._stored_rows(source):
                if remaining[source] <= 0:
                    refused.append(letter)
                    continue
                remaining[source] -= 1
            admitted[row] = letter.cells()
        if admitted:
            self._hbase.put(TABLE, admitted)
        known_rows = set[bytes]().union(*(self._stored[source] for source in sources))
        for row in admitted.keys() - known_rows:
            self._stored[_source(row)].add(row)
            self._used[_source(row)] += 1
        return refused

    def clear_cache(self) -> None:
        """Read the stored letters again at the next use."""
        self._stored.clear()

    def _remaining(self, source: str) -> int:
        self._stored_rows(source)
        return self._limit - self._used[source]

    def _stored_rows(self, source: str) -> set[bytes]:
        """Return the stored row keys of a source, loading them on first use."""
        if source not in self._stored:
            cells = list(self._hbase.scan(TABLE, *rows_of(source), prefix=b"re", keys_only=True))
            rows = {row for row, name, *_ in cells if name == b"reason"}
            replayed_rows = {row for row, name, *_ in cells if name == REPLAYED}
            self._used[source] = len(rows - replayed_rows)
            self._stored[source] = rows
        return self._stored[source]


def parse_row_key(row: bytes) -> tuple[SegmentId, int, int]:
    """Split a letter's row key into (segment, offset, index)."""
    number, offset, index = _ORIGIN.unpack(row[-_ORIGIN.size :])
    return SegmentId(_source(row), number), offset, index


def rows_of(source: str) -> tuple[bytes, bytes]:
    """Return the (start, stop) row keys of a source's letters."""
    start = _start(source)
    return start, start[:-1] + b"\1"


def _start(source: str) -> bytes:
    return source.encode() + b"\0"


def _source(row: bytes) -> str:
    return row[: -_ORIGIN.size - 1].decode()
