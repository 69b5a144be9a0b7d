"""One stream, read shard by shard: a shard that continues others begins when those are at their end."""

from __future__ import annotations

import logging
import time
from collections.abc import Callable
from typing import TYPE_CHECKING

from primetime.agents.stream_reader.checkpoints import ENDED, Checkpoints
from primetime.core.errors import PrimetimeError
from primetime.storage.kinesis.aggregation import taken_apart

if TYPE_CHECKING:
    from primetime.drivers.aws.kinesis import StreamsDriver

log = logging.getLogger("stream")

MOST_RECORDS = 500  # of a page: 25 MB when each is full
SHARDS_S = 60.0  # between looks at which shards there are
REST_S = 1.0  # with nothing to read; a shard answers five times a second
BUSY_S = 0.2


class Reader:
    """Reads `stream`, and gives its events to `take`, which returns when a collector has them.

    `connect` is called until it gives a client.
    """

    def __init__(
        self,
        connect: Callable[[], StreamsDriver],
        stream: str,
        checkpoints: Checkpoints,
        take: Callable[[list[bytes]], None],
    ) -> None:
        self._connect, self._stream, self._checkpoints, self._take = connect, stream, checkpoints, take
        self._connected: StreamsDriver | None = None
        self._shards: dict[str, tuple[str, ...]] = {}
        self._iterators: dict[str, str] = {}
        self._looked_s = float("-inf")
        self.events, self.behind_s = 0, 0.0

    @property
    def _client(self) -> StreamsDriver:
        self._connected = self._connected or self._connect()
        return self._connected

    def step(self) -> float:
        """Read a page of each shard; how long to wait before the next. PrimetimeError: call it again later."""
        if time.monotonic() > self._looked_s + SHARDS_S:
            self._shards = self._client.list_shards(self._stream)
            self._checkpoints.keep(set(self._shards))
            self._looked_s = time.monotonic()
        behind = [self._read(shard) for shard in self._shards if self._is_due(shard)]
        self.behind_s = max(behind, default=0.0)
        return BUSY_S if self.behind_s else REST_S

    def _is_due(self, shard: str) -> bool:
        parents = [parent for parent in self._shards[shard] if parent in self._shards]
        return self._checkpoints.of(shard) != ENDED and all(self._checkpoints.of(each) == ENDED for each in parents)

    def _read(self, shard: str) -> float:
        """One page; how far that is behind what is written now, in seconds."""
        iterator = self._iterators.pop(shard, "")  # one that fails, or is older than five minutes, is not used again
        iterator = iterator or self._client.iterator(self._stream, shard, self._checkpoints.of(shard))
        page = self._client.get_records(iterator, MOST_RECORDS)
        events = [event for record in page.records for event in taken_apart(record)]
        self._take(events)
        self.events += len(events)
        if not page.following:
            log.info("%s: %s was read to its end", self._stream, shard)
            self._checkpoints.move(shard, ENDED)
            self._looked_s = float("-inf")  # for those that go on
            return 0.0
        if page.last:
            self._checkpoints.move(shard, page.last)
        self._iterators[shard] = page.following
        return page.behind_ms / 1000


def read(reader: Reader, wait: Callable[[float], bool]) -> None:
    """Read until `wait`, which waits so many seconds, says that it is over. A failure is told once."""
    trouble = ""
    while True:
        try:
            rest_s, said = reader.step(), ""
        except PrimetimeError as error:
            rest_s, said = REST_S, str(error)
        if said and said != trouble:
            log.warning("trying again: %s", said)
        trouble = said
        if wait(rest_s):
            return
