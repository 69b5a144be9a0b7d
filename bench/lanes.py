"""Compares the shipper's own CPU time for the warehouse with that for HBase, on the same events.

The RegionServer discards everything, and the PostgreSQL is real. Each lane ships the same number of events before the
measurement, because its first ones take longer. The time until PostgreSQL has the events is compared with that in which
a burst sends as many.
"""

import argparse
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

from bench.shipper import HBASE, region_server, write_spool
from primetime.core.parsing.quantities import count
from primetime.core.paths import REPO
from primetime.core.terminal.console import table
from tests.support.servers.postgres_server import PostgresServer

BURST_PER_S = 200_000  # a million events in five seconds
_HBASE = f"""
from primetime.data.storage.hbase.regions import Region, Regions, Server
from primetime.data.storage.hbase.regionserver_client import DirectHbase
from primetime.agents.shipper.hbase_sink import HbaseSink
from roles.shipper.settings import Shipper

{HBASE}
hbase = Hbase("127.0.0.1", 1, user="shipper")
server = Server("127.0.0.1", int(where))
for name in ("events", "ledger", "deadletters"):
    hbase._servers._regions[name] = Regions({{b"": Region(name.encode(), server)}})
sink = HbaseSink(Spool(folder), hbase, batch_events=Shipper.hbase_batch_events)
"""
_WAREHOUSE = """
import psycopg
from primetime.agents.shipper.warehouse_lane import Login, WarehouseSink
from primetime.core.processes.allocator import keep_freed_memory

class Here(Login):
    def connect(self):
        return psycopg.connect(where, autocommit=True)

keep_freed_memory()
sink = WarehouseSink(Spool(folder), Here("", 0, "", str), batch_events=30_000)
"""
_SHIP = """
import os, shutil, sys, time
from pathlib import Path
from primetime.data.storage.spool.directory import Spool
folder, more, where, wanted = Path(sys.argv[1]), Path(sys.argv[2]), sys.argv[3], int(sys.argv[4])
{sink}
def ship():
    shipped, began, cpu_began = 0, time.monotonic(), time.process_time()
    while shipped < wanted:
        shipped += sink.step()
    return time.process_time() - cpu_began, time.monotonic() - began

ship()
shutil.copytree(more, folder, dirs_exist_ok=True)
print(*ship())
"""


class Took(NamedTuple):
    """What a sink needed for a spool."""

    cpu_s: float
    elapsed_s: float


def ship(sink: str, spools: tuple[Path, Path], where: str, events: int) -> Took:
    """Ship two spools; returns what the second one took."""
    copy = spools[0].with_name("copy")
    shutil.copytree(spools[0], copy)
    try:
        command = [sys.executable, "-c", _SHIP.format(sink=sink), str(copy), str(spools[1]), where, str(events)]
        environment = {**os.environ, "PYTHONPATH": str(REPO)}
        said = subprocess.run(command, env=environment, check=True, capture_output=True, text=True).stdout
        return Took(*map(float, said.split()))
    finally:
        shutil.rmtree(copy)


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench lanes", description=__doc__.partition("\n")[0])
    parser.add_argument("--events", default="3e5", help="default: 3e5")
    parser.add_argument("--rounds", type=int, default=5, help="default: 5")
    options = parser.parse_args()
    events, took = count(options.events), list[tuple[Took, Took]]()
    server = PostgresServer()
    try:
        with tempfile.TemporaryDirectory(prefix="primetime-bench-") as name, region_server() as port:
            spools = Path(name) / "first", Path(name) / "second"
            for spool in spools:
                spool.mkdir()
                write_spool(spool, events)
            for _ in range(options.rounds):
                server.empty()
                login = f"{server.conninfo('shipper')} password='{server.password}'"
                took.append((ship(_HBASE, spools, port, events), ship(_WAREHOUSE, spools, login, events)))
    finally:
        server.remove()
    hbase, warehouse = (
        statistics.median(lane.cpu_s for lane in column) * 1e6 / events for column in zip(*took, strict=True)
    )
    print(table([(f"{hbase:.2f}", f"{warehouse:.2f}", f"{warehouse / hbase:.3f}")], ("HBase", "warehouse", "ratio")))
    stored_s, burst_s = statistics.median(warehouse.elapsed_s for _, warehouse in took), events / BURST_PER_S
    print(f"in PostgreSQL after {stored_s:.1f} s: {stored_s / burst_s:.1f} times as long as its burst")


if __name__ == "__main__":
    main()
