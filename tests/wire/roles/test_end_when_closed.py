"""A daemon that has given up is ended, so that systemd starts it again."""

import subprocess
import sys

import pytest

from bench.ports import free_port
from primetime.core.paths import REPO
from roles.hbase.settings import Hbase
from tests.support.waiting import TIMEOUT_S, stretch

# Listens after the first line of its input, closes the port after the second, and then hangs.
DAEMON = """import socket, sys
input()
server = socket.create_server(("127.0.0.1", int(sys.argv[1])))
input()
server.close()
input()"""
TWO_ROUNDS_S = 4.5


def assert_runs_on(daemon):
    with pytest.raises(subprocess.TimeoutExpired):
        daemon.wait(TWO_ROUNDS_S)


def test_a_daemon_is_killed_only_after_it_has_opened_and_closed_its_port():
    port = str(free_port())
    with subprocess.Popen([sys.executable, "-c", DAEMON, port], stdin=subprocess.PIPE, bufsize=0) as daemon:
        subprocess.run(
            [REPO / "primetime/agents/standalone/java/end-when-closed", str(daemon.pid), port, "0"], check=True
        )
        assert_runs_on(daemon)
        daemon.stdin.write(b"\n")
        assert_runs_on(daemon)
        daemon.stdin.write(b"\n")
        assert daemon.wait(stretch(TIMEOUT_S)) == -9


@pytest.mark.parametrize(("declared_ms", "zookeepers", "used_ms"), [(0, 1, 90_000), (0, 3, 10_000), (5000, 1, 5000)])
def test_only_a_redundant_store_gives_up_on_a_silent_host_soon(declared_ms, zookeepers, used_ms):
    assert Hbase(session_timeout_ms=declared_ms).with_session(zookeepers).session_timeout_ms == used_ms
