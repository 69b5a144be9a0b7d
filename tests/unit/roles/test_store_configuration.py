"""The configuration of HDFS and HBase with one NameNode, and with two."""

from types import SimpleNamespace
from xml.etree import ElementTree

import pytest

from primetime.converge import this_host
from primetime.core.paths import REPO
from roles.hbase import deploy as hbase
from roles.hdfs import file_system
from roles.java import deploy as java
from tests.support.hbase.namenodes import rendered

THREE = ["store-1", "store-2", "store-3"]


def hdfs_site(namenodes: list[str], stores_blocks: bool = False) -> dict[str, str]:
    """The keys of hdfs-site.xml."""
    text = rendered(namenodes, THREE, "10.0.0.11", stores_blocks=stores_blocks)
    entries = [(entry.findtext("name"), entry.findtext("value")) for entry in ElementTree.fromstring(text)]
    assert len(entries) == len(dict(entries)), "a key is there twice"
    return {str(name): str(value) for name, value in entries}


def test_one_namenode_has_its_own_address_and_no_journalnodes() -> None:
    keys = hdfs_site(THREE[:1])
    assert keys["dfs.namenode.rpc-address"] == "store-1:8020"
    assert [key for key in keys if "journalnode" in key or ".ha." in key] == []


def test_two_namenodes_share_a_journal_and_a_name() -> None:
    keys = hdfs_site(THREE[:2])
    assert keys["fs.defaultFS"] == "hdfs://primetime"
    assert keys["dfs.ha.namenodes.primetime"] == "store-1,store-2"
    assert keys["dfs.namenode.shared.edits.dir"] == "qjournal://store-1:8485;store-2:8485;store-3:8485/primetime"
    assert keys["ha.zookeeper.quorum"] == "store-1:2181,store-2:2181,store-3:2181"
    assert "dfs.namenode.rpc-address" not in keys


@pytest.mark.parametrize("stores_blocks", [True, False])
def test_a_datanode_alone_is_no_client(stores_blocks: bool) -> None:
    assert ("dfs.client.local.interfaces" in hdfs_site(THREE[:1], stores_blocks=stores_blocks)) == stores_blocks


def test_a_block_with_one_copy_counts_when_a_namenode_starts() -> None:
    """Though a write needs two: files from when there was one DataNode would keep it from starting."""
    keys = hdfs_site(THREE[:2])
    assert (keys["dfs.namenode.replication.min"], keys["dfs.namenode.safemode.replication.min"]) == ("2", "1")


def test_only_a_lone_namenode_waits_for_a_share_of_the_blocks() -> None:
    """A standby counts wrongly what it learns from the journal, and would wait for ever."""
    key = "dfs.namenode.safemode.threshold-pct"
    assert (hdfs_site(THREE[:1]).get(key), hdfs_site(THREE[:2])[key]) == (None, "0")


@pytest.mark.parametrize("datanodes, handlers", [(2, 10), (3, 60), (4, 80), (11, 200)])
def test_only_the_namenodes_file_follows_the_number_of_datanodes(monkeypatch, datanodes, handlers):
    peer = SimpleNamespace(name="store-1")
    monkeypatch.setattr(this_host, "peers", lambda group: [peer] * (datanodes if group == "hdfs_datanode" else 1))
    monkeypatch.setattr(this_host, "settings", lambda defaults: defaults())
    groups = ("hdfs_namenode", "hdfs_datanode", "hdfs_journalnode", "hdfs_zkfc")
    assert [file_system.values(group)["nn"].handlers for group in groups] == [handlers, 0, 0, 0]


def test_java_tool_leaves_no_folder_in_tmp_that_a_purge_would_miss():
    assert "-XX:-UsePerfData" in (REPO / "primetime/agents/standalone/java/java-tool").read_text().split()


@pytest.mark.parametrize("heap_mb", [1024, 8192])
def test_of_the_large_heaps_only_a_regionservers_is_rarely_optimized(monkeypatch, heap_mb):
    def stop_with_flags(daemon):
        raise StopIteration(java.flags(daemon))

    def has_flags(role, flags) -> bool:
        with pytest.raises(StopIteration) as stopped:
            role.__wrapped__()
        return set(flags) <= set(stopped.value.value)

    monkeypatch.setattr(java, "install", stop_with_flags)
    monkeypatch.setattr(this_host, "peers", lambda group: [SimpleNamespace(name="store-1", address="127.0.0.1")])
    monkeypatch.setattr(this_host, "settings", lambda defaults: defaults())
    monkeypatch.setattr(this_host, "address", lambda: "127.0.0.1")
    monkeypatch.setattr(this_host, "artifacts", lambda name: name)
    monkeypatch.setattr(this_host, "heap_mb", lambda group: heap_mb)
    monkeypatch.setattr(hbase.snappy, "java_options", tuple)
    is_small = heap_mb < java.LARGE_HEAP_MB
    assert has_flags(hbase.hbase_regionserver, java.RARELY_OPTIMIZED)
    assert has_flags(hbase.hbase_thrift, java.RARELY_OPTIMIZED) == is_small
    assert has_flags(hbase.hbase_regionserver, java.QUICKLY_OPTIMIZED) == is_small
    assert not has_flags(hbase.hbase_thrift, java.QUICKLY_OPTIMIZED)
