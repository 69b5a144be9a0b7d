"""What goes into HBase at once: the rows of a batch's events, its dead letters, and how far each segment has come.

Built by the HBase sink, which keeps a batch until all of it is stored: any failure means the same calls again.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field, replace
from operator import getitem
from zlib import crc32

from primetime.core.event import row_prefix
from primetime.core.loops import salts
from primetime.storage.classify import Fit, Placed, Unfit, places, select
from primetime.storage.hbase.cell_blocks import CellBlocks
from primetime.storage.spool.directory import SegmentId
from primetime.storage.spool.record import Record
from primetime.storage.spool.segment_reader import Fault
from primetime.storage.tables.dead_letters import DeadLetter
from primetime.storage.tables.forgotten import Forgotten
from primetime.storage.tables.ledger import CORRUPT, DONE, GATED, OPEN, Row

TOGETHER = 250  # events that are looked at as one: more do not stay in the processor's cache


@dataclass
class Progress:
    """How a segment's ledger row moves when a batch is stored, and whether that was all of the segment."""

    finished: bool = False
    fault: Fault | None = None
    records: int = 0
    bytes: int = 0
    crcs: bytearray = field(default_factory=bytearray)
    stored: Counter[str] = field(default_factory=Counter)
    unfit: Counter[str | None] = field(default_factory=Counter)
    forgotten: int = 0  # events of viewers who were

    def row(self, before: Row, gated: int) -> Row:
        """The row after it was `before`; `gated` of the unfit events found no room among the dead letters."""
        row = self._moved(before, gated)
        if self.fault:
            return replace(row, state=CORRUPT).noted(offset=str(self.fault.offset), reason=self.fault.reason)
        if not self.finished:
            return replace(row, state=OPEN)
        return replace(row, state=GATED if row.gated else DONE)

    def _moved(self, row: Row, gated: int) -> Row:
        stored, unfit = self.stored.total(), self.unfit.total()
        read_by_show = Counter(row.read_by_show) + self.stored
        read_by_show.update({show: count for show, count in self.unfit.items() if show})
        return replace(
            row,
            bytes=max(row.bytes, self.bytes),
            records=row.records + self.records,
            crc=crc32(self.crcs, row.crc),
            read=row.read + stored + unfit + self.forgotten,
            forgotten=row.forgotten + self.forgotten,
            stored=row.stored + stored,
            dead=row.dead + unfit,
            gated=row.gated + gated,
            read_by_show=dict(read_by_show),
            stored_by_show=dict(Counter(row.stored_by_show) + self.stored),
        )


class _Second(dict[int, int]):
    """The numbers of the rows of one second of a show, by salt. Each is created with its first event."""

    def __init__(self, rows: CellBlocks, show: str, second: int) -> None:
        self._rows, self._show, self._second = rows, show.encode(), second

    def __missing__(self, slice_: int) -> int:
        row = self[slice_] = self._rows.row(row_prefix(slice_, self._show, self._second))
        return row


@dataclass
class Batch:
    """Rows to put, and what to write to the ledger once they are there."""

    forgotten: Forgotten = field(default_factory=Forgotten)
    events: int = 0
    dead: list[DeadLetter] = field(default_factory=list)
    progress: dict[SegmentId, Progress] = field(default_factory=dict)
    rows: CellBlocks = field(default_factory=CellBlocks)
    _seconds: dict[tuple[str, int], _Second] = field(default_factory=dict)  # by show and second

    def add(
        self, segment: SegmentId, records: Iterable[Record], *, finished: bool = False, fault: Fault | None = None
    ) -> None:
        """Add what was read from a segment, and what was found behind it."""
        progress = self.progress.setdefault(segment, Progress())
        progress.finished, progress.fault = finished, fault
        for record in records:
            self._add_record(segment, progress, record)
            progress.records += 1
            progress.bytes = record.end
            progress.crcs += record.crc.to_bytes(4)
            self.events += len(record.events)

    def _add_record(self, segment: SegmentId, progress: Progress, record: Record) -> None:
        for first, last in _parts(record):
            events = record.events[first:last]
            if gone := self.forgotten.places(events):
                progress.forgotten += len(gone)
                left = [first + place for place in range(len(events)) if place not in gone]
                self._add_one_by_one(segment, progress, record, left)
            elif found := places(events):
                self._add_fit(progress, events, found, record.received_ms, record.has_verified(first))
            else:
                self._add_one_by_one(segment, progress, record, range(first, last))

    def _add_one_by_one(self, segment: SegmentId, progress: Progress, record: Record, indexes: Iterable[int]) -> None:
        for index in indexes:
            event, verified = record.events[index], record.has_verified(index)
            selected = select(event)
            if isinstance(selected, Unfit):
                progress.unfit[selected.show] += 1
                place = segment, record.offset, index, record.received_ms
                self.dead.append(DeadLetter(*place, event, selected.reason, verified))
                continue
            found = Placed(selected["id"], selected["show"], selected["pos_ms"])
            self._add_fit(progress, [event], Fit([found], found.id.encode(), None), record.received_ms, verified)

    def _add_fit(
        self, progress: Progress, events: list[bytes], found: Fit[Placed], received_ms: int, verified: bool
    ) -> None:
        """Nearly every event passes through here, often with others of the same second of a show."""
        if found.second:
            rows = map(self._second(*found.second).__getitem__, salts(found.ids))
            progress.stored[found.second[0]] += len(events)
        else:
            shows, seconds = [each.show for each in found.events], [each.pos_ms // 1000 for each in found.events]
            rows = map(getitem, map(self._second, shows, seconds), salts(found.ids))
            progress.stored.update(shows)
        self.rows.add(rows, found.ids, events, received_ms, verified)

    def _second(self, show: str, second: int) -> _Second:
        found = self._seconds.get((show, second))
        if found is None:
            found = self._seconds[show, second] = _Second(self.rows, show, second)
        return found


def _parts(record: Record) -> Iterator[tuple[int, int]]:
    """First and last places of events that are looked at as one; a part's are all verified, or none is."""
    whole = len(record.events)
    verified = whole - record.unverified
    for start, stop in ((0, verified), (verified, whole)):
        yield from ((first, min(first + TOGETHER, stop)) for first in range(start, stop, TOGETHER))
