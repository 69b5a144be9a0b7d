"""`roll`, `converge`, `patch` and `maintain` go through the store host by host while phones send, and lose nothing."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from primetime.maintenance import health
from tests.fault.cluster import Rehearsal
from tests.fault.store import Store
from tests.support.apt_repository import SECURITY, Repository
from tests.support.hosts import apt_sources
from tests.support.hosts.edited_cluster import Edited
from tests.support.hosts.steady_phones import require_stored, sending
from tests.support.waiting import CLUSTER_S, wait_for

pytestmark = pytest.mark.release

STORES = ["store-1", "store-2"]
HOSTS = [*STORES, "third-1"]
REGIONSERVER = "primetime-hbase-regionserver"


@pytest.fixture
def cluster(ha: Store) -> Iterator[Edited]:
    """Phones send during the test. After it, the store has each acknowledged event."""
    edited = Edited(ha.demo.topology)
    with sending(edited) as acknowledged:
        yield edited
    require_stored(edited, acknowledged)


def declare(cluster: Edited, **settings: Any) -> None:
    document = cluster.document
    document["settings"] |= settings
    cluster.declare(document)


def has_new_handlers(ha: Store, node: str) -> bool:
    return "<value>31</value>" in ha.ssh(node, "cat /etc/primetime/hbase/regionserver/hbase-site.xml")


def count_regions(ha: Store, node: str) -> int:
    [spec] = [each for each in ha.topology.nodes if each.name == node]
    name = "Hadoop:service=HBase,name=RegionServer,sub=Server"
    return int(health.read_bean(ha.inventory, spec, "hbase_regionserver", name).get("regionCount", 0))


def offer_an_update(cluster: Edited, folder: Path, nodes: list[str]) -> None:
    """A security update of a program that runs on these hosts."""
    repository = Repository(folder)
    repository.publish("example-daemon", "1", files=apt_sources.DAEMON)
    apt_sources.install(cluster, repository, "example-daemon")
    for node in nodes:
        cluster.ssh(node, apt_sources.RUN_DAEMON)
    repository.publish("example-daemon", "2", SECURITY, apt_sources.DAEMON)
    apt_sources.offer(cluster, repository)


def test_a_bad_change_stops_at_the_first_host_and_is_taken_back(ha: Store, cluster: Edited) -> None:
    before = cluster.document
    declare(cluster, hbase_regionserver_jvm_options=["-Djava.security.manager"])  # Java takes it, but not HBase
    try:
        done = cluster.run("roll", "store", "--yes", check=False)
        assert (done.returncode, "roll stopped" in done.stderr) == (1, True), done.stderr[-2000:]
        assert cluster.run("roll", "store", "--yes", check=False).returncode == 3  # until the operator has decided
        wait_for(ha.serves, "every region answers", CLUSTER_S)
        assert len(cluster.json("roll", "--yes", "--back")["rolled"]) == 1
    finally:
        cluster.declare(before)


def test_a_roll_in_a_burst_changes_one_group_and_a_converge_restarts_all_datanodes(ha: Store, cluster: Edited) -> None:
    declare(cluster, hbase_regionserver_handlers=31)
    rehearsal = Rehearsal(ha, ha.burst(1800))
    rehearsal.begin()
    assert sorted(cluster.json("roll", "store", "--yes")["rolled"]) == STORES
    assert [has_new_handlers(ha, node) for node in HOSTS] == [True, True, False]
    certificate = rehearsal.certificate()
    assert (certificate.missing, certificate.unanswered, certificate.refused) == (0, 0, 0), rehearsal.progress[-5:]

    declare(cluster, hdfs_datanode_reserved_disk_mb=1000)
    changes = {(change["node"], change["operation"]) for change in cluster.json("converge")["changes"]}
    assert {(node, "HDFS DataNode | Restart it on its new configuration") for node in HOSTS} <= changes
    wait_for(ha.is_ready, "each block has its copies", 180)


def test_patch_hands_over_the_active_namenode_its_regions_and_the_primary_redis(
    ha: Store, cluster: Edited, tmp_path: Path
) -> None:
    active, primary = patched = [ha.active(), ha.primary_redis()]
    offer_an_update(cluster, tmp_path, patched)
    wait_for(lambda: count_regions(ha, active), "it has regions", CLUSTER_S)
    assert sorted(cluster.json("patch", "--yes", "--node", ",".join(patched))["rebooted"]) == sorted(patched)
    assert ha.active() != active and ha.primary_redis() not in ("", primary)
    wait_for(lambda: count_regions(ha, active), "its regions are back", CLUSTER_S)


def test_a_host_in_maintenance_stays_without_regions_despite_a_converge(ha: Store, cluster: Edited) -> None:
    node = "third-1"
    [window] = cluster.json("maintain", node, "--for", "1h")["maintenance"]
    try:
        assert REGIONSERVER in window["paused"] and count_regions(ha, node) == 0
        cluster.run("verify", "--role", "hbase,redis")
        assert f"{node} stays out of service" in cluster.run("converge", "--node", node).stdout
        assert "active" not in cluster.ssh(node, f"systemctl is-active {' '.join(window['paused'])} || true").split()
    finally:
        cluster.run("maintain", node, "--end")
    wait_for(lambda: count_regions(ha, node), "its regions are back", CLUSTER_S)
