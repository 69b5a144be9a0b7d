"""Stores many cells for a command: directly at the RegionServers, and through the gateway what they refuse."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import ExitStack, closing, suppress

from primetime.data.storage.hbase.client import Hbase
from primetime.data.storage.hbase.encoding import Cell
from primetime.data.storage.hbase.thrift_gateway import HbaseUnavailable

AT_ONCE = 3  # batches; a RegionServer stores one while it syncs its log for another
MOST_FAILURES = 3  # in a row; a firewall may drop direct connections, and each attempt takes time

Rows = Mapping[bytes, list[Cell]]


def put_all(hbase: Hbase, table: str, batches: Iterable[Rows]) -> None:
    """Store all batches, or raise the errors of `Hbase.put`. The next batch is computed while HBase stores some."""
    with ExitStack() as connections:
        direct_clients = []
        for _ in range(AT_ONCE):
            client = hbase.direct()
            if client:
                direct_clients.append(connections.enter_context(closing(client)))
        writer = _Writer(hbase, direct_clients, table)
        for rows in batches:
            writer.start(rows)
        writer.finish(0)


class _Writer:
    """Keeps one batch in progress on each direct client. The gateway waits for regions that move, split or flush."""

    def __init__(self, gateway: Hbase, direct: Sequence[Hbase], table: str) -> None:
        self._gateway = gateway
        self._idle = list(direct)
        self._table = table
        self._sent = deque[tuple[Hbase, Rows, Callable[[], None]]]()
        self._failures = 0

    def start(self, rows: Rows) -> None:
        self.finish(AT_ONCE - 1)
        if self._idle and self._failures < MOST_FAILURES:
            with suppress(HbaseUnavailable):
                wait = self._idle[-1].start_put(self._table, rows)
                self._sent.append((self._idle.pop(), rows, wait))
                return
        self._put_through_gateway(rows)

    def finish(self, max_pending: int) -> None:
        """Wait for the oldest batches until at most `max_pending` are left. After a failure, wait for all."""
        while len(self._sent) > (0 if self._failures else max_pending):
            direct, rows, wait = self._sent.popleft()
            self._idle.append(direct)
            try:
                wait()
                self._failures = 0
            except HbaseUnavailable:
                self._put_through_gateway(rows)

    def _put_through_gateway(self, rows: Rows) -> None:
        self._failures += 1
        self._gateway.put(self._table, rows)
