"""The warehouse sink: stores each distinct event as a row in PostgreSQL, or in the table `odd` if it does not fit.

Records are sent as they are in the spool and parsed by the server (the warehouse's lane.sql), so the
collector's host does very little work.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator
from dataclasses import dataclass

import psycopg

from primetime.agents.shipper.positioned_sink import AppliedBatch, PositionedSink
from primetime.data.storage.classify import are_utf8
from primetime.data.storage.spool.directory import SegmentId, Spool
from primetime.data.storage.spool.segment_stream import GRACE_PERIOD_S, Move
from primetime.data.storage.warehouse.client import (
    Connection,
    InsertCounts,
    Lines,
    Login,
    fetch_row,
    pieces,
    set_aside,
    store,
    with_receipt,
)


@dataclass(frozen=True)
class Batch:
    """A move, with its events as text in pieces of about 1 MB."""

    start: str
    end: str
    gap: bool
    events: int
    pieces: list[bytes]


class WarehouseSink(PositionedSink[Batch]):
    """Stores the sources that `owns` accepts."""

    # Invalid events are reported in the query result. An exception concerns PostgreSQL itself, and is temporary.
    retryable: tuple[type[Exception], ...] = (psycopg.Error,)
    store = "PostgreSQL"
    unsplit = True
    repair_hint = "`primetime warehouse rebuild` fills it"

    def __init__(
        self,
        spool: Spool,
        login: Login,
        *,
        owns: Callable[[SegmentId], bool] = lambda segment: True,
        batch_events: int = 5000,
        settle_s: float = GRACE_PERIOD_S,
    ) -> None:
        super().__init__(spool, owns, batch_events, settle_s)
        self._login = login
        self._connection: Connection | None = None

    def position(self, source: str) -> str:
        with self._use_connection() as connection:
            return str(fetch_row(connection, "SELECT lane.position(%s)", source)[0])

    def prepare_batch(self, source: str, move: Move) -> Batch:
        lines = [with_receipt(b"\n".join(part), at_ms, verified) for at_ms, verified, part in move.receipts if part]
        try:
            return Batch(move.start, move.end, move.gap, move.count, pieces(lines))
        except UnicodeDecodeError:  # drop events that are not UTF-8: in HBase they are dead letters
            events = [event for event in b"\n".join(lines).split(b"\n") if are_utf8([event])]
            return Batch(move.start, move.end, move.gap, len(events), pieces(events))

    def apply(self, source: str, batch: Batch) -> AppliedBatch | str | None:
        """Store a batch, one call for each piece. Events stored before the position moves are not stored twice."""
        *earlier_pieces, last_piece = batch.pieces or [b""]
        with self._use_connection() as connection:
            results = [store(connection, source, piece) for piece in earlier_pieces]
            move = source, batch.start, batch.end, batch.gap
            lines = Lines(last_piece)
            query = "SELECT * FROM lane.take_and_move(%s, %s, %s, %s, %b)"
            previous, new, refused, reasons = fetch_row(connection, query, *move, lines)
            if previous != batch.start:
                return str(previous)
            results.append(InsertCounts(new or 0, len(refused or ())))
            if refused:
                with connection.transaction():
                    set_aside(connection, refused, reasons)
                    previous = fetch_row(connection, "SELECT lane.move(%s, %s, %s, %s)", *move)[0]
                    if previous != batch.start:
                        return str(previous)
        first_arrivals = sum(result.new + result.refused for result in results)
        return AppliedBatch(batch.events, resent=batch.events - first_arrivals)

    @contextlib.contextmanager
    def _use_connection(self) -> Iterator[Connection]:
        """Yield the connection. After any failure, the next call reconnects."""
        if self._connection is None:
            self._connection = self._login.connect()
        try:
            yield self._connection
        except psycopg.Error:
            self._connection.close()
            self._connection = None
            raise
