"""The Redis sink: live counts that stay exact under redelivery. The position is stored in Redis.

One script (apply.lua) counts a batch and advances the position. If the stored position is not the start of the batch,
the script does nothing, and the sink continues from the stored position.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

import redis

from primetime.agents.shipper.client_reports import ClientReports
from primetime.agents.shipper.poll_votes import PollVotes
from primetime.agents.shipper.poll_windows import PollWindows
from primetime.agents.shipper.positioned_sink import AppliedBatch, PositionedSink
from primetime.agents.shipper.sink import Assignment, SinkSettings
from primetime.core.shows.count_gaps import SELF_REPAIR
from primetime.data.storage.counts.client import (
    FENCED,
    POLLS_CHANGED,
    RETENTION_S,
    Login,
    connect,
    script,
    through_sentinels,
)
from primetime.data.storage.counts.encoding import Outcomes, encode
from primetime.data.storage.spool.directory import SegmentId, Spool
from primetime.data.storage.spool.segment_stream import GRACE_PERIOD_S, Move


@dataclass(frozen=True, kw_only=True)
class Settings(SinkSettings):
    """[redis] in shipper.toml. `password` is the path of a file that is read at each login."""

    host: str  # ignored if `sentinels` is set: they name the primary
    port: int
    user: str
    password: str
    sentinels: Sequence[str] = ()
    sentinel_port: int = 0
    max_ids: int = 0


def client_for(settings: Settings) -> redis.Redis:
    login = Login(settings.user, Path(settings.password).read_text)
    if settings.sentinels:
        return through_sentinels(login, [(host, settings.sentinel_port) for host in settings.sentinels])
    return connect(login, host=settings.host, port=settings.port)


def make(assignment: Assignment, settings: Settings) -> RedisSink:
    client = client_for(settings)
    return RedisSink(
        assignment.spool,
        client,
        owns=assignment.has,
        batch_events=settings.batch_events,
        grace_s=settings.grace_s,
        max_ids=settings.max_ids,
    )


class Batch(NamedTuple):
    argument: bytes  # of apply.lua
    outcomes: Outcomes
    received_ms: int


class RedisSink(PositionedSink[Batch]):
    """Counts the sources that `owns` accepts.

    Out-of-memory errors (`noeviction`) are retryable: this sink waits for free memory while the HBase sink continues.
    """

    retryable: tuple[type[Exception], ...] = (redis.RedisError,)
    store = "Redis"
    watches_ended_sources = True
    repair_hint = "`primetime ledger reconcile --apply` makes its counts anew"
    gap_hint = SELF_REPAIR

    def __init__(
        self,
        spool: Spool,
        client: redis.Redis,
        *,
        owns: Callable[[SegmentId], bool] = lambda segment: True,
        batch_events: int = 5000,
        grace_s: float = 0,
        settle_s: float = GRACE_PERIOD_S,
        max_ids: int = 0,
    ) -> None:
        super().__init__(spool, owns, batch_events, settle_s)
        self._client = client
        self._max_ids = max_ids
        self._keep_s = int(RETENTION_S + grace_s)  # an event may be counted up to `grace_s` late
        self._apply = script(client)
        self._polls = PollWindows(client, spool.directory)
        self._votes = PollVotes()
        self.clients = ClientReports()  # here, so that the metrics continue while HBase is down

    def step(self) -> int:
        if self._polls.refresh():
            windows = self._polls.windows.values()
            self.borders_ms = sorted(ms for window in windows for ms in (window.opened_ms, window.closed_ms))
            self._votes.follow(self._polls.windows, time.time_ns() // 1_000_000)
            self.discard_batches()
        events = super().step()
        if not events and self._polls.is_outdated:
            return self.step()  # with the new records of polls
        return events

    def report(self) -> dict[str, Any]:
        return super().report() | self._votes.status(time.time_ns() // 1_000_000)

    def position(self, source: str) -> str:
        return str(self._client.get(f"position:{source}") or "")

    def prepare_batch(self, source: str, move: Move) -> Batch:
        outcomes = Outcomes()
        argument = encode(move, source, self._keep_s, self._polls.windows, self._polls.version, self._max_ids, outcomes)
        return Batch(argument, outcomes, move.received_ms)

    def apply(self, source: str, batch: Batch) -> AppliedBatch | str | None:
        code, position, *counts = self._apply(keys=[f"position:{source}"], args=[batch.argument])
        if code == POLLS_CHANGED:
            self._polls.is_outdated = True
        if code in (FENCED, POLLS_CHANGED):
            return None
        if not code:
            return str(position)
        self._votes.add(batch.outcomes, batch.received_ms)
        return AppliedBatch(*counts)
