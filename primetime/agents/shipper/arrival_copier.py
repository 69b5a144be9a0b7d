"""Copies the spool's new records to the table `arrivals`, before an HBase lane stores its next batch of events.

The copy only makes a count faster. So no segment waits for it, and its errors do not stop the lane.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress

from primetime.core.event import digest, unverified
from primetime.data.storage.hbase import Cell, Hbase, HbaseUnavailable
from primetime.data.storage.hbase.encoding import CALL_BYTES
from primetime.data.storage.hbase.key_values import ScannedCell
from primetime.data.storage.polls import erased_votes
from primetime.data.storage.spool.client_report import START
from primetime.data.storage.spool.directory import Kind, SegmentId, Spool
from primetime.data.storage.spool.record import Record
from primetime.data.storage.spool.segment_reader import SegmentReader
from primetime.data.storage.tables import arrivals
from primetime.data.storage.tables.arrivals import Arrival, Key
from primetime.data.storage.tables.forgotten import ForgottenViewers

log = logging.getLogger("shipper")

TIMEOUT_S = 5.0  # of its calls, for which the lane's events wait
PAUSE_S = 30.0  # after an error, which is also what a store without the table gives
PIECE_EVENTS = 5000
STEP_PIECES = 40  # for each step of the lane, so that an old backlog does not hold up the table `events`

_Position = tuple[int, int, int]  # an offset, and the records and events before it


class ArrivalCopier:
    """Copies each segment from its start. The position is only in memory, because a second copy does no harm."""

    def __init__(self, spool: Spool, hbase: Hbase) -> None:
        self._spool = spool
        self._hbase = hbase
        self._positions: dict[SegmentId, _Position] = {}
        self._ended: set[SegmentId] = set()
        self._paused_until_s = 0.0
        self._is_failing = False

    def step(self, segments: Mapping[SegmentId, Kind], forgotten: ForgottenViewers) -> None:
        """Copy the new records of these segments, which are all that the lane has."""
        self._ended &= segments.keys()
        self._positions = {segment: self._positions.get(segment, (0, 0, 0)) for segment in segments}
        if time.monotonic() < self._paused_until_s:
            return
        try:
            self._copy(segments, forgotten)
        except HbaseUnavailable as error:
            if not self._is_failing:
                log.warning("no copies in the table %s, so results take longer: %s", arrivals.TABLE, error)
            self._is_failing = True
            self._paused_until_s = time.monotonic() + PAUSE_S

    def _copy(self, segments: Mapping[SegmentId, Kind], forgotten: ForgottenViewers) -> None:
        put = _Put(forgotten)
        positions = {}
        ended = set()
        for segment in sorted(segments.keys() - self._ended, key=lambda segment: segment.number):
            with suppress(OSError):  # being renamed, gone, or damaged, which the lane reports
                reader = self._read(segment, segments[segment], put)
                positions[segment] = reader.offset, reader.records, reader.events
                if reader.finished or (reader.fault and segments[segment] is not Kind.OPEN):
                    ended.add(segment)
        if put.rows:
            erased_votes.record(self._hbase, put.erased)
            self._hbase.put(arrivals.TABLE, put.rows)
            self._is_failing = False
        self._positions |= positions
        self._ended |= ended

    def _read(self, segment: SegmentId, kind: Kind, put: _Put) -> SegmentReader:
        state = self._spool.state(segment, kind)
        with self._spool.opened(segment) as fd:
            reader = SegmentReader(fd, *self._positions[segment], error_timeout_s=0, unsplit=True)
            while len(put.rows) < STEP_PIECES and (records := reader.read(state, PIECE_EVENTS)):
                put.add(segment, reader.records, records)
        return reader


class _Put:
    """The rows of one step, and the events of forgotten viewers that they lack."""

    def __init__(self, forgotten: ForgottenViewers) -> None:
        self._forgotten = forgotten
        self._now_ms = time.time_ns() // 1_000_000
        self.rows: dict[bytes, list[Cell]] = {}
        self.erased: list[ScannedCell] = []

    def add(self, segment: SegmentId, last: int, records: Sequence[Record]) -> None:
        """Add a piece whose last record has this number. One that is too large for a cell leaves a gap."""
        key = Key(self._now_ms, last - len(records) + 1, last, segment)
        cell = arrivals.encode(key, [self._copy_of(record) for record in records])
        if len(cell[1]) <= CALL_BYTES:
            self.rows[key.row] = [cell]

    def _copy_of(self, record: Record) -> Arrival:
        [lines] = record.events
        if not arrivals.may_have_votes(lines):
            return Arrival(record.received_ms, record.crc)
        if record.has_reports or self._forgotten.hashes:
            events = lines.split(b"\n")
            erased = self._forgotten.places(events)
            if erased or record.has_reports:
                return self._part_of(record._replace(events=events), erased)
        return Arrival(record.received_ms, record.crc, record.number, record.unverified, lines + b"\n")

    def _part_of(self, record: Record, erased: set[int]) -> Arrival:
        """The copy without client reports, and without the events at the indexes `erased`."""
        kept = []
        unverified_events = 0
        for index, event in enumerate(record.events):
            is_verified = record.has_verified(index)
            if index in erased:
                identity = digest(event) if is_verified else unverified(digest(event))
                self.erased.append((b"", identity, event, record.received_ms))
            elif not event.startswith(START):
                kept.append(event + b"\n")
                unverified_events += not is_verified
        return Arrival(record.received_ms, record.crc, len(kept), unverified_events, b"".join(kept))
