"""Writes recording.json from real HBase."""

import json
import tempfile
from contextlib import closing
from pathlib import Path
from typing import Any

from primetime.data.storage.hbase import Hbase, admin, multi_request
from primetime.data.storage.hbase.multi_request import RegionAction, encoded
from primetime.data.storage.hbase.regions import Region, Regions, read_meta_rows
from primetime.data.storage.hbase.rpc import Connection
from primetime.data.storage.hbase.thrift_gateway import Gateway
from tests.support.hbase.loopback import TIMEOUT_S, LoopbackHbase, running
from tests.support.hbase.recording import FILE

TABLE = "events"


def record(hbase: LoopbackHbase) -> dict[str, dict[str, Any]]:
    """Replace the table `events`, change its regions, and return the responses. Bytes are Latin-1 text."""
    if TABLE in admin.tables(*hbase.gateway):
        admin.drop_table(*hbase.gateway, TABLE)
    admin.create_table(*hbase.gateway, TABLE, [b"m"])
    with closing(Gateway(*hbase.gateway, TIMEOUT_S)) as gateway, closing(Hbase(*hbase.gateway)) as client:
        client.put(TABLE, {row: [(b"q", b"v", 1)] for row in (b"n", b"z")})
        meta, region = {"open": _meta(gateway)}, Regions.read(gateway, TABLE).of_row(b"z")
        multi = {
            "stored": _put(region),
            "condition holds": _put(region, (b"q", b"v")),
            "condition fails": _put(region, (b"q", b"other")),
        }
        hbase.operate("move", TABLE, b"z")
        multi["moved"] = _put(region)
        hbase.operate("close", TABLE, b"z")
        meta["closed"] = _meta(gateway)
        hbase.operate("open", TABLE, region.name)
        region = Regions.read(gateway, TABLE).of_row(b"z")
        hbase.operate("split", TABLE, b"t")
        meta["split"], multi["split"] = _meta(gateway), _put(region)
        hbase.merge(TABLE, b"m")
        meta["merged"] = _meta(gateway)
    return {"meta": meta, "multi": multi}


def _meta(gateway: Gateway) -> dict[str, dict[str, str]]:
    return {
        row.row.decode("latin-1"): {
            cell.qualifier.decode(): cell.value.decode("latin-1")
            for cell in row.columnValues
            if cell.qualifier in (b"regioninfo", b"server", b"state")
        }
        for row in read_meta_rows(gateway, TABLE)
    }


def _put(region: Region, condition: tuple[bytes, bytes] | None = None) -> str:
    assert region.server
    put = encoded(b"z", [(b"q", b"v", 1)])
    with closing(Connection(region.server.host, region.server.port, TIMEOUT_S, "shipper")) as connection:
        connection.send("Multi", multi_request.request([RegionAction(region.name, [put], condition)]), [put.block])
        return connection.receive().decode("latin-1")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder, running(Path(folder)) as real:
        FILE.write_text(json.dumps(record(real), indent=1) + "\n")
