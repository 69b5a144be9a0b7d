"""A node: a folder, and a session of processes that work in it under one supervisor."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass
from pathlib import Path

from primetime.core import files
from primetime.core.errors import PrimetimeError
from primetime.core.filesystem import file_lock
from primetime.core.paths import child_environment
from primetime.core.processes.tool_environment import tool_environment
from primetime.core.waiting import scale_by_load, stretch, wait_until

# Files in a node's folder
SERVICES, SESSION, LOCK = "services.json", "session.json", "supervisor.lock"
JOURNAL, OLD_JOURNAL = "journal", "journal.1"  # in the format of `journalctl -o json`
SPOOL, SHIPPER_CONFIG, SHIPPER_RUN = "spool", "shipper.toml", "shipper"
TIMEOUT_S = 30.0


@dataclass(frozen=True)
class Service:
    """A program that is kept running. `runtime_folder` is emptied before each start."""

    name: str
    command: Sequence[str]
    runtime_folder: str = ""


@dataclass(frozen=True)
class ProcessNode:
    """Controls a node from any process of its user."""

    folder: Path

    @property
    def name(self) -> str:
        return self.folder.name

    @property
    def is_running(self) -> bool:
        return file_lock.is_locked(self.folder / LOCK)

    @property
    def is_paused(self) -> bool:
        return self.is_running and _stat(f"{self._session()}")[:1] == ["T"]

    def declare(self, services: Sequence[Service]) -> None:
        """Set the services of the next start."""
        files.write_json(self.folder / SERVICES, {service.name: asdict(service) for service in services})

    def services(self) -> list[Service]:
        return [Service(**fields) for fields in (files.read_json(self.folder / SERVICES) or {}).values()]

    def pids(self) -> list[int]:
        """Return the node's processes. The test of the folder excludes a session that has only reused the id."""
        session, folder, members = str(self._session()), self.folder.resolve(), []
        for process in Path("/proc").glob("[0-9]*"):
            with suppress(OSError):
                if _stat(process.name)[3:4] == [session] and (process / "cwd").readlink().is_relative_to(folder):
                    members.append(int(process.name))
        return members

    def pid_of(self, service: str) -> int | None:
        """Return the main process of a service, or None if it does not run."""
        pid = self._last_start(service).get("pid")
        return pid if pid in self.pids() else None

    def find_suspended(self, service: str) -> list[int]:
        """Return the service's main process and its children, as far as a signal has suspended them."""
        main, stats = str(self._last_start(service).get("pid")), {pid: _stat(str(pid)) for pid in self.pids()}
        return [pid for pid, stat in stats.items() if stat[:1] == ["T"] and main in (str(pid), stat[1])]

    def starts_of(self, service: str) -> int:
        """Return how often the supervisor has started a service."""
        return self._last_start(service).get("starts", 0)

    def start(self) -> None:
        """Start the supervisor, unless it runs. Raises PrimetimeError."""
        if self.is_running:
            return
        self.kill()  # services that have outlived their supervisor
        self.run_module("primetime.drivers.processes.supervisor", within_s=scale_by_load(TIMEOUT_S))

    def kill(self) -> None:
        """Kill all processes, and wait until their ports and files are free. Raises PrimetimeError."""
        killed: set[int] = set()

        def have_ended() -> bool:
            killed.update(members := self.send(signal.SIGKILL))
            return not (members or any(map(_has_threads, killed)) or self.is_running)

        wait_until(have_ended, TIMEOUT_S, lambda: f"cannot end the processes in {self.folder}")

    def send(self, number: signal.Signals) -> list[int]:
        """Send a signal to all processes, and return their ids."""
        members = self.pids()
        for pid in members:
            with suppress(ProcessLookupError):
                os.kill(pid, number)
        return members

    def restart(self, service: str) -> None:
        """End a service, and wait until the supervisor has started it again. Raises PrimetimeError."""
        if old := self.pid_of(service):
            os.kill(old, signal.SIGTERM)
        problem = f"{self.name}: {service} did not restart"
        wait_until(lambda: self.pid_of(service) not in (None, old), TIMEOUT_S, lambda: problem)

    def run_module(self, module: str, *words: str, within_s: float, stdin: str = "") -> str:
        """Run a module of primetime in the node's folder, and return its output. Raises PrimetimeError."""
        command = [sys.executable, "-P", "-m", module, *words]
        try:
            result = subprocess.run(
                command,
                cwd=self.folder,
                env=tool_environment(child_environment()),
                input=stdin,
                capture_output=True,
                text=True,
                timeout=stretch(within_s),
            )
        except subprocess.TimeoutExpired:
            raise PrimetimeError(f"{self.name}: {module} took longer than {within_s:.0f} s") from None
        if result.returncode:
            raise PrimetimeError(f"{self.name}: {module} failed: {result.stderr.strip()[-300:]}")
        return result.stdout

    def shipper_status(self) -> str:
        """Return the shipper's status file. Raises PrimetimeError if no shipper keeps it up to date."""
        with suppress(FileNotFoundError):
            if self.is_running and not self.is_paused:
                return (self.folder / SHIPPER_RUN / "status.json").read_text()
        raise PrimetimeError(f"{self.name}: no shipper runs")

    def _session(self) -> int:
        return int((files.read_json(self.folder / SESSION) or {}).get("id", -1))

    def _last_start(self, service: str) -> dict[str, int]:
        return dict((files.read_json(self.folder / SESSION) or {}).get("services", {}).get(service, {}))


def _stat(process: str) -> list[str]:
    """Return the state, parent, group, session and further fields of a process; nothing if it has ended."""
    try:
        return Path(f"/proc/{process}/stat").read_text(errors="replace").rpartition(")")[2].split()
    except OSError:
        return []


def _has_threads(pid: int) -> bool:
    """The first thread may have ended while another one still holds the files."""
    try:
        tasks = [task.name for task in Path(f"/proc/{pid}/task").iterdir()]
    except OSError:
        return False
    return any(_stat(f"{pid}/task/{task}")[:1] not in ([], ["Z"], ["X"]) for task in tasks)
