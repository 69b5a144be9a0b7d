"""Base class of sinks that track their own position in each source, like a Kafka consumer's offset.

A store that saves the position in the same transaction as the batch gets each event exactly once. If the position is
written after the batch, an interrupted batch is delivered again. Each lane runs one sink for its share of the
collector's workers.
"""

from __future__ import annotations

import logging
import time
from abc import abstractmethod
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Any, Generic, NamedTuple, TypeVar

from primetime.agents.shipper.client_reports import ClientReports
from primetime.agents.shipper.forgotten_cache import ForgottenCache, NoList
from primetime.data.storage.spool.directory import Kind, SegmentId, Spool
from primetime.data.storage.spool.segment_stream import GRACE_PERIOD_S, InvalidPosition, Move, SourceReader
from primetime.data.storage.tables.forgotten import ForgottenViewers

log = logging.getLogger("shipper")

POLL_S = 2.0
Batch = TypeVar("Batch")


class AppliedBatch(NamedTuple):
    """The store has accepted a batch and moved its position to the end of it."""

    events: int
    resent: int = 0  # events that the store already had


class PositionedSink(Generic[Batch]):
    """Consumes the sources that `owns` accepts, each from the position that the store reports."""

    retryable: tuple[type[Exception], ...]
    store = ""  # the store's name in log messages
    repair_hint = ""  # tells the operator how to repair a gap or an invalid position
    gap_hint = ""  # if a gap needs no such repair
    unsplit = False  # read records without splitting them into events (see SourceReader)
    may_start_late = False  # segments removed before the sink first ran are not reported as a gap
    watches_ended_sources = False  # records a gap as soon as the store has lost what is no longer in the spool
    forgotten: ForgottenCache | None = None  # viewers whose events are dropped
    borders_ms: Sequence[int] = ()  # ascending times of receipt at which a batch ends
    clients: ClientReports | None = None  # only one sink of a shipper sums the client reports

    def __init__(
        self,
        spool: Spool,
        owns: Callable[[SegmentId], bool] = lambda segment: True,
        batch_events: int = 5000,
        settle_s: float = GRACE_PERIOD_S,
    ) -> None:
        self._spool = spool
        self._owns = owns
        self._settle_s = settle_s
        self._batch_events = batch_events
        self._readers: dict[str, SourceReader] = {}
        self._pending: dict[str, tuple[Move, Batch]] = {}
        self._dropped = ForgottenViewers()  # the list with which the pending batches were prepared
        self._reloaded_s: dict[str, float] = {}
        self._invalid: dict[str, str] = {}  # source with an invalid position → error message
        self._batches = self._events = self._resent = 0

    @abstractmethod
    def position(self, source: str) -> str:
        """Return the store's position in a source, or an empty string if it has none."""

    @abstractmethod
    def prepare_batch(self, source: str, move: Move) -> Batch:
        """Convert a move into a batch for the store. Called once per move, even if `apply` is retried."""

    @abstractmethod
    def apply(self, source: str, batch: Batch) -> AppliedBatch | str | None:
        """Store a batch and advance the position, provided that the position is at the start of the batch.

        Otherwise return the store's actual position. Return None if the store accepts nothing at the moment.
        """

    def step(self) -> int:
        """Apply one batch per source, and return the total number of events."""
        try:
            self._follow_forgotten()
        except NoList:
            return 0
        kinds: dict[str, dict[int, Kind]] = {}
        for segment, kind in self._spool.scan().items():
            if self._owns(segment):
                kinds.setdefault(segment.source, {})[segment.number] = kind
        if self.watches_ended_sources:
            for source in self._readers.keys() - kinds.keys():
                with suppress(*self.retryable, InvalidPosition):  # no event waits, so the sink is not failing
                    self._record_loss(source)
        return sum(self._attempt(source, segments) for source, segments in kinds.items())

    def discard_batches(self) -> None:
        """Read and prepare the batches again that the store has not accepted yet."""
        for source in self._pending.keys() & self._readers.keys():
            self._readers[source].seek(self._readers[source].position)
        self._pending.clear()

    def report(self) -> dict[str, Any]:
        """Return the progress, for the status file and the HBase sink."""
        return {
            **(self.clients.status() if self.clients else {}),
            "batches": self._batches,
            "events": self._events,
            "resent": self._resent,
            "positions": {source: reader.position for source, reader in self._readers.items() if reader.position},
        }

    def _follow_forgotten(self) -> None:
        """Prepare the pending batches again if the list has changed, since a viewer may be forgotten meanwhile."""
        if not self.forgotten:
            return
        current = self.forgotten.now()
        if current is self._dropped:
            return
        has_changed = current != self._dropped
        self._dropped = current
        if has_changed:
            for source, (move, _) in self._pending.items():
                self._pending[source] = move, self.prepare_batch(source, self._without_forgotten(move))

    def _without_forgotten(self, move: Move) -> Move:
        """Return the move without the events of forgotten viewers. A sink that reads `receipts` filters those."""
        if self.forgotten is None:
            return move
        without = self._dropped.without
        return replace(move, events=without(move.events), unverified=without(move.unverified))

    def _attempt(self, source: str, kinds: dict[int, Kind]) -> int:
        """Run one step for a source. An invalid position is logged once and left unchanged."""
        try:
            events = self._step(source, kinds)
        except InvalidPosition as error:
            if self._invalid.get(source) != str(error):
                log.error("%s: position in %s: %s: %s", source, self.store, error, self.repair_hint)
            self._invalid[source] = str(error)
            self._readers.pop(source, None)
            return 0
        self._invalid.pop(source, None)
        return events

    def _reload_position(self, source: str, reader: SourceReader) -> None:
        """Reload the position of an idle source: it may have been repaired, or the store created again."""
        if not self._is_reload_due(source):
            return
        position = self.position(source)
        if position != reader.position:
            reader.seek(position)

    def _is_reload_due(self, source: str) -> bool:
        now = time.monotonic()
        if now < self._reloaded_s.get(source, 0.0) + POLL_S:
            return False
        self._reloaded_s[source] = now
        return True

    def _record_loss(self, source: str) -> None:
        """Record a gap if the store has lost the end of a source that has no segments.

        The source's next event would show the gap too, but a closed poll may get none.
        """
        if not self._is_reload_due(source):
            return
        stored = SourceReader(self._spool, source, self.position(source))
        reached = self._readers[source].number
        if stored.number < reached and not self._spool.exists(SegmentId(source, reached - 1)):
            move = Move(stored.position, f"{reached}:0", gap=True)
            batch = self.prepare_batch(source, move)
            if isinstance(self.apply(source, batch), AppliedBatch):
                self._log_gap(source, move)

    def _log_gap(self, source: str, move: Move) -> None:
        start = move.start or "the start"
        hint = self.gap_hint or self.repair_hint
        log.error("%s: not in %s: %s to %s was removed before: %s", source, self.store, start, move.end, hint)

    def _step(self, source: str, kinds: dict[int, Kind]) -> int:
        if source not in self._readers:
            self._readers[source] = SourceReader(
                self._spool, source, self.position(source), self._settle_s, unsplit=self.unsplit
            )
        reader = self._readers[source]
        if source not in self._pending:
            move = reader.next(kinds, self._batch_events, self.borders_ms)
            if move is None:
                self._reload_position(source, reader)
                return 0
            self._pending[source] = move, self.prepare_batch(source, self._without_forgotten(move))
        move, batch = self._pending[source]
        result = self.apply(source, batch)
        if result is None:
            return 0
        del self._pending[source]
        if isinstance(result, str):  # the position was moved or lost in the store, or a response was lost
            log.warning(
                "%s: %s is at %s, not at %s: continuing from there",
                source,
                self.store,
                result or "no position",
                move.start,
            )
            reader.seek(result)
            return 0
        if move.gap and (move.start or not self.may_start_late):
            self._log_gap(source, move)
        reader.advance(move)
        self._batches += 1
        self._events += result.events
        self._resent += result.resent
        if self.clients:
            self.clients.add(move.reports)
        return move.count + len(move.reports)  # the lane pauses after a batch that is not full
