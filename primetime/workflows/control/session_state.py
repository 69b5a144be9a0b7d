"""State of the live page that survives a crash: its token, unrepaired faults, and results of checks.

It is in `<PRIMETIME_HOME>/stage/<topology>.json`, readable by its owner only, and deleted when the live page stops
normally. A drill keeps its faults in the same way, in `drill/`.
"""

from __future__ import annotations

import contextlib
import json
import secrets
import threading
import time
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any, NamedTuple

from primetime.core import files
from primetime.core.errors import PrimetimeError
from primetime.core.filesystem import file_lock
from primetime.core.paths import home
from primetime.providers.local.background import BackgroundProcess

CheckResults = tuple[dict[str, tuple[str, ...]], int]  # node → its failed checks; time of the checks
PendingRepair = tuple[str, str]  # repair ("start", "plug", "empty", "remove") and node
STAGE, DRILL = "stage", "drill"  # the commands that have such a state


class Reset(NamedTuple):
    """The end of a `demo reset`. `is_proved` means that the stores have the seeded events, and no others."""

    at_ms: int
    is_proved: bool


def announce_reset(topology: str, *, is_proved: bool) -> None:
    """Tell the topology's live page, if it has one, that a reset has ended."""
    if _file(topology).exists():
        reset = Reset(time.time_ns() // 1_000_000, is_proved)
        files.write_text(_file(topology).with_suffix(".reset"), json.dumps(reset), mode=0o600)


@contextlib.contextmanager
def session_lock(topology: str, verb: str = STAGE) -> Iterator[None]:
    """Allow one live page per topology, since a second one would repair the faults of the first."""
    with file_lock.locked(_lock(topology, verb), f"{verb} -t {topology}"):
        yield
    with contextlib.suppress(OSError):  # not empty
        _lock(topology, verb).parent.rmdir()


def holder(topology: str) -> str | None:
    """The process that serves a topology's live page, or None."""
    return file_lock.holder(_lock(topology))


def running_url(topology: str) -> str:
    """The URL of the live page in the background, with its token; empty if none runs for this PRIMETIME_HOME."""
    status = BackgroundProcess(topology, "stage").told()
    return f"{status['url']}#{StateFile.token_of(topology)}" if status and _file(topology).exists() else ""


def discard(topology: str) -> None:
    """Delete the state of a killed live page or drill, unless another one is running."""
    for verb in (STAGE, DRILL):
        if _file(topology, verb).exists() or _lock(topology, verb).exists():
            with contextlib.suppress(PrimetimeError), session_lock(topology, verb):
                StateFile(topology, verb).forget()


class StateFile:
    """The state file of a live page."""

    def __init__(self, topology: str, verb: str = STAGE) -> None:
        self._path = _file(topology, verb)
        self._lock = threading.Lock()
        stored = self._read()
        self.token: str = stored.get("token") or secrets.token_urlsafe(18)
        self.broken: list[PendingRepair] = [(str(mend), str(node)) for mend, node in stored.get("broken", [])]
        proved, at_ms = stored.get("proved", ({}, 0))
        self.proved: CheckResults = {node: tuple(broken) for node, broken in proved.items()}, int(at_ms)
        self._write()

    @staticmethod
    def token_of(topology: str) -> str:
        """The token of the running live page."""
        return str(json.loads(_file(topology).read_text())["token"])

    @staticmethod
    def proved_of(topology: str) -> CheckResults:
        """Results of checks from a running or killed live page."""
        path = _file(topology)
        return StateFile(topology).proved if path.exists() else ({}, 0)

    def add(self, broken: PendingRepair) -> None:
        """Record a fault, before it is caused."""
        with self._lock:
            self.broken.append(broken)
            self._write()

    def remove(self, broken: PendingRepair) -> None:
        """Remove a fault, after it was repaired."""
        with self._lock:
            if broken in self.broken:
                self.broken.remove(broken)
                self._write()

    def prove(self, proved: Mapping[str, tuple[str, ...]], at_ms: int) -> None:
        """Replace the results of checks: node → failed checks."""
        with self._lock:
            self.proved = dict(proved), at_ms
            self._write()

    def last_reset(self) -> Reset | None:
        try:
            return Reset(*json.loads(self._path.with_suffix(".reset").read_text()))
        except (OSError, ValueError):
            return None

    def forget(self) -> None:
        """Delete the file, when the live page stops without unrepaired faults."""
        with self._lock:
            self._path.unlink(missing_ok=True)
            self._path.with_suffix(".reset").unlink(missing_ok=True)
            with contextlib.suppress(OSError):  # not empty
                self._path.parent.rmdir()

    def _read(self) -> dict[str, Any]:
        try:
            stored = json.loads(self._path.read_text())
        except (OSError, ValueError):
            return {}
        return stored if isinstance(stored, dict) else {}

    def _write(self) -> None:
        self._path.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
        state = {"token": self.token, "broken": self.broken, "proved": self.proved}
        files.write_text(self._path, json.dumps(state), mode=0o600)


def _file(topology: str, verb: str = STAGE) -> Path:
    return home() / verb / f"{topology}.json"


def _lock(topology: str, verb: str = STAGE) -> Path:
    return home() / verb / f"{topology}.lock"
