"""HBase's `Multi` call with puts: the request, its cell block, and the response.

Every event passes through `encoded`, so it only formats. A cell in a block is a length, followed by a KeyValue in the
format of HBase's memory, log and files (hbase.apache.org/book, "KeyValue"). Field numbers are those of HBase 2.6's
Client.proto, Comparator.proto and HBase.proto.
"""

from __future__ import annotations

import re
from abc import abstractmethod
from collections.abc import Iterator, Mapping, Sequence
from functools import lru_cache
from struct import Struct
from typing import NamedTuple

from primetime.data.storage.hbase.encoding import FAMILY, MAX_CELL_BYTES, Cell, validated_size
from primetime.data.storage.protobuf import field, fields, messages

PUT = 4  # KeyValue.Type
lengths = Struct(">III").pack  # of all that follows, of the key, of the value
time_and_type = Struct(">qB").pack
KEY_FIXED = 2 + 1 + len(FAMILY) + 8 + 1  # lengths of row and family, family, time, type
AFTER_LENGTH = 8  # lengths of key and value

_MUTATE_TYPE_PUT = field(2, 2)  # MutationProto.mutate_type
_REGION_BY_NAME = field(1, 1)  # RegionSpecifier.type
_COMPARE_EQUAL = field(4, 2)  # Condition.compare_type
_BINARY_COMPARATOR = field(1, b"org.apache.hadoop.hbase.filter.BinaryComparator")
# The ResultOrException of a stored put: an index of one or two bytes, and an empty result.
_STORED_PUT = re.compile(rb"\x0a(?:\x04\x08|\x05\x08[\x80-\xff])[\x00-\x7f]\x12\x00")


class EncodedPut(NamedTuple):
    """Cells of one row in the wire format."""

    row: bytes
    cells: int
    block: bytes | memoryview


class EncodedRows(Mapping[bytes, list[Cell]]):
    """Maps rows to their cells, for any Hbase. A direct put takes them without Python objects for each cell."""

    @abstractmethod
    def encoded(self) -> Iterator[EncodedPut]:
        """Yield each row in the wire format, a large one in several parts."""


class RegionAction(NamedTuple):
    """Puts for one region. With a `condition` (qualifier, expected value), there must be exactly one."""

    region: bytes
    puts: list[EncodedPut]
    condition: tuple[bytes, bytes] | None = None


class Response(NamedTuple):
    """The first error of a region or a row, if any, and the rows whose condition did not hold."""

    error: str | None
    unchanged: set[bytes]


def cell_start(row: bytes) -> bytes:
    """Return the part of a cell's key before the qualifier."""
    return b"%b%b%c%b" % (len(row).to_bytes(2), row, len(FAMILY), FAMILY)


def encoded(row: bytes, cells: list[Cell]) -> EncodedPut:
    """Encode cells for KeyValueCodec. Raises ValueError for a cell that HBase can never store."""
    key_start = cell_start(row)
    fixed_size = KEY_FIXED + len(row)
    pieces: list[bytes] = []
    previous_ms = None
    for qualifier, value, time_ms in cells:
        if time_ms != previous_ms:  # the events of a record have the same time
            if time_ms < 0:
                validated_size(row, cells)  # raises the error
            key_end = time_and_type(time_ms, PUT)
            previous_ms = time_ms
        key_size = fixed_size + len(qualifier)
        value_size = len(value)
        pieces += (
            lengths(AFTER_LENGTH + key_size + value_size, key_size, value_size),
            key_start,
            qualifier,
            key_end,
            value,
        )
    block = b"".join(pieces)
    if len(block) > MAX_CELL_BYTES:
        validated_size(row, cells)
    return EncodedPut(row, len(cells), block)


def request(actions: Sequence[RegionAction]) -> bytes:
    """Return the MultiRequest. The blocks of the puts must follow it in the same order."""
    parts = []
    for action in actions:
        region = field(1, _REGION_BY_NAME + field(2, action.region))
        mutations: list[bytes] = []
        for index, (row, cells, _) in enumerate(action.puts):
            after_row = _after_row(cells)
            mutations += _before_row(index, len(row), len(after_row)), row, after_row
        condition = _condition(action.puts[0].row, *action.condition) if action.condition else b""
        parts.append(field(1, region + b"".join(mutations) + condition))
    return b"".join(parts)


def parse_response(message: bytes, actions: Sequence[RegionAction]) -> Response:
    """Parse the MultiResponse to these actions. A put without a result of its own is an error."""
    results = list(messages(message, 1))
    unchanged = set[bytes]()
    if len(results) != len(actions):
        return Response(f"confirmed {len(results)} of {len(actions)} regions", unchanged)
    for action, result in zip(actions, results, strict=True):
        if not action.condition and _STORED_PUT.subn(b"", result) == (b"", len(action.puts)):
            continue  # the usual response, without parsing each row's result
        for error in messages(result, 2):
            return Response(first_line(error), unchanged)
        rows = list(messages(result, 1))
        for row in rows:
            for error in messages(row, 3):
                return Response(first_line(error), unchanged)
        if len(rows) != len(action.puts):
            return Response(f"confirmed {len(rows)} of {len(action.puts)} puts", unchanged)
        if action.condition and not dict(fields(result)).get(3):  # RegionActionResult.processed
            unchanged.add(action.puts[0].row)
    return Response(None, unchanged)


def first_line(error: bytes) -> str:
    """Return the first line of the stack trace in a NameBytesPair or an ExceptionResponse, or else its class."""
    trace = next(messages(error, 2), b"") or next(messages(error, 1), b"")
    return trace.decode(errors="replace").strip().partition("\n")[0]


@lru_cache(4096)  # a batch of phones' events has over a thousand rows, of few different lengths
def _before_row(index: int, row_length: int, after_length: int) -> bytes:
    """Return the start of a put's Action, up to its row key."""
    mutation = field(1, bytes(row_length)) + bytes(after_length)
    action = field(3, field(1, index) + field(2, mutation))
    return action[: -row_length - after_length]


@lru_cache(1024)
def _after_row(cells: int) -> bytes:
    """Return the end of a put's Action."""
    return _MUTATE_TYPE_PUT + field(8, cells)


def _condition(row: bytes, qualifier: bytes, expected: bytes) -> bytes:
    comparator = _BINARY_COMPARATOR + field(2, field(1, field(1, expected)))
    return field(4, field(1, row) + field(2, FAMILY) + field(3, qualifier) + _COMPARE_EQUAL + field(5, comparator))
