"""The Kinesis sink: events into a stream for others to read, many in a record, each at least once.

A stream keeps no position, so the spool has it: a file for each source that is written after the stream has taken a
batch. It travels with the spool to whoever ships that next. What was cut short in between is sent again: consumers know
an event by its id.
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

from primetime.agents.shipper.positioned_sink import Applied, PositionedSink
from primetime.agents.shipper.selector import Selector
from primetime.core.errors import PrimetimeError
from primetime.storage.kinesis.writer import Record, Stream, records
from primetime.storage.spool.directory import SegmentId, Spool
from primetime.storage.spool.segment_stream import SETTLE_S, Move

if TYPE_CHECKING:
    from primetime.drivers.aws.kinesis import StreamsDriver

log = logging.getLogger("shipper")

_WIDTH = 24  # of a position in its file, which is written in place


@dataclass
class Batch:
    """Records of a move that the stream has not taken yet."""

    waiting: list[Record]
    events: int
    end: str


class KinesisSink(PositionedSink[Batch]):
    """Sends the sources for which `mine` says so. `connect` is called until it gives a client."""

    retryable: tuple[type[Exception], ...] = (PrimetimeError,)
    begins_late = True

    def __init__(
        self,
        spool: Spool,
        connect: Callable[[], StreamsDriver],
        stream: str,
        *,
        name: str = "kinesis",
        mine: Callable[[SegmentId], bool] = lambda segment: True,
        selector: Selector | None = None,
        batch_events: int = 5000,
        rest_s: float = 0.0,
        settle_s: float = SETTLE_S,
    ) -> None:
        super().__init__(spool, mine, batch_events, settle_s)
        self.store = f"stream {stream}"
        self.mended_by = f"`primetime archive SHOW --to kinesis:{stream}` sends a show from the store"
        self._stream, self._rest_s = Stream(stream, connect), rest_s
        self._selector = selector or Selector()
        self._positions = Positions(spool.directory, name)
        self._next_s = float("-inf")

    def step(self) -> int:
        """A batch of every source that has one; a moment after one that was not full."""
        if time.monotonic() < self._next_s:
            return 0
        events = super().step()
        if events < self._batch_events:
            self._next_s = time.monotonic() + self._rest_s
        return events

    def position(self, source: str) -> str:
        return self._positions.read(source)

    def prepared(self, source: str, move: Move) -> Batch:
        events = self._selector.of(move.events + move.unverified)
        return Batch(list(records(events)), len(events), move.end)

    def apply(self, source: str, batch: Batch) -> Applied | str | None:
        """Send what is left of a batch; None while the stream has taken some of it, and refused some."""
        while batch.waiting:
            if not self._stream.put(batch.waiting):
                return None
        self._positions.write(source, batch.end)
        return Applied(batch.events)


class Positions:
    """Where a sink is in each source: `<sink>.<source>.position`, 24 characters and a newline.

    A file is written in place: a renaming would have every sink look at the folder anew. One that a power cut has left
    behind or empty means that something is sent again.
    """

    def __init__(self, folder: Path, name: str) -> None:
        self._folder, self._name = folder, name
        self._known: dict[str, str] = {}
        self._trouble = ""

    def read(self, source: str) -> str:
        """The position; empty when there is none. What was written here counts, whatever became of the file."""
        if source not in self._known:
            try:
                self._known[source] = self._path(source).read_text().strip("\0 \n")
            except FileNotFoundError:
                return ""
        return self._known[source]

    def write(self, source: str, position: str) -> None:
        """A full disk keeps nobody from sending: it lags behind, and is told once."""
        self._known[source] = position
        try:
            fd = os.open(self._path(source), os.O_WRONLY | os.O_CREAT | os.O_CLOEXEC, 0o660)
            try:
                with contextlib.suppress(PermissionError):  # it is another host's, which has done so
                    os.fchmod(fd, 0o660)  # who takes the spool over has another user
                os.pwrite(fd, f"{position:<{_WIDTH}}\n".encode(), 0)
            finally:
                os.close(fd)
            trouble = ""
        except OSError as error:
            trouble = str(error)
        if trouble and trouble != self._trouble:
            log.error("positions are not written, so events will be sent again after a restart: %s", trouble)
        self._trouble = trouble

    def _path(self, source: str) -> Path:
        return self._folder / f"{self._name}.{source}.position"
