"""`maintain` and `patch` with a store and a replicated Redis, while phones send: they hand over, and lose no event."""

from collections.abc import Iterator
from contextlib import closing

import pytest

from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.clients.redis import client_of
from primetime.inventory.live import live
from primetime.maintenance import health
from primetime.topology import load
from tests.support.apt_repository import SECURITY, Repository
from tests.support.hosts import apt_sources
from tests.support.hosts.edited_cluster import Edited
from tests.support.hosts.steady_phones import sending
from tests.support.servers.collector_server import SHOW
from tests.support.waiting import CLUSTER_S, LostEvent, wait_for

pytestmark = pytest.mark.release

STORE = ["zookeeper", "hdfs/namenode", "hdfs/datanode", "hbase/master", "hbase/regionserver", "hbase/thrift"]
SIDE = "side-1"  # the first Redis, so the primary
TOPOLOGY = {
    **{"name": "test-patch-store", "provider": "nspawn", "image": "bookworm", "shows": [SHOW]},
    "groups": {
        "store": {"roles": [*STORE, "redis/sentinel"], "count": 1, "memory_mb": 2304},
        "side": {"roles": ["hbase/regionserver", "redis", "redis/sentinel"], "count": 1, "memory_mb": 1280},
        "front": {"roles": ["collector", "shipper", "redis", "redis/sentinel"], "count": 1, "memory_mb": 512},
    },
}


@pytest.fixture
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Edited]:
    edited = Edited.of(tmp_path_factory.mktemp("topology"), TOPOLOGY)
    with edited.converged():
        yield edited


def test_regions_and_the_primary_move_and_no_acknowledged_event_is_lost(
    cluster: Edited, tmp_path_factory: pytest.TempPathFactory
) -> None:
    inventory = live(load(str(cluster.topology)))
    [side] = [node for node in inventory.topology.nodes if node.name == SIDE]
    repository = Repository(tmp_path_factory.mktemp("repository"))
    repository.publish("example-daemon", "1", files=apt_sources.DAEMON)
    apt_sources.install(cluster, repository, "example-daemon")
    cluster.ssh(SIDE, apt_sources.RUN_DAEMON)
    repository.publish("example-daemon", "2", SECURITY, apt_sources.DAEMON)
    apt_sources.offer(cluster, repository)

    def regions() -> int:
        name = "Hadoop:service=HBase,name=RegionServer,sub=Server"
        return int(health.read_bean(inventory, side, "hbase_regionserver", name).get("regionCount", 0))

    def primary() -> str:
        client = client_of(inventory)
        assert client
        with closing(client):
            return str(client.config_get("bind")["bind"])

    def stored() -> set[str]:
        with closing(hbase_of(inventory)) as hbase:
            return {cell[1][:26].decode() for cell in hbase.scan("events", b"", b"")}

    assert wait_for(regions, "it has regions", CLUSTER_S) and primary() == inventory.located[SIDE].address
    with sending(cluster) as acknowledged:
        assert cluster.json("patch", "--yes", "--node", SIDE)["rebooted"] == [SIDE]
        assert primary() == inventory.located["front-1"].address
        wait_for(regions, "its regions are back", CLUSTER_S)
        [window] = cluster.json("maintain", SIDE, "--for", "1h")["maintenance"]
        assert (window["paused"], regions()) == (["primetime-hbase-regionserver", "primetime-redis"], 0)
        cluster.run("verify", "--role", "hbase,redis")
        converged = cluster.run("converge", "--node", SIDE)
        assert f"{SIDE} stays out of service" in converged.stdout, converged.stderr[-2000:]
        assert "active" not in cluster.ssh(SIDE, f"systemctl is-active {' '.join(window['paused'])} || true").split()
        cluster.run("maintain", SIDE, "--end")
        wait_for(regions, "its regions are back after a converge", CLUSTER_S)
    wait_for(lambda: acknowledged <= stored(), "every acknowledged event is stored", CLUSTER_S, LostEvent)
    print(f"{len(acknowledged)} events acknowledged, 0 missing")
