"""Archives a show in HDFS, and reads it from there."""

from __future__ import annotations

import os
import subprocess
from collections.abc import Iterator, Sequence
from pathlib import Path

import pytest

from primetime.archive import shows
from primetime.archive.hadoop import Hadoop
from primetime.archive.places import place
from primetime.core.errors import PrimetimeError, UsageError
from roles.hdfs.settings import HdfsDatanode, HdfsNamenode
from tests.support.hbase.namenodes import NAMENODE, Machine, unpacked
from tests.unit.archive.test_archive import EVENTS, SHOW, quiet

SHELL, DATANODE = "org.apache.hadoop.fs.FsShell", "org.apache.hadoop.hdfs.server.datanode.DataNode"
RPC = HdfsNamenode().rpc_port


@pytest.fixture
def machine(tmp_path: Path) -> Iterator[Machine]:
    address = f"127.{os.getpid() >> 8 & 255}.{os.getpid() & 255}.1"
    machine = Machine(address, tmp_path / "1", unpacked(tmp_path / "jars"))
    machine.configure([address], [])
    site = machine.folder / "conf" / "hdfs-site.xml"
    one = "<name>dfs.namenode.replication.min</name><value>1<"  # there is one DataNode
    site.write_text(site.read_text().replace(one.replace("1<", "2<"), one))
    (machine.folder / "conf" / "webapps" / "datanode").mkdir()
    (machine.folder / "name" / "may-format").touch()
    machine.prepare("lone")
    machine.start(NAMENODE, RPC)
    yield machine
    machine.stop()


@pytest.mark.long
def test_an_archive_in_hdfs_has_the_same_files_as_in_a_folder(machine: Machine) -> None:
    machine.start(DATANODE, HdfsDatanode().data_port)

    def shell(words: Sequence[str], content: bytes) -> subprocess.CompletedProcess[bytes]:
        # on loopback the NameNode takes every DataNode for 127.0.0.1
        here = ("-D", "dfs.replication=1", "-D", "dfs.client.use.datanode.hostname=true")
        command = machine.java(SHELL, *here, "-fs", f"hdfs://{machine.address}:{RPC}", *words)
        return subprocess.run(command, input=content, capture_output=True)

    to = Hadoop("/archive/2026/", shell)
    assert shows.write(EVENTS, SHOW, to, quiet).changed == 2
    assert shows.write(EVENTS, SHOW, to, quiet).changed == 0
    assert sorted(shows.read(SHOW, to)) == sorted(event for event, _ in EVENTS)
    assert shows.write(EVENTS[::2], SHOW, to, quiet).removed == 1
    with pytest.raises(PrimetimeError, match=r"HDFS could not read nothing: .*No such file or directory"):
        to.read("nothing")


def test_another_cluster_s_hdfs_needs_a_client_on_this_machine(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", "/nowhere")
    with pytest.raises(UsageError, match="this machine has no `hdfs`: install it, or write hdfs:///FOLDER"):
        place("hdfs://namenode:8020/archive")
