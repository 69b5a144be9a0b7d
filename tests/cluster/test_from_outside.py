"""Commands work from a control machine that reaches only ssh, as a laptop does on EC2."""

import json
import os
import signal
import socket
import subprocess
import sys
import tempfile
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from primetime.core import http_client
from primetime.core.paths import REPO
from primetime.core.ssh import login_folders
from primetime.inventory.live import live
from primetime.topology import load
from tests.support.hosts.outside import outside
from tests.support.waiting import wait_for


def list_logins(scratch):
    return {path.parent for path in scratch.glob(f"primetime-*/{login_folders.SOCKET}")}


@pytest.fixture
def scratch():
    """Shorter than pytest's folders, so that the sockets are created in it."""
    with tempfile.TemporaryDirectory() as folder:
        yield Path(folder)
        for login in list_logins(Path(folder)):
            login_folders.end(login)


@pytest.fixture
def laptop(demo, scratch):
    with outside(demo.topology, scratch) as laptop:
        yield laptop
    assert set(scratch.glob("primetime-*")) == list_logins(scratch)


def phone_ports(demo):
    return tuple(demo.endpoint(name)[1] for name in ("collector", "https"))


def last_json(output):
    return json.loads(output.splitlines()[-1])


@pytest.mark.parametrize("name", ["hbase_thrift thrift", "redis redis", "monitoring alertmanager"])
def test_this_machine_reaches_no_service_without_ssh(demo, name):
    with pytest.raises(TimeoutError):
        socket.create_connection(live(load(str(demo.topology))).endpoint(*name.split()), 1)


def test_every_check_passes(demo, scratch):
    """On local hosts, verify also probes the ports for phones from this machine."""
    with outside(demo.topology, scratch, phone_ports(demo)) as laptop:
        assert last_json(laptop.run("verify", "--json"))["failed"] == []


def test_a_converge_finds_the_tables_and_changes_nothing(laptop):
    assert last_json(laptop.run("converge", "--json"))["changes"] == []


def test_a_rehearsal_is_read_back_by_the_ledger_and_by_events(demo, scratch):
    with outside(demo.topology, scratch, phone_ports(demo)) as laptop:
        certificate = last_json(laptop.run("rehearse", "--updates", "2000", "--in", "1s", "--json"))
        assert (certificate["acked"], certificate["missing"]) == (2000, 0)
        laptop.run("ledger")
        show = load(str(demo.topology)).shows[0]
        inside = demo.run("events", show).stdout
        assert certificate["run"] in inside and laptop.run("events", show) == inside


@pytest.mark.parametrize("end", [signal.SIGINT, signal.SIGKILL])
def test_open_forwards_prometheus_until_it_is_ended(laptop, end):
    with laptop.start("open", "prometheus", "--json") as process:
        try:
            url = json.loads(process.stdout.readline())["url"]
            with http_client.urlopen(f"{url}-/ready", 30) as response:
                assert b"Prometheus" in response.read()
        finally:
            process.send_signal(end)
    assert process.returncode == (0 if end == signal.SIGINT else -end)

    def is_closed():
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", urlsplit(url).port)) != 0

    wait_for(is_closed, "the end of ssh")


# Opens a forwarded connection, prints the socket's path, and waits.
HOLD = """
import sys
from primetime.core import connections
from primetime.inventory.live import live
from primetime.topology import load
where = live(load(sys.argv[1])).endpoint("redis", "redis")
with connections.connect(where, 30):
    print(connections.socket_path(where), flush=True)
    sys.stdin.read()
"""


def test_a_socket_is_private_and_disappears_with_the_login_of_a_killed_command(demo, scratch):
    command = [sys.executable, "-c", HOLD, demo.topology]
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    environment = os.environ | {"TMPDIR": str(scratch)}
    with subprocess.Popen(command, cwd=REPO, env=environment, text=True, **pipes) as process:
        path = Path(process.stdout.readline().strip())
        login = path.parents[1]
        assert path.is_socket() and login.stat().st_mode & 0o077 == 0
        process.kill()
    subprocess.run(login_folders.control(login, "-O", "exit", "host"), check=True)  # as after ten idle minutes
    wait_for(lambda: not login.exists(), "the removal of the socket's folder")
