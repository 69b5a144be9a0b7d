"""An inventory with hosts that are down: clients use the others, and no configuration changes."""

import json
import os
import socket
import subprocess
import time
from dataclasses import replace
from pathlib import Path
from unittest.mock import Mock

import pytest
import redis

from primetime.core import connections, ssh
from primetime.core.ssh.logins import SharedLogin
from primetime.inventory import availability, phones
from primetime.inventory.clients import answering, warehouse
from primetime.inventory.clients.hbase import gateway_of, hbase_of
from primetime.inventory.clients.redis import client_of, translate_redis_errors
from primetime.inventory.model import MISSING, SILENT, STOPPED, HostAccess, HostsDown, Inventory
from primetime.topology import load, parse


def inventory(name: str, **down: str) -> Inventory:
    topology, states = load(name), {host.replace("_", "-"): state for host, state in down.items()}
    located = {
        node.name: HostAccess(f"127.0.9.{number}", "", "", "")
        for number, node in enumerate(topology.nodes, 1)
        if states.get(node.name) != MISSING
    }
    return Inventory(topology, located, "127.0.9.0/24", ("127.0.0.1",), down=states)


@pytest.mark.parametrize("state", [STOPPED, MISSING, SILENT])
def test_one_host_of_a_redundant_set_is_enough(state: str) -> None:
    whole, degraded = inventory("ha"), inventory("ha", store_1=state, collector_1=state)
    assert degraded.endpoint("hbase_thrift", "thrift") == whole.every_endpoint("hbase_thrift", "thrift")[1]
    assert degraded.entrance() == whole.entrance()[1:]


def test_a_role_without_a_running_host_is_named_with_exit_code_3() -> None:
    with pytest.raises(HostsDown, match=r"demo: store-1 is stopped, so no hbase/thrift runs: run .* up") as raised:
        inventory("demo", store_1=STOPPED).endpoint("hbase_thrift", "thrift")
    assert raised.value.exit_code == 3


def test_a_stopped_host_stays_in_the_firewalls_and_one_without_an_address_is_an_error() -> None:
    assert inventory("ha", store_1=STOPPED).flows == inventory("ha").flows
    with pytest.raises(HostsDown, match="store-1 does not exist"):
        _ = inventory("ha", store_1=MISSING).flows


def test_a_redis_whose_host_is_down_fails_like_one_that_does_not_answer() -> None:
    client = client_of(inventory("demo", redis_1=MISSING))
    assert client
    with pytest.raises(redis.ConnectionError, match="redis-1 does not exist"):
        client.ping()
    with pytest.raises(HostsDown, match="redis-1 does not exist"), translate_redis_errors():
        client.ping()


def test_a_host_that_hangs_is_down_and_one_that_refuses_is_not(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(availability, "CONNECT_S", 1)
    with socket.create_server(("127.0.0.1", 0)) as hanging, socket.socket() as refusing:
        refusing.bind(("127.0.0.1", 0))
        ports = {"store-1": hanging.getsockname()[1], "store-2": refusing.getsockname()[1]}
        config = tmp_path / "ssh_config"
        config.write_text("".join(f"Host {name}\n HostName 127.0.0.1\n Port {port}\n" for name, port in ports.items()))
        hosts = replace(inventory("ha"), located=dict.fromkeys(ports, HostAccess("127.0.0.1", "", "", str(config))))
        assert availability.mark_silent_hosts(hosts, hosts.topology.in_group("hdfs_namenode")).down == {
            "store-1": SILENT
        }
        assert [node.name for node in answering.answering(hosts, "hdfs_namenode")] == ["store-2"]


def open_login(*, is_kept: bool) -> Mock:
    return Mock(SharedLogin, began_s=time.monotonic(), answered_s=0, client=list, is_kept=is_kept)


def test_a_host_that_is_cut_off_just_after_another_command_is_down(monkeypatch: pytest.MonkeyPatch) -> None:
    """That command's login is taken over without a probe. It hangs, until ssh ends it without a reason."""

    def run_ssh(command: list[str], timeout: float, **_: object) -> subprocess.CompletedProcess:
        if "-oControlPath=none" in command:
            return subprocess.CompletedProcess(command, 255, "", "ssh: connect to host: Connection timed out")
        if timeout < availability.LOGIN_S:
            raise subprocess.TimeoutExpired(command, timeout)
        return subprocess.CompletedProcess(command, 255, "", "")

    hosts = inventory("demo")
    hosts = replace(hosts, located={name: replace(at, ssh_config="config") for name, at in hosts.located.items()})
    monkeypatch.setattr(subprocess, "run", run_ssh)
    monkeypatch.setattr(ssh, "log_in", lambda *_: open_login(is_kept=True))
    assert availability.mark_silent_hosts(hosts, hosts.topology.in_group("hdfs_namenode")).down == {"store-1": SILENT}


@pytest.mark.parametrize(("factor", "load", "down"), [("1", 0, {"store-1": SILENT}), ("100", 0, {}), ("1", 1e4, {})])
def test_a_slow_login_is_an_answer_on_a_slow_or_busy_machine(
    factor: str, load: float, down: dict, monkeypatch: pytest.MonkeyPatch
) -> None:
    def login(command: list[str], timeout: float, **_: object) -> subprocess.CompletedProcess:
        if timeout < 2 * availability.LOGIN_S or f"ConnectTimeout={availability.CONNECT_S}" in command:
            raise subprocess.TimeoutExpired(command, timeout)
        return subprocess.CompletedProcess(command, 0, "", "")

    hosts = inventory("demo")
    monkeypatch.setattr(subprocess, "run", login)
    monkeypatch.setattr(ssh, "log_in", lambda *_: open_login(is_kept=False))
    monkeypatch.setattr(os, "getloadavg", lambda: (load, 0.0, 0.0))
    monkeypatch.setenv("PRIMETIME_TIME_FACTOR", factor)
    hosts = replace(hosts, located={name: replace(at, ssh_config="config") for name, at in hosts.located.items()})
    assert availability.mark_silent_hosts(hosts, hosts.topology.in_group("hdfs_namenode")).down == down


class Silence:
    """Replaces the probe: hosts in `silent` do not answer, and `asked` lists every probe."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.silent: set[str] = set()
        self.asked: list[str] = []
        monkeypatch.setattr(answering, "_answered", {})
        monkeypatch.setattr(availability, "_answers", self._answers)

    def _answers(self, config: str, node: str) -> bool:
        self.asked.append(node)
        return node not in self.silent

    def inventory(self, name: str, *silent: str) -> Inventory:
        self.silent, whole = set(silent), inventory(name)
        return replace(whole, located={host: replace(at, ssh_config="config") for host, at in whole.located.items()})


@pytest.mark.usefixtures("no_local_hosts")
def test_clients_leave_out_a_host_that_hangs_and_wait_for_it_once(monkeypatch: pytest.MonkeyPatch) -> None:
    silence = Silence(monkeypatch)
    hosts = silence.inventory("ha", "store-1", "collector-1")
    for _ in range(2):
        assert hbase_of(hosts).address == hosts.every_endpoint("hbase_thrift", "thrift")[1]
        assert phones.way_in(hosts)[0] == hosts.entrance()[1:]
    assert sorted(silence.asked) == ["collector-1", "collector-2", "store-1", "store-2", "third-1"]


def test_the_only_host_of_a_role_is_named_if_it_hangs_and_used_when_it_is_back(monkeypatch: pytest.MonkeyPatch) -> None:
    silence = Silence(monkeypatch)
    with pytest.raises(HostsDown, match="store-1 does not answer, so no hbase/thrift runs"):
        hbase_of(silence.inventory("demo", "store-1"))
    hosts = silence.inventory("demo")
    assert gateway_of(hosts) == hosts.endpoint("hbase_thrift", "thrift")


def test_a_warehouse_whose_host_hangs_before_the_login_is_down(monkeypatch):
    groups = {"warehouse": {"roles": ["warehouse"], "count": 1, "memory_mb": 512}}
    declared = {"name": "t", "provider": "nspawn", "image": "bookworm", "partial": True, "shows": ["quiz"]}
    topology = parse(json.dumps(declared | {"groups": groups}), "t.yml")
    access = replace(HostAccess("127.0.9.1", "", "", ""), ssh_config="config")
    hosts = Inventory(topology, {"warehouse-1": access}, "127.0.9.0/24", ())
    Silence(monkeypatch).silent = {"warehouse-1"}
    monkeypatch.setattr(connections, "socket_path", Mock(side_effect=ConnectionError("Connection timed out")))
    with pytest.raises(HostsDown, match="warehouse-1"), warehouse.warehouse_of(hosts):
        pass
