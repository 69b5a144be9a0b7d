"""After a change of `image`, `up --yes` replaces local hosts one at a time, while phones send."""

import json
from pathlib import Path

import pytest

from primetime.inventory.clients.redis import client_on
from primetime.inventory.live import live
from primetime.topology import load
from tests.support.hosts.edited_cluster import Edited
from tests.support.hosts.steady_phones import sending
from tests.support.servers.collector_server import SHOW
from tests.support.waiting import CLUSTER_S, LostEvent, wait_for

pytestmark = pytest.mark.release

STORE = ["zookeeper", "hdfs/namenode", "hdfs/datanode", "hbase/master", "hbase/thrift", "warehouse", "redis/sentinel"]
EDGE = ["collector", "shipper", "hbase/regionserver", "redis", "redis/sentinel"]
TOPOLOGY = {
    **{"name": "test-new-image", "provider": "nspawn", "image": "bookworm", "shows": [SHOW]},
    "groups": {
        "edge": {"roles": EDGE, "count": 2, "memory_mb": 2048},
        "store": {"roles": STORE, "count": 1, "memory_mb": 3072},
    },
    "settings": {"hdfs_replication": 1},
}


def test_all_hosts_move_to_debian_13_and_nothing_is_lost(tmp_path: Path) -> None:
    cluster = Edited.of(tmp_path, TOPOLOGY)

    def stored() -> set[str]:
        return {json.loads(line)["id"] for line in cluster.run("events", SHOW).stdout.splitlines()}

    def in_warehouse() -> set[str]:
        return set(cluster.run("warehouse", "sql", "--csv", "SELECT id FROM events").stdout.split()[1:])

    with cluster.converged():
        try:
            with sending(cluster) as acknowledged:
                wait_for(lambda: bool(in_warehouse()), "the warehouse has an event", CLUSTER_S)
                inventory = live(load(str(cluster.topology)))
                redis = {node.name: client_on(inventory, node) for node in inventory.topology.in_group("redis")}
                replica, primary = sorted(redis, key=lambda name: redis[name].info()["role"] == "master")
                cluster.declare(TOPOLOGY | {"image": "trixie", "protect_data": True, "protect_shows": True})
                assert "replace store-1 (bookworm to trixie, with its data)" in cluster.json("plan")["steps"]
                assert cluster.run("up", check=False).returncode == 3
                assert cluster.json("up", "--yes")["replaced"] == ["store-1", replica, primary]
            for name in inventory.located:
                assert "trixie" in inventory.host(name).run("cat /etc/os-release")
            assert inventory.host("store-1").run("ls /var/lib/primetime-warehouse") == "17"
            wait_for(lambda: acknowledged <= stored(), "every acknowledged event is stored", CLUSTER_S, LostEvent)
            wait_for(lambda: acknowledged <= in_warehouse(), "the warehouse has every event", CLUSTER_S, LostEvent)
            cluster.run("ledger")
            cluster.run("verify")
            assert (cluster.json("plan")["steps"], cluster.json("converge")["changes"]) == ([], [])
        finally:
            cluster.declare(cluster.document | {"protect_data": False})
            cluster.run("up", check=False)
