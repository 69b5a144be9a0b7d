"""Power failures: a host and the disk of its volume (volume.py) stop at once, and lose all data that was not synced."""

import time
from collections.abc import Iterator
from contextlib import contextmanager

from primetime.data.storage.hbase import admin
from tests.fault.cluster import STORE, Cluster
from tests.fault.disk import MB, spool
from tests.fault.faults import MANY_SEGMENTS, Fault
from tests.fault.killed import booted
from tests.fault.volume import held, volume
from tests.support.waiting import wait_for

HDFS = "/var/lib/hdfs"
STORE_UNITS = (
    "primetime-hdfs-namenode",
    "primetime-hdfs-datanode",
    "primetime-hbase-master",
    "primetime-hbase-regionserver",
    "primetime-hbase-thrift",
)
STORE_MB = 6144
STORE_STARTS_S = 300


def cut_power(cluster: Cluster) -> None:
    held(cluster).lose_power()
    held(cluster).power_on()


def power_on(cluster: Cluster) -> None:
    held(cluster).power_on()


def boot(cluster: Cluster) -> str:
    return booted(cluster, held(cluster).node)


def lost_its_cache(cluster: Cluster, before: str) -> str:
    assert boot(cluster) != before, f"{held(cluster).node} was not started again"
    assert held(cluster).lacks_witness(), "what was written and not synced is there"
    return "booted anew; what was written and not synced just before is gone"


@contextmanager
def store_volume(cluster: Cluster) -> Iterator[None]:
    """HDFS' folders on a volume: blocks and names."""
    with volume(cluster, STORE, HDFS, STORE_UNITS, STORE_MB):
        wait_for(cluster.arrives, "a store on its volume", STORE_STARTS_S)
        began = time.time()
        yield
        log = cluster.ssh(STORE, f"journalctl --since @{began:.0f} --unit primetime-hbase-regionserver")
        assert "Could not close recovered edits" not in log, "the volume had no room for the recovery"
    wait_for(cluster.arrives, "a store as converged", STORE_STARTS_S)


def blocks(cluster: Cluster) -> int:
    return int(cluster.ssh(STORE, f"find {HDFS} -name 'blk_*' ! -name '*.meta' | wc -l"))


def flush_and_cut(cluster: Cluster) -> None:
    """All cells are in store files, whose WALs HBase may then drop: they must be on disk."""
    admin.flush_table(*cluster.demo.endpoint("thrift"), "events")
    cluster.kept["blocks"] = blocks(cluster)
    cut_power(cluster)


def flushed_and_cut(cluster: Cluster, before: str) -> str:
    lost = lost_its_cache(cluster, before)
    return f"{cluster.kept['blocks']} blocks after the flush; {lost}"


FAULTS = [
    Fault(
        "power of the collector's host and disk lost",
        cut_power,
        lost_its_cache,
        Cluster.accepts,
        look=boot,
        undo=power_on,
        around=lambda cluster: spool(cluster, segment_bytes=MB),  # so that segments come and go at that moment
        updates=MANY_SEGMENTS,
    ),
    Fault(
        "power of the store's host and disk lost after a flush",
        flush_and_cut,
        flushed_and_cut,
        Cluster.arrives,
        look=boot,
        undo=power_on,
        around=store_volume,
        updates=MANY_SEGMENTS,
        recovers_within_s=STORE_STARTS_S,
    ),
]
