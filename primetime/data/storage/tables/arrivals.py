"""The table `arrivals`: a compressed copy of the spools' latest records, from which polls are counted (FORMAT.md).

HBase stores it with a fraction of the work that the same events take in `events`. No reader trusts it to be complete,
so any row may be missing or be deleted.
"""

from __future__ import annotations

import secrets
import struct
import time
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import NamedTuple

import msgspec
from isal import isal_zlib

from primetime.data.storage.hbase import Cell, Hbase
from primetime.data.storage.hbase.paging import MIN_PARTS, Paging
from primetime.data.storage.spool.directory import SegmentId
from primetime.data.storage.spool.record import Record

TABLE = "arrivals"
DELETE_ROWS = 2000

_CELL = b"records"
_CLEARED = b"cleared"  # a row after all pieces, and its cell
_LAST_MS = 1 << 62
_KEY = struct.Struct(">QII")  # the segment's name follows


class Key(NamedTuple):
    """Names a piece: the records `first` to `last` of a segment. `written_ms` is by the clock of its shipper."""

    written_ms: int
    first: int
    last: int
    segment: SegmentId

    @classmethod
    def parse(cls, row: bytes) -> Key:
        written_ms, first, last = _KEY.unpack_from(row)
        return cls(written_ms, first, last, SegmentId.parse(row[_KEY.size :].decode()))

    @property
    def row(self) -> bytes:
        return _KEY.pack(self.written_ms, self.first, self.last) + str(self.segment).encode()


class Arrival(msgspec.Struct, array_like=True, gc=False):
    """The copy of a record. `lines` has `events` events with a newline each, and the last `unverified` had no token.

    `crc` is that of the whole record, although the copy lacks the events that no count needs.
    """

    received_ms: int
    crc: int
    events: int = 0
    unverified: int = 0
    lines: bytes = b""

    def as_record(self) -> Record:
        """A record with these events. It has no offsets."""
        return Record(0, 0, 0, self.received_ms, self.lines.split(b"\n")[:-1], self.crc, unverified=self.unverified)


_decode = msgspec.msgpack.Decoder(list[Arrival]).decode


def may_have_votes(lines: bytes) -> bool:
    """Whether events match PATTERN of shows/polls/count/lookalikes.py. This is many times faster."""
    if b"vot" in lines or b"\\" in lines:
        return True
    lowered = lines.lower()
    return b"vot" in lowered or b"poll" in lowered


def encode(key: Key, records: Sequence[Arrival]) -> Cell:
    return _CELL, isal_zlib.compress(msgspec.msgpack.encode(records), 1), key.written_ms


def list_keys(hbase: Hbase, since_ms: int, until_ms: int) -> Iterator[Key]:
    """Yield the keys of the pieces that were written in this time, the oldest first. The table must exist."""
    start, stop = (max(0, at_ms).to_bytes(8) for at_ms in (since_ms, until_ms))
    return (Key.parse(row) for row, *_ in hbase.scan(TABLE, start, stop, keys_only=True))


def all_keys(hbase: Hbase) -> list[Key]:
    return list(list_keys(hbase, 0, _LAST_MS)) if hbase.has_table(TABLE) else []


def read(hbase: Hbase, keys: Sequence[Key]) -> Iterator[tuple[Key, list[Arrival]]]:
    """Yield the records of those of these ascending keys whose pieces still exist and are intact."""
    if not keys:
        return
    wanted = {key.row: key for key in keys}
    for row, _, value, _ in hbase.scan(TABLE, keys[0].row, keys[-1].row + b"\0", paging=Paging(MIN_PARTS)):
        if row in wanted:
            with suppress(isal_zlib.error, msgspec.MsgspecError):  # type: ignore[arg-type]  # isal's stub is wrong
                yield wanted[row], _decode(isal_zlib.decompress(value))


def clear(hbase: Hbase) -> None:
    """Delete all pieces, after an erasure or a restore. A count that has read some must begin again."""
    if not hbase.has_table(TABLE):
        return
    _note_clearing(hbase)  # also first, in case this is interrupted
    rows = [key.row for key in all_keys(hbase)]
    for start in range(0, len(rows), DELETE_ROWS):
        hbase.delete_rows(TABLE, rows[start : start + DELETE_ROWS])
    _note_clearing(hbase)


def last_clearing(hbase: Hbase) -> bytes:
    """Return a value that each `clear` changes. The table must exist."""
    return hbase.get(TABLE, _CLEARED).get(_CLEARED, b"")


def find_lines(hbase: Hbase) -> Iterator[bytes]:
    """Yield every event that the table has."""
    for _, copies in read(hbase, all_keys(hbase)):
        for copy in copies:
            yield from copy.as_record().events


def _note_clearing(hbase: Hbase) -> None:
    last_ms = max((at_ms for *_, at_ms in hbase.scan(TABLE, _CLEARED, b"")), default=0)
    time_ms = max(time.time_ns() // 1_000_000, last_ms + 1)
    hbase.put(TABLE, {_CLEARED: [(_CLEARED, secrets.token_hex(8).encode(), time_ms)]})
