"""A benchmark ends all that it starts, however it ends itself."""

import os
import signal
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

import pytest

from primetime.core.paths import REPO, child_environment
from primetime.core.processes.subprocesses import is_running
from tests.support.waiting import stretch, wait_for, wait_until_blocked

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="only Linux adopts orphans")

# The real command line. Its benchmark starts a daemon whose parent has gone, like the worker of a killed nginx.
COMMAND = """
import os, runpy, subprocess, sys
from pathlib import Path
from primetime.cli import main

def benchmark(*_, **__):
    daemon = subprocess.check_output(["setsid", "sh", "-c", "sleep 600 >/dev/null 2>&1 & echo $!"], text=True)
    try:
        print(os.getppid(), os.getpid(), daemon.strip(), flush=True)
        sys.exit(int(sys.stdin.readline()))
    finally:
        Path(sys.argv[1]).touch()

runpy.run_module = benchmark
main()
"""


def answer(process, code):
    print(code, file=process.stdin, flush=True)


@pytest.mark.parametrize(
    ("end", "code", "cleans_up"),
    [
        pytest.param(lambda front, *_: answer(front, 0), 0, True, id="success"),
        pytest.param(lambda front, *_: answer(front, 3), 3, True, id="failure"),
        pytest.param(lambda front, *_: os.killpg(front.pid, signal.SIGINT), 130, True, id="Ctrl-C"),
        pytest.param(lambda front, *_: front.terminate(), 130, True, id="kill"),
        pytest.param(lambda front, *_: front.kill(), -9, True, id="kill -9"),
        pytest.param(lambda front, *_: os.killpg(front.pid, signal.SIGKILL), -9, True, id="kill -9 of its group"),
        pytest.param(lambda _, keeper, __: os.kill(keeper, signal.SIGKILL), 137, False, id="kill -9 of the keeper"),
        pytest.param(lambda _, __, worker: os.kill(worker, signal.SIGKILL), 137, False, id="kill -9 of the worker"),
    ],
)
def test_nothing_outlives_a_benchmark(tmp_path: Path, end, code, cleans_up):
    command = [sys.executable, "-c", COMMAND, "bench", "accept", str(tmp_path / "cleaned")]
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    with subprocess.Popen(command, cwd=REPO, env=child_environment(), start_new_session=True, **pipes) as front:
        keeper, worker, daemon = map(int, front.stdout.readline().split())
        try:
            wait_until_blocked(front.pid)
            wait_until_blocked(worker)
            end(front, keeper, worker)
            assert front.wait(stretch(60)) == code
            wait_for(lambda: not (is_running(worker) or is_running(daemon)), "all have ended")
        except BaseException:
            with suppress(ProcessLookupError):
                os.kill(daemon, signal.SIGKILL)
            raise
    assert (tmp_path / "cleaned").exists() == cleans_up
