"""wait-for, as units call it, with servers that answer like ZooKeeper and the NameNode."""

import json
import os
import socket
import subprocess
import sys

import pytest

from primetime.core.paths import REPO
from tests.support.servers.zookeeper_stub import ALONE, answering

pytestmark = pytest.mark.release

SERVING = b"Zookeeper version: 3.8.4\nMode: follower\nNode count: 5\n"


def jmx(*beans: dict[str, object]) -> bytes:
    body = json.dumps({"beans": beans}).encode()
    return b"HTTP/1.0 200 OK\r\nContent-Length: %d\r\n\r\n%b" % (len(body), body)


def namenode(state: str, capacity: int) -> bytes:
    return jmx({"FSState": state, "CapacityRemaining": capacity})


def datanode(*states: str) -> bytes:
    return jmx({"BPServiceActorInfo": json.dumps([{"ActorState": state} for state in states])})


def wait_for(seconds: float, *conditions: str, daemon: str = "") -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [sys.executable, str(REPO / "primetime/agents/standalone/java/wait_for.py"), str(seconds), *conditions],
        capture_output=True,
        text=True,
        timeout=120,
        env={**os.environ, "MAINPID": daemon},
    )


@pytest.fixture
def closed_port() -> str:
    with socket.create_server(("127.0.0.1", 0)) as free:
        return f"127.0.0.1:{free.getsockname()[1]}"


def test_it_returns_when_something_listens() -> None:
    with answering(b"") as where:
        assert wait_for(60, f"tcp:{where}").returncode == 0


def test_it_reports_which_condition_does_not_hold(closed_port: str) -> None:
    done = wait_for(0.2, f"tcp:{closed_port}")
    assert (done.returncode, f"still waiting for tcp:{closed_port}" in done.stderr) == (1, True)


def test_a_dead_daemon_is_not_waited_for(closed_port: str) -> None:
    dead = subprocess.Popen(["true"])
    dead.wait()
    assert "the daemon has died" in wait_for(20, f"tcp:{closed_port}", daemon=str(dead.pid)).stderr


def test_one_serving_member_makes_an_ensemble_serve(closed_port: str) -> None:
    with answering(SERVING) as where:
        assert wait_for(60, f"zookeeper:{closed_port},{where}").returncode == 0


def test_a_member_without_a_majority_does_not_serve() -> None:
    with answering(ALONE) as where:
        assert wait_for(0.2, f"zookeeper:{where}").returncode == 1


def test_every_condition_must_hold(closed_port: str) -> None:
    with answering(SERVING) as where:
        assert wait_for(0.2, f"zookeeper:{where}", f"tcp:{closed_port}").returncode == 1


def test_a_namenode_with_room_takes_writes() -> None:
    with answering(namenode("Operational", 1)) as where:
        assert wait_for(60, f"hdfs:{where}").returncode == 0


@pytest.mark.parametrize(
    "answer",
    [namenode("safeMode", 1), namenode("Operational", 0), jmx()],
    ids=["safe mode", "no DataNode has reported", "no beans yet"],
)
def test_it_waits_for_a_namenode_that_cannot_store_a_block(answer: bytes) -> None:
    with answering(answer) as where:
        assert "still waiting for hdfs" in wait_for(0.2, f"hdfs:{where}").stderr


def test_only_a_namenode_that_says_so_is_in_safe_mode(closed_port: str) -> None:
    with answering(namenode("safeMode", 1)) as safe, answering(namenode("Operational", 1)) as operational:
        codes = [wait_for(0, f"safe:{where}").returncode for where in (safe, operational, closed_port)]
    assert codes == [0, 1, 1]


def test_one_active_namenode_of_two_accepts_writes(closed_port: str) -> None:
    standby = jmx({"FSState": "Operational", "CapacityRemaining": 1, "State": "standby"})
    active = jmx({"FSState": "Operational", "CapacityRemaining": 1, "State": "active"})
    with answering(standby) as first, answering(active) as second:
        assert wait_for(0.2, f"hdfs:{first},{closed_port}").returncode == 1
        assert wait_for(60, f"hdfs:{closed_port},{first},{second}").returncode == 0
        assert wait_for(60, f"namenode:{first}").returncode == 0


@pytest.mark.parametrize(
    ("state", "code"),
    [
        ({"LastWrittenTxId": 7, "CurrentLagTxns": 0}, 0),
        ({"LastWrittenTxId": 0, "CurrentLagTxns": 0}, 1),  # restarted, and not written to since
        ({"LastWrittenTxId": 7, "CurrentLagTxns": 2}, 1),
        ({}, 1),
    ],
)
def test_a_journalnode_has_every_edit_when_it_was_written_to_and_lags_by_none(
    state: dict[str, object], code: int
) -> None:
    with answering(jmx(state)) as where:
        assert wait_for(0.2, f"journal:{where}/primetime").returncode == code


def test_a_journal_is_due_to_be_merged_above_its_limit() -> None:
    with answering(jmx({"TransactionsSinceLastCheckpoint": 100})) as where:
        assert wait_for(0, f"unmerged:{where}/99").returncode == 0
        assert wait_for(0, f"unmerged:{where}/100").returncode == 1


def test_a_datanode_that_runs_for_its_namenode_serves() -> None:
    with answering(datanode("RUNNING")) as where:
        assert wait_for(60, f"datanode:{where}").returncode == 0


@pytest.mark.parametrize("answer", [datanode("CONNECTING"), datanode(), jmx()], ids=["connecting", "alone", "no beans"])
def test_a_datanode_without_its_namenode_does_not_serve(answer: bytes) -> None:
    with answering(answer) as where:
        assert "still waiting for datanode" in wait_for(0.2, f"datanode:{where}").stderr


def test_a_page_is_waited_for_until_it_is_there() -> None:
    with answering(b"HTTP/1.0 200 OK\r\n\r\n") as where:
        assert wait_for(60, f"http:{where}/login").returncode == 0
    with answering(b"HTTP/1.0 503 Starting\r\n\r\n") as where:
        assert f"still waiting for http:{where}/login" in wait_for(0.2, f"http:{where}/login").stderr
