"""The warehouse sink: every distinct event is a row of PostgreSQL, or one of its table `odd` when it cannot be.

Records are sent as they stand in the spool and taken apart by the server (templates/warehouse/functions/lane.sql), so
that a collector has next to nothing to do.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator
from dataclasses import dataclass

import psycopg

from primetime.agents.shipper.positioned_sink import Applied, PositionedSink
from primetime.storage.classify import are_utf8
from primetime.storage.spool.directory import SegmentId, Spool
from primetime.storage.spool.segment_stream import SETTLE_S, Move
from primetime.storage.warehouse.client import (
    Connection,
    Lines,
    Login,
    Stored,
    fetch_row,
    pieces,
    set_aside,
    store,
)


@dataclass(frozen=True)
class Batch:
    """A move, with its events as text in pieces of some MB."""

    start: str
    end: str
    gap: bool
    events: int
    pieces: list[bytes]


class WarehouseSink(PositionedSink[Batch]):
    """Stores the sources for which `mine` says so."""

    # What is wrong with an event is told by the answer: an error is about PostgreSQL, and passes.
    retryable: tuple[type[Exception], ...] = (psycopg.Error,)
    store = "PostgreSQL"
    whole = True
    mended_by = "`primetime warehouse rebuild` fills it"

    def __init__(
        self,
        spool: Spool,
        login: Login,
        *,
        mine: Callable[[SegmentId], bool] = lambda segment: True,
        batch_events: int = 5000,
        settle_s: float = SETTLE_S,
    ) -> None:
        super().__init__(spool, mine, batch_events, settle_s)
        self._login = login
        self._connection: Connection | None = None

    def position(self, source: str) -> str:
        with self._connected() as connection:
            return str(fetch_row(connection, "SELECT lane.position(%s)", source)[0])

    def prepared(self, source: str, move: Move) -> Batch:
        try:
            return Batch(move.start, move.end, move.gap, move.count, pieces(move.events))
        except UnicodeDecodeError:  # what is no text is a dead letter: HBase does not store it either
            events = [event for event in b"\n".join(move.events).split(b"\n") if are_utf8([event])]
            return Batch(move.start, move.end, move.gap, len(events), pieces(events))

    def apply(self, source: str, batch: Batch) -> Applied | str | None:
        """One call for nearly every batch. What is stored before the position moves is known when it comes again."""
        *first, last = batch.pieces or [b""]
        with self._connected() as connection:
            done = [store(connection, source, piece) for piece in first]
            values = source, batch.start, batch.end, batch.gap, Lines(last)
            question = "SELECT * FROM lane.take_and_move(%s, %s, %s, %s, %b)"
            was, new, refused, reasons = fetch_row(connection, question, *values)
            if was != batch.start:
                return str(was)
            done.append(Stored(new or 0, len(refused or ())))
            if refused:
                with connection.transaction():
                    set_aside(connection, refused, reasons)
                    was = fetch_row(connection, "SELECT lane.move(%s, %s, %s, %s)", *values[:4])[0]
                    if was != batch.start:
                        return str(was)
        return Applied(batch.events, batch.events - sum(map(sum, done)))

    @contextlib.contextmanager
    def _connected(self) -> Iterator[Connection]:
        """The connection; a new one after any failure."""
        if self._connection is None:
            self._connection = self._login.connect()
        try:
            yield self._connection
        except psycopg.Error:
            self._connection.close()
            self._connection = None
            raise
