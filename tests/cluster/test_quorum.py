"""Three ZooKeeper hosts: `verify` recognises the leader, whichever host it is. At last they become one."""

import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from primetime.converge.removal.members import TOOL
from primetime.core.paths import REPO
from roles.zookeeper.settings import Zookeeper
from tests.conftest import Cli
from tests.support.waiting import CLUSTER_S, wait_for

pytestmark = pytest.mark.release

NODES = ("quorum-1", "quorum-2", "quorum-3")
TOPOLOGY = """\
name: test-quorum
provider: nspawn
image: bookworm
shows: [rehearsal]
groups:
  quorum: {roles: [zookeeper], count: 3, memory_mb: 384}
"""


@pytest.fixture(scope="module")
def quorum(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cli]:
    path: Path = tmp_path_factory.mktemp("topology") / "test-quorum.yml"
    path.write_text(TOPOLOGY)
    with Cli(path).converged() as cli:
        yield cli


def leaders(quorum: Cli) -> list[str]:
    port = f"sport = :{Zookeeper().peer_port}"
    return [node for node in NODES if quorum.ssh(node, "ss", "-Hltn", port)]


def test_a_second_converge_changes_nothing(quorum: Cli) -> None:
    assert quorum.json("converge")["changes"] == []


def test_all_checks_pass_although_only_the_leader_listens_for_followers(quorum: Cli) -> None:
    assert quorum.json("verify")["failed"] == []
    assert len(leaders(quorum)) == 1


def test_verify_reports_a_stopped_leader_and_accepts_its_successor(quorum: Cli) -> None:
    (leader,) = leaders(quorum)
    quorum.ssh(leader, "systemctl", "stop", "primetime-zookeeper")
    try:
        wait_for(lambda: bool(set(leaders(quorum)) - {leader}), "another leader")
        done = quorum.json("verify", check=False)
    finally:
        quorum.ssh(leader, "systemctl", "start", "primetime-zookeeper")
    assert done["failed"] == [{"node": leader, "role": "zookeeper", "promise": "primetime-zookeeper is running"}]
    assert {broken["node"] for broken in done["following"]} == {leader}
    assert quorum.json("verify")["failed"] == []


def test_verify_reports_a_group_without_a_leader_once(quorum: Cli) -> None:
    (leader,) = leaders(quorum)
    others = [node for node in NODES if node != leader]
    for node in others:
        quorum.ssh(node, "systemctl", "stop", "primetime-zookeeper")
    try:
        wait_for(lambda: leaders(quorum) == [], "no leader")
        done = quorum.json("verify", check=False)
    finally:
        for node in others:
            quorum.ssh(node, "systemctl", "start", "primetime-zookeeper")
    wait_for(lambda: len(leaders(quorum)) == 1, "a leader again")
    promises = [broken["promise"] for broken in done["failed"] + done["following"]]
    assert sum("exactly one listener" in promise for promise in promises) == 1


def test_a_member_is_deleted_and_the_ensemble_then_shrinks_to_its_successor(quorum: Cli) -> None:
    def zkcli(node: str, command: str) -> str:
        server = f"{node}:{Zookeeper.client_port}"
        return quorum.ssh(node, f"{TOOL} zookeeper org.apache.zookeeper.ZooKeeperMain -server {server} {command}")

    zkcli("quorum-3", "create /mark from-the-start")
    successor = "groups:\n  new: {roles: [zookeeper], count: 1, memory_mb: 384}\n"
    text = TOPOLOGY.replace("count: 3", "count: 2").replace("groups:\n", successor)
    quorum.topology.write_text(text)
    assert "only 1 of its 3 hosts" in quorum.run("down", "--node", "quorum-2,quorum-3", check=False).stderr
    for command in (("down", "--node", "quorum-3"), ("up",), ("converge",)):
        quorum.run(*command)
    quorum.topology.write_text(text.replace("quorum: {roles: [zookeeper]", "quorum: {roles: [base]"))
    assert "step 2 of 2: zookeeper leaves quorum-2" in quorum.run("plan").stdout
    with subprocess.Popen([REPO / "bin/primetime", "converge", "-t", quorum.topology]) as interrupted:
        state = "systemctl show -P ActiveState primetime-zookeeper"
        wait_for(lambda: quorum.ssh("quorum-1", state) != "active\n", "the first member stops", CLUSTER_S)
        interrupted.kill()
    assert "step 1 of 2: zookeeper leaves quorum-1" in quorum.run("plan").stdout
    quorum.run("converge")
    assert "from-the-start" in zkcli("new-1", "get /mark")
    assert quorum.ssh("new-1", "cat /var/lib/zookeeper/myid") == "4\n"
    assert quorum.json("converge")["changes"] == quorum.json("verify")["failed"] == []
