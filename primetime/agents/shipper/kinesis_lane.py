"""The Kinesis sink: sends events to a stream at least once, many events per record.

A stream stores no producer position, so the position is a file per source in the spool, written after the stream
accepts a batch. The file moves with the spool if another host adopts it. An interrupted batch is sent again, and
consumers deduplicate by event id.
"""

from __future__ import annotations

import contextlib
import logging
import os
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from primetime.agents.shipper.positioned_sink import AppliedBatch, PositionedSink
from primetime.agents.shipper.selector import Selector
from primetime.core.errors import PrimetimeError
from primetime.data.storage.kinesis.writer import Record, Stream, records
from primetime.data.storage.receipts import Receipt
from primetime.data.storage.spool.directory import SegmentId, Spool
from primetime.data.storage.spool.segment_stream import GRACE_PERIOD_S, Move

if TYPE_CHECKING:
    from primetime.drivers.aws.kinesis import StreamsDriver

log = logging.getLogger("shipper")

_WIDTH = 24  # fixed width of a position, because its file is overwritten in place


@dataclass
class Batch:
    """The records of a move that the stream has not accepted yet."""

    waiting: list[Record]
    events: int
    end: str


class KinesisSink(PositionedSink[Batch]):
    """Sends the sources that `owns` accepts. `connect` is retried until it returns a client."""

    retryable: tuple[type[Exception], ...] = (PrimetimeError,)
    may_start_late = True

    def __init__(
        self,
        spool: Spool,
        connect: Callable[[], StreamsDriver],
        stream: str,
        *,
        name: str = "kinesis",
        owns: Callable[[SegmentId], bool] = lambda segment: True,
        selector: Selector | None = None,
        batch_events: int = 5000,
        rest_s: float = 0.0,
        settle_s: float = GRACE_PERIOD_S,
    ) -> None:
        super().__init__(spool, owns, batch_events, settle_s)
        self.store = f"stream {stream}"
        self.repair_hint = f"`primetime archive SHOW --to kinesis:{stream}` sends a show from the store"
        self._stream = Stream(stream, connect)
        self._rest_s = rest_s
        self._selector = selector or Selector()
        self._positions = Positions(spool.directory, name)
        self._next_s = float("-inf")

    def step(self) -> int:
        """Send one batch per source. After a partial batch, send nothing for `rest_s`."""
        if time.monotonic() < self._next_s:
            return 0
        events = super().step()
        if events < self._batch_events:
            self._next_s = time.monotonic() + self._rest_s
        return events

    def position(self, source: str) -> str:
        return self._positions.read(source)

    def prepare_batch(self, source: str, move: Move) -> Batch:
        events = self._select_events(move)
        return Batch(list(records(events)), len(events), move.end)

    def _select_events(self, move: Move) -> list[bytes]:
        """Return the events to send. Each is wrapped in its receipt."""
        wrapped = []
        for received_ms, verified, events in move.receipts:
            if events:
                selected = self._selector.of(self._dropped.without(events))
                wrapped += [Receipt(event, received_ms, verified).wrap() for event in selected]
        return wrapped

    def apply(self, source: str, batch: Batch) -> AppliedBatch | str | None:
        """Send the remaining records of a batch. Return None if the stream rejected some of them."""
        while batch.waiting:
            if not self._stream.put(batch.waiting):
                return None
        self._positions.write(source, batch.end)
        return AppliedBatch(batch.events)


class Positions:
    """The sink's position in each source: a file `<sink>.<source>.position` with 24 characters and a newline.

    Files are overwritten in place, because a rename would make every sink rescan the directory. If a power cut leaves a
    file stale or empty, some events are sent again.
    """

    def __init__(self, folder: Path, name: str) -> None:
        self._folder = folder
        self._name = name
        self._cached: dict[str, str] = {}
        self._last_error = ""

    def read(self, source: str) -> str:
        """Return the position, or an empty string. A position written by this process overrides the file."""
        if source not in self._cached:
            try:
                self._cached[source] = self._path(source).read_text().strip("\0 \n")
            except FileNotFoundError:
                return ""
        return self._cached[source]

    def write(self, source: str, position: str) -> None:
        """Save the position. A write error, such as a full disk, is logged once and does not stop the sending."""
        self._cached[source] = position
        try:
            fd = os.open(self._path(source), os.O_WRONLY | os.O_CREAT | os.O_CLOEXEC, 0o660)
            try:
                with contextlib.suppress(PermissionError):  # owned by another host's user, who has already set the mode
                    os.fchmod(fd, 0o660)  # a host that adopts the spool has a different user
                os.pwrite(fd, f"{position:<{_WIDTH}}\n".encode(), 0)
            finally:
                os.close(fd)
            message = ""
        except OSError as error:
            message = str(error)
        if message and message != self._last_error:
            log.error("cannot save positions, so events will be sent again after a restart: %s", message)
        self._last_error = message

    def _path(self, source: str) -> Path:
        return self._folder / f"{self._name}.{source}.position"
