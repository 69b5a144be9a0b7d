"""Observes whether a service has taken a reload that is only a signal, and so has no answer.

Its text is sent to the host, so it imports only the standard library of Python 3.10.
"""

from __future__ import annotations

import re
import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from primetime.health import units

IDLE_S = 20.0  # a master that does nothing for this long has kept its workers. It may wait for a name server first
# The lines with which programs keep their earlier configuration. nginx tries a bind() five times before it gives up.
REFUSAL = "|".join(
    (
        r"\[emerg] \d+#\d+: (?!bind\(\))",
        r"Error reloading config|Loading configuration file failed|failed to apply new config",  # Prometheus' programs
        r"LOG:  invalid value for parameter|; no changes were applied|\.conf was not reloaded",  # PostgreSQL
    )
)
_MASTER = re.compile(rb"nginx: master |(\S*/)?haproxy\0")
_SIGNAL = re.compile(r"-s reload|HUP\b|USR2\b")
_LOG_BYTES = 1 << 20


class Workers:
    """nginx and HAProxy start new workers when they take their files. Any other service counts as renewed."""

    def __init__(self, unit: str) -> None:
        [shown] = units.show([unit], ("MainPID", "ExecReload"))
        self._unit = unit
        self._master = shown["MainPID"]
        self._earlier = self._list() if _SIGNAL.search(shown["ExecReload"]) and _is_master(self._master) else set()
        self._last_work = time.monotonic()

    def are_renewed(self) -> bool:
        return not self._earlier or bool(self._list() - self._earlier)

    def may_be_renewed(self) -> bool:
        """Whether it is worth waiting for new workers."""
        if units.is_computing(self._master):
            self._last_work = time.monotonic()
        is_alive = Path("/proc", self._master).exists()
        return is_alive and not self.are_renewed() and time.monotonic() - self._last_work < IDLE_S

    def _list(self) -> set[str]:
        workers = set()
        for pid in units.list_processes(self._unit):
            with suppress(OSError):  # it has just ended
                state, parent = Path("/proc", pid, "stat").read_text().rpartition(") ")[2].split()[:2]
                is_helper = b"nginx: cache " in Path("/proc", pid, "cmdline").read_bytes()
                if parent == self._master and state != "Z" and not is_helper:
                    workers.add(pid)
        return workers


class ErrorLogs:
    """The files that services have as their standard error instead of the journal, such as nginx's error.log."""

    def __init__(self, names: Sequence[str]) -> None:
        self._sizes = {}
        for shown in units.show(names, ("MainPID",)):
            path = Path("/proc", shown["MainPID"], "fd/2")
            with suppress(OSError):
                if path.is_file():
                    self._sizes[path.resolve()] = path.stat().st_size

    def read_new_lines(self) -> list[str]:
        lines = []
        for path, size in self._sizes.items():
            with suppress(OSError), path.open("rb") as file:
                file.seek(size)
                lines += file.read(_LOG_BYTES).decode(errors="replace").splitlines()
        return lines


def _is_master(pid: str) -> bool:
    with suppress(OSError):
        return bool(pid and _MASTER.match(Path("/proc", pid, "cmdline").read_bytes()))
    return False
