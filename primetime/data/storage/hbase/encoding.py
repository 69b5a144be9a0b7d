"""HBase's limits for rows, cells and calls, and its filter language."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple, TypeVar

ALL_VERSIONS = 2**31 - 1
LATEST_MS = 2**63 - 1
Period = tuple[int, int]  # from, and until before, in epoch ms
RowRange = tuple[bytes, bytes]  # from, and until before
FAMILY = b"e"
CALL_BYTES = 4 * 1024 * 1024  # of cells in one call; the server holds several copies of them
PART_CELLS = 500  # per put, so that a wide row can be split over several calls
MAX_ROW_BYTES = 32767  # HBase's limit
MAX_CELL_BYTES = 10 * 1024 * 1024  # HBase's default (hbase.client.keyvalue.maxsize), including key and overhead
CELL_OVERHEAD = 64  # at most: lengths, family, time, type

Cell = tuple[bytes, bytes, int]  # qualifier, value, timestamp_ms
Put = tuple[bytes, list[Cell]]  # row, cells
T = TypeVar("T")


class Hint(NamedTuple):
    """Lets the RegionServers leave out cells that a reader does not need. The reader must cope with getting them.

    The gateway gets no hint, because it sends no heartbeats during a long search.
    """

    pattern: str = ""  # needed values match this regular expression, which has the same meaning in Java and Python
    skipped: Sequence[RowRange] = ()  # rows that are not needed


NO_HINT = Hint()


def text_pattern(text: str) -> str:
    """Return a pattern in ASCII that matches this text, and those that differ only in their other characters."""
    runs = re.split(r"[^ -~]+", text)
    return "[^ -~]+".join(map(re.escape, runs))


class ConditionalPut(NamedTuple):
    """Cells that are stored only if the row's cell `qualifier` has the value `expected`: not empty, None if absent."""

    row: bytes
    cells: list[Cell]
    qualifier: bytes
    expected: bytes | None


def split_into_puts(rows: Mapping[bytes, list[Cell]]) -> Iterator[Put]:
    """Yield the rows, wide ones in several parts. Raises ValueError for a key that HBase can never store."""
    for row, cells in rows.items():
        validated_key(row)
        for start in range(0, len(cells), PART_CELLS):
            yield row, cells[start : start + PART_CELLS]


def split_into_calls(items: Iterable[tuple[int, T]]) -> Iterator[list[T]]:
    """Group (size in bytes, item) into lists of about CALL_BYTES."""
    call: list[T] = []
    free_bytes = CALL_BYTES
    for item_bytes, item in items:
        if call and item_bytes > free_bytes:
            yield call
            call = []
            free_bytes = CALL_BYTES
        call.append(item)
        free_bytes -= item_bytes
    if call:
        yield call


def validated_key(row: bytes) -> bytes:
    """Return a valid row key. Raises ValueError for others, because HBase would only report "internal error"."""
    if not 0 < len(row) <= MAX_ROW_BYTES:
        raise ValueError(f"a row key has 1 to {MAX_ROW_BYTES} bytes, not {len(row)}")
    return row


def validated_size(row: bytes, cells: list[Cell]) -> int:
    """Return the approximate size of cells on the wire. Raises ValueError for a cell that HBase can never store."""
    overhead = len(row) + CELL_OVERHEAD
    sizes = [overhead + len(qualifier) + len(value) for qualifier, value, _ in cells]
    if max(sizes) > MAX_CELL_BYTES:
        raise ValueError(f"row {row!r}: a cell of {max(sizes)} bytes exceeds HBase's limit of {MAX_CELL_BYTES}")
    if min(time_ms for _, _, time_ms in cells) < 0:
        # HBase 2.6 would store it. Then each read of the row would fail, and so would the replay of its log.
        raise ValueError(f"row {row!r}: a cell's time is before 1970")
    return sum(sizes)


def scan_filter(prefix: bytes, keys_only: bool) -> bytes | None:
    """Return a filter that selects qualifiers with this prefix, and omits the values if `keys_only` is set."""
    filters = []
    if prefix:
        filters.append(b"ColumnPrefixFilter('%b')" % prefix.replace(b"'", b"''"))
    if keys_only:
        filters.append(b"KeyOnlyFilter()")
    return b" AND ".join(filters) or None
