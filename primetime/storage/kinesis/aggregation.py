"""Kinesis' aggregated records: many events in one, as AWS's own producers write them and its consumers take them apart.

A shard takes 1,000 records a second, and a burst has a million events. A record is four bytes, a protobuf message and
its MD5: https://github.com/awslabs/amazon-kinesis-producer/blob/master/aggregation-format.md
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import lru_cache
from hashlib import md5

from primetime.storage.protobuf import field, messages, varint

MAGIC = b"\xf3\x89\x9a\xc2"
_DIGEST = 16
_KEY, _RECORD = 1, 3  # fields of the message
_KEY_NUMBER, _DATA = 1, 3  # fields of a record in it


def aggregated(events: Sequence[bytes], key: str) -> bytes:
    """One record with all of `events`. They have one partition key: consumers leave out what is of another shard."""
    parts = [field(_KEY, key.encode())]
    for event in events:
        parts += (_head(len(event)), event)
    message = b"".join(parts)
    return MAGIC + message + _digest(message)


def taken_apart(data: bytes) -> list[bytes]:
    """The events of an aggregated record; a record that is none is one event by itself."""
    message = data[len(MAGIC) : -_DIGEST]
    if not data.startswith(MAGIC) or _digest(message) != data[-_DIGEST:]:
        return [data]
    return [event for record in messages(message, _RECORD) for event in messages(record, _DATA)]


@lru_cache(4096)  # events are of few lengths
def _head(length: int) -> bytes:
    """What stands before an event of this length: a record begins, with the first key, and so much data."""
    inner = field(_KEY_NUMBER, 0) + varint(_DATA << 3 | 2) + varint(length)
    return varint(_RECORD << 3 | 2) + varint(len(inner) + length) + inner


def _digest(message: bytes) -> bytes:
    return md5(message, usedforsecurity=False).digest()
