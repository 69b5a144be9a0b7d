"""Kinesis aggregated records: many events in one record, in the format of AWS's producer and consumer libraries.

A shard accepts 1,000 records a second, and a burst has a million events. A record is four magic bytes, a protobuf
message and its MD5: https://github.com/awslabs/amazon-kinesis-producer/blob/master/aggregation-format.md
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import lru_cache
from hashlib import md5

from primetime.data.storage.protobuf import field, messages, varint

MAGIC = b"\xf3\x89\x9a\xc2"
_DIGEST = 16
# Fields of the message.
_KEY = 1
_RECORD = 3
# Fields of an inner record.
_KEY_INDEX = 1
_DATA = 3


def aggregated(events: Sequence[bytes], key: str) -> bytes:
    """Pack `events` into one record. All share one partition key, because consumers drop keys of other shards."""
    parts = [field(_KEY, key.encode())]
    for event in events:
        parts += (_event_prefix(len(event)), event)
    message = b"".join(parts)
    return MAGIC + message + _digest(message)


def deaggregate(data: bytes) -> list[bytes]:
    """Return the events of an aggregated record. Any other record is a single event."""
    message = data[len(MAGIC) : -_DIGEST]
    if not data.startswith(MAGIC) or _digest(message) != data[-_DIGEST:]:
        return [data]
    return [event for record in messages(message, _RECORD) for event in messages(record, _DATA)]


@lru_cache(4096)  # event lengths repeat
def _event_prefix(length: int) -> bytes:
    """Return the bytes before an event of this length: the inner record's header, key index 0, and the data header."""
    inner = field(_KEY_INDEX, 0) + varint(_DATA << 3 | 2) + varint(length)
    return varint(_RECORD << 3 | 2) + varint(len(inner) + length) + inner


def _digest(message: bytes) -> bytes:
    return md5(message, usedforsecurity=False).digest()
