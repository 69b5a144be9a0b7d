"""The warehouse of a real cluster has exactly the events of HBase, whatever is killed in between."""

import time
import urllib.request
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

from primetime.core.event import ulid
from primetime.inventory.live import live
from primetime.topology import load
from roles.warehouse.settings import Warehouse
from tests.conftest import Cli
from tests.support.shipper.warehouse_sink import ODD
from tests.support.waiting import stretch

pytestmark = pytest.mark.release

SHOW, ANOTHER = "quiz", "news"
TOPOLOGY = f"""\
name: test-warehouse
provider: nspawn
image: bookworm
shows: [{SHOW}, {ANOTHER}]
groups:
  collector: {{roles: [collector, shipper], count: 1, memory_mb: 512, cpu_weight: 1600}}
  store:
    roles: [zookeeper, hdfs/namenode, hdfs/datanode, hbase/master, hbase/regionserver, hbase/thrift]
    count: 1
    memory_mb: 2816
    cpu_weight: 100
  warehouse: {{roles: [warehouse], count: 1, memory_mb: 512, cpu_weight: 20}}
settings:
  hdfs_replication: 1
"""
LANES = f"ss -Hntp dport = :{Warehouse.port} | grep -o 'pid=[0-9]*' | cut -d= -f2 | sort -u | xargs -r kill -9"
SERVER = "pid=$(systemctl show -P MainPID primetime-warehouse); [ $pid = 0 ] || kill -9 $pid"
AS_SERVER = "runuser -u postgres -- psql -qAt -h /run/primetime-warehouse warehouse -c"


@pytest.fixture(scope="module")
def cluster(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cli]:
    if running := request.config.getoption("--on"):
        yield Cli(Path(running))
        return
    path = tmp_path_factory.mktemp("topology") / "test-warehouse.yml"
    path.write_text(TOPOLOGY)
    with Cli(path).converged() as cli:
        yield cli


def post(cluster: Cli, events: list[bytes]) -> None:
    """Each must be acknowledged."""
    address, port = live(load(str(cluster.topology))).endpoint("collector", "http")
    for event in events:
        with urllib.request.urlopen(f"http://{address}:{port}/events", b"[" + event + b"]", timeout=30) as answer:
            assert answer.status == 204


def checked(cluster: Cli, show: str = SHOW) -> dict[str, Any]:
    found = cluster.json("warehouse", "check", show)
    assert (found["missing"], found["extra"]) == (0, 0)
    return found


def test_a_burst_is_stored_completely(cluster: Cli) -> None:
    run = cluster.json("rehearse", "--updates", "100000", "--in", "5s", "--show", SHOW)
    found = checked(cluster)
    assert found["rows"] >= run["stored"] == 100_000


def test_events_that_postgresql_refuses_are_counted_separately(cluster: Cli) -> None:
    before = checked(cluster, ANOTHER)
    now_ms = time.time_ns() // 1_000_000
    events = [
        f'{{"id":"{ulid(now_ms, number)}","show":"{ANOTHER}","pos_ms":7,"user":"u"{more}}}'.encode()
        for number, more in enumerate(["", *(more for more in ODD if len(more) < 1000), ',"data":1', ',"data":[1]'])
    ]
    twins = [events[-2], events[-1].replace(events[-1][7:33], events[-2][7:33])]
    post(cluster, [*events, *twins, *events])
    found = checked(cluster, ANOTHER)
    assert (found["rows"] - before["rows"], found["odd"] - before["odd"]) == (3, len(events) - 3 + 1)


def test_each_event_is_stored_once_although_the_warehouse_is_killed_and_stopped(cluster: Cli) -> None:
    with ThreadPoolExecutor() as beside:
        sending = beside.submit(cluster.json, "rehearse", "--updates", "200000", "--in", "20s", "--show", SHOW)
        while not sending.done():
            cluster.ssh("collector-1", "sh", "-c", LANES)
            time.sleep(2)
            cluster.ssh("warehouse-1", "sh", "-c", SERVER)
            time.sleep(3)
        assert sending.result()["missing"] == 0
    cluster.ssh("warehouse-1", "systemctl", "stop", "primetime-warehouse")
    assert cluster.json("rehearse", "--updates", "20000", "--in", "2s", "--show", SHOW)["missing"] == 0
    cluster.ssh("warehouse-1", "systemctl", "start", "primetime-warehouse")
    cluster.ssh("collector-1", "sh", "-c", LANES)
    wait_until_taken(cluster)
    checked(cluster)


def wait_until_taken(cluster: Cli) -> None:
    ends = time.monotonic() + stretch(240)
    while any(waiting["events"] != 0 for waiting in cluster.json("warehouse", "status")["waiting"].values()):
        assert time.monotonic() < ends, "the lane has not caught up"
        time.sleep(1)


def test_missing_events_are_reported_and_restored_from_hbase(cluster: Cli) -> None:
    wait_until_taken(cluster)
    early = f"show_id = '{SHOW}' AND pos_ms < (SELECT min(pos_ms) + 100 FROM events WHERE show_id = '{SHOW}')"
    gone = f"WITH gone AS (DELETE FROM events WHERE {early} RETURNING id) SELECT count(*) FROM gone"
    number = int(cluster.ssh("warehouse-1", "sh", "-c", f'{AS_SERVER} "{gone}"'))
    assert number
    found = cluster.run("warehouse", "check", SHOW, "--json", check=False)
    assert found.returncode == 3
    assert f'"missing": {number}' in found.stdout
    assert cluster.json("warehouse", "rebuild", SHOW)["added"] == {SHOW: number}
    checked(cluster)


def test_a_query_is_answered_unless_it_changes_data(cluster: Cli) -> None:
    answer = cluster.json("warehouse", "sql", f"SELECT count(*) > 0 AS some FROM events WHERE show_id = '{SHOW}'")
    assert answer == {"columns": ["some"], "rows": [[True]]}
    refused = cluster.json("warehouse", "sql", "DELETE FROM events", check=False)
    assert refused["error"]["message"] == "PostgreSQL: permission denied for table events"
