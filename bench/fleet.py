"""The HBase lanes of many shippers, as threads of one process instead of hosts."""

import json
import random
import tempfile
import time
from contextlib import closing
from pathlib import Path
from typing import cast

from primetime.agents.shipper.hbase_sink import HbaseSink
from primetime.core.event import DIGEST_LENGTH, qualifier, row_key, ulid
from primetime.core.parallel import in_parallel
from primetime.data.storage.hbase import Cell, Hbase
from primetime.data.storage.spool.directory import SegmentId, Spool
from primetime.data.storage.tables import digests, evidence, ledger, segment_polls, spool_records
from primetime.data.storage.tables.spool_records import SpoolRecord, SpoolState
from primetime.shows.rehearsal.ids import new_run
from primetime.shows.rehearsal.plan import Burst, Plan
from tests.support.shipping import Writer

WORKERS, SEGMENT_MS = 2, 10_000  # each worker of a collector has its own lane
BATCH_EVENTS, RECORD_EVENTS = 2000, 500
ATTEMPTS, RETRY_S = 100, 2.0


class _Rows(dict[bytes, list[Cell]]):
    """Joins many puts into one."""

    def put(self, table: str, rows: dict[bytes, list[Cell]]) -> None:
        self.update(rows)


class Fleet:
    """Its spools are recorded as drained after each step, because no command could log in to their hosts."""

    def __init__(self, hbase: Hbase, show: str, shippers: int) -> None:
        self._hbase, self._show, self._segments = hbase, show, 0
        self._spools = [ulid(_now_ms(), random.getrandbits(80)) for _ in range(shippers)]

    def ship(self, events: int, from_s: float, seconds: float) -> None:
        """Store a usual mix of events for this part of the show, through all lanes at once."""
        burst = Burst(new_run(_now_ms()), Plan(self._show, events, seconds, start_pos_ms=round(from_s * 1000)))
        sources = [source for spool in self._spools for source in _sources_of(spool)]
        lanes, self._segments = len(sources), self._segments + 1

        def run_lane(lane: int) -> None:
            numbers = range(events * lane // lanes, events * (lane + 1) // lanes)
            with tempfile.TemporaryDirectory() as folder:
                writer = Writer(Path(folder))
                for first in range(0, len(numbers), RECORD_EVENTS):
                    writer.write(*burst.events(numbers[first : first + RECORD_EVENTS]), received_ms=_now_ms())
                writer.seal().rename(Path(folder, f"{SegmentId(sources[lane], self._segments)}.sealed"))
                self._drain(Spool(Path(folder)))

        in_parallel(run_lane, range(lanes), lanes)
        self._record_spools()

    def fill_ledger(self, minutes: int) -> None:
        """Add the rows of the last minutes of steady traffic. All their segments repeat one event."""
        hbase, show, counts, table = self._hbase, self._show, {self._show: 1}, self._hbase.identity()
        times_ms = range((now_ms := _now_ms()) - minutes * 60_000, now_ms, SEGMENT_MS)
        event_id = ulid(times_ms[0], 1).encode()
        event = json.dumps({"id": event_id.decode(), "show": show, "pos_ms": 0, "type": "heartbeat"}).encode()
        name = qualifier(event_id, event)
        hbase.put("events", {row_key(event_id, show.encode(), 0): [(name, event, times_ms[0])]})
        for source in (source for spool in self._spools for source in _sources_of(spool)):
            rows, lists = _Rows(), _Rows()
            for number, first_ms in enumerate(times_ms, self._segments + 1):
                segment, at_ms, crc = SegmentId(source, number), first_ms + SEGMENT_MS, random.getrandbits(32)
                texts = ledger.Row(
                    ledger.DONE, len(event), 1, 1, 1, crc=crc, read_by_show=counts, stored_by_show=counts, table=table
                ).texts()
                rows[str(segment).encode()] = [(key.encode(), text.encode(), at_ms) for key, text in texts.items()]
                listed = {show: digests.DigestList(first_ms, bytearray(name[-DIGEST_LENGTH:]), at_ms)}
                digests.add(cast(Hbase, lists), digests.origin_of(segment, crc), table, listed, counts)
                segment_polls.add(cast(Hbase, lists), digests.origin_of(segment, crc), listed, counts, [])
            hbase.put(evidence.TABLE, lists)
            hbase.put(ledger.TABLE, rows)
        self._segments += len(times_ms)
        self._record_spools()

    def _drain(self, spool: Spool) -> None:
        with closing(self._hbase.another()) as hbase:
            sink, failures = HbaseSink(spool, hbase, batch_events=BATCH_EVENTS), 0
            while spool.scan():
                try:
                    sink.step()
                except sink.retryable:  # a RegionServer refuses puts while its memory is full
                    if (failures := failures + 1) == ATTEMPTS:
                        raise
                    time.sleep(RETRY_S)

    def _record_spools(self) -> None:
        for number, spool in enumerate(self._spools):
            last = dict.fromkeys(_sources_of(spool), self._segments)
            record = SpoolRecord(f"fleet-{number}", SpoolState.DRAINED, _now_ms(), last, last)
            spool_records.write(self._hbase, spool, record)


def _sources_of(spool: str) -> list[str]:
    return [f"{spool}-w{worker:02d}" for worker in range(WORKERS)]


def _now_ms() -> int:
    return time.time_ns() // 1_000_000
