"""Reads the shards of one stream. Each shard has its own pauses and retries; a child starts after its parents end."""

from __future__ import annotations

import logging
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING

from primetime.agents.stream_reader.checkpoints import ENDED, Checkpoints
from primetime.agents.stream_reader.delays import Delays
from primetime.core.errors import PrimetimeError
from primetime.data.storage.kinesis.aggregation import deaggregate
from primetime.drivers.aws.errors import AwsError

if TYPE_CHECKING:
    from primetime.drivers.aws.kinesis import StreamsDriver

log = logging.getLogger("stream")

MAX_RECORDS = 500  # of a page: 25 MB when each is full
LIST_INTERVAL_S = 60.0
IDLE_PAUSE_S = 1.0  # after a page that reached the newest record
BUSY_PAUSE_S = 0.2  # a shard allows five calls a second
RETRY_PAUSES_S = (1.0, 2.0, 4.0, 5.0)  # Kinesis throttles a shard for 1 s, or for 5 s after a page of 10 MiB
THROTTLED = "ProvisionedThroughputExceededException"


@dataclass
class Schedule:
    """The time of the next attempt of a repeated call, and its failures since the last success."""

    due_s: float
    failures: int = 0
    last_error: str = ""

    def record_success(self, due_s: float) -> None:
        self.due_s = due_s
        self.failures = 0
        self.last_error = ""

    def record_failure(self, now_s: float, summary: str, error: PrimetimeError) -> None:
        """Back off. A repeated message is logged once."""
        message = f"{summary}, retrying: {error}".removesuffix(f": {AwsError.next_step}")  # advice for commands
        if message != self.last_error:
            log.warning("%s", message)
        self.due_s = now_s + RETRY_PAUSES_S[min(self.failures, len(RETRY_PAUSES_S) - 1)]
        self.failures = self.failures + 1
        self.last_error = message


@dataclass
class ShardState:
    """A shard that is being read."""

    schedule: Schedule
    unread_since_s: float  # when the first attempt at its next page was or is due
    behind_s: float = 0.0  # as Kinesis reported with the last page
    iterator: str = ""
    read_until_ms: int = 0  # all of its records up to this time are delivered


class Reader:
    """Reads `stream` and passes its events to `send`, which returns when a collector has stored them.

    `connect` is retried until it returns a client. `send` returns the earliest time of the receipts among the events.
    """

    def __init__(
        self,
        connect: Callable[[], StreamsDriver],
        stream: str,
        checkpoints: Checkpoints,
        send: Callable[[list[bytes]], int | None],
        delays: Delays,
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        self._connect = connect
        self._stream = stream
        self._checkpoints = checkpoints
        self._send = send
        self.delays = delays
        self._clock = clock
        self._connected: StreamsDriver | None = None
        self._active: dict[str, ShardState] = {}  # replaced as a whole, because the metrics thread reads it
        self._listing = Schedule(clock())
        self._parents: dict[str, tuple[str, ...]] = {}
        self._unlisted_since_s: float | None = clock()  # set while there may be unknown shards to read
        self.events = 0

    @property
    def behind_s(self) -> float:
        """The lag of the slowest shard: Kinesis's figure, plus the time for which the next page is overdue."""
        now_s = self._clock()
        unlisted_since_s = self._unlisted_since_s
        lags = [shard.behind_s + max(now_s - shard.unread_since_s, 0.0) for shard in self._active.values()]
        unlisted_s = 0.0 if unlisted_since_s is None else now_s - unlisted_since_s
        return max([*lags, unlisted_s])

    @property
    def _client(self) -> StreamsDriver:
        self._connected = self._connected or self._connect()
        return self._connected

    def step(self) -> float:
        """Read a page of each shard that is due. Returns the seconds until the next call is due."""
        if self._listing.due_s <= self._clock():
            self._list_shards()
        for name, shard in self._active.items():
            if name in self._active and shard.schedule.due_s <= self._clock():
                self._read_page(name, shard)
        if self._unlisted_since_s is None:
            self.delays.advance(min((shard.read_until_ms for shard in self._active.values()), default=0))
        due_s = min([self._listing.due_s, *(shard.schedule.due_s for shard in self._active.values())])
        return max(due_s - self._clock(), 0.0)

    def _list_shards(self) -> None:
        try:
            shards = self._client.list_shards(self._stream)
        except PrimetimeError as error:
            self._listing.record_failure(self._clock(), f"{self._stream}: cannot list the shards", error)
            return
        self._parents = {name: shard.parents for name, shard in shards.items()}
        if not self._checkpoints.reconcile({name: shard.end for name, shard in shards.items()}):
            self._active = {}
        self._listing.record_success(self._clock() + LIST_INTERVAL_S)
        self._update_active()
        self._unlisted_since_s = None

    def _update_active(self) -> None:
        now_s = self._clock()
        readable = filter(self._is_readable, self._parents)
        self._active = {name: self._active.get(name) or ShardState(Schedule(now_s), now_s) for name in readable}

    def _is_readable(self, name: str) -> bool:
        """Whether a shard has not ended, and all of its parents have ended or expired."""
        parents = [parent for parent in self._parents[name] if parent in self._parents]
        return not self._has_ended(name) and all(map(self._has_ended, parents))

    def _has_ended(self, name: str) -> bool:
        return self._checkpoints.position(name) == ENDED

    def _read_page(self, name: str, shard: ShardState) -> None:
        asked_ms = self.delays.now_ms()
        try:
            position = self._checkpoints.position(name)
            shard.iterator = shard.iterator or self._client.iterator(self._stream, name, position)
            page = self._client.get_records(shard.iterator, MAX_RECORDS)
        except PrimetimeError as error:
            if position and _is_foreign_position(error):
                self._checkpoints.reset(f"Kinesis does not know that of {name}")
                self._active = {}
                self._list_again()
                return
            # A throttled iterator is still valid, and may be far beyond the checkpoint in a shard with few records.
            is_throttled = isinstance(error, AwsError) and error.code == THROTTLED
            if not is_throttled:
                shard.iterator = ""
            shard.schedule.record_failure(self._clock(), f"{self._stream}: cannot read shard {name}", error)
            return
        events = [event for record in page.records for event in deaggregate(record)]
        if received_ms := self._send(events):
            self.delays.note_receipt(received_ms)
        self.events += len(events)
        if not page.following:
            self._finish_shard(name)
            return
        if page.last:
            self._checkpoints.save(name, page.last)
        shard.iterator = page.following
        shard.read_until_ms = asked_ms - page.behind_ms
        shard.behind_s = page.behind_ms / 1000
        shard.unread_since_s = self._clock() + (BUSY_PAUSE_S if page.behind_ms else IDLE_PAUSE_S)
        shard.schedule.record_success(shard.unread_since_s)

    def _finish_shard(self, name: str) -> None:
        """Record the end of a closed shard, and list the shards again to find its children."""
        log.info("%s: reached the end of shard %s", self._stream, name)
        self._checkpoints.save(name, ENDED)
        self._list_again()
        self._update_active()

    def _list_again(self) -> None:
        self._listing.due_s = self._clock()
        if self._unlisted_since_s is None:
            self._unlisted_since_s = self._clock()


def _is_foreign_position(error: PrimetimeError) -> bool:
    """Whether Kinesis has refused a sequence number. It accepts an expired one of the same stream."""
    is_invalid = isinstance(error, AwsError) and error.code == "InvalidArgumentException"
    return is_invalid and "StartingSequenceNumber" in str(error)


def read(reader: Reader, wait: Callable[[float], bool]) -> None:
    """Read until `wait`, which sleeps for the given seconds, returns True."""
    while not wait(reader.step()):
        pass
