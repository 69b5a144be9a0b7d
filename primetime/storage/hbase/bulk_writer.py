"""Stores many cells for a command: directly at the RegionServers, and through the gateway what they refuse."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from contextlib import closing, suppress

from primetime.storage.hbase.client import Hbase
from primetime.storage.hbase.encoding import Cell
from primetime.storage.hbase.thrift_gateway import HbaseUnavailable

MOST_FAILURES = 3  # in a row; hosts of an earlier version accept no direct connection, and each attempt takes time

Rows = Mapping[bytes, list[Cell]]


def put_all(hbase: Hbase, table: str, batches: Iterable[Rows]) -> None:
    """Store all batches, or raise the errors of `Hbase.put`. The next batch is computed while HBase stores one."""
    direct = hbase.direct()
    if direct is None:
        for rows in batches:
            hbase.put(table, rows)
        return
    with closing(direct):
        writer = _Writer(hbase, direct, table)
        for rows in batches:
            writer.finish()
            writer.start(rows)
        writer.finish()


class _Writer:
    """Has at most one unfinished batch. The gateway waits for regions that move, split or flush."""

    def __init__(self, gateway: Hbase, direct: Hbase, table: str) -> None:
        self._gateway, self._direct, self._table = gateway, direct, table
        self._rows: Rows = {}
        self._wait: Callable[[], None] | None = None
        self._failures = 0

    def start(self, rows: Rows) -> None:
        self._rows, self._wait = rows, None
        if self._failures < MOST_FAILURES:
            with suppress(HbaseUnavailable):
                self._wait = self._direct.start_put(self._table, rows)

    def finish(self) -> None:
        if self._wait:
            with suppress(HbaseUnavailable):
                self._wait()
                self._failures = 0
                return
        if self._rows:
            self._failures += 1
            self._gateway.put(self._table, self._rows)
