"""Yields a show's stored events, then new ones without end."""

from __future__ import annotations

import time
from collections.abc import Iterable, Iterator
from contextlib import closing

from primetime.core.messages.progress import Progress
from primetime.core.waiting import pause
from primetime.data.storage.hbase import HbaseUnavailable
from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.live import live
from primetime.shows.events.follow import Arrivals
from primetime.shows.ledger.shipped import shipped_beyond
from primetime.topology import Topology

EVERY_S = 0.5


def follow(
    topology: Topology, show: str, from_ms: int, to_ms: int | None, progress: Progress
) -> Iterator[Iterable[bytes]]:
    """Yield batches of events. It waits while HBase is unavailable."""
    with closing(hbase_of(live(topology))) as hbase:

        def is_shipped(until_ms: int) -> bool:
            return not shipped_beyond(live(topology), hbase, show, until_ms).waiting

        arrivals = Arrivals(hbase, show, from_ms, to_ms, is_shipped, time.time_ns() // 1_000_000)
        yield arrivals.earlier()
        while True:
            began_s = time.monotonic()
            try:
                yield arrivals.look(time.time_ns() // 1_000_000)
            except HbaseUnavailable as error:
                progress(f"asking again: {error}")
            pause(max(EVERY_S, time.monotonic() - began_s))  # during a burst, HBase has more urgent work
