"""Traffic for real HBase: events through a spool and the shipper's lane, and single puts that time each region."""

import os
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress
from itertools import count, pairwise
from pathlib import Path
from threading import Event

from primetime.agents.shipper.hbase_sink import HbaseSink
from primetime.agents.shipper.sink_worker import Lane
from primetime.core.event import SALTS
from primetime.core.waiting import wait_for
from primetime.data.storage.hbase import Hbase, HbaseUnavailable
from primetime.data.storage.hbase.regionserver_client import DirectHbase
from primetime.data.storage.hbase.thrift_gateway import Address
from primetime.data.storage.spool.directory import Spool
from tests.support.hbase.loopback import TIMEOUT_S
from tests.support.shipping import Writer, event

RECORD_EVENTS, SEGMENT_RECORDS = 100, 40
PAUSE_S = 0.05
BATCH_EVENTS = 15_000


class Traffic:
    """Writes 2,000 events a second to a spool, and ships them. `stored_at` has the times of the stored batches."""

    retryable: tuple[type[Exception], ...] = HbaseSink.retryable

    def __init__(self, gateway: Address, folder: Path) -> None:
        self.written = 0
        self.stored_at: list[float] = []
        self._gateway, self._folder, self._stop = gateway, folder, Event()
        self._clients = DirectHbase(*gateway, user="shipper"), DirectHbase(*gateway, user="shipper")
        self._sink = HbaseSink(Spool(folder), self._clients[0], for_events=self._clients[1], batch_events=BATCH_EVENTS)
        self.report = self._sink.report

    def step(self) -> int:
        if events := self._sink.step():
            self.stored_at.append(time.monotonic())
        return events

    def wait_for_progress(self) -> None:
        """Wait until batches are stored that were read after this call."""
        batches = len(self.stored_at) + 3
        assert wait_for(lambda: len(self.stored_at) >= batches, TIMEOUT_S), self.report()

    @contextmanager
    def running(self) -> Iterator[Traffic]:
        """Write and ship in the block. Afterwards the spool is empty."""
        stop_lane = Event()
        lane = Lane("hbase-0", self, self._folder, 0.02, 0.1)
        with ThreadPoolExecutor(2) as pool, closing(self._clients[0]), closing(self._clients[1]):
            writing, shipping = pool.submit(self._write), pool.submit(lane.run, stop_lane, BATCH_EVENTS, os.getppid())
            try:
                self.wait_for_progress()
                yield self
                self._stop.set()
                writing.result()
                assert wait_for(lambda: shipping.done() or not Spool(self._folder).scan(), TIMEOUT_S), self.report()
            finally:
                self._stop.set()
                stop_lane.set()
                shipping.result()

    def _write(self) -> None:
        for number in count(1):
            writer = Writer(self._folder, number, reserve=1 << 20)
            for _ in range(SEGMENT_RECORDS):
                writer.write(*(event(self.written + index, pos_ms=self.written) for index in range(RECORD_EVENTS)))
                self.written += RECORD_EVENTS
                if self._stop.wait(PAUSE_S):
                    break
            writer.seal()
            if self._stop.is_set():
                return


def stored_events(hbase: Hbase) -> list[bytes]:
    """Return all events, sorted, without the cells of `probing`."""
    return sorted(value for _, _, value, _ in hbase.scan("events", b"", bytes([SALTS])) if value)


@contextmanager
def probing(gateway: Address, salt: int) -> Iterator[list[float]]:
    """Put one empty cell into the region of a salt, again and again. Yields the times of the successful puts."""
    stop, stored_at = Event(), list[float]()

    def put() -> None:
        with closing(DirectHbase(*gateway)) as hbase:
            while not stop.wait(PAUSE_S):
                with suppress(HbaseUnavailable):
                    hbase.put("events", {bytes([salt]) + b"probe": [(b"q", b"", 1)]})
                    stored_at.append(time.monotonic())

    with ThreadPoolExecutor(1) as pool:
        putting = pool.submit(put)
        try:
            yield stored_at
        finally:
            stop.set()
            putting.result()


def longest_pauses(series: list[list[float]], change: Callable[[], object]) -> list[float]:
    """Make a change, and return the longest time in seconds without a new entry in each of these growing lists."""
    assert wait_for(lambda: all(series), TIMEOUT_S)
    starts = [len(times) - 1 for times in series]
    change()
    ended = time.monotonic()
    assert wait_for(lambda: all(times[-1] > ended + 1 for times in series), TIMEOUT_S)
    return [max(b - a for a, b in pairwise(times[start:])) for times, start in zip(series, starts, strict=True)]
