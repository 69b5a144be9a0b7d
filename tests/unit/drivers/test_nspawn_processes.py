"""Signals to hosts' processes, and to a command that waits for a host."""

import errno
import os
import signal
import subprocess
import sys

import pytest

from primetime.core.paths import child_environment
from primetime.drivers.nspawn import cgroup
from tests.support.waiting import wait_until_blocked

# Waits without end for a host that accepts connections but never greets, with the handlers of the command line.
WAITS = """
import signal, socket, sys, types
from primetime.core.processes import interrupts
from primetime.drivers.nspawn import machine, ssh, state

server = socket.create_server(("127.0.0.1", 0))
class Redirected(socket.socket):
    def connect(self, address):
        print("waiting", flush=True)
        super().connect(server.getsockname())
socket.socket, machine.leader, ssh.FIRST_PROBE_S = Redirected, lambda folder: 1, 86_400
interrupts.install()
try:
    ssh.wait(state.Network("test-waits"), [types.SimpleNamespace(name="a", address="127.0.0.1")], 86_400)
except KeyboardInterrupt:
    sys.exit(130)
"""


def test_sigterm_ends_the_wait_for_ssh() -> None:
    command = [sys.executable, "-c", WAITS]
    with subprocess.Popen(command, env=child_environment(), stdout=subprocess.PIPE, text=True) as process:
        try:
            assert process.stdout and process.stdout.readline() == "waiting\n"
            wait_until_blocked(process.pid)
            process.terminate()
            assert process.wait(300) == 130
        finally:
            process.kill()


def failing_with(number: int, monkeypatch: pytest.MonkeyPatch) -> None:
    def pidfd_open(pid: int) -> int:
        raise OSError(number, os.strerror(number))

    monkeypatch.setattr(os, "pidfd_open", pidfd_open, raising=False)
    monkeypatch.setattr(signal, "pidfd_send_signal", None, raising=False)


@pytest.mark.parametrize("number", [errno.ESRCH, errno.EINVAL])
def test_a_process_that_has_ended_needs_no_signal_on_any_kernel(number: int, monkeypatch: pytest.MonkeyPatch) -> None:
    failing_with(number, monkeypatch)
    monkeypatch.setattr(cgroup, "belongs", lambda *_: pytest.fail("it was looked up"))
    cgroup.signal_member(1, "primetime/test-none", signal.SIGTERM)


def test_other_errors_are_not_taken_for_the_end_of_a_process(monkeypatch: pytest.MonkeyPatch) -> None:
    failing_with(errno.EMFILE, monkeypatch)
    with pytest.raises(OSError, match="Too many open files"):
        cgroup.signal_member(1, "primetime/test-none", signal.SIGTERM)


@pytest.mark.parametrize(("is_member", "ended_by"), [(True, signal.SIGKILL), (False, signal.SIGTERM)])
def test_a_python_without_pidfd_signals_only_members(is_member, ended_by, monkeypatch) -> None:
    monkeypatch.delattr(os, "pidfd_open", raising=False)
    monkeypatch.setattr(cgroup, "belongs", lambda *_: is_member)
    with subprocess.Popen(["sleep", "600"]) as process:
        cgroup.signal_member(process.pid, "primetime/test-none", signal.SIGKILL)
        process.terminate()
    assert process.returncode == -ended_by
