"""The locations of a table's regions, read from hbase:meta through the gateway.

A row key of hbase:meta is a region's full name. Field numbers are those of RegionInfo in HBase 2.6's HBase.proto.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

from primetime.data.storage.hbase import gateway_api as api
from primetime.data.storage.hbase.thrift_gateway import Gateway, HbaseUnavailable, NoSuchTable
from primetime.data.storage.protobuf import fields, messages

MAX_REGIONS = 10_000
META = b"hbase:meta"
_PROTOBUF_MAGIC = b"PBUF"
# Fields of RegionInfo.
_START_KEY = 3
_END_KEY = 4
_IS_SPLIT = 6


class Server(NamedTuple):
    """A RegionServer's address, with the host name that HBase uses."""

    host: str
    port: int
    connection: int = 0  # index, for a client with several connections to one server


class Region(NamedTuple):
    """A region's full name and its server, which is None while the region is not open."""

    name: bytes
    server: Server | None


class Regions:
    """The regions of a table by start key. The first start key is empty."""

    def __init__(self, by_start: dict[bytes, Region]) -> None:
        self._starts = sorted(by_start)
        self._regions = [by_start[start] for start in self._starts]
        self.are_all_open = all(region.server for region in self._regions)

    @classmethod
    def read(cls, gateway: Gateway, table: str) -> Regions:
        """Read the current regions. Raises NoSuchTable if the table does not exist."""
        rows = read_meta_rows(gateway, table)
        if not rows:
            raise NoSuchTable(f"{table}: hbase:meta has no such table")
        return cls(_by_start(rows))

    def between(self, start: bytes, stop: bytes) -> Iterator[tuple[bytes, Region]]:
        """Yield (first row to read, region) for the rows from `start` to before `stop`. An empty `stop` is the end."""
        first = bisect_right(self._starts, start) - 1
        for region_start, region in zip(self._starts[first:], self._regions[first:], strict=True):
            if stop and region_start >= stop:
                return
            yield max(start, region_start), region

    def of_row(self, row: bytes) -> Region:
        return self._regions[bisect_right(self._starts, row) - 1]


def read_meta_rows(gateway: Gateway, table: str) -> list[Any]:
    """Return the rows of hbase:meta that describe a table's regions.

    It reads the whole family, like HBase's own client. After a failover, a scan of named columns, which depends on the
    table's Bloom filter, has returned a region's earlier server although the table's file had the new one.
    """
    columns = [api.Column(b"info")]
    scan = api.Scan(startRow=f"{table},,".encode(), stopRow=f"{table}-".encode(), columns=columns)
    return list(gateway.call("getScannerResults", table=META, scan=scan, rows=MAX_REGIONS))


def region_offline_error(table: str, region: Region) -> HbaseUnavailable:
    """Return the error for rows of a region that has no server."""
    return HbaseUnavailable(f"{table}: region {region.name!r} is not being served")


def _by_start(rows: Iterable[Any]) -> dict[bytes, Region]:
    """Parse rows of hbase:meta. A range of keys that no row covers becomes a region without a server."""
    regions = dict[bytes, Region]()
    ends = {b""}
    for row in rows:
        cells = {cell.qualifier: cell.value for cell in row.columnValues}
        info = cells.get(b"regioninfo", b"").removeprefix(_PROTOBUF_MAGIC)
        # The parent of a split keeps its row, with the state CLOSED, until both daughters have compacted its files.
        if not info or dict(fields(info)).get(_IS_SPLIT):
            continue
        host, _, port = cells.get(b"server", b"").decode().rpartition(":")
        is_open = bool(host) and cells.get(b"state") == b"OPEN"
        server = Server(host, int(port)) if is_open else None
        start_key = next(messages(info, _START_KEY), b"")
        regions[start_key] = Region(row.row, server)
        ends.update(messages(info, _END_KEY))
    return {start: Region(start, None) for start in ends} | regions
