"""Real NameNodes on loopback: a second one is added to one with data, and each continues without the other."""

import os
import urllib.error
import urllib.request
from collections.abc import Iterator
from pathlib import Path

import pytest

from roles.hdfs.settings import HdfsJournalnode, HdfsNamenode
from tests.support.hbase.namenodes import JOURNALNODE, NAMENODE, Machine, unpacked

pytestmark = pytest.mark.release  # a dozen JVMs, one after the other

NETWORK = f"127.{os.getpid() >> 8 & 255}.{os.getpid() & 255}"
SHELL, ADMIN = "org.apache.hadoop.fs.FsShell", "org.apache.hadoop.hdfs.tools.DFSHAAdmin"
RPC, JOURNAL = HdfsNamenode().rpc_port, HdfsJournalnode().rpc_port


@pytest.fixture
def machines(tmp_path: Path) -> Iterator[list[Machine]]:
    jars = unpacked(tmp_path / "jars")
    made = [Machine(f"{NETWORK}.{number}", tmp_path / str(number), jars) for number in (1, 2, 3)]
    yield made
    for machine in made:
        machine.stop()


def names(machine: Machine, file_system: str) -> list[str]:
    listed = machine.run(SHELL, "-fs", file_system, "-ls", "-C", "/")
    return sorted(line for line in listed.splitlines() if line.startswith("/"))


def answer(machine: Machine, path: str) -> int:
    """The status of a GET from the NameNode's web port."""
    try:
        with urllib.request.urlopen(f"http://{machine.address}:{HdfsNamenode().http_port}{path}", timeout=60) as page:
            return int(page.status)
    except urllib.error.HTTPError as refused:
        return refused.code


def test_one_namenode_merges_its_journal_while_it_runs_and_refuses_webhdfs(machines: list[Machine]) -> None:
    alone = machines[0]
    alone.configure([alone.address], [])
    (alone.folder / "name" / "may-format").touch()
    alone.prepare("lone")
    alone.start(NAMENODE, RPC)
    alone.run(SHELL, "-fs", f"hdfs://{alone.address}:{RPC}", "-mkdir", "/kept")
    images = set((alone.folder / "name" / "current").glob("fsimage_*[0-9]"))
    alone.run("org.apache.hadoop.hdfs.server.namenode.SecondaryNameNode", "-checkpoint")
    assert set((alone.folder / "name" / "current").glob("fsimage_*[0-9]")) - images
    assert {path: answer(alone, path) for path in ("/jmx", "/prom", "/webhdfs/v1/?op=LISTSTATUS", "/fsck", "/")} == {
        "/jmx": 200,
        "/prom": 200,
        "/webhdfs/v1/?op=LISTSTATUS": 403,
        "/fsck": 403,
        "/": 403,
    }


def test_two_namenodes_have_all_data_of_the_first_one_and_either_can_fail(machines: list[Machine]) -> None:
    addresses = [machine.address for machine in machines]
    first, second, _ = machines
    alone = f"hdfs://{first.address}:{RPC}"
    first.configure(addresses[:1], addresses)
    (first.folder / "name" / "may-format").touch()
    first.prepare("lone")
    first.start(NAMENODE, RPC)
    first.run(SHELL, "-fs", alone, "-mkdir", "/before")
    first.stop()

    for machine in machines:
        machine.configure(addresses[:2], addresses)
        machine.start(JOURNALNODE, JOURNAL)
    first.prepare("paired")
    first.start(NAMENODE, RPC)
    second.prepare("paired")
    second.start(NAMENODE, RPC)
    first.run(ADMIN, "-transitionToActive", first.address)
    first.run("org.apache.hadoop.hdfs.tools.DFSAdmin", "-fs", alone, "-safemode", "wait")
    first.run(SHELL, "-fs", "hdfs://primetime", "-mkdir", "/between")

    first.running[-1].kill()
    first.running[-1].wait()
    second.run(ADMIN, "-transitionToActive", "--forceactive", second.address)
    assert names(second, "hdfs://primetime") == ["/before", "/between"]
