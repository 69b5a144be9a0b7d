"""The cells of a batch of events, kept in columns until they are sent.

Nearly every event passes through here, so nothing is done for one cell alone.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping

from primetime.core import loops
from primetime.core.event import DIGEST_LENGTH, ID_LENGTH, unverified
from primetime.storage.hbase.encoding import CALL_BYTES, Cell, checked, puts
from primetime.storage.hbase.multi_request import PUT, EncodedPut, cell_start, encoded, time_and_type


class CellBlocks(Mapping[bytes, list[Cell]]):
    """Row → its cells, for any Hbase; `encoded` has them ready for the wire."""

    def __init__(self) -> None:
        self._keys: dict[bytes, int] = {}  # row → its number
        self._columns = loops.CellColumns()
        self._cells: dict[bytes, list[Cell]] = {}  # filled when they are asked for

    def row(self, key: bytes) -> int:
        """The number of a row, to which the caller must `add` a cell. ValueError for a key that HBase cannot store."""
        return self._keys.setdefault(checked(key), len(self._keys))

    def add(self, rows: Iterable[int], ids: bytes, events: list[bytes], time_ms: int, verified: bool = True) -> None:
        """Add a cell for each event. `ids` has theirs one after the other."""
        columns, values = self._columns, loops.Texts(events)
        columns.rows += rows
        columns.ids += ids
        columns.digests += values.digests() if verified else unverified(values.digests())
        columns.stamps += time_and_type(time_ms, PUT) * len(events)
        columns.values.extend(values)
        self._cells = {}

    def encoded(self) -> Iterator[EncodedPut]:
        """Each row, in several parts if it exceeds a call; ValueError for what HBase could never store."""
        blocks = loops.cells(list(map(cell_start, self._keys)), self._columns)
        cells = Counter(self._columns.rows)
        for key, number in self._keys.items():
            if blocks and len(blocks[number]) <= CALL_BYTES:
                yield EncodedPut(key, cells[number], blocks[number])
            else:
                yield from (encoded(*put) for put in puts({key: self[key]}))

    def __getitem__(self, row: bytes) -> list[Cell]:
        self._cells = self._cells or self._by_row()
        return self._cells[row]

    def __iter__(self) -> Iterator[bytes]:
        return iter(self._keys)

    def __len__(self) -> int:
        return len(self._keys)

    def _by_row(self) -> dict[bytes, list[Cell]]:
        columns = self._columns
        ids, digests = loops.cut(columns.ids, ID_LENGTH), loops.cut(columns.digests, DIGEST_LENGTH)
        stamps = loops.cut(columns.stamps, loops.STAMP_LENGTH)
        rows: list[list[Cell]] = [[] for _ in self._keys]
        for row, id_, digest, stamp, event in zip(columns.rows, ids, digests, stamps, columns.values, strict=True):
            rows[row].append((id_ + digest, event, int.from_bytes(stamp[:-1], signed=True)))
        return dict(zip(self._keys, rows, strict=True))
