"""The HBase client that uses the gateway: put, get, scan, delete."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from functools import partial
from typing import Any

from primetime.data.storage.hbase import gateway_api as api
from primetime.data.storage.hbase.encoding import (
    ALL_VERSIONS,
    FAMILY,
    LATEST_MS,
    NO_HINT,
    Cell,
    ConditionalPut,
    Hint,
    Period,
    RowRange,
    scan_filter,
    split_into_calls,
    split_into_puts,
    validated_key,
    validated_size,
)
from primetime.data.storage.hbase.key_values import KeyValues, ScannedCell, in_pages, is_after
from primetime.data.storage.hbase.paging import MAX_PARTS, MIN_PARTS, PART_CELLS, Paging
from primetime.data.storage.hbase.regions import META
from primetime.data.storage.hbase.thrift_gateway import Address, Gateway, HbaseUnavailable, NoSuchTable


class Hbase:
    """A client with one connection to a gateway. It connects at the first call, and fails over to the `others`.

    Not thread-safe. Every method raises HbaseUnavailable if a retry may succeed: there is no connection, no response
    for `timeout_s` (a stalled RegionServer blocks a call for about 40 s), or HBase reports an error.
    """

    parallel_scans = 2  # each holds a page in the gateway's heap

    def __init__(self, host: str, port: int, timeout_s: float = 60, others: Iterable[Address] = ()) -> None:
        self._gateway_timeout_s = timeout_s
        self._gateway = Gateway(host, port, timeout_s, others)

    @property
    def _arguments(self) -> tuple[str, int, float, list[Address]]:
        """The arguments of a further client, which need not find a working gateway again."""
        (host, port), *others = self._gateway.addresses
        return host, port, self._gateway_timeout_s, others

    @property
    def address(self) -> Address:
        """The gateway that gets the next call."""
        return self._gateway.address

    def answering_address(self) -> Address:
        """Return a gateway that answers, or the only one."""
        self._gateway.find_answering()
        return self.address

    def another(self) -> Hbase:
        """Return a client of the same gateways with its own connection."""
        return Hbase(*self._arguments)

    def direct(self) -> Hbase | None:
        """Return a new client whose puts avoid the gateway, if this one knows the RegionServers' addresses."""
        return None

    def put(self, table: str, rows: Mapping[bytes, list[Cell]]) -> None:
        """Store cells (qualifier, value, timestamp_ms), ideally 5,000 to 10,000 at once.

        After HbaseUnavailable, some may be stored: retry all. Raises ValueError for a cell that HBase can never store.
        """
        sized = ((validated_size(*put), _as_thrift(*put)) for put in split_into_puts(rows))
        for part in split_into_calls(sized):
            self._gateway.call("putMultiple", table=table.encode(), puts=part)

    def start_put(self, table: str, rows: Mapping[bytes, list[Cell]]) -> Callable[[], None]:
        """Start a `put`, and return a function that waits until it is stored. Call that before any other method.

        Both steps raise the errors of `put`. After an error, retry both.
        """
        return partial(self.put, table, rows)

    def put_if(self, table: str, puts: Iterable[ConditionalPut]) -> set[bytes]:
        """Check and store each row atomically. Return the rows that are unchanged because their condition failed."""
        unchanged = set()
        for row, cells, qualifier, expected in puts:
            validated_size(validated_key(row), cells)
            condition = {"row": row, "family": FAMILY, "qualifier": qualifier, "value": expected}
            if not self._gateway.call("checkAndPut", table=table.encode(), **condition, put=_as_thrift(row, cells)):
                unchanged.add(row)
        return unchanged

    def identity(self, table: str = "events") -> str:
        """Return a text that changes when the table is created, emptied, enabled or restored from a snapshot.

        It is the time of the table's state in hbase:meta, which restarts and changes of regions do not affect.
        """
        for cell in self._table_state(table):
            return str(cell.timestamp)
        raise NoSuchTable(f"{table}: hbase:meta has no such table")

    def has_table(self, table: str) -> bool:
        """Whether hbase:meta knows the table. This needs no master."""
        return bool(self._table_state(table))

    def table_names(self) -> list[str]:
        """Return the names of all tables but HBase's own. This needs a master."""
        names = self._gateway.call("getTableNamesByPattern", regex=".*", system=False)
        return sorted(map(api.full_name, names))

    def _table_state(self, table: str) -> Any:
        state = api.Get(table.encode(), [api.Column(b"table", b"state")])
        return self._gateway.call("get", table=META, get=state).columnValues

    def get(self, table: str, row: bytes) -> dict[bytes, bytes]:
        """Return a row's values by qualifier, or nothing if it does not exist. Use `scan` for wide rows."""
        get = api.Get(validated_key(row), [api.Column(FAMILY)])
        result = self._gateway.call("get", table=table.encode(), get=get)
        return {cell.qualifier: cell.value for cell in result.columnValues}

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
        """Yield the cells (row, qualifier, value, timestamp_ms) of the rows from `start` to before `stop`, in order.

        `prefix` selects qualifiers, `keys_only` omits values, and an empty `stop` is the table's end. Scans of similar
        cells may share a `paging`, so that only the first starts with a small page. Raises HbaseUnavailable if the
        connection is lost or the caller pauses for 60 s: then restart the scan.
        """
        return self._scan(table, start, stop, prefix, keys_only, paging, None)

    def scan_few(self, table: str, start: bytes, stop: bytes) -> Iterator[ScannedCell]:
        """Like `scan`, for some small cells. It usually takes one round trip, and no further connection."""
        return self._scan_small(table, start, stop, keys_only=False, parts=MAX_PARTS)

    def first_row(self, table: str, start: bytes, stop: bytes) -> bytes | None:
        """Return the key of the first row in a range, if there is one. It takes one small response."""
        cells = self._scan_small(table, start, stop, keys_only=True, parts=MIN_PARTS)
        return next((row for row, *_ in cells), None)

    def _scan_small(self, table: str, start: bytes, stop: bytes, keys_only: bool, parts: int) -> Iterator[ScannedCell]:
        return self.scan(table, start, stop, keys_only=keys_only, paging=Paging(parts))

    def versions(
        self, table: str, start: bytes, stop: bytes, since_ms: int = 0, until_ms: int = LATEST_MS, hint: Hint = NO_HINT
    ) -> Iterator[KeyValues]:
        """Like `pages`, but with every version of a cell from `since_ms` to before `until_ms`, the newest first."""
        return in_pages(self._scan(table, start, stop, b"", False, None, (since_ms, until_ms)))

    def scan_except(self, table: str, start: bytes, stop: bytes, skipped: Sequence[RowRange]) -> Iterator[ScannedCell]:
        """Like `scan`, but without the rows of these ranges, which do not overlap."""
        bounds = sorted(key for row_range in skipped for key in row_range)
        cells = self._hinted_scan(table, start, stop, Hint(skipped=skipped))
        # A row is outside all ranges if an even number of bounds precede it.
        return (cell for cell in cells if bisect_right(bounds, cell[0]) % 2 == 0)

    def _hinted_scan(self, table: str, start: bytes, stop: bytes, hint: Hint) -> Iterator[ScannedCell]:
        return self.scan(table, start, stop)

    def _scan(
        self,
        table: str,
        start: bytes,
        stop: bytes,
        prefix: bytes,
        keys_only: bool,
        paging: Paging | None,
        period: Period | None,
    ) -> Iterator[ScannedCell]:
        if stop and start >= stop:
            return  # with equal keys, HBase would return that row
        paging = paging or Paging()
        scan = api.Scan(
            startRow=start,
            stopRow=stop,
            columns=[api.Column(FAMILY)],
            caching=MAX_PARTS,
            filterString=scan_filter(prefix, keys_only),
            batchSize=PART_CELLS,
            readType=api.ReadType.PREAD,
        )
        has_versions = period is not None
        if period:
            scan.maxVersions = ALL_VERSIONS
            scan.timeRange = api.TimeRange(*period)
        # The first page needs no scanner, and most scans end there. The others continue after its last cell.
        # Without PREAD, HBase reopens its files for all but the smallest scans, which takes half of their CPU time.
        requested = paging.parts
        last = (b"", b"", b"", 0)
        page = self._gateway.call("getScannerResults", table=table.encode(), scan=scan, rows=requested)
        # The scanner reads at a later time. Only events never change, so other rows must not be split between the two.
        is_full = len(page) == requested
        deferred_row = page[-1].row if is_full and table != "events" else None
        for cell in _cells(page, paging):
            if cell[0] != deferred_row:
                last = cell
                yield cell
        if is_full:
            scan.startRow = page[-1].row
            scan.readType = None
            remaining = self._scan_with_scanner(table, scan, paging)
            yield from (cell for cell in remaining if is_after(cell, last, has_versions))

    def pages(self, table: str, start: bytes, stop: bytes, paging: Paging | None = None) -> Iterator[KeyValues]:
        """Yield the cells of `scan` in pages."""
        return in_pages(self.scan(table, start, stop, paging=paging))

    def _scan_with_scanner(self, table: str, scan: Any, paging: Paging) -> Iterator[tuple[bytes, bytes, bytes, int]]:
        """Yield the cells of a scanner that stays open between pages."""
        scanner = self._gateway.call("openScanner", table=table.encode(), scan=scan)
        connection = self._gateway.connections
        try:
            while True:
                requested = paging.parts
                page = self._gateway.call_on(connection, "getScannerRows", scanner=scanner, rows=requested)
                yield from _cells(page, paging)
                if len(page) < requested:
                    return
        finally:  # also if the caller stops early; the gateway closes abandoned scanners after 60 s
            if self._gateway.is_connected(connection):
                with suppress(HbaseUnavailable):
                    self._gateway.call_on(connection, "closeScanner", scanner=scanner)

    def delete(self, table: str, row: bytes, qualifier: bytes | None = None) -> None:
        """Delete one cell, or the complete row.

        Until a major compaction, HBase hides all cells that are not newer than the delete by the RegionServer's clock.
        So a cell that is put again with an older time stays invisible.
        """
        columns = None if qualifier is None else [api.Column(FAMILY, qualifier)]
        delete = api.Delete(validated_key(row), columns, api.DeleteType.EVERY_VERSION)
        self._gateway.call("deleteSingle", table=table.encode(), delete_=delete)

    def delete_rows(self, table: str, rows: Sequence[bytes]) -> None:
        """Delete complete rows, ideally a few thousand at once. After an error, some may be deleted."""
        deletes = [api.Delete(validated_key(row), None, api.DeleteType.EVERY_VERSION) for row in rows]
        self._gateway.call("deleteMultiple", table=table.encode(), deletes=deletes)

    def close(self) -> None:
        """Close the connection. The next call opens a new one."""
        self._gateway.close()


@contextmanager
def side_by_side(connections: Sequence[Hbase]) -> Iterator[ThreadPoolExecutor]:
    """Yield a pool with one thread per client. An error or Ctrl-C closes the clients, which ends their calls."""
    with ThreadPoolExecutor(len(connections)) as pool:
        try:
            yield pool
        except BaseException:
            for hbase in connections:
                hbase.close()
            raise


def _cells(page: Sequence[Any], paging: Paging) -> Iterator[tuple[bytes, bytes, bytes, int]]:
    size = 0
    for part in page:
        row = part.row
        for cell in part.columnValues:
            value = cell.value
            size += len(value)
            yield row, cell.qualifier, value, cell.timestamp
    paging.record_page(len(page), size)


def _as_thrift(row: bytes, cells: list[Cell]) -> Any:
    return api.Put(row, [api.ColumnValue(FAMILY, *cell) for cell in cells])
