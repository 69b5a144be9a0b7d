"""Puts events into a stream of Kinesis: many in a record, and what is refused again."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING

from primetime.core.errors import PrimetimeError
from primetime.core.event import digest
from primetime.storage.kinesis.aggregation import aggregated

if TYPE_CHECKING:
    from primetime.drivers.aws.kinesis import StreamsDriver

RECORD_BYTES = 50_000  # a stream is paid by 25 KB, and a shard takes 1 MB a second: few must not fill it
MOST_RECORDS, MOST_BYTES = 500, 5_000_000  # of one call, keys included; AWS's limit is 5 MiB

Record = tuple[str, bytes]  # its key, which decides the shard, and its data


class StreamRefused(PrimetimeError):
    """A stream took nothing of what it was given."""


class Stream:
    """A stream by its name. `connect` is called until it gives a client."""

    def __init__(self, name: str, connect: Callable[[], StreamsDriver]) -> None:
        self._name, self._connect = name, connect
        self._client: StreamsDriver | None = None

    def put(self, waiting: list[Record]) -> bool:
        """Put what fits into one call, and leave in `waiting` what is not taken yet; whether nothing was refused.

        StreamRefused when everything was, and PrimetimeError when AWS cannot be asked.
        """
        self._client = self._client or self._connect()
        now = _that_fit(waiting)
        answers = self._client.put_records(self._name, now)
        refused = [(record, why) for record, why in zip(now, answers, strict=True) if why]
        waiting[: len(now)] = [record for record, _ in refused]
        if len(refused) == len(now):
            _, why = refused[0]
            raise StreamRefused(f"stream {self._name} takes nothing now: {why.code}: {why.message}")
        return not refused


def records(events: Sequence[bytes]) -> Iterator[Record]:
    """Many events to a record, whose keys spread over the shards."""
    first = size = 0
    for number, event in enumerate(events, 1):
        size += len(event)
        if size >= RECORD_BYTES or number == len(events):
            key = digest(event).hex()
            yield key, aggregated(events[first:number], key)
            first, size = number, 0


def _that_fit(records: list[Record]) -> list[Record]:
    """As many as one call may have."""
    size = 0
    for number, (key, data) in enumerate(records[:MOST_RECORDS]):
        size += len(key) + len(data)
        if size > MOST_BYTES:
            return records[:number]
    return records[:MOST_RECORDS]
