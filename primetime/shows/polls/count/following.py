"""Follows the table `arrivals`, so that most of a poll's votes are read before it closes.

A segment is left out of the scan of `events` only if its copy has the checksum that the spool or the evidence names.
All others are read from `events`, and a vote that both tables have is just a repeat.
"""

from __future__ import annotations

import time
from collections.abc import Iterable, Mapping, Sequence
from zlib import crc32

from primetime.core.waiting import pause, stretch
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.polls.records import NEVER_MS, Poll, parse_polls
from primetime.data.storage.spool.directory import SegmentId
from primetime.data.storage.tables import arrivals, digests, erasures, evidence, forgotten, ledger
from primetime.data.storage.tables.arrivals import Arrival, Key
from primetime.data.storage.tables.segment_polls import Summary
from primetime.shows.ledger.shipped import ShippingCheck
from primetime.shows.ledger.spool_survey import SurveyedSegment
from primetime.shows.polls.count.ballots import Scan
from primetime.shows.polls.count.completeness import Arrived, read_summaries
from primetime.shows.polls.stores import Stores

SEGMENT_MS = 15_000  # a segment that has votes of a poll's time usually begins and ends within this time of it
ORDER_MS = 3000  # an order takes a moment to reach the stores, so an open poll's latest votes may turn out to be late
OVERLAP_MS = 5000  # a piece takes a moment to reach HBase, and shippers' clocks differ
LOOK_EVERY_S = 0.05
STALLED_AFTER_S = 4.0  # a lane that works copies more often
CRC_BYTES = 4


class Follower:
    """Reads the votes of one round. Its methods raise HbaseUnavailable."""

    def __init__(self, hbase: Hbase, stores: Stores, poll: Poll) -> None:
        self._stores = stores
        self._hbase = hbase
        self._has_table = self._hbase.has_table(arrivals.TABLE)
        self._begin(poll, None)

    def _begin(self, poll: Poll, basis: object) -> None:
        self._poll: Poll = poll
        self._basis: object = basis
        self._scan: Scan = Scan(poll, self._stores.open_polls(poll))
        self._crcs: dict[SegmentId, bytearray] = {}  # of the records that were read, from the first one on
        self._newest_ms: int = 0
        self._since_ms: int = poll.window.opened_ms - SEGMENT_MS

    def read(self, poll: Poll, now_ms: int) -> None:
        """Read the pieces that are new. `poll` is the round as the stores have it now."""
        if not (self._has_table and poll.opened_ms):
            return
        basis = self._read_basis(poll)
        closed_ms = poll.window.closed_ms
        closings = {self._poll.window.closed_ms, closed_ms}
        has_moved_votes = len(closings) > 1 and self._newest_ms >= min(closings)
        if basis != self._basis or has_moved_votes:
            self._begin(poll, basis)
        self._poll = poll
        self._scan.move_closing(poll)
        until_ms = min(now_ms + OVERLAP_MS, closed_ms + SEGMENT_MS) if poll.closed else now_ms - ORDER_MS
        self._take(arrivals.list_keys(self._hbase, self._since_ms, until_ms))
        self._since_ms = max(self._since_ms, min(until_ms, now_ms) - OVERLAP_MS)

    def complete(self, shipped: ShippingCheck, now_ms: int, until: float) -> Arrived | None:
        """Read the rest of a closed poll, until a monotonic time. None unless that makes up for the spools' backlog."""
        has_reservations = len(shipped.compared) > 1
        if not (self._has_table and self._poll.opened_ms and shipped.is_proved_but_for_backlog) or has_reservations:
            return None
        self.read(self._poll, now_ms)
        files = {SegmentId.parse(name): file for name, file in shipped.files.items()}
        if not self._await_copies({segment: files[segment] for segment in shipped.awaited}, until):
            return None
        arrived = self._subtract(shipped, files) if self._crcs else None
        return arrived if self._read_basis(self._poll) == self._basis else None

    def _read_basis(self, poll: Poll) -> object:
        """All but the closing that decides how a vote was read."""
        others = []
        for other in parse_polls(self._stores.records).values():
            if other.name != poll.name:
                others += [(other.name, each.window, each.is_rehearsal) for each in other.rounds]
        clearing = arrivals.last_clearing(self._hbase) if self._has_table else b""
        return poll.window._replace(closed_ms=0), poll.spec, poll.is_rehearsal, others, clearing

    def _records_of(self, segment: SegmentId) -> int:
        return len(self._crcs.get(segment, b"")) // CRC_BYTES

    def _take(self, keys: Iterable[Key]) -> bool:
        """Read the pieces that continue a segment without a gap. Returns whether there were any."""
        wanted = []
        reached: dict[SegmentId, int] = {}
        for key in keys:
            records = reached.get(key.segment) or self._records_of(key.segment)
            if key.first <= records + 1 <= key.last:
                wanted.append(key)
                reached[key.segment] = key.last
        has_read = False
        for key, copies in arrivals.read(self._hbase, wanted):
            known = self._records_of(key.segment) - key.first + 1  # a shipper that restarts copies some again
            if known >= 0:
                self._add(key.segment, copies[known:])
                has_read = True
        return has_read

    def _add(self, segment: SegmentId, copies: Sequence[Arrival]) -> None:
        self._scan.add_arrivals(copies)
        crcs = self._crcs.setdefault(segment, bytearray())
        for copy in copies:
            crcs += copy.crc.to_bytes(CRC_BYTES)
            self._newest_ms = max(self._newest_ms, copy.received_ms)

    def _has(self, segment: SegmentId, file: SurveyedSegment) -> bool:
        crcs = self._crcs.get(segment, b"")[: file.records * CRC_BYTES]
        return self._records_of(segment) >= file.records and crc32(crcs) == file.crc

    def _find_lacking(self, files: Mapping[SegmentId, SurveyedSegment]) -> dict[SegmentId, SurveyedSegment]:
        return {segment: file for segment, file in files.items() if not self._has(segment, file)}

    def _await_copies(self, files: Mapping[SegmentId, SurveyedSegment], until: float) -> bool:
        """Whether all records of these files were read, for as long as the shippers advance."""
        if any(file.crc is None for file in files.values()):  # a shipper of version 0.12.0 copies nothing
            return False
        advanced_s = time.monotonic()
        while lacking := self._find_lacking(files):
            since_ms = min(received_ms for file in lacking.values() for received_ms, _ in file.seconds)
            keys = arrivals.list_keys(self._hbase, since_ms - OVERLAP_MS, NEVER_MS)
            if self._take(key for key in keys if key.segment in lacking):
                advanced_s = time.monotonic()
            elif time.monotonic() >= min(until, advanced_s + stretch(STALLED_AFTER_S)):
                return False
            else:
                pause(LOOK_EVERY_S)
        return True

    def _subtract(self, shipped: ShippingCheck, files: Mapping[SegmentId, SurveyedSegment]) -> Arrived | None:
        """Find the segments that are still to be read from `events`. None if only that table knows the poll's votes."""
        show = self._poll.show
        rows = {account.segment: account.row for account in shipped.accounts}
        recent = ledger.written_since(self._hbase, show, self._poll.window.opened_ms)
        for segment in rows.keys() & {*recent, *self._crcs}:
            if rows[segment].dead or not rows[segment].is_of(shipped.table):  # a dead letter may have been replayed
                return None
        with evidence.if_table_exists(self._hbase, forgotten.TABLE):
            if show in erasures.read(self._hbase).shows:
                return None
        complete = {segment: file for segment, file in files.items() if self._has(segment, file)}
        if not any(show in row.stored_by_show for row in rows.values()):
            return Arrived(self._scan, complete.keys(), None)
        summaries = read_summaries(self._hbase, self._poll, rows, recent)
        if summaries is None:
            return None
        origins = {digests.origin_of(segment, crc32(crcs)) for segment, crcs in self._crcs.items()}
        others = {
            origin: summary
            for origin, summary in summaries.items()
            if origin not in origins and not _is_of_any(origin, summary, complete)
        }
        return Arrived(self._scan, complete.keys(), others)


def _is_of_any(origin: str, summary: Summary, files: Mapping[SegmentId, SurveyedSegment]) -> bool:
    """Whether a summary is that of one of these files, which may have grown since, and not of an earlier namesake."""
    file = files.get(SegmentId.parse(origin.partition("/")[0]))
    seconds: Sequence[tuple[int, int]] = file.seconds if file else ()
    return bool(seconds) and summary.first_ms >= seconds[0][0]
