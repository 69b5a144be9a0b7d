"""Background processes of a local topology: the timer of `demo --expires`, and the live page of a demo.

Each holds a lock on a file in /run/primetime/<topology>/, or in the folder of a cluster of processes.
It ends when that file is deleted, as `down` does first.
"""

from __future__ import annotations

import contextlib
import json
import os
import signal
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from primetime.core.errors import PrimetimeError
from primetime.core.filesystem import file_lock
from primetime.core.paths import RUN, child_environment, home, process_folder
from primetime.core.waiting import wait_for

POLL_S = 0.05
START_TIMEOUT_S = 300.0  # Python's imports take 2 s of CPU, of which a slow machine may spare a few per cent
LOCK_TIMEOUT_S = 30.0


@dataclass(frozen=True)
class BackgroundProcess:
    """A background process of a topology. `kind` is the name of its file."""

    topology: str
    kind: str
    ends_s: float = 10.0  # time to end by itself before it is killed

    @property
    def file(self) -> Path:
        """Locked by the process; JSON with its `pid` and status."""
        folder = process_folder(self.topology)
        return (folder if folder.is_dir() else RUN / self.topology) / self.kind

    @property
    def log(self) -> Path:
        """The log with its standard error."""
        return home() / "logs" / f"{self.kind}-{self.topology}.log"

    def told(self) -> dict[str, Any] | None:
        """Its status, or None if it is not running or just starting."""
        if not file_lock.is_locked(self.file):
            return None
        try:
            status = json.loads(self.file.read_text())
        except (OSError, ValueError):
            return None
        return status if "attends" in status else None

    def begin(self, module: str, words: Sequence[str]) -> dict[str, Any]:
        """Start `python -m module words`, replacing a running one, and return its status.

        Raises PrimetimeError if it does not start.
        """
        self.end()
        self.log.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
        with self.log.open("w") as log:
            process = subprocess.Popen(
                [*_own_scope(), sys.executable, "-P", "-m", module, *words],
                cwd="/",
                env=child_environment(),
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                stderr=log,
                start_new_session=True,
            )
        wait_for(lambda: self.told() or process.poll() is not None, START_TIMEOUT_S, POLL_S)
        if status := self.told():
            return status
        process.kill()
        process.wait()
        raise PrimetimeError(f"{self.kind} of {self.topology} did not start: see {self.log}")

    def end(self) -> bool:
        """Stop it and wait until it has ended. Returns whether it was running."""
        try:
            fd = os.open(self.file, os.O_RDONLY)
        except FileNotFoundError:
            return False
        try:
            status = self.told()
            self.file.unlink(missing_ok=True)
            file_lock.remove_empty(self.file.parent)
            until = time.monotonic() + self.ends_s
            while file_lock.is_locked_by_other(fd):
                if status and time.monotonic() > until:
                    with contextlib.suppress(ProcessLookupError):  # it still holds the lock, so the pid is not reused
                        os.kill(status["pid"], signal.SIGKILL)
                time.sleep(POLL_S)
            return status is not None
        finally:
            os.close(fd)

    @contextlib.contextmanager
    def attending(self, command: str, **status: Any) -> Iterator[int]:
        """Act as the background process within the block. Yields the descriptor of its file, which has `status`."""
        # a process that tests the lock holds it for a moment
        with file_lock.locked(self.file, command, LOCK_TIMEOUT_S) as held:
            everything = {
                "pid": os.getpid(),
                "command": command,
                "since": time.time(),
                "attends": self.topology,
                **status,
            }
            os.truncate(held, 0)
            os.pwrite(held, json.dumps(everything).encode(), 0)
            yield held


def has_systemd() -> bool:
    """Whether this process can create units on this machine."""
    return os.geteuid() == 0 and Path("/run/systemd/system").is_dir()


def _own_scope() -> list[str]:
    """The words before a command that must outlive a logout, or the service of a CI agent."""
    return ["systemd-run", "--scope", "--quiet", "--collect", "--description=primetime"] if has_systemd() else []


def is_dismissed(held: int) -> bool:
    """Whether the process must end, because its file was deleted."""
    return not os.fstat(held).st_nlink
