"""Child processes that end with this process, even after kill -9."""

from __future__ import annotations

import contextlib
import os
import shutil
import signal
import subprocess
from collections.abc import Sequence
from functools import cache
from pathlib import Path

from primetime.core import waiting
from primetime.core.paths import program_beside

# The kernel sends the signal when the starting *thread* ends, so callers must wait for the command in the same thread.
# The test of $PPID covers a parent that died before setpriv ran.
_DIES_WITH_PARENT = ("setpriv", "--pdeathsig", "KILL", "sh", "-c", '[ "$PPID" = "$0" ] && exec "$@"')
_TASKS = Path("/proc/self/task")


def dies_with_parent(command: Sequence[str]) -> list[str]:
    """Wrap a command so that it is killed when this process dies."""
    return [*_wrapper(), str(os.getpid()), *command]


@cache
def _wrapper() -> tuple[str, ...]:
    if shutil.which("setpriv"):
        return _DIES_WITH_PARENT
    return "sh", "-c", program_beside(__file__, "watch_parent.sh")  # for macOS


def interrupt() -> None:
    """Send SIGINT to all child processes, like Ctrl-C on a terminal, and end the waits of other threads."""
    waiting.interrupt_threads()
    for pid in list_children():
        with contextlib.suppress(OSError):  # it has ended
            os.kill(pid, signal.SIGINT)


def list_children() -> list[int]:
    try:
        tasks = list(_TASKS.iterdir())
    except FileNotFoundError:  # macOS
        listed = subprocess.run(["ps", "-A", "-o", "pid=", "-o", "ppid="], capture_output=True, text=True).stdout
        return [int(pid) for pid, parent in map(str.split, listed.splitlines()) if int(parent) == os.getpid()]
    children: list[int] = []
    for task in tasks:
        with contextlib.suppress(OSError):  # the thread has ended
            children += map(int, (task / "children").read_text().split())
    return children


def is_running(pid: int) -> bool:
    """Whether a process of any user has this id."""
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return False
    except PermissionError:
        return True
    return True
