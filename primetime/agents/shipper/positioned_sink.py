"""A sink with a position of its own in each source. One process runs one of these, for the workers of its lane.

A store that keeps the position itself, in the same transaction as a batch, takes each event once. Where the position is
written after the batch, what was cut short in between is taken again.
"""

from __future__ import annotations

import logging
import time
from abc import abstractmethod
from collections.abc import Callable
from dataclasses import replace
from typing import Any, Generic, NamedTuple, TypeVar

from primetime.agents.shipper.forgotten_cache import Kept
from primetime.storage.spool.directory import Kind, SegmentId, Spool
from primetime.storage.spool.segment_stream import SETTLE_S, InvalidPosition, Move, SourceReader

log = logging.getLogger("shipper")

LOOK_AGAIN_S = 2.0
Batch = TypeVar("Batch")


class Applied(NamedTuple):
    """The store has a batch now, and its end as position."""

    events: int
    resent: int = 0  # that it had had before


class PositionedSink(Generic[Batch]):
    """Takes the sources for which `mine` says so, each from where the store says that it is."""

    retryable: tuple[type[Exception], ...]
    store = ""  # its name in what is logged
    mended_by = ""  # what an operator does about a position that makes no sense
    whole = False  # whether it takes records as they stand (segment_stream.Feed)
    begins_late = False  # it need not have what was removed before it began
    forgotten: Kept | None = None  # viewers whose events are not taken

    def __init__(
        self,
        spool: Spool,
        mine: Callable[[SegmentId], bool] = lambda segment: True,
        batch_events: int = 5000,
        settle_s: float = SETTLE_S,
    ) -> None:
        self._spool, self._mine, self._settle_s = spool, mine, settle_s
        self._batch_events = batch_events
        self._feeds: dict[str, SourceReader] = {}
        self._pending: dict[str, tuple[Move, Batch]] = {}
        self._looked_s: dict[str, float] = {}
        self._lost: dict[str, str] = {}  # sources whose position makes no sense, and why
        self._batches = self._events = self._resent = 0

    @abstractmethod
    def position(self, source: str) -> str:
        """Where the store is in a source; empty when it has nothing of it."""

    @abstractmethod
    def prepared(self, source: str, move: Move) -> Batch:
        """What the store takes of a move. Made once, however often it is applied."""

    @abstractmethod
    def apply(self, source: str, batch: Batch) -> Applied | str | None:
        """Store a batch and its end as position, if the position is where the batch starts.

        Otherwise that other position; None when the store takes nothing now.
        """

    def step(self) -> int:
        """Apply a batch of every source that has one; how many events they had."""
        kinds: dict[str, dict[int, Kind]] = {}
        for segment, kind in self._spool.scan().items():
            if self._mine(segment):
                kinds.setdefault(segment.source, {})[segment.number] = kind
        return sum(self._attempt(source, of_source) for source, of_source in kinds.items())

    def report(self) -> dict[str, Any]:
        """How far it is, for the status and for the HBase sink."""
        return {
            "batches": self._batches,
            "events": self._events,
            "resent": self._resent,
            "positions": {source: feed.position for source, feed in self._feeds.items() if feed.position},
        }

    def _of_others(self, move: Move) -> Move:
        """The move without events of forgotten viewers."""
        if self.forgotten is None:
            return move
        without = self.forgotten.now().without
        return replace(move, events=without(move.events), unverified=without(move.unverified))

    def _attempt(self, source: str, kinds: dict[int, Kind]) -> int:
        """One step of a source; a position that cannot be is left as it is, and told once."""
        try:
            events = self._step(source, kinds)
        except InvalidPosition as error:
            if self._lost.get(source) != str(error):
                log.error("%s: position in %s: %s: %s", source, self.store, error, self.mended_by)
            self._lost[source] = str(error)
            self._feeds.pop(source, None)
            return 0
        self._lost.pop(source, None)
        return events

    def _look_again(self, source: str, feed: SourceReader, kinds: dict[int, Kind]) -> None:
        """The position may have been beyond the spool, and been mended since."""
        now = time.monotonic()
        if feed.number in kinds or now < self._looked_s.get(source, 0.0) + LOOK_AGAIN_S:
            return
        self._looked_s[source] = now
        position = self.position(source)
        if position != feed.position:
            feed.go(position)

    def _step(self, source: str, kinds: dict[int, Kind]) -> int:
        if source not in self._feeds:
            self._feeds[source] = SourceReader(
                self._spool, source, self.position(source), self._settle_s, whole=self.whole
            )
        feed = self._feeds[source]
        if source not in self._pending:
            move = feed.next(kinds, self._batch_events)
            if move is None:
                self._look_again(source, feed, kinds)
                return 0
            self._pending[source] = move, self.prepared(source, self._of_others(move))
        move, batch = self._pending[source]
        answer = self.apply(source, batch)
        if answer is None:
            return 0
        del self._pending[source]
        if isinstance(answer, str):  # somebody else moved it, the store lost it, or an answer of the store was lost
            log.warning(
                "%s: %s is at %s, not at %s: going there", source, self.store, answer or "no position", move.start
            )
            feed.go(answer)
            return 0
        if move.gap and (move.start or not self.begins_late):
            log.error(
                "%s: not in %s: %s to %s was removed before: %s",
                *(source, self.store, move.start, move.end, self.mended_by),
            )
        feed.moved(move)
        self._batches += 1
        self._events += answer.events
        self._resent += answer.resent
        return move.count
