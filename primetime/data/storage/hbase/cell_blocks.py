"""The cells of a batch of events, stored in columns until they are sent.

Nearly every event passes through here, so all operations work on many cells at once.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator

from primetime.core.event import DIGEST_LENGTH, ID_LENGTH, unverified
from primetime.core.native import loops
from primetime.data.storage.hbase.encoding import CALL_BYTES, Cell, split_into_puts, validated_key
from primetime.data.storage.hbase.multi_request import PUT, EncodedPut, EncodedRows, cell_start, encoded, time_and_type


class CellBlocks(EncodedRows):
    """Rows to which events are added."""

    def __init__(self) -> None:
        self._keys: dict[bytes, int] = {}  # row → its index
        self._columns = loops.CellColumns()
        self._cells: dict[bytes, list[Cell]] = {}  # built on first access

    def row(self, key: bytes) -> int:
        """Return the index of a row, to which the caller must `add` a cell. Raises ValueError for an invalid key."""
        return self._keys.setdefault(validated_key(key), len(self._keys))

    def add(self, rows: Iterable[int], ids: bytes, events: list[bytes], time_ms: int, verified: bool = True) -> bytes:
        """Add a cell for each event, and return their digests. `ids` is the concatenation of their ids."""
        columns = self._columns
        values = loops.Texts(events)
        columns.rows += rows
        columns.ids += ids
        digests = values.digests() if verified else unverified(values.digests())
        columns.digests += digests
        columns.stamps += time_and_type(time_ms, PUT) * len(events)
        columns.values.extend(values)
        self._cells = {}
        return digests

    def encoded(self) -> Iterator[EncodedPut]:
        """Yield each row, in several parts if it exceeds a call. Raises ValueError for an invalid cell."""
        blocks = loops.cells(list(map(cell_start, self._keys)), self._columns)
        cell_counts = Counter(self._columns.rows)
        for key, index in self._keys.items():
            if blocks and len(blocks[index]) <= CALL_BYTES:
                yield EncodedPut(key, cell_counts[index], blocks[index])
            else:
                yield from (encoded(*put) for put in split_into_puts({key: self[key]}))

    def __getitem__(self, row: bytes) -> list[Cell]:
        self._cells = self._cells or self._by_row()
        return self._cells[row]

    def __iter__(self) -> Iterator[bytes]:
        return iter(self._keys)

    def __len__(self) -> int:
        return len(self._keys)

    def _by_row(self) -> dict[bytes, list[Cell]]:
        columns = self._columns
        ids = loops.cut(columns.ids, ID_LENGTH)
        digests = loops.cut(columns.digests, DIGEST_LENGTH)
        stamps = loops.cut(columns.stamps, loops.STAMP_LENGTH)
        rows: list[list[Cell]] = [[] for _ in self._keys]
        for row, id_, digest, stamp, event in zip(columns.rows, ids, digests, stamps, columns.values, strict=True):
            rows[row].append((id_ + digest, event, int.from_bytes(stamp[:-1], signed=True)))
        return dict(zip(self._keys, rows, strict=True))
