"""Checks of HBase, beyond running and listening."""

import json
from contextlib import suppress
from typing import Any

import pytest

from primetime.core import notices
from primetime.core.event import SALTS
from primetime.core.paths import page
from primetime.core.waiting import wait_for
from primetime.data.storage.hbase import admin
from primetime.verify import LiveNode
from primetime.verify.host import Host
from primetime.verify.readiness import awaited
from roles.hbase.declared_tables import tables
from roles.hbase.settings import Hbase, HbaseMaster, HbaseRegionserver, HbaseThrift
from roles.hdfs.settings import Hdfs
from roles.java import promises as java

master = pytest.mark.daemon("hbase_master")
regionserver = pytest.mark.daemon("hbase_regionserver")
thrift = pytest.mark.daemon("hbase_thrift")

METRICS_TIMEOUT_S = 15  # HBase removes its metrics while regions move, and Hadoop updates them every 10 s


def cluster_metrics(node: LiveNode, part: str = "") -> Any:
    """Ask each master until one answers. A standby master has no connection to the cluster, and answers HTTP 500.

    /jmx cannot tell which one is active. HBase removes all its beans for half a second after metrics have changed
    (JmxCacheBuster), and while one request refreshes a bean, others get its previous values (MetricsSourceAdapter).
    """
    port, errors = node.settings(HbaseMaster).http_port, []
    for peer in node.serving_peers("hbase_master"):
        try:
            return json.loads(java.fetch((peer.address, port), f"/api/v1/admin/cluster_metrics{part}"))["data"]
        except OSError as error:
            errors.append(f"{peer.name}: {error}")
    raise AssertionError("; ".join(errors))


def regionserver_web(node: LiveNode) -> tuple[str, int]:
    return node.address, node.settings(HbaseRegionserver).http_port


def gateway(node: LiveNode) -> tuple[str, int]:
    host = (
        node if "hbase_thrift" in node.groups else (node.serving_peers("hbase_thrift") or node.peers("hbase_thrift"))[0]
    )
    return host.address, node.settings(HbaseThrift).port


def warn_if_balancer_is_off(node: LiveNode) -> None:
    """It is no failure, since an operator may have a reason. The master's REST API does not tell."""
    with suppress(OSError):
        status = java.fetch((node.address, node.settings(HbaseMaster).http_port), "/master-status")
        if b"The Load Balancer is not enabled" in status:
            notices.send(
                "warning: HBase's balancer is off, so a new or restarted RegionServer may stay empty: "
                f"see {page('run/store.md')}#the-shell-and-the-java-client"
            )


@master
@awaited
def test_one_master_is_active(node: LiveNode) -> None:
    active = cluster_metrics(node)["master_name"]["server_name"].split(",")[0]
    assert active in {peer.name for peer in node.peers("hbase_master")}


@master
@awaited
def test_every_regionserver_is_live(node: LiveNode) -> None:
    live = {server["server_name"]["server_name"].split(",")[0] for server in cluster_metrics(node, "/live_servers")}
    assert live - node.in_maintenance == {peer.name for peer in node.serving_peers("hbase_regionserver")}


@master
def test_tables_have_the_declared_regions(node: LiveNode) -> None:
    """Each server must get some events. The further splits of a grown table may have to wait for a show's end."""
    warn_if_balancer_is_off(node)
    region_counts = {table: len(admin.regions(*gateway(node), table)) for table in tables(1, 1)}
    assert [table for table, regions in region_counts.items() if not regions] == []
    least = min(SALTS, max(node.settings(Hbase).regions_per_server, len(node.peers("hbase_regionserver"))))
    assert region_counts["events"] >= least, (
        f"events has {region_counts['events']} of {least} regions: converge between shows"
    )


@master
def test_tables_keep_what_they_store(node: LiveNode) -> None:
    """No table but `arrivals` has a time to live, and none has a durability that does not wait for the disk."""
    ours = [table for table in admin.tables(*gateway(node)) if table in tables(1, 1)]
    risks = [risk for table in ours for risk in admin.risks_of_loss(*gateway(node), table)]
    assert not risks, f"{'; '.join(risks)}: see {page('run/store.md')}#your-own-tables-and-files"


@master
def test_snapshots_are_scheduled(host: Host, node: LiveNode) -> None:
    """Unless hbase_snapshot_days is 0."""
    if node.settings(Hbase).snapshot_days > 0:
        assert host.run("systemctl is-active primetime-hbase-snapshot.timer").rc == 0


@regionserver
def test_tables_cannot_load_coprocessors(node: LiveNode) -> None:
    assert java.effective(regionserver_web(node), "hbase.coprocessor.user.enabled") == "false"


@regionserver
def test_the_write_ahead_log_is_synced_to_disk(node: LiveNode) -> None:
    assert java.effective(regionserver_web(node), "hbase.wal.hsync") == "true"


@regionserver
def test_files_have_the_declared_replication(node: LiveNode) -> None:
    wanted = min(node.settings(Hdfs).replication, len(node.peers("hdfs_datanode")))
    assert java.effective(regionserver_web(node), "dfs.replication") == str(wanted)


def _server_name(node: LiveNode) -> str:
    """The name of a RegionServer, or empty while it has no metrics, as after a start."""
    with suppress(AssertionError):
        server = java.bean(regionserver_web(node), "Hadoop:service=HBase,name=RegionServer,sub=Server")
        return str(server.get("tag.serverName", ""))
    return ""


@regionserver
def test_is_registered_under_its_host_name(node: LiveNode) -> None:
    name = wait_for(lambda: _server_name(node), METRICS_TIMEOUT_S, 0.5)
    assert name.split(",")[0] == node.name


@thrift
@awaited
def test_lists_all_tables(node: LiveNode) -> None:
    existing = admin.tables(node.address, node.settings(HbaseThrift).port)
    assert {"events", "deadletters", "ledger"} <= set(existing)


@pytest.mark.daemon("hbase_master", "hbase_regionserver", "hbase_thrift")
def test_heap_has_the_declared_size(host: Host, node: LiveNode, group: str) -> None:
    assert java.heap_mb(host, group) == node.heap_mb(group)


@pytest.mark.daemon("hbase_master", "hbase_regionserver", "hbase_thrift")
def test_runs_as_its_own_user(host: Host, group: str) -> None:
    assert java.user(host, group) == "hbase"
