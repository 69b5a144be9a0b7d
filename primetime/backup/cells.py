"""Cells of an HBase table as bytes, and a digest of their rows, qualifiers, values and times in HBase's order."""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import groupby, islice
from operator import itemgetter
from struct import Struct
from typing import Any

from primetime.core.event import SALTS, rows_of_show
from primetime.storage.hbase import Cell, Hbase

StoredCell = tuple[bytes, bytes, bytes, int]  # row, qualifier, value, Unix time in milliseconds
_HEAD, _LENGTHS = Struct(">HHIq"), Struct(">HHI")


class Digest:
    """A SHA-256 digest of cells in their order, and the number of cells."""

    def __init__(self) -> None:
        self.cells = 0
        self._sha256 = hashlib.sha256()

    def add(self, cells: Sequence[StoredCell]) -> bytes:
        """Add cells, and return their bytes for the backup."""
        head, parts = _HEAD.pack, list[bytes]()
        for row, qualifier, value, at_ms in cells:
            parts += head(len(row), len(qualifier), len(value), at_ms), row, qualifier, value
        packed = b"".join(parts)
        self._sha256.update(packed)
        self.cells += len(cells)
        return packed

    def text(self) -> str:
        return self._sha256.hexdigest()


def unpacked(content: bytes) -> Iterator[StoredCell]:
    place, layouts = 0, _Layouts()
    while place < len(content):
        read, size = layouts[content[place : place + _LENGTHS.size]]
        at_ms, row, qualifier, value = read(content, place)
        place += size
        yield row, qualifier, value, at_ms


class _Layouts(dict[bytes, tuple[Callable[[bytes, int], tuple[Any, ...]], int]]):
    """Maps the lengths at the start of a cell to a function that reads it, and to its size."""

    def __missing__(self, lengths: bytes) -> tuple[Callable[[bytes, int], tuple[Any, ...]], int]:
        cell = Struct(">{}xq{}s{}s{}s".format(_LENGTHS.size, *_LENGTHS.unpack(lengths)))
        self[lengths] = cell.unpack_from, cell.size
        return self[lengths]


def rows(cells: Iterable[StoredCell]) -> Iterator[list[StoredCell]]:
    return (list(row) for _, row in groupby(cells, itemgetter(0)))


def batches(cells: Iterable[StoredCell], most: int) -> Iterator[list[StoredCell]]:
    remaining = iter(cells)
    while batch := list(islice(remaining, most)):
        yield batch


def by_row(cells: Iterable[StoredCell]) -> dict[bytes, list[Cell]]:
    """Cells in HBase's order, in the form that `Hbase.put` takes."""
    return {key: list(map(itemgetter(1, 2, 3), row)) for key, row in groupby(cells, itemgetter(0))}


def scanned(hbase: Hbase, table: str, show: str = "") -> Iterator[StoredCell]:
    """The cells of a table in HBase's order; with `show`, only its events."""
    for start, stop in [rows_of_show(salt, show) for salt in range(SALTS)] if show else [(b"", b"")]:
        yield from hbase.scan(table, start, stop)
