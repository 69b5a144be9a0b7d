"""The table `polls`: records, and the ballots of final results."""

from __future__ import annotations

import secrets
import time
from collections.abc import Iterable, Iterator

from primetime.data.storage.hbase import Hbase
from primetime.data.storage.hbase.encoding import ConditionalPut, RowRange
from primetime.data.storage.hbase.key_values import ScannedCell
from primetime.data.storage.polls.records import NEVER_MS, Records

TABLE = "polls"
# Prefixes of row keys.
ERASED = "erased:"  # the rows of erased_votes.py
_RECORD = "poll:"
_BALLOTS = "ballots:"

_VERSION = b"version"  # a row, and its cell
_RESTORE = b"restore"  # another cell of that row


def read(hbase: Hbase, show: str = "") -> Records:
    """Return the records of one show, or of all. A store of version 0.3.0 has no such table, and so no records."""
    return read_again(hbase, show) if hbase.has_table(TABLE) else {}


def read_again(hbase: Hbase, show: str = "") -> Records:
    """Like `read` in one round trip, for a caller that has just used the table."""
    cells = hbase.scan_few(TABLE, *_rows(f"{_RECORD}{show}:")) if show else _scan(hbase, _RECORD)
    records = {}
    for row, name, value, _ in cells:
        show_and_poll = row.decode().removeprefix(_RECORD)
        records[f"{show_and_poll}:{name.decode()}"] = value.decode()
    return records


def add(hbase: Hbase, records: Records) -> None:
    """Store the records that do not exist yet."""
    for key, text in records.items():
        row, _, name = f"{_RECORD}{key}".encode().rpartition(b":")
        hbase.put_if(TABLE, [ConditionalPut(row, [(name, text.encode(), _now_ms())], name, None)])
    announce_change(hbase)


def add_unless(hbase: Hbase, records: Records, key: str) -> None:
    """Store records of one poll at once, unless it has the record `key`."""
    row, _, absent_qualifier = f"{_RECORD}{key}".encode().rpartition(b":")
    cells = [(name.rpartition(":")[2].encode(), text.encode(), _now_ms()) for name, text in records.items()]
    hbase.put_if(TABLE, [ConditionalPut(row, cells, absent_qualifier, None)])
    announce_change(hbase)


def version(hbase: Hbase) -> tuple[bytes, str]:
    """Return a value that changes after the records have, and the state of the last restore. The table must exist."""
    cells = hbase.get(TABLE, _VERSION)
    return cells.get(_VERSION, b""), cells.get(_RESTORE, b"").decode()


def set_restore_state(hbase: Hbase, state: str) -> None:
    hbase.put(TABLE, {_VERSION: [(_RESTORE, state.encode(), 1)]})


def announce_change(hbase: Hbase) -> None:
    # With equal times the last write wins, whatever the writers' clocks say.
    hbase.put(TABLE, {_VERSION: [(_VERSION, secrets.token_hex(8).encode(), 1)]})


def add_ballots(hbase: Hbase, show: str, digest: str, pieces: Iterable[bytes]) -> None:
    for number, piece in enumerate(pieces):
        row = f"{_BALLOTS}{show}:{digest}:{number:06d}".encode()
        hbase.put(TABLE, {row: [(b"zlib", piece, _now_ms())]})


def read_ballots(hbase: Hbase, show: str, digest: str) -> Iterator[bytes]:
    return (piece for _, _, piece, _ in _scan(hbase, f"{_BALLOTS}{show}:{digest}:"))


def count_erased(hbase: Hbase, show: str) -> int:
    """Return the number of receipts of a show's erased votes."""
    return sum(1 for _ in _scan(hbase, f"{ERASED}{show}:", keys_only=True))


def cells_of_show(hbase: Hbase, show: str, *, keys_only: bool = False) -> Iterator[ScannedCell]:
    """Yield a show's ballots, erased votes and records, in HBase's order."""
    if hbase.has_table(TABLE):
        for prefix in (_BALLOTS, ERASED, _RECORD):
            yield from _scan(hbase, f"{prefix}{show}:", keys_only)


def remove_show(hbase: Hbase, show: str, until_ms: int = NEVER_MS) -> None:
    """Delete the cells of a show that were written until this time."""
    cells = cells_of_show(hbase, show, keys_only=True)
    old_cells = [(row, name) for row, name, _, written_ms in cells if written_ms <= until_ms]
    for row, name in old_cells:
        hbase.delete(TABLE, row, name)
    if old_cells:
        announce_change(hbase)


def _scan(hbase: Hbase, prefix: str, keys_only: bool = False) -> Iterator[ScannedCell]:
    return hbase.scan(TABLE, *_rows(prefix), keys_only=keys_only)


def _rows(prefix: str) -> RowRange:
    """Return the range of the rows with a prefix that ends in a colon."""
    return prefix.encode(), prefix[:-1].encode() + b";"


def _now_ms() -> int:
    return time.time_ns() // 1_000_000
