"""Cells of an HBase table as bytes, and a digest of their rows, qualifiers, values and times in HBase's order."""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import chain, groupby, islice
from operator import itemgetter
from struct import Struct
from typing import Any, NamedTuple

from primetime.core.event import SALTS, rows_of_show
from primetime.core.native import loops
from primetime.core.processes.allocator import keep_freed_memory
from primetime.data.storage.hbase import Cell, Hbase
from primetime.data.storage.hbase.key_values import KeyValues, in_puts

StoredCell = tuple[bytes, bytes, bytes, int]  # row, qualifier, value, Unix time in milliseconds
_HEAD = Struct(">HHIq")  # the lengths of row, qualifier and value, and the time
_LENGTHS = Struct(">HHI")


class Packed(NamedTuple):
    """Cells in the format of a backup's pieces."""

    cells: int
    content: bytes


class Digest:
    """A SHA-256 digest of cells in their order, and the number of cells."""

    def __init__(self) -> None:
        self.cells = 0
        self._sha256 = hashlib.sha256()

    def add(self, batch: Packed) -> bytes:
        """Add cells, and return their bytes."""
        self._sha256.update(batch.content)
        self.cells += batch.cells
        return batch.content

    def text(self) -> str:
        return self._sha256.hexdigest()


def packed(cells: Sequence[StoredCell]) -> Packed:
    pack_head = _HEAD.pack
    parts = list[bytes]()
    for row, qualifier, value, at_ms in cells:
        parts += pack_head(len(row), len(qualifier), len(value), at_ms), row, qualifier, value
    return Packed(len(cells), b"".join(parts))


def unpacked(content: bytes) -> Iterator[StoredCell]:
    offset = 0
    layouts = _Layouts()
    while offset < len(content):
        read, size = layouts[content[offset : offset + _LENGTHS.size]]
        at_ms, row, qualifier, value = read(content, offset)
        offset += size
        yield row, qualifier, value, at_ms


class _Layouts(dict[bytes, tuple[Callable[[bytes, int], tuple[Any, ...]], int]]):
    """Maps the lengths at the start of a cell to a function that reads it, and to its size."""

    def __missing__(self, lengths: bytes) -> tuple[Callable[[bytes, int], tuple[Any, ...]], int]:
        row, qualifier, value = _LENGTHS.unpack(lengths)
        layout = Struct(f">{_LENGTHS.size}xq{row}s{qualifier}s{value}s")
        self[lengths] = layout.unpack_from, layout.size
        return self[lengths]


def rows(cells: Iterable[StoredCell]) -> Iterator[list[StoredCell]]:
    return (list(row) for _, row in groupby(cells, itemgetter(0)))


def batches(cells: Iterable[StoredCell], most_cells: int) -> Iterator[list[StoredCell]]:
    remaining = iter(cells)
    while batch := list(islice(remaining, most_cells)):
        yield batch


def by_row(cells: Iterable[StoredCell]) -> dict[bytes, list[Cell]]:
    """Cells in HBase's order, in the form that `Hbase.put` takes."""
    without_row = itemgetter(1, 2, 3)
    return {key: list(map(without_row, row)) for key, row in groupby(cells, itemgetter(0))}


def scanned(hbase: Hbase, table: str, show: str = "") -> Iterator[StoredCell]:
    """The cells of a table in HBase's order; with `show`, only its events."""
    for start, stop in _ranges(show):
        yield from hbase.scan(table, start, stop)


def scanned_rows(hbase: Hbase, table: str, show: str = "") -> Iterator[Packed]:
    """The rows of `scanned`, without Python objects for each cell."""
    keep_freed_memory()
    pages = (page for start, stop in _ranges(show) for page in hbase.pages(table, start, stop))
    row_parts = chain.from_iterable(map(_pack_page, pages))
    for _, parts in groupby(row_parts, itemgetter(0)):
        _, counts, contents = zip(*parts, strict=True)
        yield Packed(sum(counts), b"".join(contents))


def _ranges(show: str) -> list[tuple[bytes, bytes]]:
    return [rows_of_show(salt, show) for salt in range(SALTS)] if show else [(b"", b"")]


def _pack_page(page: KeyValues) -> list[tuple[bytes, int, bytes | memoryview]]:
    """The key, the number of cells and the bytes of each row. The first and the last one may be parts of rows."""
    if not loops.library():
        return [(row[0][0], *packed(row)) for row in rows(page.cells())]
    out = bytearray(len(page.data))
    ends = loops.zeros(len(page))
    if loops.call("pack_cells", len(page), page.data, page.starts, out, ends) < 0:
        raise ValueError("a qualifier is too long for a backup")
    ends.insert(0, 0)
    content = memoryview(out)
    return [(key, part.stop - part.start, content[ends[part.start] : ends[part.stop]]) for key, part in page.rows()]


def puts_of(content: bytes, most_cells: int) -> Iterator[Mapping[bytes, list[Cell]]]:
    """The cells of a piece, in the form that `Hbase.put` takes."""
    if not loops.library():
        return map(by_row, batches(unpacked(content), most_cells))
    size = loops.call("unpack_cells", len(content), content, None)
    if size < 0:
        raise ValueError("the last cell of a piece is cut off")
    out = bytearray(size)
    loops.call("unpack_cells", len(content), content, out)
    return in_puts(KeyValues(bytes(out)), most_cells)
