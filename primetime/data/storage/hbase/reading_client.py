"""Scans directly from the RegionServers, for commands that read many events.

The gateway decodes each cell and encodes it again, and its responses take four times as long to decode here. All other
calls go through the gateway.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from itertools import dropwhile

from primetime.data.storage.hbase import scan_request
from primetime.data.storage.hbase.client import Hbase
from primetime.data.storage.hbase.encoding import LATEST_MS, NO_HINT, Hint, Period
from primetime.data.storage.hbase.key_values import KeyValues, ScannedCell, in_pages, is_after
from primetime.data.storage.hbase.paging import Paging
from primetime.data.storage.hbase.region_servers import RegionServers
from primetime.data.storage.hbase.regions import Server, region_offline_error
from primetime.data.storage.hbase.regionserver_client import DirectHbase
from primetime.data.storage.hbase.rpc import ProtocolError, RemoteError
from primetime.data.storage.hbase.scan_request import Page
from primetime.data.storage.hbase.thrift_gateway import Address, HbaseUnavailable

CONNECT_S = 0.5  # a firewall may drop connections from here
SCANS_PER_SERVER = 2  # at once; each takes a core of its server, and a page of memory here
MAX_SCANS = 16
RESPONSE_S = 10.0  # HBase sends heartbeats during a long search; after a timeout, the gateway finds another server


class ReadingHbase(Hbase):
    """An Hbase that sends scans to the RegionServers. `addresses` maps their host names to addresses.

    If a server cannot be reached or refuses, the scan continues through the gateway.
    """

    def __init__(
        self, host: str, port: int, timeout_s: float, others: Iterable[Address], addresses: Mapping[str, str]
    ) -> None:
        super().__init__(host, port, timeout_s, others)
        self._addresses = addresses
        self._is_direct = True
        self._close_count = 0
        self.parallel_scans = min(SCANS_PER_SERVER * max(len(addresses), 1), MAX_SCANS)
        self._servers = RegionServers(
            self._gateway, min(RESPONSE_S, timeout_s), "primetime", addresses, connect_s=CONNECT_S
        )

    def another(self) -> ReadingHbase:
        """See Hbase.another."""
        other = ReadingHbase(*self._arguments, self._addresses)
        other._servers.share_regions(self._servers)
        return other

    def direct(self) -> Hbase | None:
        """See Hbase.direct."""
        if not self._is_direct:
            return None
        host, port, timeout_s, others = self._arguments
        return DirectHbase(host, port, timeout_s, others=others, addresses=self._addresses)

    def scan(
        self,
        table: str,
        start: bytes,
        stop: bytes,
        *,
        prefix: bytes = b"",
        keys_only: bool = False,
        paging: Paging | None = None,
    ) -> Iterator[ScannedCell]:
        """See Hbase.scan."""
        for page in self._pages(table, start, stop, prefix, keys_only, paging):
            yield from page.cells()

    def _scan_small(self, table: str, start: bytes, stop: bytes, keys_only: bool, parts: int) -> Iterator[ScannedCell]:
        return super().scan(table, start, stop, keys_only=keys_only, paging=Paging(parts))

    def pages(self, table: str, start: bytes, stop: bytes, paging: Paging | None = None) -> Iterator[KeyValues]:
        """See Hbase.pages."""
        return self._pages(table, start, stop, b"", False, paging)

    def versions(
        self, table: str, start: bytes, stop: bytes, since_ms: int = 0, until_ms: int = LATEST_MS, hint: Hint = NO_HINT
    ) -> Iterator[KeyValues]:
        """See Hbase.versions."""
        return self._pages(table, start, stop, b"", False, None, (since_ms, until_ms), hint)

    def _hinted_scan(self, table: str, start: bytes, stop: bytes, hint: Hint) -> Iterator[ScannedCell]:
        for page in self._pages(table, start, stop, b"", False, None, None, hint):
            yield from page.cells()

    def flush(self, table: str) -> None:
        """Write a table's cells from memory to files, while it stays in use. Raises HbaseUnavailable."""
        try:
            self._servers.flush(table)
        except (OSError, ProtocolError, RemoteError) as error:
            raise HbaseUnavailable(f"{table} could not be flushed: {error}") from error

    def close(self) -> None:
        self._close_count += 1
        self._servers.close()
        super().close()

    def _pages(
        self,
        table: str,
        start: bytes,
        stop: bytes,
        prefix: bytes,
        keys_only: bool,
        paging: Paging | None,
        period: Period | None = None,
        hint: Hint = NO_HINT,
    ) -> Iterator[KeyValues]:
        last: ScannedCell | None = None
        close_count = self._close_count
        is_empty_range = bool(stop) and start >= stop
        if self._is_direct and not is_empty_range:
            try:
                for cells in self._direct_pages(table, start, stop, prefix, keys_only, period, hint):
                    [last] = cells.cells(slice(-1, None))
                    yield cells
                return
            except (OSError, ProtocolError, RemoteError, ValueError, HbaseUnavailable) as error:
                if self._close_count > close_count:  # by another thread, for example after Ctrl-C
                    raise HbaseUnavailable("the connection was closed") from error
                self._servers.reset()
                self._is_direct = not isinstance(error, OSError)  # also a timeout
        resume_at = last[0] if last else start
        remaining = self._scan(table, resume_at, stop, prefix, keys_only, paging, period)

        def was_yielded(cell: ScannedCell) -> bool:
            return last is not None and not is_after(cell, last, period is not None)

        yield from in_pages(dropwhile(was_yielded, remaining))

    def _direct_pages(
        self, table: str, start: bytes, stop: bytes, prefix: bytes, keys_only: bool, period: Period | None, hint: Hint
    ) -> Iterator[KeyValues]:
        for first, region in self._servers.regions(table).between(start, stop):
            if region.server is None:
                raise region_offline_error(table, region)
            request = scan_request.open_request(region.name, first, stop, prefix, keys_only, period, hint)
            page, cells = self._page(region.server, request)
            try:
                while True:
                    if cells:
                        yield cells
                    if not page.has_more:
                        break
                    page, cells = self._page(region.server, scan_request.next_request(page.scanner))
            except GeneratorExit:  # the caller stopped early
                if page.has_more:
                    with suppress(OSError, ProtocolError, RemoteError):
                        self._page(region.server, scan_request.close_request(page.scanner))
                raise

    def _page(self, server: Server, request: bytes) -> tuple[Page, KeyValues]:
        connection = self._servers.connect(server)
        connection.send("Scan", request, [])
        message, data, at = connection.receive_with_cells()
        return scan_request.parse_page(message), KeyValues(data[at:])
