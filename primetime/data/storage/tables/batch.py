"""One write to HBase: event rows, dead letters, and the progress in each segment.

The HBase sink holds a batch until all of it is stored, and repeats the same calls after any failure.
"""

from __future__ import annotations

import builtins
from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field, replace
from zlib import crc32

from primetime.core.event import DIGEST_LENGTH, SALTS, digest, row_prefix, salt, unverified
from primetime.core.native.loops import cut, salts
from primetime.data.storage.classify import Rejected, RowFields, ValidEvents, decode_row_fields, select
from primetime.data.storage.hbase.cell_blocks import CellBlocks
from primetime.data.storage.hbase.key_values import ScannedCell
from primetime.data.storage.spool.client_report import START, separate
from primetime.data.storage.spool.directory import SegmentId
from primetime.data.storage.spool.record import Record
from primetime.data.storage.spool.segment_reader import Fault
from primetime.data.storage.tables import probe
from primetime.data.storage.tables.dead_letters import DeadLetter
from primetime.data.storage.tables.digests import DigestList
from primetime.data.storage.tables.forgotten import ForgottenViewers
from primetime.data.storage.tables.ledger import CORRUPT, DONE, GATED, OPEN, Row

CHUNK_EVENTS = 250  # events parsed together: more do not fit in the CPU cache


@dataclass
class Progress:
    """The change that a stored batch makes to a segment's ledger row, and whether the segment ended."""

    finished: bool = False
    fault: Fault | None = None
    records: int = 0
    bytes: int = 0
    crcs: bytearray = field(default_factory=bytearray)
    stored: Counter[str] = field(default_factory=Counter)
    unfit: Counter[str | None] = field(default_factory=Counter)
    forgotten: int = 0  # events of forgotten viewers
    probes: int = 0  # probe events and client reports
    digests: dict[str, DigestList] = field(default_factory=dict)  # of the stored events, by show

    def add_digests(self, show: str, digests: builtins.bytes, received_ms: int) -> None:
        if show not in self.digests:
            self.digests[show] = DigestList(received_ms)
        self.digests[show].extend(digests, received_ms, received_ms)

    def row(self, before: Row, gated: int) -> Row:
        """Return `before` with this progress applied. `gated` of the invalid events exceeded the dead letter limit."""
        row = self._add_counts(before, gated)
        if self.fault:
            return replace(row, state=CORRUPT).with_notes(offset=str(self.fault.offset), reason=self.fault.reason)
        if not self.finished:
            return replace(row, state=OPEN)
        return replace(row, state=GATED if row.gated else DONE)

    def _add_counts(self, row: Row, gated: int) -> Row:
        stored = self.stored.total()
        unfit = self.unfit.total()
        read_by_show = Counter(row.read_by_show) + self.stored
        read_by_show.update({show: count for show, count in self.unfit.items() if show})
        return replace(
            row,
            bytes=max(row.bytes, self.bytes),
            records=row.records + self.records,
            crc=crc32(self.crcs, row.crc),
            read=row.read + stored + unfit + self.forgotten + self.probes,
            probes=row.probes + self.probes,
            forgotten=row.forgotten + self.forgotten,
            stored=row.stored + stored,
            dead=row.dead + unfit,
            gated=row.gated + gated,
            read_by_show=dict(read_by_show),
            stored_by_show=dict(Counter(row.stored_by_show) + self.stored),
        )


class _ShowRows(dict[int, int]):
    """Maps `second * SALTS + salt` to the number of a show's row. A row is created with its first event."""

    def __init__(self, rows: CellBlocks, show: str) -> None:
        self._rows = rows
        self._show = show.encode()

    def __missing__(self, second_and_salt: int) -> int:
        second, salt_ = divmod(second_and_salt, SALTS)
        row = self[second_and_salt] = self._rows.row(row_prefix(salt_, self._show, second))
        return row


@dataclass
class Batch:
    """Rows to put, and the ledger updates to write once the rows are stored."""

    forgotten: ForgottenViewers = field(default_factory=ForgottenViewers)
    events: int = 0  # including client reports
    reports: list[tuple[int, bytes]] = field(default_factory=list)  # (received_ms, line); they are not stored
    dead: list[DeadLetter] = field(default_factory=list)
    erased: list[ScannedCell] = field(default_factory=list)  # events of forgotten viewers, without row and id
    progress: dict[SegmentId, Progress] = field(default_factory=dict)
    rows: CellBlocks = field(default_factory=CellBlocks)
    _shows: dict[str, _ShowRows] = field(default_factory=dict)

    def add(
        self, segment: SegmentId, records: Iterable[Record], *, finished: bool = False, fault: Fault | None = None
    ) -> None:
        """Add records read from a segment. `finished` and `fault` tell whether and how the segment ends after them."""
        progress = self.progress.setdefault(segment, Progress())
        progress.finished = finished
        progress.fault = fault
        for record in records:
            self._add_record(segment, progress, record)
            progress.records += 1
            progress.bytes = record.end
            progress.crcs += record.crc.to_bytes(4)
            self.events += len(record.events)

    def _add_record(self, segment: SegmentId, progress: Progress, record: Record) -> None:
        """Add a record's events in chunks. A chunk with an unusual event takes the slow path."""
        for first, last in _chunks(record):
            events = record.events[first:last]
            indexes: Iterable[int] = range(first, last)
            if record.has_reports:
                events, reports = separate(events)
                self.reports += [(record.received_ms, line) for line in reports]
                progress.probes += len(reports)
                indexes = (index for index in indexes if not record.events[index].startswith(START))
            forgotten_places = self.forgotten.places(events)
            if forgotten_places:
                progress.forgotten += len(forgotten_places)
                for place in forgotten_places:
                    event = events[place]
                    identity = digest(event) if record.has_verified(first) else unverified(digest(event))
                    self.erased.append((b"", identity, event, record.received_ms))
                indexes = [index for place, index in enumerate(indexes) if place not in forgotten_places]
                events = [record.events[index] for index in indexes]
            valid = decode_row_fields(events)
            if valid:
                self._add_valid(progress, events, valid, record.received_ms, record.has_verified(first))
            else:
                self._add_one_by_one(segment, progress, record, indexes)

    def _add_one_by_one(self, segment: SegmentId, progress: Progress, record: Record, indexes: Iterable[int]) -> None:
        """Add the events at `indexes` as probes, dead letters or valid events."""
        for index in indexes:
            event = record.events[index]
            verified = record.has_verified(index)
            probe_id = probe.id_of(event)
            if probe_id:
                ids = probe_id.encode()
                row = self._rows_of(probe.SHOW)[salt(ids)]
                self.rows.add([row], ids, [event], record.received_ms, verified)
                progress.probes += 1
                continue
            selected = select(event)
            if isinstance(selected, Rejected):
                progress.unfit[selected.show] += 1
                origin = segment, record.offset, index, record.received_ms
                self.dead.append(DeadLetter(*origin, event, selected.reason, verified))
                continue
            fields = RowFields(selected["id"], selected["show"], selected["pos_ms"])
            valid = ValidEvents([fields], fields.id.encode(), None)
            self._add_valid(progress, [event], valid, record.received_ms, verified)

    def _add_valid(
        self, progress: Progress, events: list[bytes], valid: ValidEvents[RowFields], received_ms: int, verified: bool
    ) -> None:
        """Add valid events. This is the hot path: phones' events have one show, but differ in their seconds."""
        shows = [event.show for event in valid.events]
        rows_by_show = {show: self._rows_of(show) for show in set(shows)}
        salted = zip(valid.events, salts(valid.ids), strict=True)
        rows = [rows_by_show[event.show][event.pos_ms // 1000 * SALTS + salt_] for event, salt_ in salted]
        digests = self.rows.add(rows, valid.ids, events, received_ms, verified)
        if len(rows_by_show) == 1:
            progress.stored[shows[0]] += len(events)
            progress.add_digests(shows[0], digests, received_ms)
        else:
            progress.stored.update(shows)
            for show, event_digest in zip(shows, cut(digests, DIGEST_LENGTH), strict=True):
                progress.add_digests(show, event_digest, received_ms)

    def _rows_of(self, show: str) -> _ShowRows:
        if show not in self._shows:
            self._shows[show] = _ShowRows(self.rows, show)
        return self._shows[show]


def _chunks(record: Record) -> Iterator[tuple[int, int]]:
    """Yield the (start, stop) indexes of chunks. No chunk mixes verified and unverified events."""
    total = len(record.events)
    verified = total - record.unverified
    for start, stop in ((0, verified), (verified, total)):
        for first in range(start, stop, CHUNK_EVENTS):
            yield first, min(first + CHUNK_EVENTS, stop)
