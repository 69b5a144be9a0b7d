"""A store that survives the loss of any host: a NameNode or the primary Redis is deleted in a burst.

tests/cluster/test_first_show_on_servers.py kills a RegionServer, deletes a DataNode, and cuts off those two.
"""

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

pytestmark = pytest.mark.release

HOST_LOST_S = 60  # until every region answers again
REPLACED_S = 1800.0  # a new host is made and converged meanwhile


@pytest.fixture(autouse=True)
def whole(ha: Store) -> None:
    """The fault before is over."""
    wait_for(ha.is_ready, "a whole store before the fault", 600)


def nothing_is_missing(rehearsal: Rehearsal, cluster: Store, fault: str, back_s: float) -> None:
    """Also records after how long every region answered again."""
    certificate = rehearsal.certificate()
    assert (certificate.missing, certificate.unanswered, certificate.refused) == (0, 0, 0), rehearsal.progress[-5:]
    wait_for(lambda: not cluster.problems(), "a ledger without a problem", 300)
    results.keep(f"{results.HA}{fault}", "every region answers", back_s, certificate)
    print(f"{fault}: every region answers after {back_s:.1f} s")


@pytest.mark.parametrize("lost", ["store-1", "store-2"])
def test_a_deleted_host_of_the_store_is_replaced(ha: Store, lost: str) -> None:
    cluster = ha.besides(lost)
    rehearsal = Rehearsal(cluster, cluster.burst(REPLACED_S))
    rehearsal.begin()
    driver_for(cluster.topology).destroy_node(cluster.node(lost))
    back_s = wait_for_recovery(cluster.serves, "every region answers", HOST_LOST_S)
    assert cluster.active() != lost
    ha.demo.run("up", "--yes")
    ha.demo.run("converge")
    nothing_is_missing(rehearsal, cluster, f"{lost} gone for good, and another in its place", back_s)
    wait_for(ha.is_ready, "a whole store with the new host", 600)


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


def test_a_replica_takes_over_from_a_deleted_primary_redis_and_counts_each_event_once(ha: Store) -> None:
    client = ha.demo.redis()
    lost = counting_host(ha, client)
    cluster = ha.besides(lost)
    rehearsal = Rehearsal(cluster, cluster.burst(REPLACED_S))
    rehearsal.begin()
    cluster.driver.destroy_node(cluster.node(lost))
    back_s = wait_for_recovery(lambda: counting_host(ha, client) not in ("", lost), "another primary", 120)
    ha.demo.run("up", "--yes")
    ha.demo.run("converge")
    nothing_is_missing(rehearsal, cluster, "the primary Redis gone for good", back_s)
    wait_for(lambda: counts_are_those_of_hbase(ha), "counts as HBase has them", 300)
    others = len(ha.topology.in_group("redis")) - 1
    wait_for(lambda: ha.demo.redis().info("replication")["connected_slaves"] == others, "the lost one to follow", 120)
