"""Writes events to a Kinesis stream as aggregated records, and retains rejected records for a retry."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING

from primetime.core.errors import PrimetimeError
from primetime.core.event import digest
from primetime.data.storage.kinesis.aggregation import aggregated

if TYPE_CHECKING:
    from primetime.drivers.aws.kinesis import StreamsDriver

RECORD_BYTES = 50_000  # AWS bills per 25 KB, and a few records must not fill a shard's 1 MB a second
# Limits of one call. The bytes include the keys, and AWS allows 5 MiB.
MAX_RECORDS = 500
MAX_BYTES = 5_000_000

Record = tuple[str, bytes]  # partition key, data


class StreamRefused(PrimetimeError):
    """The stream rejected every record of a call."""


class Stream:
    """A Kinesis stream. `connect` is retried until it returns a client."""

    def __init__(self, name: str, connect: Callable[[], StreamsDriver]) -> None:
        self._name = name
        self._connect = connect
        self._client: StreamsDriver | None = None

    def put(self, waiting: list[Record]) -> bool:
        """Send as many records as fit in one call, and remove the accepted ones from `waiting`.

        Returns whether none was rejected. Raises StreamRefused if all were, and PrimetimeError if the call fails.
        """
        self._client = self._client or self._connect()
        batch = _first_call(waiting)
        results = self._client.put_records(self._name, batch)
        refused = [(record, failure) for record, failure in zip(batch, results, strict=True) if failure]
        waiting[: len(batch)] = [record for record, _ in refused]
        if len(refused) == len(batch):
            _, failure = refused[0]
            raise StreamRefused(f"stream {self._name} takes nothing now: {failure.code}: {failure.message}")
        return not refused


def records(events: Sequence[bytes]) -> Iterator[Record]:
    """Pack events into aggregated records, with partition keys that spread over the shards."""
    first = size = 0
    for number, event in enumerate(events, 1):
        size += len(event)
        if size >= RECORD_BYTES or number == len(events):
            key = digest(event).hex()
            yield key, aggregated(events[first:number], key)
            first = number
            size = 0


def _first_call(records: list[Record]) -> list[Record]:
    """Return the leading records that fit in one call."""
    size = 0
    for number, (key, data) in enumerate(records[:MAX_RECORDS]):
        size += len(key) + len(data)
        if size > MAX_BYTES:
            return records[:number]
    return records[:MAX_RECORDS]
