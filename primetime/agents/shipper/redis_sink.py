"""The Redis sink: live counts, exact under redelivery, with a position of their own in Redis itself.

One script (apply.lua) counts a batch and moves the position, or does nothing when the position is another than the
batch starts at: then the sink goes where the position is.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

import redis

from primetime.agents.shipper.positioned_sink import Applied, PositionedSink
from primetime.agents.shipper.sink import Part, SinkSettings
from primetime.storage.counts.client import FENCED, KEEP_S, Login, connect, script, through_sentinels
from primetime.storage.counts.encoding import encode
from primetime.storage.spool.directory import SegmentId, Spool
from primetime.storage.spool.segment_stream import SETTLE_S, Move


@dataclass(frozen=True, kw_only=True)
class Settings(SinkSettings):
    """[redis] in shipper.toml. `password` is the file that has it, read at each login."""

    host: str  # unless there are `sentinels`, which say where the primary is
    port: int
    user: str
    password: str
    sentinels: Sequence[str] = ()
    sentinel_port: int = 0


def make(part: Part, settings: Settings) -> RedisSink:
    login = Login(settings.user, Path(settings.password).read_text)
    if settings.sentinels:
        client = through_sentinels(login, [(host, settings.sentinel_port) for host in settings.sentinels])
    else:
        client = connect(login, host=settings.host, port=settings.port)
    return RedisSink(part.spool, client, mine=part.has, batch_events=settings.batch_events, grace_s=settings.grace_s)


class RedisSink(PositionedSink[bytes]):
    """Counts the sources for which `mine` says so.

    Out of memory (`noeviction`) is one of `retryable`: Redis then waits for room, HBase does not.
    """

    retryable: tuple[type[Exception], ...] = (redis.RedisError,)
    store = "Redis"
    mended_by = "`primetime ledger reconcile --apply` makes its counts anew"

    def __init__(
        self,
        spool: Spool,
        client: redis.Redis,
        *,
        mine: Callable[[SegmentId], bool] = lambda segment: True,
        batch_events: int = 5000,
        grace_s: float = 0,
        settle_s: float = SETTLE_S,
    ) -> None:
        super().__init__(spool, mine, batch_events, settle_s)
        self._client = client
        self._keep_s = int(KEEP_S + grace_s)  # it may be counted so late
        self._apply = script(client)

    def position(self, source: str) -> str:
        return str(self._client.get(f"position:{source}") or "")

    def prepared(self, source: str, move: Move) -> bytes:
        return encode(move, source, self._keep_s)

    def apply(self, source: str, batch: bytes) -> Applied | str | None:
        code, position, *counts = self._apply(keys=[f"position:{source}"], args=[batch])
        if code == FENCED:
            return None
        return Applied(*counts) if code else str(position)
