"""Hosts that are replaced or have lost their files, and return with the data."""

from collections.abc import Iterator

import pytest

from primetime.inventory import host_differences
from primetime.inventory.clients.redis import client_on
from primetime.inventory.live import live
from primetime.maintenance.replacement import replace_all
from primetime.providers.local.replacement import LocalMachines
from primetime.topology import load
from tests.support.hosts.edited_cluster import Edited

pytestmark = pytest.mark.release

TOPOLOGY = {
    **{"name": "test-replaced", "provider": "nspawn", "image": "bookworm", "shows": ["quiz"], "partial": True},
    "groups": {
        "cache": {"roles": ["redis", "redis/sentinel"], "count": 2, "memory_mb": 320},
        "db": {"roles": ["warehouse", "redis/sentinel"], "count": 1, "memory_mb": 512},
    },
}
SQL = "runuser -u postgres -- psql -XAtq -h /run/primetime-warehouse warehouse -c"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Edited]:
    cluster = Edited.of(tmp_path_factory.mktemp("topology"), TOPOLOGY)
    with cluster.converged():
        yield cluster


def test_a_replica_without_its_files_copies_the_primary_s_data_before_it_starts(cluster: Edited) -> None:
    inventory = live(load(str(cluster.topology)))
    redis = {node.name: client_on(inventory, node) for node in inventory.topology.in_group("redis")}
    replica, primary = sorted(redis, key=lambda name: redis[name].info()["role"] == "master")
    redis[primary].hset("tally:quiz:final", "a", 17)
    log = inventory.host(replica).run(
        "systemctl stop primetime-redis && rm -r /var/lib/primetime-redis/* && systemctl start primetime-redis"
        " && journalctl --sync && journalctl -o cat -u primetime-redis"
    )
    assert "copies that of" in log and "keys loaded: 1," in log, log
    assert redis[replica].hgetall("tally:quiz:final") == {"a": "17"}
    cluster.run("verify")


def test_an_interrupted_replacement_is_completed_with_the_data(cluster: Edited) -> None:
    def interrupt(text: str) -> None:
        print(text)
        if "db-1" not in host_differences.outdated(topology):
            raise KeyboardInterrupt

    cluster.declare(TOPOLOGY | {"image": "trixie"})
    topology = load(str(cluster.topology))
    database = live(topology).host("db-1")
    database.run(f"{SQL} 'SET ROLE warehouse; CREATE TABLE kept AS SELECT 17'")
    machines = LocalMachines(topology, interrupt, plain=False)
    with pytest.raises(KeyboardInterrupt):
        replace_all(machines, print, lambda: None)
    assert cluster.json("up", "--yes")["replaced"] == ["db-1", "cache-2", "cache-1"]
    assert database.run(f"{SQL} 'TABLE kept'; ls /var/lib/primetime-warehouse").split() == ["17", "17"]
    database.run(f"{SQL} 'DROP TABLE kept'")
    cluster.run("verify")
