"""Hosts that `down --node` refuses to remove."""

import json
import re
from subprocess import CompletedProcess, run
from types import SimpleNamespace

import pytest

from primetime.converge.removal import record
from primetime.converge.removal.record import Record, Resources
from primetime.core import ssh
from primetime.core.errors import PrimetimeError, UsageError
from primetime.inventory.model import HostAccess, Inventory
from primetime.inventory.records import cluster_record, datanode_removal
from primetime.maintenance import datanodes, health
from primetime.providers import decommission as leaving
from primetime.providers.decommission import leave
from primetime.rolespec.datanode_lists import EXCLUDE, INCLUDE
from primetime.topology import Topology, load, parse
from primetime.workflows.lifecycle.down import plan_down

EXTRA = """\
name: extra
provider: nspawn
image: bookworm
shows: [a]
partial: true
groups:
  store: {roles: [hdfs/datanode, hbase/regionserver], count: 2, memory_mb: 1024}
"""
RACK = f"""{EXTRA.partition("groups:")[0]}groups:
  name: {{roles: [hdfs/namenode], count: 1, memory_mb: 1024}}
  data: {{roles: [hdfs/datanode], count: 3, memory_mb: 1024}}
  edge: {{roles: [collector], count: 2, memory_mb: 512}}
"""


@pytest.mark.parametrize(
    ("topology", "nodes", "says"),
    [
        (load("demo"), ["store-1"], "zookeeper would have 0 hosts left, but needs 1"),
        (load("demo"), ["redis-1"], "redis would have 0 hosts left, but needs 1"),
        (
            load("ha"),
            ["redis-1"],
            "redis/sentinel needs a majority of its hosts: a host can be replaced, but not removed",
        ),
        (load("ha"), ["collector-1", "collector-2"], "collector would have 0 hosts left, but needs 1"),
        (parse(EXTRA, "t.yml"), ["store-2"], "hdfs/datanode would have 1 host left, but needs 2"),
        (load("ha"), ["collector-9"], "collector-9 in ha: the group collector has only collector-1, collector-2"),
    ],
)
@pytest.mark.usefixtures("no_local_hosts")
def test_a_host_that_is_needed_is_not_removed(topology: Topology, nodes: list[str], says: str) -> None:
    with pytest.raises(UsageError, match=says):
        leave(topology, nodes, lambda _: None)


class Rack:
    """Hosts that answer at the level of ssh. `surveys` are the last copies that fsck finds; the last is repeated."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.topology = parse(RACK, "t.yml")
        self.records = {node.name: Record(dict.fromkeys(node.groups, Resources())) for node in self.topology.nodes}
        self.surveys = [0]
        self.scripts = []
        self.deleted = []
        self.failing = "\0"
        self.trouble = ""
        self.live = {"data-3:9866": {"adminState": "Decommissioned"}}
        self.properties = {"dfs.hosts.exclude": EXCLUDE, "dfs.replication": 3, "dfs.namenode.replication.min": 2}
        located = {name: HostAccess("127.0.0.1", "", "", "") for name in self.records}
        machines = [SimpleNamespace(name=name, state="running") for name in self.records]
        driver = SimpleNamespace(list_nodes=lambda: machines, destroy_node=self.deleted.append)
        monkeypatch.setattr(leaving, "driver_for", lambda _: driver)
        monkeypatch.setattr(leaving, "live", lambda topology: Inventory(topology, located, "127.0.0.0/24", ()))
        monkeypatch.setattr(leaving.hosts, "existing_states", lambda _: dict.fromkeys(self.records, "running"))
        monkeypatch.setattr(leaving.changes, "read_records", lambda _, names: {n: self.records[n] for n in names})
        monkeypatch.setattr(
            health,
            "await_health",
            lambda peers, *_: self.trouble * len(peers.topology.in_group("hdfs_namenode")),
        )
        monkeypatch.setattr(health, "read_bean", lambda *_: {"State": "active", "LiveNodes": json.dumps(self.live)})
        monkeypatch.setattr(ssh.Host, "attempt", lambda host, script, *_: self._answer(host.name, script))
        stored: dict[str, str] = {}
        monkeypatch.setattr(cluster_record, "read", lambda _, name: stored.get(name, ""))
        monkeypatch.setattr(cluster_record, "write", lambda _, name, text: stored.update({name: text}))
        for limit in ("REPORTED_S", "POLL_S", "CLOSED_S", "STALLED_S"):
            monkeypatch.setattr(datanodes, limit, 0)

    def _answer(self, name: str, script: str) -> CompletedProcess[bytes]:
        self.scripts.append(script)
        output = self.records[name].text() if record.READ_COMMAND in script else ""
        if "/conf" in script:
            output = "".join(f"<name>{key}</name><value>{value}</value>" for key, value in self.properties.items())
        if "fsck" in script:
            blocks = self.surveys.pop(0) if self.surveys[1:] else self.surveys[0]
            output = "" if blocks is None else "0. blk_1\n" * blocks + "The filesystem under path '/' is HEALTHY"
        return CompletedProcess(script, int(self.failing in script), output.encode(), b"")

    def refuses(self, name: str, reason: str, purge: bool = True) -> None:
        with pytest.raises(PrimetimeError, match=reason):
            leave(self.topology, [name], len, purge)
        assert self.deleted == []


@pytest.fixture
def rack(monkeypatch: pytest.MonkeyPatch) -> Rack:
    return Rack(monkeypatch)


@pytest.mark.parametrize(("answer", "reason"), [(13, "no other host has 13 blocks"), (None, "did not list")])
def test_hdfs_decides_whether_a_block_has_another_copy(rack: Rack, answer: int | None, reason: str) -> None:
    rack.surveys = [answer]
    rack.refuses("data-3", reason)
    assert not any(f">>{EXCLUDE}" in script for script in rack.scripts)


@pytest.mark.parametrize(("folder", "is_needed"), [("WALs/data-3", True), ("oldWALs", False)])
def test_a_log_that_hbase_has_applied_keeps_no_datanode(rack: Rack, folder: str, is_needed: bool) -> None:
    report = (
        f"/hbase/{folder}/log 0 bytes, replicated: replication=1, 1 block(s), OPENFORWRITE:  OK\n\n"
        "Under Construction Block:\n"
        "0. BP-1:blk_1_1 len=0 Expected_repl=1  [DatanodeInfoWithStorage[127.0.0.1:9866,DS-1,DISK]]\n\n"
        "The filesystem under path '/' is HEALTHY\n"
    )
    leave(rack.topology, ["data-3"], len)
    filters = next(script for script in rack.scripts if "fsck" in script).partition(" | ")[2]
    *blocks, last = run(["sh", "-c", filters], input=report, capture_output=True, text=True).stdout.splitlines()
    assert (len(blocks), last.endswith("HEALTHY")) == (is_needed, True)


def test_a_datanode_that_got_a_last_copy_before_its_stop_serves_again(rack: Rack) -> None:
    rack.surveys = [0, 1]
    rack.refuses("data-3", "no other host has 1 block")
    assert "SetCopies.java at-least 3" in rack.scripts[-3]
    assert f"/d' {EXCLUDE}" in rack.scripts[-2]


def test_a_decommissioned_datanode_is_forgotten_and_no_namenode_restarts(rack: Rack) -> None:
    leave(rack.topology, ["data-3"], len)
    assert [node.name for node in rack.deleted] == ["data-3"]
    scripts = "".join(rack.scripts)
    assert f"/d' {INCLUDE}" in scripts and "exactly 2" in scripts and "restart" not in scripts


def test_an_interrupted_removal_is_an_open_step_until_the_host_is_deleted(rack: Rack) -> None:
    def interrupt(text: str) -> None:
        if "setting all files" in text:
            raise KeyboardInterrupt

    rack.topology = parse(RACK.replace("count: 3", "count: 2"), "t.yml")
    with pytest.raises(KeyboardInterrupt):
        leave(rack.topology, ["data-3"], interrupt)
    [step] = datanode_removal.describe(rack.topology)
    assert re.search("down .*--node data-3; to keep the host, declare it again and run .*converge", step)
    leave(rack.topology, ["data-3"], len)
    assert datanode_removal.describe(rack.topology) == []


def test_namenodes_without_lists_need_a_converge_first(rack: Rack) -> None:
    del rack.properties["dfs.hosts.exclude"]
    rack.refuses("data-3", "converge.* while data-3 is declared")


def test_a_store_returns_to_one_datanode_if_its_file_says_so(rack: Rack) -> None:
    rack.live["data-2:9866"] = rack.live["data-3:9866"]
    rack.topology = parse(RACK.replace("count: 3", "count: 1"), "t.yml")
    leave(rack.topology, ["data-2", "data-3"], len)
    assert [node.name for node in rack.deleted] == ["data-2", "data-3"]
    assert "".join(rack.scripts).count("restart primetime-hdfs-namenode") == 1


@pytest.mark.parametrize(
    ("recorded", "reason"),
    [
        (Record({"hdfs_datanode": Resources()}), "no other host has 1 block"),
        (Record({"warehouse": Resources()}), "only copy of the data of warehouse"),
        (Record(left={"warehouse": Resources()}), "data of the removed role warehouse"),
    ],
)
def test_a_role_counts_that_only_the_host_still_has(rack: Rack, recorded: Record, reason: str) -> None:
    rack.records["edge-2"], rack.surveys = recorded, [1]
    rack.refuses("edge-2", reason, purge=False)


def test_the_recorded_spool_is_drained_and_not_the_declared_one(rack: Rack) -> None:
    rack.records["edge-2"], rack.failing = Record(spool="/srv/old-spool"), "find /srv/old-spool"
    rack.refuses("edge-2", "exit code 1")


def test_no_host_leaves_a_degraded_cluster(rack: Rack) -> None:
    rack.trouble = "hdfs/namenode has 2 of 3 DataNodes"
    rack.refuses("data-3", "the cluster is degraded")
    leave(rack.topology, ["edge-2"], len)  # the store takes nothing over from it


@pytest.mark.parametrize("live", [{}, {"data-3:9866": {"adminState": "Decommission In Progress"}}])
def test_a_datanode_stays_until_it_is_live_and_decommissioned(rack, live):
    rack.live = live
    rack.refuses("data-3", "copied none of its blocks")
    assert not any("systemctl stop" in script for script in rack.scripts)


def test_purge_gives_up_the_last_copy_of_a_role_but_never_of_the_events(rack):
    rack.records["edge-2"] = Record({"hdfs_journalnode": Resources()})
    rack.refuses("edge-2", "last copy of stored events")
    rack.records["edge-2"] = Record({"warehouse": Resources()}, left={"monitoring": Resources()})
    leave(rack.topology, ["edge-2"], len, purge=True)
    assert [node.name for node in rack.deleted] == ["edge-2"]


@pytest.mark.parametrize(("nodes", "refusal"), [(["edge-2"], ""), (["edge-1", "edge-2"], "collector would have 0")])
def test_a_dry_run_announces_a_refusal(rack, nodes, refusal, monkeypatch) -> None:
    monkeypatch.setattr(leaving.notices, "send", (warnings := []).append)
    assert len(plan_down(rack.topology, nodes).would_remove) == len(nodes)
    assert [f"this is refused: {refusal}" in text for text in warnings] == [True] * bool(refusal)
    assert rack.deleted == rack.scripts == []
