"""The subset of Protocol Buffers that HBase's RPC and Kinesis' records need: encoding and decoding of fields.

A message is a sequence of fields. Each starts with a varint of its number and wire type, followed by a varint (type 0),
or by a length and that many bytes (type 2, also used for nested messages). See protobuf.dev/programming-guides/encoding
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import lru_cache

# Wire types.
_VARINT = 0
_FIXED64 = 1
_BYTES = 2
_FIXED32 = 5
_FIXED_LENGTH = {_FIXED64: 8, _FIXED32: 4}


@lru_cache(4096)  # most numbers are tags and short lengths
def varint(number: int) -> bytes:
    """Encode a varint: seven bits per byte, lowest first, with the high bit set in all bytes but the last."""
    if number < 0x80:
        return bytes((number,))
    return bytes((number & 0x7F | 0x80,)) + varint(number >> 7)


def field(number: int, value: int | bytes) -> bytes:
    """Encode one field of a message."""
    if isinstance(value, int):
        return varint(number << 3 | _VARINT) + varint(value)
    return varint(number << 3 | _BYTES) + varint(len(value)) + value


def delimited(message: bytes) -> bytes:
    """Prefix a message with its length."""
    return varint(len(message)) + message


def read_varint(data: bytes, at: int) -> tuple[int, int]:
    """Return (number, offset of the next byte). Raises ValueError if `data` is truncated."""
    number = shift = 0
    while at < len(data):
        number |= (data[at] & 0x7F) << shift
        if data[at] < 0x80:
            return number, at + 1
        at += 1
        shift += 7
    raise ValueError("a number is cut short")


def read_delimited(data: bytes, at: int) -> tuple[bytes, int]:
    """Return (message, offset of the next byte). Raises ValueError if `data` is truncated."""
    length, at = read_varint(data, at)
    if at + length > len(data):
        raise ValueError("a message is cut short")
    return data[at : at + length], at + length


def fields(message: bytes) -> Iterator[tuple[int, int | bytes]]:
    """Yield (number, value) for each field except fixed-width ones. Raises ValueError for an invalid message."""
    at = 0
    while at < len(message):
        tag, at = read_varint(message, at)
        wire_type = tag & 7
        if wire_type == _VARINT:
            number, at = read_varint(message, at)
            yield tag >> 3, number
        elif wire_type == _BYTES:
            data, at = read_delimited(message, at)
            yield tag >> 3, data
        elif wire_type in _FIXED_LENGTH:
            at += _FIXED_LENGTH[wire_type]
        else:
            raise ValueError(f"a field of kind {wire_type}")


def messages(message: bytes, number: int) -> Iterator[bytes]:
    """Yield the length-delimited values (bytes, text or messages) of the fields with this number."""
    for field_number, value in fields(message):
        if field_number == number and isinstance(value, bytes):
            yield value
