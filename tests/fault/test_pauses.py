"""The demo's store survives what a laptop or a busy CI runner does to it, without a command and without a restart."""

import time
from contextlib import contextmanager
from random import Random

import pytest

from primetime.drivers.nspawn import cgroup
from primetime.drivers.nspawn.state import Network
from tests.fault.cluster import STORE, Cluster
from tests.support import seeds
from tests.support.hosts.bursts import Bursts
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release

SHORTEST_S, LONGEST_S = 5, 60
HEALS_WITHIN_S = 180


@contextmanager
def paused(cluster):
    group = Network(cluster.topology.name).cgroup(STORE)
    [freezer] = [folder / "cgroup.freeze" for folder in cgroup.folders(group) if (folder / "cgroup.freeze").exists()]
    freezer.write_text("1")
    try:
        wait_for(lambda: "frozen 1" in freezer.with_name("cgroup.events").read_text(), "the host stands still")
        yield
    finally:
        freezer.write_text("0")


def list_hbase_pids(cluster):
    return cluster.ssh(STORE, "systemctl show -P MainPID primetime-hbase-master primetime-hbase-regionserver").split()


@contextmanager
def under_traffic_without_a_restart(demo):
    cluster = Cluster(demo)
    before = list_hbase_pids(cluster)
    bursts = Bursts(demo.topology)
    try:
        yield cluster
    finally:
        bursts.end_whole()
    assert list_hbase_pids(cluster) == before


def test_pauses_of_the_store_s_host_heal_by_themselves(demo):
    lengths_s = [LONGEST_S, SHORTEST_S, Random(seeds.seed).randint(SHORTEST_S, LONGEST_S)]
    with under_traffic_without_a_restart(demo) as cluster:
        for length_s in lengths_s:
            with paused(cluster):
                time.sleep(length_s)
            resumed = time.monotonic()
            wait_for(cluster.arrives, f"events are stored after a pause of {length_s} s", HEALS_WITHIN_S)
            print(f"stores again {time.monotonic() - resumed:.1f} s after a pause of {length_s} s")


def test_hbase_waits_for_the_restart_of_a_lone_namenode(demo):
    with under_traffic_without_a_restart(demo) as cluster:
        cluster.ssh(STORE, "systemctl stop primetime-hdfs-namenode; sleep 30; systemctl start primetime-hdfs-namenode")
        wait_for(cluster.arrives, "events are stored after the restart", HEALS_WITHIN_S)
