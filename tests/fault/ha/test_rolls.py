"""Applies a change to all hosts of the store, one by one, while phones send: no event is missing, and a bad change
stops.
"""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.conftest import Cli
from tests.fault.cluster import Rehearsal
from tests.fault.store import Store
from tests.support.checkouts import checkout
from tests.support.hosts.bursts import Bursts
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release

STORES = ["store-1", "store-2"]
HOSTS = [*STORES, "third-1"]
EARLIER = "2.6.1-hadoop3"  # a patch release of HBase before the declared one


def declared(ha: Store, folder: Path, settings: str) -> Cli:
    """The same hosts with other settings."""
    path = folder / "changed.yml"
    path.write_text(f"{ha.demo.topology.read_text()}\nsettings: {settings}\n")
    return Cli(path)


def handlers(ha: Store, node: str) -> bool:
    return "<value>31</value>" in ha.ssh(node, "cat /etc/primetime/hbase/regionserver/hbase-site.xml")


def test_a_change_is_applied_host_by_host_and_can_be_reverted(ha: Store, tmp_path: Path) -> None:
    wait_for(ha.is_ready, "a whole store before the roll", 600)
    changed = declared(ha, tmp_path, "{hbase_regionserver_handlers: 31}")
    rehearsal = Rehearsal(ha, ha.burst(1800))
    rehearsal.begin()
    assert sorted(changed.json("roll", "store", "--yes")["rolled"]) == STORES
    assert [handlers(ha, node) for node in (*STORES, "third-1")] == [True, True, False]
    assert sorted(changed.json("roll", "--yes", "--back")["rolled"]) == STORES
    assert [handlers(ha, node) for node in STORES] == [False, False]
    certificate = rehearsal.certificate()
    assert (certificate.missing, certificate.unanswered, certificate.refused) == (0, 0, 0), rehearsal.progress[-5:]


def test_a_bad_change_stops_at_the_first_host(ha: Store, tmp_path: Path) -> None:
    wait_for(ha.is_ready, "a whole store before the roll", 600)
    # memstores and block cache together may take 80 %: a RegionServer with more ends itself
    bad = declared(ha, tmp_path, "{hbase_regionserver_memstore_share: 0.75}")
    done = bad.run("roll", "store", "--yes", check=False)
    assert (done.returncode, "roll stopped" in done.stderr) == (1, True), done.stderr[-2000:]
    assert bad.run("roll", "store", "--yes", check=False).returncode == 3  # until it is decided what to do about it
    assert ha.serves()
    assert len(bad.json("roll", "--yes", "--back")["rolled"]) == 1
    wait_for(ha.is_ready, "a whole store after it was taken back", 600)


def test_a_converge_restarts_all_datanodes_without_leaving_a_block_with_one_copy(ha: Store, tmp_path: Path) -> None:
    wait_for(ha.is_ready, "a whole store before", 600)
    changed = declared(ha, tmp_path, "{hdfs_datanode_reserved_disk_mb: 1000}")
    phones = Bursts(ha.demo.topology)
    changes = [(change["node"], change["operation"]) for change in changed.json("converge")["changes"]]
    assert {(node, "HDFS DataNode | Restart it on its new configuration") for node in HOSTS} <= set(changes)
    phones.end_whole()
    wait_for(ha.is_ready, "a whole store after", 180)
    assert ha.demo.json("converge")["failed"] == []


@pytest.fixture
def with_earlier_hbase(ha: Store, tmp_path: Path) -> Cli:
    """The repository as it is, but for HBase's patch release."""
    folder = checkout(tmp_path / "earlier")
    pom = folder / "jars" / "pom.xml"
    text = re.sub("(?<=<hbase.version>).*(?=</hbase.version>)", EARLIER, pom.read_text())
    pom.write_text(text)
    lock = [sys.executable, "-m", "primetime.artifacts.jars"]
    subprocess.run(lock, cwd=folder, env={**os.environ, "PYTHONPATH": str(folder)}, check=True)
    return Cli(ha.demo.topology, folder)


def running_hbase(ha: Store) -> set[str]:
    """The releases whose jars the RegionServers have open."""
    server = "$(systemctl show --property MainPID --value primetime-hbase-regionserver)"
    opened = f"readlink /proc/{server}/fd/* | grep -o 'hbase-server-.*[.]jar'"
    return {ha.ssh(node, opened).strip().removeprefix("hbase-server-").removesuffix(".jar") for node in HOSTS}


def test_a_patch_release_of_hbase_goes_and_comes_back_while_phones_send(ha: Store, with_earlier_hbase: Cli) -> None:
    wait_for(ha.is_ready, "a whole store before the roll", 600)
    (declared_release,) = running_hbase(ha)
    phones = Bursts(ha.demo.topology)
    for primetime, release in ((with_earlier_hbase, EARLIER), (ha.demo, declared_release)):
        for group in ("third", "store"):
            primetime.json("roll", group, "--yes")
        assert running_hbase(ha) == {release}
    assert phones.thread.is_alive(), "phones stopped before the releases were changed: it proves nothing"
    phones.end_whole()
    assert ha.demo.json("converge")["changes"] == []
