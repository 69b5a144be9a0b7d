"""Cells that stay in HBase's encoding after they are read: KeyValues, each prefixed with its length.

The compiled loops (core.native.loops) find, sort and copy them in place, without Python objects for each cell.
Without their library, Python gives the same results more slowly.
"""

from __future__ import annotations

from array import array
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import groupby, islice, pairwise
from operator import itemgetter
from struct import Struct, unpack
from typing import Any

from primetime.core.event import DIGEST_LENGTH
from primetime.core.native import loops
from primetime.data.storage.hbase.encoding import FAMILY, PART_CELLS, Cell
from primetime.data.storage.hbase.multi_request import KEY_FIXED, EncodedPut, EncodedRows, encoded

PAGE_CELLS = 1000
ALL = slice(None)

ScannedCell = tuple[bytes, bytes, bytes, int]  # row, qualifier, value, timestamp_ms
# A cell has three lengths (its own, its key's, its value's), the key and the value. A key has the row and the family,
# each prefixed with its length, then the qualifier, the time and the type.
_LENGTH = 4
_lengths = Struct(">IIIH")  # of the cell, its key, its value and its row
_MALFORMED = "the lengths of a cell do not fit"


def is_after(cell: ScannedCell, last: ScannedCell, versions: bool) -> bool:
    """Whether a scan that has ended with `last` has yet to return `cell`. Versions come newest first."""
    column = cell[:2]  # row and qualifier
    last_column = last[:2]
    if column != last_column:
        return column > last_column
    return versions and cell[3] < last[3]


class KeyValues:
    """The cells in `data`, which begin at `starts`. Raises ValueError if a length in it is wrong."""

    def __init__(self, data: bytes) -> None:
        self.data = data
        self._layouts = _Layouts()
        self.starts = self._find_starts()

    def __len__(self) -> int:
        return len(self.starts)

    def cells(self, part: slice = ALL) -> list[ScannedCell]:
        cells = []
        data = self.data
        head_size = _lengths.size
        layouts = self._layouts
        for at in self.starts[part]:
            read_cell, _ = layouts[data[at : at + head_size]]
            row, qualifier, time_ms, value = read_cell(data, at)
            cells.append((row, qualifier, value, time_ms))
        return cells

    def rows(self) -> list[tuple[bytes, slice]]:
        """Return the key of each run of cells with the same row, and its part. Needs the library."""
        firsts = loops.zeros(len(self))  # the index of each run's first cell
        count = loops.call("find_rows", len(self), self.data, self.starts, firsts)
        rows = []
        for first, end in pairwise([*firsts[:count], len(self)]):
            [(row, _, _, _)] = self.cells(slice(first, first + 1))
            rows.append((row, slice(first, end)))
        return rows

    def lines(self, part: slice = ALL) -> bytes:
        """Return the values, each followed by a newline."""
        if not loops.library():
            return b"".join([value + b"\n" for _, _, value, _ in self.cells(part)])
        starts = self.starts[part]
        size = loops.call("value_lines", len(starts), self.data, starts, None)
        lines = bytearray(size)
        loops.call("value_lines", len(starts), self.data, starts, lines)
        return bytes(lines)

    def values(self, part: slice = ALL) -> list[bytes]:
        values = self.lines(part).split(b"\n")[:-1]
        if len(values) == len(self.starts[part]):  # no value contains a newline, as is true of events
            return values
        return [value for _, _, value, _ in self.cells(part)]

    def columns(self, part: slice = ALL) -> tuple[Sequence[bytes], Sequence[bytes], Sequence[int]]:
        """Return the values, the digests with which the qualifiers end, and the times."""
        starts = self.starts[part]
        digests = bytearray(len(starts) * DIGEST_LENGTH)
        times = loops.zeros(len(starts))
        if loops.library() and loops.call("digests_and_times", len(starts), self.data, starts, digests, times):
            return self.values(part), unpack(f"{DIGEST_LENGTH}s" * len(starts), digests), times
        cells = self.cells(part)
        values = [value for _, _, value, _ in cells]
        qualifier_ends = [qualifier[-DIGEST_LENGTH:] for _, qualifier, _, _ in cells]
        times_ms = [time_ms for _, _, _, time_ms in cells]
        return values, qualifier_ends, times_ms

    def digests_and_times(self) -> tuple[bytes, array[int]]:
        """Return the last two of the `columns`, with the digests one after the other."""
        digests = bytearray(len(self) * DIGEST_LENGTH)
        times = loops.zeros(len(self))
        if loops.library() and loops.call("digests_and_times", len(self), self.data, self.starts, digests, times):
            return bytes(digests), times
        cells = self.cells()
        joined = b"".join([cell[1][-DIGEST_LENGTH:].rjust(DIGEST_LENGTH) for cell in cells])
        return joined, array("Q", map(itemgetter(3), cells))

    def sort(self, ranks: Sequence[int]) -> Sequence[int]:
        """Sort the cells by their `ranks`, which are not negative, then by qualifier. Returns the sorted ranks."""
        if len(ranks) != len(self):
            raise ValueError(f"{len(ranks)} ranks for {len(self)} cells")
        if loops.library():
            ordered = array("Q", ranks)
            loops.call("sort_cells", len(self), self.data, ordered, self.starts, loops.zeros(4 * len(self)))
            return ordered
        qualifiers = map(itemgetter(1), self.cells())
        ranked = sorted(zip(ranks, qualifiers, self.starts, strict=True))
        self.starts = array("Q", map(itemgetter(2), ranked))
        return [rank for rank, _, _ in ranked]

    def _find_starts(self) -> array[int]:
        data = self.data
        if loops.library():
            count = loops.call("find_cells", len(data), data, None)
            if count < 0:
                raise ValueError(_MALFORMED)
            starts = loops.zeros(count)
            loops.call("find_cells", len(data), data, starts)
            return starts
        starts = array("Q")
        at = 0
        while at + _lengths.size <= len(data):
            starts.append(at)
            _, size = self._layouts[data[at : at + _lengths.size]]
            at += size
        if at != len(data):
            raise ValueError(_MALFORMED)
        return starts


class PageRows(EncodedRows):
    """Some rows of cells that are in HBase's order, for a put."""

    def __init__(self, page: KeyValues, parts: Mapping[bytes, slice]) -> None:
        self._page = page
        self._parts = parts

    def encoded(self) -> Iterator[EncodedPut]:
        """See EncodedRows.encoded."""
        data = memoryview(self._page.data)
        starts = self._page.starts
        for key, part in self._parts.items():
            for first in range(part.start, part.stop, PART_CELLS):
                end = min(first + PART_CELLS, part.stop)
                end_offset = starts[end] if end < len(starts) else None
                yield EncodedPut(key, end - first, data[starts[first] : end_offset])

    def __getitem__(self, row: bytes) -> list[Cell]:
        return [cell[1:] for cell in self._page.cells(self._parts[row])]

    def __iter__(self) -> Iterator[bytes]:
        return iter(self._parts)

    def __len__(self) -> int:
        return len(self._parts)


def in_puts(page: KeyValues, max_cells: int) -> Iterator[PageRows]:
    """Cut cells in HBase's order into puts of `max_cells`."""
    puts: dict[int, dict[bytes, slice]] = defaultdict(dict)
    for key, part in page.rows():
        for begin in range(part.start - part.start % max_cells, part.stop, max_cells):
            puts[begin][key] = slice(max(begin, part.start), min(begin + max_cells, part.stop))
    return (PageRows(page, parts) for parts in puts.values())


def in_pages(cells: Iterable[ScannedCell]) -> Iterator[KeyValues]:
    """Encode cells that came through the gateway."""
    remaining = iter(cells)
    while page := list(islice(remaining, PAGE_CELLS)):
        rows = groupby(page, itemgetter(0))
        blocks = [encoded(row, [cell[1:] for cell in group]).block for row, group in rows]
        yield KeyValues(b"".join(blocks))


class _Layouts(dict[bytes, tuple[Callable[[bytes, int], tuple[Any, ...]], int]]):
    """Maps the leading lengths of a cell to a function that reads (row, qualifier, time, value), and to its size."""

    def __missing__(self, head: bytes) -> tuple[Callable[[bytes, int], tuple[Any, ...]], int]:
        cell_size, key_size, value_size, row_size = _lengths.unpack(head)
        qualifier_size = key_size - row_size - KEY_FIXED
        if qualifier_size < 0 or cell_size < 2 * _LENGTH + key_size + value_size:
            raise ValueError(_MALFORMED)
        cell = Struct(f">{_lengths.size}x{row_size}s{1 + len(FAMILY)}x{qualifier_size}sqx{value_size}s")
        self[head] = cell.unpack_from, _LENGTH + cell_size
        return self[head]
