"""Hosts that `down --node` refuses to remove."""

from __future__ import annotations

from subprocess import CompletedProcess
from types import SimpleNamespace

import pytest

from primetime.converge.removal import record
from primetime.converge.removal.record import Record, Resources
from primetime.core import ssh
from primetime.core.errors import PrimetimeError, UsageError
from primetime.inventory.model import HostAccess, Inventory
from primetime.machines.maintenance import block_copies, health
from primetime.machines.maintenance import decommission as leaving
from primetime.machines.maintenance.decommission import leave
from primetime.topology import Topology, load, parse
from primetime.workflows.cluster import plan_down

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
        (load("ha"), ["third-1"], "zookeeper needs a majority of its hosts: a host can be replaced, but not removed"),
        (load("demo"), ["redis-1"], "redis would have 0 hosts left, but needs 1"),
        (
            load("ha"),
            ["redis-1"],
            "redis/sentinel needs a majority of its hosts: a host can be replaced, but not removed",
        ),
        (load("ha"), ["collector-1", "collector-2"], "collector would have 0 hosts left, but needs 1"),
        (parse(EXTRA, "t.yml"), ["store-2"], "hdfs/datanode would have 1 host left, but needs 2"),
        (load("ha"), ["collector-9"], "no node collector-9 in ha: did you mean collector-"),
    ],
)
@pytest.mark.usefixtures("no_local_hosts")
def test_a_host_that_is_needed_is_not_removed(topology: Topology, nodes: list[str], says: str) -> None:
    with pytest.raises(UsageError, match=says):
        leave(topology, nodes, lambda _: None)


class Rack:
    """Hosts that answer at the level of ssh. `surveys` are the answers of HDFS; the last one is repeated."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.topology = parse(RACK, "t.yml")
        self.records = {node.name: Record(dict.fromkeys(node.groups, Resources())) for node in self.topology.nodes}
        self.surveys, self.scripts, self.deleted, self.failing, self.trouble = ["0 0"], [], [], "\0", ""
        self.live_datanodes = 2
        located = {name: HostAccess("127.0.0.1", "", "", "") for name in self.records}
        driver = SimpleNamespace(list_nodes=lambda: self.topology.nodes, destroy_node=self.deleted.append)
        monkeypatch.setattr(leaving, "driver_for", lambda _: driver)
        monkeypatch.setattr(leaving, "live", lambda topology: Inventory(topology, located, "127.0.0.0/24", ()))
        monkeypatch.setattr(leaving.hosts, "existing_states", lambda _: dict.fromkeys(self.records, "running"))
        monkeypatch.setattr(leaving.changes, "read_records", lambda _, names: {n: self.records[n] for n in names})
        monkeypatch.setattr(
            health,
            "await_health",
            lambda peers, *_: self.trouble * len(peers.topology.in_group("hdfs_namenode")),
        )
        monkeypatch.setattr(
            health, "read_bean", lambda *_: {"State": "active", "NumLiveDataNodes": self.live_datanodes}
        )
        monkeypatch.setattr(ssh.Host, "attempt", lambda host, script, *_: self._answer(host.name, script))
        for limit in ("REPORTED_S", "POLL_S"):
            monkeypatch.setattr(block_copies, limit, 0)

    def _answer(self, name: str, script: str) -> CompletedProcess[bytes]:
        self.scripts.append(script)
        output = self.records[name].text() if record.READ_COMMAND in script else ""
        if ".java" in script:
            assert script.endswith((" data-3", " edge-2")), "HDFS must be asked about the host that leaves"
            output = self.surveys.pop(0) if self.surveys[1:] else self.surveys[0]
        return CompletedProcess(script, int(self.failing in script), output.encode(), b"")

    def refuses(self, name: str, reason: str, purge: bool = True) -> None:
        with pytest.raises(PrimetimeError, match=reason):
            leave(self.topology, [name], len, purge)
        assert self.deleted == []


@pytest.fixture
def rack(monkeypatch: pytest.MonkeyPatch) -> Rack:
    return Rack(monkeypatch)


@pytest.mark.parametrize(("answer", "reason"), [("13 0", "no other host has 13 blocks"), ("", "did not list")])
def test_hdfs_decides_whether_a_block_has_another_copy(rack: Rack, answer: str, reason: str) -> None:
    rack.surveys = [answer]
    rack.refuses("data-3", reason)
    assert not any("systemctl stop" in script for script in rack.scripts)


def test_a_datanode_that_got_a_last_copy_before_its_stop_serves_again(rack: Rack) -> None:
    rack.surveys = ["0 0", "1 0"]
    rack.refuses("data-3", "no other host has 1 block")
    assert "systemctl start --no-block primetime-hdfs-datanode" in rack.scripts[-1]


def test_a_datanode_stays_until_its_blocks_are_replaced(rack: Rack, monkeypatch: pytest.MonkeyPatch) -> None:
    rack.surveys = ["0 9"]
    with monkeypatch.context() as patch:
        patch.setattr(block_copies, "COPIED_S", 0)
        rack.refuses("data-3", "too few copies")
    rack.surveys = ["0 9", "0 9", "0 9", "0 4", "0 0"]
    leave(rack.topology, ["data-3"], len)
    assert ([node.name for node in rack.deleted], rack.surveys) == (["data-3"], ["0 0"])


@pytest.mark.parametrize(
    ("recorded", "reason"),
    [
        (Record({"hdfs_datanode": Resources()}), "no other host has 1 block"),
        (Record({"warehouse": Resources()}), "last copy of the data of warehouse"),
        (Record(left={"warehouse": Resources()}), "data of the removed role warehouse"),
    ],
)
def test_a_role_counts_that_only_the_host_still_has(rack: Rack, recorded: Record, reason: str) -> None:
    rack.records["edge-2"], rack.surveys = recorded, ["1 0"]
    rack.refuses("edge-2", reason, purge=False)


def test_the_recorded_spool_is_drained_and_not_the_declared_one(rack: Rack) -> None:
    rack.records["edge-2"], rack.failing = Record(spool="/srv/old-spool"), "find /srv/old-spool"
    rack.refuses("edge-2", "exit code 1")


def test_no_host_leaves_a_degraded_cluster(rack: Rack) -> None:
    rack.trouble = "2 blocks have too few copies"
    rack.refuses("data-3", "the cluster is degraded")
    leave(rack.topology, ["edge-2"], len)  # the store takes nothing over from it


@pytest.mark.parametrize("live_datanodes", [0, 3])
def test_a_datanode_stays_until_hdfs_has_noticed_its_stop(rack, monkeypatch, live_datanodes):
    monkeypatch.setattr(block_copies, "COPIED_S", 0)
    rack.live_datanodes = live_datanodes
    rack.refuses("data-3", "too few copies")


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
