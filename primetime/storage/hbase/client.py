"""Cells of HBase: put, get, scan, delete."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from functools import partial
from typing import Any

from primetime.storage.hbase import gateway_api as api
from primetime.storage.hbase.encoding import FAMILY, Cell, calls, checked, puts, scan_filter, size
from primetime.storage.hbase.key_values import KeyValues, in_pages
from primetime.storage.hbase.paging import MOST_PARTS, PART_CELLS, Paging
from primetime.storage.hbase.thrift_gateway import Address, Gateway, HbaseUnavailable


class Hbase:
    """One TCP connection to a gateway, made at the first call and made again at the call after an error: then to the
    next one, where there are `others`.

    Not thread-safe. Every method raises HbaseUnavailable when the same call, made again, may go well: no connection, no
    answer for `timeout_s` (a stalled RegionServer holds a call for about 40 s), an error that HBase reports.
    """

    def __init__(self, host: str, port: int, timeout_s: float = 60, others: Iterable[Address] = ()) -> None:
        self._where = (host, port, timeout_s, tuple(others))
        self._gateway = Gateway(*self._where)

    def another(self) -> Hbase:
        """A client of the same gateways, with a connection of its own."""
        return Hbase(*self._where)

    def put(self, table: str, rows: Mapping[bytes, list[Cell]]) -> None:
        """Stores cells (qualifier, value, timestamp_ms), best 5,000 to 10,000 at once.

        It may have been applied in part if it raises: repeat it whole. ValueError for what HBase could never store.
        """
        sized = ((size(*put), _as_thrift(*put)) for put in puts(rows))
        for part in calls(sized):
            self._gateway.call("putMultiple", table=table.encode(), puts=part)

    def begin_put(self, table: str, rows: Mapping[bytes, list[Cell]]) -> Callable[[], None]:
        """`put` in two steps: call what it returns to wait until all is stored, before anything else of this object.

        Between them HBase may be at work already. Either step raises what `put` does; then repeat both.
        """
        return partial(self.put, table, rows)

    def get(self, table: str, row: bytes) -> dict[bytes, bytes]:
        """A row's values by qualifier, empty when there is no such row. For narrow rows; wide ones are scanned."""
        found = self._gateway.call("get", table=table.encode(), get=api.Get(checked(row), [api.Column(FAMILY)]))
        return {cell.qualifier: cell.value for cell in found.columnValues}

    def scan(
        self,
        table: str,
        start: bytes,
        stop: bytes,
        *,
        prefix: bytes = b"",
        keys_only: bool = False,
        paging: Paging | None = None,
    ) -> Iterator[tuple[bytes, bytes, bytes, int]]:
        """Cells (row, qualifier, value, timestamp_ms) of the rows from `start` to before `stop`, in their order.

        `prefix` chooses qualifiers; `keys_only` leaves values empty; an empty `stop` is the table's end. Scans of
        similar cells may share a `paging`, so that only the first begins with a small page. It raises HbaseUnavailable
        when the connection is lost midway, or no page was asked for in 60 s: begin again.
        """
        if stop and start >= stop:
            return  # HBase takes equal keys for "this row"
        paging = paging or Paging()
        scan = api.Scan(
            startRow=start,
            stopRow=stop,
            columns=[api.Column(FAMILY)],
            caching=MOST_PARTS,
            filterString=scan_filter(prefix, keys_only),
            batchSize=PART_CELLS,
            readType=api.ReadType.PREAD,
        )
        # One call reads a page without a scanner; most scans end there. The others go on behind its last cell.
        # By default, HBase opens its files anew for all scans but the smallest: half of their CPU time.
        asked, last = paging.parts, (b"", b"")
        page = self._gateway.call("getScannerResults", table=table.encode(), scan=scan, rows=asked)
        for cell in _cells(page, paging):
            last = cell[:2]
            yield cell
        if len(page) == asked:
            scan.startRow, scan.readType = last[0], None
            yield from (cell for cell in self._scan_on(table, scan, paging) if cell[:2] > last)

    def pages(self, table: str, start: bytes, stop: bytes, paging: Paging | None = None) -> Iterator[KeyValues]:
        """The cells of `scan`, many at a time."""
        return in_pages(self.scan(table, start, stop, paging=paging))

    def _scan_on(self, table: str, scan: Any, paging: Paging) -> Iterator[tuple[bytes, bytes, bytes, int]]:
        """The cells of a scanner that stays open between pages."""
        scanner = self._gateway.call("openScanner", table=table.encode(), scan=scan)
        connection = self._gateway.connections
        try:
            while True:
                asked = paging.parts
                page = self._gateway.call_on(connection, "getScannerRows", scanner=scanner, rows=asked)
                yield from _cells(page, paging)
                if len(page) < asked:
                    return
        finally:  # also when the reader stops early; what cannot be closed here the gateway closes after 60 s
            if self._gateway.holds(connection):
                with suppress(HbaseUnavailable):
                    self._gateway.call("closeScanner", scanner=scanner)

    def delete(self, table: str, row: bytes, qualifier: bytes | None = None) -> None:
        """Removes one cell, or the whole row.

        HBase hides cells not newer than the delete, by the RegionServer's clock, and goes on hiding them until a major
        compaction: a cell that is put again with an older time stays invisible.
        """
        columns = None if qualifier is None else [api.Column(FAMILY, qualifier)]
        delete = api.Delete(checked(row), columns, api.DeleteType.EVERY_VERSION)
        self._gateway.call("deleteSingle", table=table.encode(), delete_=delete)

    def delete_rows(self, table: str, rows: Sequence[bytes]) -> None:
        """`delete` of whole rows, best some thousand at once. It may have been applied in part if it raises."""
        deletes = [api.Delete(checked(row), None, api.DeleteType.EVERY_VERSION) for row in rows]
        self._gateway.call("deleteMultiple", table=table.encode(), deletes=deletes)

    def close(self) -> None:
        """Closes the connection; the next call would make a new one."""
        self._gateway.close()


@contextmanager
def side_by_side(connections: Sequence[Hbase]) -> Iterator[ThreadPoolExecutor]:
    """Threads for calls on some connections. When the block fails, or Ctrl-C ends it, it waits for no answer."""
    with ThreadPoolExecutor(len(connections)) as pool:
        try:
            yield pool
        except BaseException:
            for hbase in connections:
                hbase.close()
            raise


def _cells(page: Sequence[Any], paging: Paging) -> Iterator[tuple[bytes, bytes, bytes, int]]:
    bytes_ = 0
    for part in page:
        row = part.row
        for cell in part.columnValues:
            value = cell.value
            bytes_ += len(value)
            yield row, cell.qualifier, value, cell.timestamp
    paging.saw(len(page), bytes_)


def _as_thrift(row: bytes, cells: list[Cell]) -> Any:
    return api.Put(row, [api.ColumnValue(FAMILY, *cell) for cell in cells])
