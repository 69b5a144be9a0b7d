"""Ships events into a warehouse, and reads them back."""

import contextlib
import time
from pathlib import Path
from typing import Any

import psycopg

from primetime.agents.shipper.warehouse_lane import WarehouseSink
from primetime.data.storage.spool.directory import Spool
from primetime.data.storage.warehouse.client import Login
from tests.support.servers.postgres_server import PORT, PostgresServer
from tests.support.shipper.rejected_events import UNFIT
from tests.support.shipping import SPOOL, Writer, event
from tests.support.waiting import TIMEOUT_S, stretch

SOURCE = f"{SPOOL}-w00"
ODD = {  # what a collector accepts and PostgreSQL refuses → its reason
    r',"data":"\u0000"': "unsupported Unicode escape sequence",
    r',"data":{"a\u0000":1}': "unsupported Unicode escape sequence",
    r',"data":"\ud800"': "invalid input syntax for type json",
    r',"data":"\ude00\ud83d"': "invalid input syntax for type json",
    ',"data":1e200000': "a number beyond 1e99",
    ',"data":-1E+200000': "a number beyond 1e99",
    ',"data":1e-200000': "a number below 1e-999",
    f',"data":{"9" * 140_000}': "value overflows numeric format",
}
SOUND = [
    r',"data":"\ud83d\ude00 \\u0000 \u00fc"',
    ',"data":"ü\x7f"',
    ',"data":0.1e-7',
    f',"data":{"9" * 4400}',
    f',"data":{"[" * 30}{"]" * 30}',
    ',"data":{"a":1,"a":2}',
    ',"user":"another"',
    ',"more":null,"at":1e30',
]


def login(server: PostgresServer) -> Login:
    return Login(str(server.folder), PORT, "shipper", lambda: f"{server.password}\n")


def ship_events(spool: Path, server: PostgresServer, until: str = "2:0", **options: Any) -> WarehouseSink:
    """Run a sink until worker 0's position is `until`."""
    sink = WarehouseSink(Spool(spool), login(server), **{"batch_events": 3, "settle_s": 0, **options})
    resume(sink, until)
    return sink


def resume(sink: WarehouseSink, until: str = "2:0") -> None:
    """Step the sink until worker 0's position is `until`. Failed steps are retried."""
    deadline = time.monotonic() + stretch(TIMEOUT_S)
    while sink.report()["positions"].get(SOURCE) != until:
        with contextlib.suppress(psycopg.Error):
            sink.step()
        assert time.monotonic() < deadline, sink.report()


def write_all_kinds(spool: Path) -> None:
    """Sound, odd and unfit events, with resends within a batch and across batches, and events that share an id."""
    odd = [event(100 + number, more=more) for number, more in enumerate(ODD)]
    sound = [event(200 + number, more=more) for number, more in enumerate(SOUND)]
    unfit = [bytes_ for bytes_, _, _ in UNFIT if b"\n" not in bytes_]
    twins = [event(1, more=f',"data":{number}') for number in (3, 1, 2)] + [event(1, more=r',"data":"\u0000"')]
    writer = Writer(spool).write(*odd[:3], sound[0], odd[0], *twins)
    writer.write(*sound, *unfit, *odd).write(*twins, event(2, show="news"), sound[0]).seal()
