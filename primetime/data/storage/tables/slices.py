"""Reads the 64 slices of the table `events` on all RegionServers at once."""

from __future__ import annotations

from collections.abc import Callable, Generator, Iterable, Iterator, Sequence
from concurrent.futures import FIRST_COMPLETED, wait
from contextlib import ExitStack, closing
from typing import TypeVar

from primetime.core.event import SALTS
from primetime.data.storage.hbase import Hbase, side_by_side

STRIDE = 23  # neighbouring slices share a region. An odd step reaches each slice once
ORDER = [number * STRIDE % SALTS for number in range(SALTS)]
SMALL_SCANS = 16  # at once, where round trips take longer than reading

T = TypeVar("T")


def read_slices(
    hbase: Hbase, read: Callable[[Hbase, int], Iterable[T]], salts: Sequence[int] = ORDER, at_once: int = 0
) -> Generator[T, None, None]:
    """Yield the items of `read(client, salt)` for the salts. Only the items of one salt keep their order.

    Each client is one item ahead of the caller, so an item should be a page or a slice's result.
    """
    unread = iter(salts)  # shared by all clients
    client_count = min(at_once or hbase.parallel_scans, len(salts))

    def read_some(client: Hbase) -> Iterator[list[T]]:
        return ([item] for salt in unread for item in read(client, salt))

    with ExitStack() as stack:
        clients = [hbase]
        clients += [stack.enter_context(closing(hbase.another())) for _ in range(client_count - 1)]
        pool = stack.enter_context(side_by_side(clients))
        pending = {pool.submit(next, reader, None): reader for reader in map(read_some, clients)}
        while pending:
            for future in wait(pending, return_when=FIRST_COMPLETED).done:
                reader = pending.pop(future)
                items = future.result()
                if items:
                    pending[pool.submit(next, reader, None)] = reader
                    yield from items
