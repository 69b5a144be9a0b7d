"""The table `evidence`: witnesses that outlive a spool, the table `events` and the ledger (FORMAT.md).

It never returns to a snapshot. Clusters that were last converged by version 0.3.0 do not have it.
"""

from __future__ import annotations

import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager

from primetime.data.storage.hbase import Hbase, HbaseUnavailable

TABLE = "evidence"


@contextmanager
def if_table_exists(hbase: Hbase, table: str = TABLE) -> Iterator[None]:
    """End the block without an error if HBase confirms that it has no such table."""
    try:
        yield
    except HbaseUnavailable:
        if hbase.has_table(table):
            raise


def scan(hbase: Hbase, prefix: bytes, *, keys_only: bool = False) -> Iterator[tuple[bytes, bytes, bytes, int]]:
    """Yield the cells of all rows with this prefix. Their row keys are without it."""
    with if_table_exists(hbase):
        stop = prefix[:-1] + bytes([prefix[-1] + 1])
        for row, qualifier, value, time_ms in hbase.scan(TABLE, prefix, stop, keys_only=keys_only):
            yield row.removeprefix(prefix), qualifier, value, time_ms


def update(hbase: Hbase, row: bytes, cells: Mapping[bytes, bytes]) -> None:
    """Replace cells, also those that were written by a clock that is ahead."""
    last_ms = max((time_ms for *_, time_ms in hbase.scan(TABLE, row, row + b"\0")), default=0)
    time_ms = max(time.time_ns() // 1_000_000, last_ms + 1)
    hbase.put(TABLE, {row: [(name, value, time_ms) for name, value in cells.items()]})
