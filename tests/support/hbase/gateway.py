"""HBase's protocols with tables in memory, for tests of whole processes: its Thrift2 gateway and a RegionServer."""

import itertools
import re
import threading
from collections.abc import Mapping
from typing import Any

from thriftpy2.protocol import TBinaryProtocolFactory
from thriftpy2.rpc import make_server
from thriftpy2.transport import TBufferedTransportFactory

from bench.ports import free_port
from primetime.data.storage.hbase import Cell
from primetime.data.storage.hbase import gateway_api as api
from primetime.data.storage.protobuf import field, fields
from tests.support.hbase.recording import MetaRows, meta_rows
from tests.support.hbase.regionserver import Found, RegionServer
from tests.support.shipping import MemoryHbase


def region_name(table: str, start: bytes) -> bytes:
    return table.encode() + b"," + start + b",1790000000000.0123456789abcdef0123456789abcdef."


def region_info(start: bytes, end: bytes) -> bytes:
    """Return the recorded `regioninfo` of an open region, with other keys."""
    recorded = next(iter(meta_rows("open").values()))[b"regioninfo"]
    values = dict(fields(recorded[4:])) | {3: start, 4: end}
    return recorded[:4] + b"".join(field(number, value) for number, value in values.items())


class GatewayServer:
    """Serves `hbase` on ports of 127.0.0.1 from `start` on; its tables can be read meanwhile.

    Each table is one region on one RegionServer, unless `regions` says otherwise: table → start key → (state, port).
    After `replay`, hbase:meta has recorded rows instead.
    """

    def __init__(self) -> None:
        self.hbase = MemoryHbase()
        self.port = free_port()
        self.regions: dict[str, dict[bytes, tuple[str, int]]] = {}
        self.replayed: MetaRows | None = None
        self._lock = threading.Lock()
        self._scans: dict[int, list[Any]] = {}
        self._scanners = itertools.count(1)

    def start(self) -> None:
        self.regionserver = RegionServer(self._put, self._read, self._value)
        server = make_server(
            api.Hbase,
            self,
            "127.0.0.1",
            self.port,
            proto_factory=TBinaryProtocolFactory(),
            trans_factory=TBufferedTransportFactory(),
            client_timeout=None,
        )
        server.daemon = True
        server.trans.listen()
        # `serve` would begin to listen anew, and reset who has connected by then
        server.trans.listen = lambda: None  # type: ignore[method-assign]
        threading.Thread(target=server.serve, daemon=True).start()

    def replay(self, situation: str) -> None:
        """Serve the regions of `events` as recorded, all on this RegionServer. It refuses those that are not open."""
        server = b"127.0.0.1:%d" % self.regionserver.port
        self.replayed = {name: cells | {b"server": server} for name, cells in meta_rows(situation).items()}
        self.regionserver.open_regions = {name for name, cells in self.replayed.items() if cells[b"state"] == b"OPEN"}

    def _put(self, table: str, rows: Mapping[bytes, list[Cell]]) -> None:
        with self._lock:
            self.hbase.put(table, rows)

    def _read(self, region: bytes, start: bytes, stop: bytes, prefix: bytes, keys_only: bool) -> Found:
        table, begins, _ = region.decode("latin-1").split(",")
        starts = [name.split(b",")[1] for name in self.replayed] if self.replayed else self.regions.get(table, ())
        later = [one for one in starts if one > begins.encode("latin-1")]
        ends = min([*later, stop] if stop else later, default=b"")
        with self._lock:
            return list(self.hbase.scan(table, start, ends, prefix=prefix, keys_only=keys_only))

    def _value(self, table: str, row: bytes, qualifier: bytes) -> bytes | None:
        with self._lock:
            return self.hbase.tables.get(table, {}).get(row, {}).get(qualifier, (None,))[0]

    def get(self, table: bytes, get: Any) -> Any:
        if table == b"hbase:meta":
            return api.Row(get.row, [api.ColumnValue(b"table", b"state", b"\x08\x00", int(self.hbase.created))])
        with self._lock:
            cells = self.hbase.tables.get(table.decode(), {}).get(get.row, {})
            return api.Row(get.row, [api.ColumnValue(b"e", qualifier, *cell) for qualifier, cell in cells.items()])

    def checkAndPut(self, table: bytes, row: bytes, family: bytes, qualifier: bytes, value: bytes, put: Any) -> bool:
        if holds := self._value(table.decode(), row, qualifier) == value:
            self.putMultiple(table, [put])
        return holds

    def putMultiple(self, table: bytes, puts: list[Any]) -> None:
        for put in puts:
            cells = [(cell.qualifier, cell.value, cell.timestamp) for cell in put.columnValues]
            self._put(table.decode(), {put.row: cells})

    def getScannerResults(self, table: bytes, scan: Any, rows: int) -> list[Any]:
        return self._regions_of(scan) if table == b"hbase:meta" else self._found(table, scan)[:rows]

    def _regions_of(self, scan: Any) -> list[Any]:
        """The regions of a table, as hbase:meta has them."""
        name = scan.startRow.partition(b",")[0].decode()
        rows = self.replayed if self.replayed and name == "events" else self._declared_regions(name)
        assert [(column.family, column.qualifier) for column in scan.columns] == [(b"info", None)]
        return [
            api.Row(region, [api.ColumnValue(b"info", *cell, 1) for cell in cells.items()])
            for region, cells in rows.items()
        ]

    def _declared_regions(self, table: str) -> MetaRows:
        regions = self.regions.get(table, {b"": ("OPEN", self.regionserver.port)})
        starts = sorted(regions)
        return {
            region_name(table, start): {
                b"regioninfo": region_info(start, end),
                b"server": b"127.0.0.1:%d" % regions[start][1],
                b"state": regions[start][0].encode(),
            }
            for start, end in zip(starts, [*starts[1:], b""], strict=False)
        }

    def _found(self, table: bytes, scan: Any) -> list[Any]:
        prefix = re.search(rb"ColumnPrefixFilter\('(.*?)'\)", scan.filterString or b"")
        with self._lock:
            cells = list(
                self.hbase.scan(table.decode(), scan.startRow, scan.stopRow, prefix=prefix[1] if prefix else b"")
            )
            if scan.timeRange:
                pages = self.hbase.versions(table.decode(), scan.startRow, scan.stopRow, *vars(scan.timeRange).values())
                cells = [cell for page in pages for cell in page.cells()]
        return [
            api.Row(row, [api.ColumnValue(b"e", qualifier, value, time_ms)]) for row, qualifier, value, time_ms in cells
        ]

    def openScanner(self, table: bytes, scan: Any) -> int:
        scanner = next(self._scanners)
        self._scans[scanner] = self._found(table, scan)
        return scanner

    def getScannerRows(self, scanner: int, rows: int) -> list[Any]:
        page, self._scans[scanner] = self._scans[scanner][:rows], self._scans[scanner][rows:]
        return page

    def closeScanner(self, scanner: int) -> None:
        del self._scans[scanner]

    def events(self) -> list[bytes]:
        with self._lock:
            return self.hbase.events()

    def states(self) -> list[str]:
        """The state of each ledger row."""
        with self._lock:
            return [self.hbase.ledger(name.decode())["state"] for name in self.hbase.tables.get("ledger", {})]
