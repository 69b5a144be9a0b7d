"""Reads one source in order, across its segments, as moves from one position to the next.

A position is `<segment number>:<offset>`. The offset may be inside a record, at the first byte of an event, so a batch
can be smaller than the collector's largest group commit. The position after a finished segment is the start of the next
one.
"""

from __future__ import annotations

import os
import re
import time
from bisect import bisect_right
from collections import deque
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace

from primetime.data.storage.spool.client_report import separate
from primetime.data.storage.spool.directory import Kind, SegmentId, Spool
from primetime.data.storage.spool.record import Record
from primetime.data.storage.spool.segment_reader import SegmentReader, State

GRACE_PERIOD_S = 5.0  # an old and a new process of one worker may create their segments out of order
QUARTER_MS = 15 * 60 * 1000
POSITION = re.compile(r"([1-9][0-9]{0,9}):([0-9]{1,12})")


class InvalidPosition(Exception):
    """A stored position that no sink can have written: it was edited or damaged."""


@dataclass(frozen=True)
class Move:
    """The events between two positions, all received in the same quarter of an hour.

    `unverified` holds the events without a valid token, and `events` the others. If the reader does not split records,
    each item of `events` has one line per event, and `unsplit_count` is the total number of events. `gap` means that
    segments were missing, and their events are not counted. `reports` has (received_ms, line) of each client report,
    which is not an event. `receipts` has the same events again, grouped as (received_ms, verified, events).
    """

    start: str
    end: str
    events: list[bytes] = field(default_factory=list)
    quarter: int = 0
    gap: bool = False
    unsplit_count: int = 0
    unverified: list[bytes] = field(default_factory=list)
    reports: list[tuple[int, bytes]] = field(default_factory=list)
    received_ms: int = 0  # of the first event
    receipts: list[tuple[int, bool, list[bytes]]] = field(default_factory=list, compare=False)

    @property
    def count(self) -> int:
        return self.unsplit_count or len(self.events) + len(self.unverified)


class SourceReader:
    """Reads a source from a position. An empty position means the start.

    With `unsplit`, records are not split into events. That halves the time, but a move may exceed the requested size.
    """

    def __init__(
        self, spool: Spool, source: str, position: str, settle_s: float = GRACE_PERIOD_S, *, unsplit: bool = False
    ) -> None:
        self._spool = spool
        self._source = source
        self._settle_s = settle_s
        self._unsplit = unsplit
        self._reader: SegmentReader | None = None
        self._fd = -1
        self.seek(position)

    def seek(self, position: str) -> None:
        """Continue from `position`, and discard anything read ahead."""
        self.close()
        matched = POSITION.fullmatch(position or "1:0")
        if matched is None:
            raise InvalidPosition(f"{position!r} is not a segment's number and an offset")
        self.position = position
        self.number = int(matched[1])
        self._offset = int(matched[2])
        self._missing_since: float | None = None

    def advance(self, move: Move) -> None:
        """Advance past `move`, which the sink has applied."""
        if move.end.partition(":")[0] == str(self.number):
            self.position = move.end
        else:
            self.seek(move.end)

    def next(self, kinds: Mapping[int, Kind], max_events: int, borders_ms: Sequence[int] = ()) -> Move | None:
        """Return the next move of up to `max_events` events. `kinds` is a fresh scan of the source, by number.

        No move has events from both sides of one of the ascending times `borders_ms`.
        """
        segment = SegmentId(self._source, self.number)
        kind = kinds.get(self.number)
        if kind is None:
            return self._skip_gap(kinds, segment)
        self._missing_since = None
        try:
            state = self._spool.state(segment, kind)
            reader = self._reader or self._open(segment)
        except FileNotFoundError:  # being renamed, or gone: the next scan shows which
            return None
        except OSError:  # the HBase lane reports the error and retains the segment
            return Move(self.position, f"{self.number + 1}:0", gap=True)
        if not self._is_positioned and not self._advance_to_position(reader, segment, state):
            return None
        queued = sum(record.number for record in self._queue) - self._consumed
        if queued < max_events:  # fill the move, because a lane pauses after a partial one
            self._queue.extend(reader.read(state, max_events - queued))
        move = self._build_move(max_events, borders_ms)
        if reader.ended and not self._queue:
            return replace(move, end=f"{self.number + 1}:0")
        return move if move.count or move.reports else None

    def close(self) -> None:
        if self._fd >= 0:
            os.close(self._fd)
        self._reader = None
        self._fd = -1
        self._is_positioned = False
        self._queue: deque[Record] = deque()
        self._consumed = 0  # events already consumed from the first queued record

    def _open(self, segment: SegmentId) -> SegmentReader:
        self._fd = self._spool.open(segment)
        self._reader = SegmentReader(self._fd, unsplit=self._unsplit)
        return self._reader

    def _advance_to_position(self, reader: SegmentReader, segment: SegmentId, state: State) -> bool:
        """Advance `reader` to the position. Return whether it got there, or to the final end of the segment."""
        partial_record = reader.skip_to(state, self._offset)
        at = reader.offset
        if partial_record:
            self._queue.append(partial_record)
            at = partial_record.payload_at
            while at < self._offset:
                at += len(partial_record.events[self._consumed]) + 1
                self._consumed += 1
        if at > self._offset:
            position = self.position
            self.close()
            raise InvalidPosition(f"{position!r} is inside an event of {segment}")
        self._is_positioned = at == self._offset or reader.ended
        return self._is_positioned

    def _build_move(self, max_events: int, borders_ms: Sequence[int]) -> Move:
        """Build a move from up to `max_events` queued events of the same quarter of an hour."""
        events: list[bytes] = []
        unverified: list[bytes] = []
        reports: list[tuple[int, bytes]] = []
        receipts: list[tuple[int, bool, list[bytes]]] = []
        count = 0
        first_ms = self._queue[0].received_ms if self._queue else 0
        quarter = first_ms // QUARTER_MS
        period = bisect_right(borders_ms, first_ms)
        while self._queue and count < max_events and self._queue[0].received_ms // QUARTER_MS == quarter:
            record = self._queue[0]
            if bisect_right(borders_ms, record.received_ms) != period:
                break
            part = record.events[self._consumed : self._consumed + max_events - count]
            verified_part, unverified_part = self._separate_unverified(record, part)
            if record.has_reports:
                verified_part, lines = self._separate_reports(verified_part)
                reports += [(record.received_ms, line) for line in lines]
            events += verified_part
            unverified += unverified_part
            receipts.append((record.received_ms, True, verified_part))
            receipts.append((record.received_ms, False, unverified_part))
            count += record.unsplit_count or len(part)
            self._consumed += len(part)
            consumed_bytes = sum(map(len, record.events[: self._consumed])) + self._consumed  # with the newlines
            self._offset = record.payload_at + consumed_bytes
            if self._consumed == len(record.events):
                self._queue.popleft()
                self._consumed = 0
        unsplit_count = count - len(reports) if self._unsplit else 0
        return Move(
            self.position,
            f"{self.number}:{self._offset}",
            events,
            quarter,
            unsplit_count=unsplit_count,
            unverified=unverified,
            reports=reports,
            received_ms=first_ms,
            receipts=receipts,
        )

    def _separate_unverified(self, record: Record, part: list[bytes]) -> tuple[list[bytes], list[bytes]]:
        if not record.unverified:
            return part, []
        if self._unsplit:
            lines = part[0].rsplit(b"\n", record.unverified)
            return lines[: -record.unverified], lines[-record.unverified :]
        border = max(0, len(record.events) - record.unverified - self._consumed)
        return part[:border], part[border:]

    def _separate_reports(self, part: list[bytes]) -> tuple[list[bytes], list[bytes]]:
        if not (self._unsplit and part):
            return separate(part)
        events, reports = separate(part[0].split(b"\n"))
        if not events:
            return [], reports
        return [b"\n".join(events)], reports

    def _skip_gap(self, kinds: Mapping[int, Kind], segment: SegmentId) -> Move | None:
        """Return a move past missing segments, once it is certain that they will not appear."""
        if self._spool.was_renamed(segment):
            return Move(self.position, f"{self.number + 1}:0")
        next_number = min((number for number in kinds if number > self.number), default=None)
        if next_number is None or self._spool.exists(segment):
            self._missing_since = None
            return None
        self.close()
        now = time.monotonic()
        self._missing_since = self._missing_since or now
        if now < self._missing_since + self._settle_s:
            return None
        return Move(self.position, f"{next_number}:0", gap=True)
