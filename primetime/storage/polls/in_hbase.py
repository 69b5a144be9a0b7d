"""The table `polls`: records, and the ballots of final results."""

from __future__ import annotations

import secrets
import time
from collections.abc import Iterable, Iterator

from primetime.storage.hbase import Hbase
from primetime.storage.hbase.encoding import ConditionalPut, RowRange
from primetime.storage.hbase.key_values import ScannedCell
from primetime.storage.polls.records import NEVER_MS, Records

TABLE = "polls"
ERASED = "erased:"  # the rows of erased_votes.py
_RECORD, _BALLOTS, _VERSION = "poll:", "ballots:", b"version"


def read(hbase: Hbase, show: str = "") -> Records:
    """The records of one show, or of all. A store of version 0.3.0 has no such table, and so no records."""
    if not hbase.has_table(TABLE):
        return {}
    cells = hbase.scan_few(TABLE, *_rows(f"{_RECORD}{show}:")) if show else _scan(hbase, _RECORD)
    return {f"{row.decode().removeprefix(_RECORD)}:{name.decode()}": value.decode() for row, name, value, _ in cells}


def add(hbase: Hbase, records: Records) -> None:
    """Store the records that do not exist yet."""
    for key, text in records.items():
        row, _, name = f"{_RECORD}{key}".encode().rpartition(b":")
        hbase.put_if(TABLE, [ConditionalPut(row, [(name, text.encode(), _now_ms())], name, None)])
    announce_change(hbase)


def add_unless(hbase: Hbase, records: Records, key: str) -> None:
    """Store records of one poll at once, unless it has the record `key`."""
    row, _, absent = f"{_RECORD}{key}".encode().rpartition(b":")
    cells = [(name.rpartition(":")[2].encode(), text.encode(), _now_ms()) for name, text in records.items()]
    hbase.put_if(TABLE, [ConditionalPut(row, cells, absent, None)])
    announce_change(hbase)


def version(hbase: Hbase) -> bytes:
    """A value that changes after the records have changed. The table must exist."""
    return hbase.get(TABLE, _VERSION).get(_VERSION, b"")


def announce_change(hbase: Hbase) -> None:
    # With equal times the last write wins, whatever the writers' clocks say.
    hbase.put(TABLE, {_VERSION: [(_VERSION, secrets.token_hex(8).encode(), 1)]})


def add_ballots(hbase: Hbase, show: str, digest: str, pieces: Iterable[bytes]) -> None:
    for number, piece in enumerate(pieces):
        hbase.put(TABLE, {f"{_BALLOTS}{show}:{digest}:{number:06d}".encode(): [(b"zlib", piece, _now_ms())]})


def read_ballots(hbase: Hbase, show: str, digest: str) -> Iterator[bytes]:
    return (piece for _, _, piece, _ in _scan(hbase, f"{_BALLOTS}{show}:{digest}:"))


def count_erased(hbase: Hbase, show: str) -> int:
    """The number of receipts of a show's erased votes."""
    return sum(1 for _ in _scan(hbase, f"{ERASED}{show}:", keys_only=True))


def cells_of_show(hbase: Hbase, show: str, *, keys_only: bool = False) -> Iterator[ScannedCell]:
    """A show's ballots, erased votes and records, in HBase's order."""
    if hbase.has_table(TABLE):
        for kind in (_BALLOTS, ERASED, _RECORD):
            yield from _scan(hbase, f"{kind}{show}:", keys_only)


def remove_show(hbase: Hbase, show: str, until_ms: int = NEVER_MS) -> None:
    """Delete the cells of a show that were written until this time."""
    cells = [cell for cell in cells_of_show(hbase, show, keys_only=True) if cell[3] <= until_ms]
    for row, name, _, _ in cells:
        hbase.delete(TABLE, row, name)
    if cells:
        announce_change(hbase)


def _scan(hbase: Hbase, prefix: str, keys_only: bool = False) -> Iterator[ScannedCell]:
    return hbase.scan(TABLE, *_rows(prefix), keys_only=keys_only)


def _rows(prefix: str) -> RowRange:
    """The rows with a prefix that ends in a colon."""
    return prefix.encode(), prefix[:-1].encode() + b";"


def _now_ms() -> int:
    return time.time_ns() // 1_000_000
