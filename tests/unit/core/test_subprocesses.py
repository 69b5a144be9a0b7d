"""Worker processes end together with the process that started them."""

import os
import signal
import subprocess
import sys
from pathlib import Path

from primetime.core.paths import REPO
from primetime.core.processes.subprocesses import dies_with_parent
from tests.support.waiting import wait_for

PARENT = """
import subprocess, time
from primetime.core.processes.subprocesses import dies_with_parent
print(subprocess.Popen(dies_with_parent(["sleep", "300"])).pid, flush=True)
time.sleep(300)
"""
CONVERGE = """
import time
from primetime.core.processes import converge_process
converge_process.MODULE = "json.tool"  # it waits for its input too
with converge_process.start_runner() as runner:
    print(runner.process.pid, flush=True)
    time.sleep(300)
"""


def command_of(pid: str) -> bytes:
    """Its words; none when it has ended."""
    try:
        return Path("/proc", pid, "cmdline").read_bytes()
    except OSError:
        return b""


def test_a_worker_dies_with_its_killed_parent() -> None:
    environment = {**os.environ, "PYTHONPATH": str(REPO)}
    with subprocess.Popen([sys.executable, "-c", PARENT], stdout=subprocess.PIPE, env=environment) as parent:
        assert parent.stdout is not None
        worker = parent.stdout.readline().decode().strip()
        wait_for(lambda: command_of(worker) == b"sleep\x00300\x00", "the worker runs")
        parent.send_signal(signal.SIGKILL)
    wait_for(lambda: not command_of(worker), "the worker ends with its parent")


def test_the_process_of_a_converge_dies_with_its_killed_command() -> None:
    environment = {**os.environ, "PYTHONPATH": str(REPO)}
    with subprocess.Popen([sys.executable, "-c", CONVERGE], stdout=subprocess.PIPE, env=environment) as command:
        assert command.stdout is not None
        runner = command.stdout.readline().decode().strip()
        with Path("/proc", runner, "fd/0").open("w"):  # a busy one does not notice the end of its input either
            command.send_signal(signal.SIGKILL)
            wait_for(lambda: not command_of(runner), "the process ends with its command")


def test_a_worker_returns_the_exit_code_of_its_command() -> None:
    assert subprocess.run(dies_with_parent(["sh", "-c", "exit 7"])).returncode == 7
