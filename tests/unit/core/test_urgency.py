"""An urgent command waits once for a host whose login never ends, on each way to it."""

import os
import socket
import threading

import pytest

from primetime.cli import _parser, status, status_report
from primetime.core import ssh
from primetime.core.files import write_text
from primetime.core.hosts import urgency
from primetime.core.ssh import logins as ssh_logins
from primetime.core.ssh.forward import SocketForward
from primetime.core.terminal.console import Console
from primetime.drivers.ssh import site, surveys
from primetime.drivers.ssh.login import Login, Server
from primetime.drivers.ssh.site import UNREACHABLE, Site
from primetime.health import answers
from primetime.inventory import availability, service_health
from primetime.inventory.model import HostAccess, Inventory
from primetime.providers.base import Status
from primetime.topology import load
from tests.support.waiting import wait_for


@pytest.fixture
def logins(tmp_path, monkeypatch):
    """A file with a line for each login."""
    write_text(tmp_path / "ssh", f"#!/bin/sh\necho >>{tmp_path}/logins; exec sleep 600\n", mode=0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    monkeypatch.setattr(urgency, "LOGIN_S", 0.6)
    monkeypatch.setattr(site, "config_for", lambda *_: "config")
    monkeypatch.setattr(surveys, "_surveys", {})
    monkeypatch.setattr(ssh_logins, "_logins", {})
    yield tmp_path / "logins"
    wait_for(end_surveys, "the end of the surveys")  # a late one would leave its hung login to the next test


def end_surveys():
    have_ended = all(each.has_answered.done() for each in surveys._surveys.values())
    for login in list(ssh_logins._logins.values()):
        login.close(has_timed_out=True)
    return have_ended


def state_of_store():
    return Site("show", Login(), ()).survey([Server("store-1", "127.0.0.1")])[0].state


def survey():
    assert state_of_store() == UNREACHABLE


def forward_port():
    with pytest.raises(ConnectionError, match="timed out"):
        SocketForward("config", "store-1", ("127.0.0.1", 9)).ensure()


@pytest.mark.parametrize("first", [survey, forward_port])
def test_a_silent_host_gets_one_login(logins, first):
    with urgency.urgent():
        for attempt in (first, survey, forward_port):
            attempt()
        with pytest.raises(ssh.TimedOut):
            ssh.run("config", "store-1", "true")
        assert logins.read_text() == "\n"
        assert urgency.relax() and not urgency.is_skipped("config", "store-1")


@pytest.mark.parametrize("has_survey", [False, True], ids=["local hosts", "servers"])
@pytest.mark.parametrize(("end", "code"), [("true", 0), ("echo timed out >&2; exit 255", 3)], ids=["slow", "hung"])
@pytest.mark.usefixtures("no_local_hosts")
def test_status_answers_before_a_late_login_ends_but_exits_by_it(logins, monkeypatch, has_survey, end, code):
    printed, config = logins.with_name("printed"), str(logins.with_name("config"))
    write_text(logins.with_name("ssh"), f"#!/bin/sh\nuntil [ -e {printed} ]; do sleep 0.1; done; {end}\n", mode=0o755)
    monkeypatch.setattr(urgency, "LOGIN_S", 0)

    def look(topology, _):
        if has_survey:
            is_up = state_of_store() != UNREACHABLE
        else:
            inventory = Inventory(topology, {"store-1": HostAccess("127.0.0.9", "", "", config)}, "", ())
            is_up = not availability.mark_silent_hosts(inventory, topology.in_group("hbase_master")).down
        assert is_up == printed.exists()
        printed.touch()
        return Status(inventory=None, is_complete=is_up, lines=[], details={})

    monkeypatch.setattr(status_report, "status", look)
    words = ["status", "-t", "demo"]
    assert status.run(_parser(words).parse_args(words), Console()) == code


def test_a_port_that_is_open_but_never_answers_differs_from_a_closed_one():
    with socket.create_server(("127.0.0.1", 0)) as server:
        address = server.getsockname()
        assert answers.exchange(*address, "PING", 0.05) is None
    assert answers.exchange(*address, "PING", 60) == ""


@pytest.mark.parametrize("meanwhile", [None, urgency.relax], ids=["alone", "after another thread has noticed it"])
def test_a_slow_network_gets_the_usual_limits(monkeypatch, meanwhile):
    def answers(*_):
        has_time = not urgency.is_urgent()
        all_logins.wait()
        return has_time

    topology = load("demo")
    all_logins = threading.Barrier(len(topology.nodes), meanwhile, timeout=60)
    inventory = Inventory(topology, {n.name: HostAccess("127.0.0.9", "", "", "config") for n in topology.nodes}, "", ())
    monkeypatch.setattr(availability, "_answers", answers)
    with urgency.urgent():
        assert availability.mark_silent_hosts(inventory, topology.nodes).down == {}


def test_no_load_stretches_the_waits_of_status_to_15_s(monkeypatch):
    monkeypatch.setenv("PRIMETIME_TIME_FACTOR", "1")
    monkeypatch.setattr(os, "getloadavg", lambda: (1e4, 0.0, 0.0))
    with urgency.urgent():
        assert ssh.login_limit(availability.LOGIN_S) + ssh.login_limit(service_health.RESPONSE_S) < 12


def test_the_probe_runs_on_a_host_with_only_the_standard_library(tmp_path, monkeypatch):
    for name, script in {
        "ssh": 'for line; do :; done; exec sh -c "$line"',
        "systemctl": "echo ActiveState=failed",
        "ss": "",
    }.items():
        write_text(tmp_path / name, f"#!/bin/sh\n{script}\n", mode=0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    with socket.create_server(("127.0.0.1", 0)) as server:
        requests = {"port": (*server.getsockname(), "\0\xd2", 0.05)}
        seen = service_health._look(ssh.Host("config", "store-1"), ["primetime-absent"], requests)
    assert [unit[:3] for unit in seen.pop("units")] == [["primetime-absent", "down", "failed"]]
    assert seen == {"sockets": "", "answers": {"port": None}}
