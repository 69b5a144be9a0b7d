"""One source read in order, segment after segment, as moves from one position to the next.

Used by sinks with a position of their own. A position is `<segment number>:<offset>`; the offset may lie inside a
record, at an event's first byte, so that a batch need not be as large as the collector's largest group. A finished
segment's position is the next one's start.
"""

from __future__ import annotations

import os
import re
import time
from collections import deque
from collections.abc import Mapping
from dataclasses import dataclass, field, replace

from primetime.storage.spool.directory import Kind, SegmentId, Spool
from primetime.storage.spool.record import Record
from primetime.storage.spool.segment_reader import State, Tail

SETTLE_S = 5.0  # two generations of a worker may make their segments in the other order
QUARTER_MS = 15 * 60 * 1000
POSITION = re.compile(r"([1-9][0-9]{0,9}):([0-9]{1,12})")


class NotAPosition(Exception):
    """No sink has written this: somebody else did, or it was damaged."""


@dataclass(frozen=True)
class Move:
    """From a position to the next, with the events in between, all received in one quarter of an hour.

    `unverified` came without a valid token, `events` are the others. Of a feed of whole records, `events` are texts of
    many, a line each, `whole` in all. A `gap` says that segments were gone: what was in them is not counted.
    """

    start: str
    end: str
    events: list[bytes] = field(default_factory=list)
    quarter: int = 0
    gap: bool = False
    whole: int = 0
    unverified: list[bytes] = field(default_factory=list)

    @property
    def count(self) -> int:
        return self.whole or len(self.events) + len(self.unverified)


class Feed:
    """A source, from a position that is `` when there is none yet.

    `whole`: records as they stand, which takes half the time, and moves that may have more events than asked for.
    """

    def __init__(
        self, spool: Spool, source: str, position: str, settle_s: float = SETTLE_S, *, whole: bool = False
    ) -> None:
        self._spool, self._source, self._settle_s, self._whole = spool, source, settle_s, whole
        self._tail: Tail | None = None
        self._fd = -1
        self.go(position)

    def go(self, position: str) -> None:
        """Read on from `position`, whatever was read."""
        self.close()
        matched = POSITION.fullmatch(position or "1:0")
        if matched is None:
            raise NotAPosition(f"{position!r} is not a segment's number and an offset")
        self.position = position
        self.number, self._offset = int(matched[1]), int(matched[2])
        self._missing_since: float | None = None

    def moved(self, move: Move) -> None:
        """The sink has applied `move`."""
        if move.end.partition(":")[0] == str(self.number):
            self.position = move.end
        else:
            self.go(move.end)

    def next(self, kinds: Mapping[int, Kind], most: int) -> Move | None:
        """The next move, of up to `most` events; `kinds` are the source's segments as scanned just now, by number."""
        segment = SegmentId(self._source, self.number)
        kind = kinds.get(self.number)
        if kind is None:
            return self._over_a_gap(kinds, segment)
        self._missing_since = None
        try:
            state = self._spool.state(segment, kind)
            tail = self._tail or self._open(segment)
        except FileNotFoundError:  # hidden by a renaming, or gone: the next look will tell
            return None
        except OSError:  # HBase's lane says so, and keeps it
            return Move(self.position, f"{self.number + 1}:0", gap=True)
        if not self._placed and not self._place(tail, segment, state):
            return None
        queued = sum(record.number for record in self._queue) - self._taken
        if queued < most:  # after a move that is not full, a lane rests
            self._queue.extend(tail.read(state, most - queued))
        move = self._take(most)
        if tail.ended and not self._queue:
            return replace(move, end=f"{self.number + 1}:0")
        return move if move.count else None

    def close(self) -> None:
        if self._fd >= 0:
            os.close(self._fd)
        self._tail, self._fd, self._placed = None, -1, False
        self._queue: deque[Record] = deque()
        self._taken = 0  # events of the queue's first record

    def _open(self, segment: SegmentId) -> Tail:
        self._fd = self._spool.open(segment)
        self._tail = Tail(self._fd, whole=self._whole)
        return self._tail

    def _place(self, tail: Tail, segment: SegmentId, state: State) -> bool:
        """Whether `tail` has come to the position, or to the end of what will ever be there."""
        begun = tail.skip_to(state, self._offset)
        at = tail.offset
        if begun:
            self._queue.append(begun)
            at = begun.payload_at
            while at < self._offset:
                at += len(begun.events[self._taken]) + 1
                self._taken += 1
        if at > self._offset:
            position = self.position
            self.close()
            raise NotAPosition(f"{position!r} is inside an event of {segment}")
        self._placed = at == self._offset or tail.ended
        return self._placed

    def _take(self, most: int) -> Move:
        """To the place behind up to `most` events of one quarter from the queue."""
        events, unverified = list[bytes](), list[bytes]()
        count = 0
        quarter = self._queue[0].received_ms // QUARTER_MS if self._queue else 0
        while self._queue and count < most and self._queue[0].received_ms // QUARTER_MS == quarter:
            record = self._queue[0]
            part = record.events[self._taken : self._taken + most - count]
            if record.unverified:
                verified = max(0, len(record.events) - record.unverified - self._taken)
                events += part[:verified]
                unverified += part[verified:]
            else:
                events += part
            count += record.whole or len(part)
            self._taken += len(part)
            self._offset = record.payload_at + sum(map(len, record.events[: self._taken])) + self._taken
            if self._taken == len(record.events):
                self._queue.popleft()
                self._taken = 0
        whole = count if self._whole else 0
        return Move(self.position, f"{self.number}:{self._offset}", events, quarter, whole=whole, unverified=unverified)

    def _over_a_gap(self, kinds: Mapping[int, Kind], segment: SegmentId) -> Move | None:
        """Past segments that are gone, once it is certain that they will not appear."""
        later = min((number for number in kinds if number > self.number), default=None)
        if later is None or self._spool.exists(segment):
            self._missing_since = None
            return None
        self.close()
        now = time.monotonic()
        self._missing_since = self._missing_since or now
        if now < self._missing_since + self._settle_s:
            return None
        return Move(self.position, f"{later}:0", gap=True)
