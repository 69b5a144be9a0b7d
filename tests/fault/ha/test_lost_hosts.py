"""A store that survives the loss of any host: killed, cut off or deleted during a burst. No event is missing.

The gate has four of these faults in tests/cluster/test_first_show_on_servers.py. Here they hit other layouts of roles.
"""

from __future__ import annotations

import pytest
from redis import Redis
from redis.sentinel import MasterNotFoundError

from primetime.inventory.providers import driver_for
from roles.hdfs.settings import HdfsNamenode
from roles.java.deploy import TOOL
from tests.fault import results
from tests.fault.cluster import Rehearsal
from tests.fault.store import Store
from tests.support.waiting import wait_for, wait_for_recovery

pytestmark = [pytest.mark.long, pytest.mark.independent]

HOST_LOST_S = 60  # until every region answers again
PROCESS_KILLED_S = 20
REPLACED_S = 1800.0  # a new host is made and converged meanwhile


@pytest.fixture(autouse=True)
def whole(ha: Store) -> None:
    """The fault before is over."""
    wait_for(ha.is_ready, "a whole store before the fault", 600)


def nothing_is_missing(rehearsal: Rehearsal, cluster: Store, fault: str, back_s: float) -> None:
    """And it is written down, after how long every region answered again."""
    certificate = rehearsal.certificate()
    assert (certificate.missing, certificate.unanswered, certificate.refused) == (0, 0, 0), rehearsal.said[-5:]
    wait_for(lambda: not cluster.problems(), "a ledger without a problem", 300)
    results.keep(f"{results.HA}{fault}", "every region answers", back_s, certificate)
    print(f"{fault}: every region answers after {back_s:.1f} s")


def regions_back_s(cluster: Store, within_s: float) -> float:
    return wait_for_recovery(cluster.serves, "every region answers", within_s)


@pytest.mark.parametrize("lost", ["store-1", "store-2", "third-1"])
def test_a_deleted_host_of_the_store_is_replaced(ha: Store, lost: str) -> None:
    cluster = ha.besides(lost)
    rehearsal = Rehearsal(cluster, cluster.burst(REPLACED_S))
    rehearsal.begin()
    driver_for(cluster.topology).destroy_node(cluster.node(lost))
    back_s = regions_back_s(cluster, HOST_LOST_S)
    assert cluster.active() != lost
    ha.demo.run("up", "--yes")
    ha.demo.run("converge")
    nothing_is_missing(rehearsal, cluster, f"{lost} gone for good, and another in its place", back_s)
    wait_for(ha.is_ready, "a whole store with the new host", 600)


def test_other_regionservers_take_over_from_a_killed_one(ha: Store) -> None:
    cluster = ha.besides("third-1")
    rehearsal = Rehearsal(cluster, cluster.burst(600))
    rehearsal.begin()
    cluster.ssh("third-1", "systemctl kill --kill-whom=all -s KILL primetime-hbase-regionserver")
    back_s = regions_back_s(cluster, PROCESS_KILLED_S)
    nothing_is_missing(rehearsal, cluster, "a RegionServer killed -9", back_s)


def test_the_standby_takes_over_from_an_active_namenode_that_is_cut_off(ha: Store) -> None:
    cut = ha.active()
    cluster = ha.besides(cut)
    rehearsal = Rehearsal(cluster, cluster.burst(900))
    rehearsal.begin()
    cluster.driver.ex_link_down(cluster.node(cut))
    try:
        back_s = regions_back_s(cluster, HOST_LOST_S)
        (successor,) = {node for node, state in cluster.namenodes().items() if state == "active"}
        assert successor != cut
    finally:
        cluster.driver.ex_heal()
    wait_for(lambda: ha.namenodes() == {successor: "active", cut: "standby"}, "one active NameNode", 300)
    nothing_is_missing(rehearsal, cluster, "the host of the active NameNode cut off", back_s)


def counting_host(cluster: Store, client: Redis) -> str:
    """The host of the Redis that Sentinels call the primary; empty while they agree on none."""
    try:
        address = client.connection_pool.get_master_address()[0]
    except MasterNotFoundError:
        return ""
    located = cluster.inventory.located
    (found,) = [node.name for node in cluster.topology.in_group("redis") if located[node.name].address == address]
    return found


def counts_are_those_of_hbase(cluster: Store) -> bool:
    return cluster.demo.run("ledger", "reconcile", check=False).returncode == 0


def test_a_standby_leaves_safe_mode_although_files_were_replaced_before_its_start(ha: Store) -> None:
    """In safe mode it would be of no use as the active one."""
    active = ha.active()
    [standby] = set(ha.namenodes()) - {active}
    shell = f"{TOOL} hdfs-namenode org.apache.hadoop.fs.FsShell -fs hdfs://primetime"
    admin = f"{TOOL} hdfs-namenode org.apache.hadoop.hdfs.tools.DFSAdmin -fs hdfs://{active}:{HdfsNamenode().rpc_port}"
    fill = "mkdir -p /tmp/{0} && for n in $(seq {1}); do echo $n > /tmp/{0}/$n; done"
    ha.ssh(active, f"{fill.format('few', 5)} && {shell} -put -f /tmp/few /few && {admin} -rollEdits")
    ha.ssh(standby, "systemctl stop primetime-hdfs-namenode")
    try:
        replace = f"{shell} -rm -r -skipTrash /few && {shell} -put -f /tmp/many /many"
        ha.ssh(active, f"{fill.format('many', 20)} && {replace}")
    finally:
        ha.ssh(standby, "systemctl start primetime-hdfs-namenode")
    wait_for(lambda: not ha.in_safe_mode(standby), "the standby leaves safe mode", 300)
    ha.ssh(active, f"{shell} -rm -r -skipTrash /many; rm -r /tmp/few /tmp/many")


@pytest.mark.parametrize("how", ["cut off", "gone for good"])
def test_a_replica_takes_over_from_the_primary_redis_and_counts_each_event_once(ha: Store, how: str) -> None:
    client = ha.demo.redis()
    lost = counting_host(ha, client)
    cluster = ha.besides(lost)
    rehearsal = Rehearsal(cluster, cluster.burst(REPLACED_S))
    rehearsal.begin()
    if how == "cut off":
        cluster.driver.ex_link_down(cluster.node(lost))
    else:
        cluster.driver.destroy_node(cluster.node(lost))
    try:
        back_s = wait_for_recovery(lambda: counting_host(ha, client) not in ("", lost), "another primary", 120)
    finally:
        cluster.driver.ex_heal()
    if how == "gone for good":
        ha.demo.run("up", "--yes")
        ha.demo.run("converge")
    nothing_is_missing(rehearsal, cluster, f"the primary Redis {how}", back_s)
    wait_for(lambda: counts_are_those_of_hbase(ha), "counts as HBase has them", 300)
    others = len(ha.topology.in_group("redis")) - 1
    wait_for(lambda: ha.demo.redis().info("replication")["connected_slaves"] == others, "the lost one to follow", 120)
