"""Scans directly from the RegionServers, without the gateway: for commands that read many events.

The gateway decodes each cell and encodes it again, and its answers take four times as long to decode here. Everything
else goes through the gateway.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from itertools import dropwhile

from primetime.storage.hbase import scan_request
from primetime.storage.hbase.client import Hbase
from primetime.storage.hbase.key_values import KeyValues, ScannedCell, in_pages
from primetime.storage.hbase.paging import Paging
from primetime.storage.hbase.region_servers import RegionServers
from primetime.storage.hbase.regions import Server
from primetime.storage.hbase.rpc import Broken, Refused
from primetime.storage.hbase.scan_request import Page
from primetime.storage.hbase.thrift_gateway import Address, HbaseUnavailable

CONNECT_S = 0.5  # hosts of an earlier version do not accept connections from here
ANSWER_S = 10.0  # HBase answers in time, also while it searches; the gateway finds another server


class ReadingHbase(Hbase):
    """An Hbase that scans by itself. `addresses` has those of the RegionServers, by name.

    If a server cannot be reached or refuses, the scan continues through the gateway.
    """

    def __init__(
        self, host: str, port: int, timeout_s: float, others: Iterable[Address], addresses: Mapping[str, str]
    ) -> None:
        super().__init__(host, port, timeout_s, others)
        self._addresses, self._is_direct, self._closed = addresses, True, 0
        self._servers = RegionServers(
            self._gateway, min(ANSWER_S, timeout_s), "primetime", addresses, connect_s=CONNECT_S
        )

    def another(self) -> ReadingHbase:
        """As Hbase.another."""
        other = ReadingHbase(*self._where, self._addresses)
        other._servers.share_regions(self._servers)
        return other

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
        """As Hbase.scan."""
        for page in self._pages(table, start, stop, prefix, keys_only, paging):
            yield from page.cells()

    def pages(self, table: str, start: bytes, stop: bytes, paging: Paging | None = None) -> Iterator[KeyValues]:
        """As Hbase.pages."""
        return self._pages(table, start, stop, b"", False, paging)

    def close(self) -> None:
        self._closed += 1
        self._servers.forget()
        super().close()

    def _pages(
        self, table: str, start: bytes, stop: bytes, prefix: bytes, keys_only: bool, paging: Paging | None
    ) -> Iterator[KeyValues]:
        last: ScannedCell | None = None
        closed = self._closed
        if self._is_direct and not (stop and start >= stop):
            try:
                for found in self._direct_pages(table, start, stop, prefix, keys_only):
                    [last] = found.cells(slice(-1, None))
                    yield found
                return
            except (OSError, Broken, Refused, ValueError, HbaseUnavailable) as error:
                if self._closed > closed:  # by another thread, for example after Ctrl-C
                    raise HbaseUnavailable("the connection was closed") from error
                self._servers.forget()
                self._is_direct = not isinstance(error, OSError)  # also a timeout
        begin = last[0] if last else start
        rest = super().scan(table, begin, stop, prefix=prefix, keys_only=keys_only, paging=paging)
        yield from in_pages(dropwhile(lambda cell: last is not None and cell[:2] <= last[:2], rest))

    def _direct_pages(
        self, table: str, start: bytes, stop: bytes, prefix: bytes, keys_only: bool
    ) -> Iterator[KeyValues]:
        for first, region in self._servers.regions(table).between(start, stop):
            request = scan_request.opening(region.name, first, stop, prefix, keys_only)
            page, found = self._page(region.server, request)
            try:
                while True:
                    if found:
                        yield found
                    if not page.more:
                        break
                    page, found = self._page(region.server, scan_request.following(page.scanner))
            except GeneratorExit:  # the reader has enough
                if page.more:
                    with suppress(OSError, Broken, Refused):
                        self._page(region.server, scan_request.closing(page.scanner))
                raise

    def _page(self, server: Server, request: bytes) -> tuple[Page, KeyValues]:
        connection = self._servers.connected(server)
        connection.send("Scan", request, [])
        message, data, at = connection.answer_with_cells()
        return scan_request.page(message), KeyValues(data[at:])
