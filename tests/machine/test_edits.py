"""The path does not matter: small hosts that were edited at random while phones sent equal hosts that are new."""

from pathlib import Path

import pytest

from roles.zookeeper.settings import Zookeeper
from tests.support import seeds
from tests.support.hosts.edited_cluster import Edited
from tests.support.hosts.edits import Document, Edit, draw, parsed, setting_edits
from tests.support.hosts.steady_phones import sending
from tests.support.servers.collector_server import SHOW

pytestmark = pytest.mark.release

# Without a store, events stay in the spool. So the collector stays too, and a new spool folder is refused.
SMALL: Document = {
    **{"name": "test-edits", "provider": "nspawn", "image": "bookworm", "shows": [SHOW], "partial": True},
    "groups": {
        "front": {"roles": ["collector", "redis/sentinel"], "count": 1, "memory_mb": 384},
        "cache": {"roles": ["redis", "redis/sentinel"], "count": 2, "memory_mb": 256},
        "watch": {"roles": ["monitoring", "logs/store", "collectd/receiver"], "count": 1, "memory_mb": 448},
        "spare": {"roles": ["balancer", "warehouse"], "count": 1, "memory_mb": 512},
    },
}
MOVABLE = ["monitoring", "logs/store", "collectd/receiver", "balancer", "warehouse"]
READ_SPOOLS = "cat /var/spool/primetime*/*.open /var/spool/primetime*/*.sealed 2>/dev/null | tr -d '\\000'"


def lost(cluster: Edited, acknowledged: set[str]) -> set[str]:
    spooled = "".join(result["stdout"] for result in cluster.json("exec", "--", READ_SPOOLS)["results"])
    return {identity for identity in acknowledged if identity not in spooled}


def test_edited_hosts_equal_new_ones(tmp_path_factory: pytest.TempPathFactory) -> None:
    cluster = Edited.of(tmp_path_factory.mktemp("edited"), SMALL)
    edits = draw(SMALL, MOVABLE, 8, seeds.seed)
    print(edits, flush=True)
    with cluster.converged():
        with sending(cluster) as acknowledged:
            assert cluster.apply_accepted(edits)
        assert lost(cluster, acknowledged) == set()
        cluster.require_checks()
        assert not (found := cluster.differences_to_fresh(tmp_path_factory.mktemp("fresh"))), found


def test_every_setting_of_roles_without_a_jvm_is_applied_to_running_hosts(tmp_path: Path) -> None:
    cluster = Edited.of(tmp_path, SMALL | {"name": "test-settings"})
    groups = parsed(SMALL).all_groups()
    with cluster.converged():
        with sending(cluster) as acknowledged:
            for role in dict.fromkeys(group.partition("_")[0] for group in groups):
                edits = [edit for group in groups if group.partition("_")[0] == role for edit in setting_edits(group)]
                print(role, flush=True)
                assert cluster.apply([edit for edit in edits if edit.name != "collector_spool_path"])
                cluster.require_checks()
        assert lost(cluster, acknowledged) == set()
        (tmp_path / "fresh").mkdir()
        assert not (found := cluster.differences_to_fresh(tmp_path / "fresh")), found


def test_the_user_of_a_removed_role_can_no_longer_connect_to_the_store(tmp_path: Path) -> None:
    document = {"name": "test-left-user", "provider": "nspawn", "image": "bookworm", "shows": ["quiz"], "partial": True}
    document["groups"] = {"store": {"roles": ["zookeeper", "monitoring"], "count": 1, "memory_mb": 1024}}
    cluster = Edited.of(tmp_path, document)
    (tmp_path / "fresh").mkdir()

    def connects(user: str) -> bool:
        line = f"runuser -u {user} -- bash -c ': <>/dev/tcp/store-1/{Zookeeper.client_port}'"
        return cluster.run("ssh", "store-1", "--", line, check=False).returncode == 0

    with cluster.converged():
        assert connects("zookeeper-exporter")
        assert cluster.apply([Edit("remove", "store", "monitoring")])
        cluster.ssh("store-1", "id zookeeper-exporter")
        assert connects("zookeeper") and not connects("zookeeper-exporter")
        assert not (found := cluster.differences_to_fresh(tmp_path / "fresh")), found
