"""The provider `processes` with one real Redis: its life cycle, its neighbours and its refusals."""

import os
import shutil
import signal
import socket
import subprocess

import pytest

from primetime.core import files
from primetime.core.terminal.console import Console
from primetime.drivers.processes.node import SESSION, ProcessNode
from primetime.inventory.clients.redis import client_of
from primetime.inventory.live import live
from primetime.topology import load
from primetime.workflows.credentials.secrets import set_secret
from tests.support.servers.process_cluster import NAME, process_cluster
from tests.support.waiting import wait_for

ONLY_REDIS = {
    "provider": "processes",
    "partial": True,
    "groups": {"redis": {"roles": ["redis"], "count": 1, "memory_mb": 128}},
    **dict.fromkeys(("settings", "seeded", "suggestions", "polls")),
}


@pytest.fixture
def cluster(tmp_path):
    with process_cluster(tmp_path / "first", **ONLY_REDIS) as cluster:
        cluster.run("up")
        yield cluster


def serving_endpoint(cluster):
    address, port = cluster.json("status")["endpoints"]["redis"].split(":")
    with socket.create_connection((address, int(port)), 60) as connection:
        connection.sendall(b"PING\r\n")
        assert connection.recv(100).startswith(b"-NOAUTH")
    return address, int(port)


@pytest.mark.release
def test_up_restarts_a_node_only_for_a_new_configuration(cluster):
    pid = cluster.node("redis-1").pid_of("redis")
    assert (cluster.json("plan")["steps"], cluster.json("up")["changed"]) == ([], 0)
    assert cluster.node("redis-1").pid_of("redis") == pid
    cluster.declare(settings={"redis_port": 16379})
    assert (len(cluster.json("plan")["steps"]), cluster.json("up")["changed"]) == (1, 1)
    assert serving_endpoint(cluster)[1] == 16379
    assert cluster.run("history").stdout.count(" up") == 3


@pytest.mark.release
def test_down_can_keep_the_data_and_plan_names_a_setting_that_was_edited_meanwhile(cluster):
    assert cluster.json("down", "--keep-data")["stopped"] == ["redis-1"]
    assert not cluster.node("redis-1").pids() and cluster.node("redis-1").folder.exists()
    cluster.declare(settings={"redis_maxmemory_mb": 48})
    assert "setting redis_maxmemory_mb: " in cluster.run("plan").stdout
    assert cluster.json("up")["changed"] == 1 and serving_endpoint(cluster)
    assert "no changes" in cluster.run("plan").stdout.splitlines()


@pytest.mark.release
def test_up_gives_a_service_its_new_secret(cluster, monkeypatch):
    def is_accepted(password):
        with socket.create_connection(serving_endpoint(cluster), 60) as connection:
            connection.sendall(f"AUTH controller {password}\r\n".encode())
            return connection.recv(100).startswith(b"+OK")

    monkeypatch.setenv("PRIMETIME_HOME", str(cluster.home))
    password = "0123456789abcdef" * 2
    set_secret(load(str(cluster.file)), "redis_controller", password, Console())
    assert not is_accepted(password)
    cluster.run("up")
    assert is_accepted(password)


@pytest.mark.release
def test_two_users_run_the_same_topology_at_once(cluster, tmp_path):
    with process_cluster(tmp_path / "second", **ONLY_REDIS) as other:
        other.run("up")
        assert serving_endpoint(other) != serving_endpoint(cluster)
    serving_endpoint(cluster)


@pytest.mark.release
def test_a_port_of_another_program_is_replaced(cluster):
    taken = serving_endpoint(cluster)
    cluster.node("redis-1").kill()
    with socket.create_server(taken):
        cluster.run("up")
        assert serving_endpoint(cluster) != taken


@pytest.mark.release
def test_a_dead_service_restarts_and_down_finds_one_without_its_supervisor(cluster):
    node = cluster.node("redis-1")
    os.kill(first := node.pid_of("redis"), signal.SIGKILL)
    wait_for(lambda: node.pid_of("redis") not in (None, first))
    assert "status -9" in cluster.run("logs", "--severity", "warning", "--unit", "redis").stdout
    os.kill(os.getsid(node.pid_of("redis")), signal.SIGKILL)
    wait_for(lambda: len(cluster.pids()) == 1)


@pytest.mark.release
def test_status_names_a_suspended_process(cluster):
    os.kill(pid := cluster.node("redis-1").pid_of("redis"), signal.SIGSTOP)
    try:
        assert cluster.json("status")["services"] == {"redis-1": f"redis is hung (process {pid} is suspended)"}
    finally:
        os.kill(pid, signal.SIGCONT)


@pytest.mark.release
def test_a_service_that_cannot_start_is_reported_and_stopped(cluster):
    cluster.node("redis-1").kill()
    next(cluster.node("redis-1").folder.glob("appendonlydir/*.manifest")).write_text("damaged\n")
    assert "manifest" in cluster.run("up", code=1).stderr
    assert cluster.pids() == []


@pytest.mark.release
def test_down_refuses_a_broken_file_and_takes_the_name_once_the_file_is_gone(cluster):
    text = cluster.file.read_text()
    cluster.declare(image="none")
    for words in (("down",), ("down", "-t", NAME)):
        assert "image" in cluster.run(*words, code=2).stderr
    assert cluster.pids()
    cluster.file.unlink()
    cluster.run("down", "-t", NAME)
    assert cluster.pids() == []
    cluster.file.write_text(text)


@pytest.mark.release
def test_the_processes_end_when_their_folder_is_deleted(cluster):
    while cluster.home.exists():  # the services add files meanwhile
        shutil.rmtree(cluster.home, ignore_errors=True)
    wait_for(lambda: not cluster.pids())


@pytest.mark.release
def test_a_process_that_has_reused_a_recorded_id_is_left_alone(tmp_path):
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE, start_new_session=True) as stranger:
        files.write_json(tmp_path / SESSION, {"id": stranger.pid})
        ProcessNode(tmp_path).kill()
    assert stranger.returncode == 0


def test_commands_that_need_hosts_say_how_to_get_them(cluster, tmp_path):
    trace = tmp_path / "ran"
    for line in ("converge", "verify", f"ssh redis-1 -- touch {trace}", f"exec -- touch {trace}", "patch --yes"):
        assert "--privileged" in cluster.run(*line.split(), code=2).stderr
    assert not trace.exists()
    assert "give up the data" in cluster.run("exec", "--", "true", code=2).stderr


@pytest.mark.release
def test_extra_lines_reach_redis(cluster):
    cluster.declare(settings={"redis_extra_lines": ["timeout 300", "pidfile extra.pid"]})
    cluster.run("up")
    assert (cluster.node("redis-1").folder / "extra.pid").exists()


@pytest.mark.release
def test_a_memory_limit_below_the_data_is_announced(cluster, monkeypatch):
    monkeypatch.setenv("PRIMETIME_HOME", str(cluster.home))
    with client_of(live(load(str(cluster.file)))) as client:
        client.set("large", "x" * (4 << 20))
    cluster.declare(settings={"redis_maxmemory_mb": 32})
    assert "falls" not in cluster.run("plan").stderr
    cluster.declare(settings={"redis_maxmemory_mb": 2})
    warning = "redis_maxmemory_mb falls from 48 to 2 MiB, but"
    assert warning in cluster.run("plan").stderr
    assert "or add --accept lower-limit" in cluster.run("up", "--yes", code=2).stderr
    assert warning in cluster.run("up", "--accept", "lower-limit").stderr
    assert "falls" not in cluster.run("up").stderr


@pytest.mark.release
def test_hints_name_only_commands_that_processes_take(cluster):
    assert "--provider nspawn" in (refusal := cluster.run("show", "audience", "quiz", code=2).stderr)
    assert "converge" not in refusal + cluster.run("scale", "redis", "2", code=2).stderr
    topology = load(str(cluster.file))
    assert topology.command("converge") == topology.command("up")
