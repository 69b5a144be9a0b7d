"""On an imitation of macOS, local hosts are refused, and the parts that use Linux's own calls have a replacement."""

import json
import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.macos import Mac
from tests.support.servers.collector_server import SHOW, collector

CHILD = """
import signal, subprocess
from primetime.core.processes import subprocesses
signal.signal(signal.SIGTERM, lambda *_: subprocesses.interrupt())
subprocess.run(subprocesses.dies_with_parent(["sh", "-c", "echo started; exec sleep 86400"]))
"""
BURST = """
import sys
from primetime.shows.rehearsal import worker_pool
from primetime.shows.rehearsal.plan import Burst, Plan
from primetime.shows.stage import poller
poller.health(poller.Texts("en"))
plan = Plan(show=sys.argv[1], updates=200, seconds=0.2)
tally = worker_pool.send(Burst("01M7YFS0TCSDYY42QP", plan), [("127.0.0.1", int(sys.argv[2]))], lambda text: None)
"""


@pytest.fixture
def mac(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Mac:
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    return Mac(tmp_path)


def test_every_command_can_be_imported(mac: Mac) -> None:
    mac.python("-c", "from primetime.cli import COMMANDS\nfor name in COMMANDS: __import__(f'primetime.cli.{name}')")


@pytest.mark.parametrize(
    "line",
    ["demo", *(pytest.param(line, marks=pytest.mark.release) for line in ("demo reset", "up", "validate redis"))],
)
def test_local_hosts_are_refused_with_the_way_to_a_linux_machine(mac: Mac, line: str) -> None:
    error = json.loads(mac.primetime(*line.split(), "--json", code=1).stdout)["error"]
    assert "local hosts, which need Linux" in error["message"]
    assert "`vagrant up`" in error["hint"]


def test_doctor_passes_for_ec2_without_root(mac: Mac) -> None:
    checks = json.loads(mac.primetime("doctor", "-t", "production", "--json").stdout.splitlines()[-1])["checks"]
    assert {"programs", "disk", "clock"} == {check["check"] for check in checks}


@pytest.mark.release
def test_doctor_fails_for_local_hosts(mac: Mac) -> None:
    assert "local hosts need Linux" in mac.primetime("doctor", code=3).stdout


@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGTERM])
def test_a_child_process_ends_with_its_command(mac: Mac, number: signal.Signals) -> None:
    command, pipe = [sys.executable, "-c", CHILD], subprocess.PIPE
    with subprocess.Popen(command, env=mac.environment(), stdout=pipe, start_new_session=True) as process:
        try:
            assert process.stdout and process.stdout.readline() == b"started\n"
            process.send_signal(number)
            process.wait()
            assert process.stdout.read() == b""  # the child has closed it too
        except BaseException:
            os.killpg(process.pid, signal.SIGKILL)
            raise


def test_a_burst_is_sent_without_epoll(mac: Mac) -> None:
    with collector() as server:
        mac.python("-c", BURST, SHOW, str(server.settings.port))
        assert len(server.stored()) == 200
