"""Archives a show in HDFS, and reads it from there."""

import subprocess
from collections.abc import Sequence
from pathlib import Path

import pytest
from jinja2 import Environment, FileSystemLoader

from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.paths import REPO
from primetime.data.archive import shows
from primetime.data.archive.hadoop import Hadoop, program
from primetime.data.archive.places import open_destination
from roles.hdfs.settings import HdfsDatanode
from roles.logs.archive import CLIENT_FILES, hadoop_shell
from tests.support.archived_show import EVENTS, SHOW, quiet
from tests.support.hbase.hdfs_machine import DATANODE, RPC, SHELL
from tests.support.hbase.namenodes import Machine


@pytest.mark.release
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
    assert sorted(shows.read(SHOW, to)) == sorted(receipt.wrap() for receipt in EVENTS)
    assert shows.write(EVENTS[::2], SHOW, to, quiet, accept_loss=True).removed == 1
    with pytest.raises(PrimetimeError, match=r"HDFS could not read nothing: .*No such file or directory"):
        to.read("nothing")


@pytest.mark.release
def test_the_client_of_the_log_store_replaces_a_file(machine: Machine, tmp_path: Path) -> None:
    machine.start(DATANODE, HdfsDatanode().data_port)
    template = Environment(loader=FileSystemLoader(REPO)).get_template("templates/logs/client.xml.j2")
    for name in CLIENT_FILES:
        (tmp_path / name).write_text(
            template.render(file_system=f"hdfs://{machine.address}:{RPC}", namenodes=[], copies=1)
        )
    shell = program([*hadoop_shell(str(machine.jars), str(tmp_path)), "-Ddfs.client.use.datanode.hostname=true"])
    to, name = Hadoop("/archive", shell), "logs/host=web-1/part-0"
    assert list(to.names("logs")) == []
    for content in (b"first", b"second"):
        to.write(name, content)
    assert (to.read(name), shell(["-stat", "%r", f"/archive/{name}"], b"").stdout) == (b"second", b"1\n")


def test_another_cluster_s_hdfs_needs_a_client_on_this_machine(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", "/nowhere")
    with pytest.raises(UsageError, match="this machine has no `hdfs`: install it, or write hdfs:///FOLDER"):
        open_destination("hdfs://namenode:8020/archive")
