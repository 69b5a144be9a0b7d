"""The HBase sink: every event for good, then the ledger, then the segment may go.

The position in a segment is its ledger row, written after the events. So whatever was cut short is done again with the
same keys. One process runs one of these, for the workers of its lane.
"""

from __future__ import annotations

import logging
import os
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Any

from primetime.agents.shipper import forgotten_cache
from primetime.agents.shipper.allocator import keep_freed_memory
from primetime.agents.shipper.forgotten_cache import Kept
from primetime.agents.shipper.gaps import Gaps
from primetime.agents.shipper.lane_status import Progress
from primetime.agents.shipper.returned_segments import Returned, continued
from primetime.agents.shipper.segment_cleanup import Awaited, Retirement
from primetime.agents.shipper.sink import Part, SinkSettings
from primetime.storage.hbase import Hbase, HbaseUnavailable
from primetime.storage.hbase.regionserver_client import DirectHbase
from primetime.storage.spool.directory import Kind, SegmentId, Spool
from primetime.storage.spool.segment_reader import Fault, SegmentReader
from primetime.storage.spool.segment_stream import SETTLE_S
from primetime.storage.tables.batch import Batch
from primetime.storage.tables.dead_letters import MAX_PER_SOURCE, DeadLetters
from primetime.storage.tables.ledger import CORRUPT, DONE, GATED, LOST, OPEN, Ledger, Row

log = logging.getLogger("shipper")

TABLE = "events"
_Found = dict[SegmentId, Kind]


@dataclass
class _Shipment:
    """A segment on its way: its row as the ledger has it, and where it is being read."""

    row: Row
    tail: SegmentReader | None = None
    fd: int = -1
    closed: bool = False  # it cannot be opened

    @property
    def ended(self) -> bool:
        """All of it has been read, though not yet stored."""
        return self.closed or (self.tail is not None and self.tail.ended)

    def open(self, spool: Spool, segment: SegmentId) -> SegmentReader:
        if self.tail is None:
            self.fd = spool.open(segment)
            self.tail = SegmentReader(self.fd, self.row.bytes, self.row.records, self.row.read)
        return self.tail

    def close(self) -> None:
        if self.fd >= 0:
            os.close(self.fd)
        self.fd = -1


@dataclass(frozen=True, kw_only=True)
class Settings(SinkSettings):
    """[hbase] in shipper.toml: the gateways, and how many dead letters a source may have."""

    hosts: Sequence[str]
    port: int
    timeout_s: float
    dead_letters: int


def make(part: Part, settings: Settings) -> HbaseSink:
    keep_freed_memory()
    (host, port), *others = ((host, settings.port) for host in settings.hosts)
    awaited = {
        name: Awaited(Progress(part.run, name, sink.lanes).passed, sink.grace_s, sink.keep_s)
        for name, sink in part.sinks.items()
        if sink is not settings
    }
    hbase = DirectHbase(host, port, settings.timeout_s, user="shipper", others=others)
    return HbaseSink(
        part.spool,
        hbase,
        for_events=hbase.another(),
        mine=part.has,
        batch_events=settings.batch_events,
        others=awaited,
        most_dead_letters=settings.dead_letters,
        forgotten=forgotten_cache.from_hbase(hbase, part.run),
    )


class HbaseSink:
    """Ships the segments for which `mine` says so. After any of `retryable`, call `step` again: it repeats itself.

    With `for_events`, a second client, HBase stores the next batch while the ledger is written for the last one.
    """

    retryable: tuple[type[Exception], ...] = (HbaseUnavailable,)

    def __init__(
        self,
        spool: Spool,
        hbase: Hbase,
        *,
        for_events: Hbase | None = None,
        mine: Callable[[SegmentId], bool] = lambda segment: True,
        batch_events: int = 5000,
        others: Mapping[str, Awaited] | None = None,
        most_dead_letters: int = MAX_PER_SOURCE,
        settle_s: float = SETTLE_S,
        forgotten: Kept | None = None,
    ) -> None:
        self._spool, self._hbase, self._mine = spool, for_events or hbase, mine
        self._sends_ahead = for_events is not None
        self._batch_events = batch_events
        self._forgotten = forgotten
        self._ledger = Ledger(hbase)
        self._letters = DeadLetters(hbase, most_dead_letters)
        self._gaps = Gaps(spool, self._ledger, settle_s)
        self._retirement = Retirement(spool, self._ledger, others or {})
        self._returned = Returned(spool)
        self._shipments: dict[SegmentId, _Shipment] = {}
        self._kept: dict[SegmentId, str] = {}  # corrupt or gated: shipped as far as it goes, never removed
        self._pending: Batch | None = None  # being stored
        self._ahead: Batch | None = None  # read while HBase was at work, to be stored next
        self._sent: Callable[[], None] | None = None  # waits for the next batch to be stored, if that is sent already
        self._learned = False  # what was lost before this process began
        self._turn = 0
        self._batches = self._events = self._dead = 0

    def step(self) -> int:
        """Ship one batch, and let go what has been shipped; how many events the batch had."""
        self._retirement.run()
        found = {segment: kind for segment, kind in self._spool.scan().items() if self._mine(segment)}
        self._returned.rename(found)
        self._adopt(found)
        self._give_up_vanished(found)
        if self._pending is None:
            self._pending, self._ahead = self._ahead or self._gather(found), None
        if self._pending is None:
            self._learn_losses()
            return 0
        self._store(self._pending, found)
        shipped, self._pending = self._pending.events, None
        return shipped

    def _learn_losses(self) -> None:
        """Once, when there is nothing to ship: for a source that begins later, nothing is lost yet."""
        if self._learned:
            return
        for source, last in self._spool.last_numbers().items():
            if self._mine(SegmentId(source, last)):
                self._ledger.load_losses(source, last)
        self._learned = True

    def report(self) -> dict[str, Any]:
        """How far it is, for the status. What is `lost` is said once that is known."""
        lost = {str(segment): numbers for segment, numbers in self._ledger.lost.items()}
        return {
            **({"lost": lost} if self._learned else {}),
            "batches": self._batches,
            "events": self._events,
            "dead_letters": self._dead,
            "offsets": {str(segment): shipment.row.bytes for segment, shipment in self._shipments.items()},
            "done": [str(segment) for segment in self._retirement.waiting()],
            "kept": {str(segment): reason for segment, reason in self._kept.items()},
        }

    def _adopt(self, found: _Found) -> None:
        """Take up segments that are new here, where the ledger says that they are."""
        known = {*self._shipments, *self._retirement.waiting(), *self._kept}
        numbers: dict[str, list[int]] = {}
        for segment in found:
            numbers.setdefault(segment.source, []).append(segment.number)
        for source, present in numbers.items():
            new = [number for number in present if SegmentId(source, number) not in known]
            new = [number for number in new if SegmentId(source, number) not in self._returned]
            rows = self._ledger.load(source, new[0], new[-1]) if new else {}
            for number in new:
                segment = SegmentId(source, number)
                self._take_up(segment, rows.get(number, Row()), found[segment])
            self._gaps.look(source, present)

    def _take_up(self, segment: SegmentId, row: Row, kind: Kind) -> None:
        if "unreadable" in row.notes:  # nothing is assumed in its place: `primetime ledger again` ships it anew
            self._keep(segment, row.notes["reason"])
            return
        try:
            with self._spool.opened(segment) as fd:
                known = continued(fd, row, self._spool.state(segment, kind))
        except FileNotFoundError:  # hidden by a renaming, or gone: the next look will tell
            return
        except OSError as error:
            self._keep(segment, f"cannot be read: {error.strerror}")
            return
        if row.state == DONE:
            if known:
                self._retirement.add(segment, row)
            else:
                self._returned.add(segment)
        elif known and row.state != GATED:
            self._shipments[segment] = _Shipment(replace(known, state=OPEN, notes={}))
        else:  # there may be room among the dead letters now; or its position is none of it
            self._shipments[segment] = _Shipment(Row())

    def _give_up_vanished(self, found: _Found) -> None:
        """Somebody removed a segment that was not done: the events it still had are lost."""
        for segment in [segment for segment in self._kept if segment not in found]:
            if not self._spool.exists(segment):
                del self._kept[segment]
        for segment in [segment for segment in self._shipments if segment not in found]:
            read = [batch for batch in (self._pending, self._ahead) if batch and segment in batch.progress]
            if read or self._spool.exists(segment):
                continue
            shipment = self._shipments[segment]
            log.error("%s: lost: removed by somebody when %d bytes of it were stored", segment, shipment.row.bytes)
            self._ledger.write({segment: replace(shipment.row, state=LOST)})
            shipment.close()
            del self._shipments[segment]

    def _gather(self, found: _Found) -> Batch | None:
        """The next batch, read from the segments in their order, the sources taking turns."""
        batch = Batch(self._forgotten.now()) if self._forgotten else Batch()
        for segment in self._in_turn():
            if batch.events >= self._batch_events:
                break
            shipment = self._shipments[segment]
            if shipment.ended:
                continue
            try:
                state = self._spool.state(segment, found[segment])
                tail = shipment.open(self._spool, segment)
            except (KeyError, FileNotFoundError):  # hidden by a renaming, or gone: the next look will tell
                continue
            except OSError as error:
                shipment.closed = True
                reason = f"cannot be opened: {error.strerror}"
                batch.add(segment, [], fault=Fault(shipment.row.bytes, reason))
                continue
            records = tail.read(state, self._batch_events - batch.events)
            if records or tail.ended:
                batch.add(segment, records, finished=tail.finished, fault=tail.fault)
        return batch if batch.progress else None

    def _in_turn(self) -> Iterator[SegmentId]:
        segments = sorted(self._shipments)
        sources = list(dict.fromkeys(segment.source for segment in segments))
        self._turn += 1
        for place in range(len(sources)):
            source = sources[(self._turn + place) % len(sources)]
            yield from (segment for segment in segments if segment.source == source)

    def _store(self, batch: Batch, found: _Found) -> None:
        """Events first, then the ledger: what is interrupted in between is done again."""
        stored, self._sent = self._sent or self._hbase.begin_put(TABLE, batch.rows), None
        self._ahead = self._ahead or self._gather(found)
        stored()
        sent = self._send_ahead()
        refused = self._letters.store(batch.dead) if batch.dead else []
        gated = Counter(letter.segment for letter in refused)
        rows = {
            segment: progress.row(self._shipments[segment].row, gated[segment])
            for segment, progress in batch.progress.items()
        }
        self._ledger.write(rows)
        self._sent = sent  # not earlier: after an error, `batch` is the next one again
        self._batches += 1
        self._events += batch.events
        self._dead += len(batch.dead)
        for segment, row in rows.items():
            self._shipments[segment].row = row
            if row.state != OPEN:
                self._finish(segment, row)

    def _send_ahead(self) -> Callable[[], None] | None:
        if self._ahead and self._sends_ahead:
            with suppress(HbaseUnavailable):  # it is sent again in its own step
                return self._hbase.begin_put(TABLE, self._ahead.rows)
        return None

    def _finish(self, segment: SegmentId, row: Row) -> None:
        self._shipments.pop(segment).close()
        if row.state == DONE:
            self._retirement.add(segment, row)
            return
        if row.state == CORRUPT:
            reason = f"corrupt at byte {row.notes['offset']}: {row.notes['reason']}"
        else:
            reason = f"{row.gated} dead letters found no room: replay some or raise the cap, then restart the shipper"
        self._keep(segment, reason)

    def _keep(self, segment: SegmentId, reason: str) -> None:
        self._kept[segment] = reason
        log.error("%s: kept: %s", segment, reason)
