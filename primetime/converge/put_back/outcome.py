"""Observes whether a service has started or reloaded, and reads the cause of a failure from its journal.

Its text is sent to the host, so it imports only the standard library of Python 3.10.
"""

from __future__ import annotations

import json
import re
import subprocess
import time
from collections.abc import Sequence

from primetime.converge.put_back import signalled
from primetime.health import units

POLL_S = 0.2
RELOAD_S = 300.0  # Prometheus first tries for a minute to empty the queue of each remote_write
UNANSWERED_POLLS = 5
CAUSE_LINES = 5
_PROPERTIES = ("InvocationID", "NRestarts", "ExecStart", "ProtectSystem", "ReadWritePaths", "StateDirectory")
_NO_CAUSE = re.compile(r"\s|Job for \S+ failed|See ")  # frames of a stack trace, and systemctl's hints


def run(command: str | list[str]) -> tuple[bool, str]:
    """Whether a command has succeeded, and both of its streams."""
    argv = ["sh", "-c", command] if isinstance(command, str) else command
    done = subprocess.run(argv, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    return done.returncode == 0, done.stdout.decode(errors="replace").strip()


def state_of(unit: str) -> dict[str, str]:
    return units.show([unit], _PROPERTIES)[0]


def stays_up(unit: str) -> bool:
    """Wait until a unit that has run before is up or down. A slow start has no other limit than the unit's own."""
    return units.settle([unit], ran_before=[unit])[0].works


def start(unit: str, command: str) -> list[str]:
    """Run a command that starts a unit. Returns the cause if the unit does not stay up."""
    earlier = state_of(unit)["InvocationID"]
    since = time.time()
    run(["systemctl", "reset-failed", unit])  # or earlier crashes may have used up its StartLimitBurst
    is_done, output = run(command)
    if is_done and stays_up(unit):
        return []
    journal = _journal(unit, since)
    later = [invocation for invocation, _ in journal if invocation not in ("", earlier)]
    first_attempt = [line for invocation, line in journal if invocation in later[:1]]
    return _cause([*(first_attempt or [line for _, line in journal]), *output.splitlines()])


def explain(unit: str, since: float) -> list[str]:
    """The last lines of a unit's journal, as the cause of a failure."""
    return _cause([line for _, line in _journal(unit, since)])


class Reload:
    """The output of the shell command `loaded` changes with each reload. `refusal` matches a line of the journal.

    Without them, signalled.py says whether the service has taken its files. `parts` may reload with it.
    """

    def __init__(self, unit: str, command: str, loaded: str, refusal: str, parts: Sequence[str] = ()) -> None:
        self._unit = unit
        self._units = [unit, *parts]
        self._command = command
        self._refusal = re.compile(refusal or signalled.REFUSAL)
        has_answered, self._before = run(loaded or "false")
        self._loaded = loaded if has_answered else ""  # a project's copy of the unit may have another address

    def attempt(self) -> list[str]:
        """Returns the cause if the service refuses its files, or goes down."""
        since = time.time()
        self._logs = signalled.ErrorLogs(self._units)
        workers = None if self._loaded else signalled.Workers(self._unit)
        is_done, output = run(self._command)
        if is_done and workers:
            is_done, output = self._wait_until_taken(workers, since, output)
        elif is_done:
            is_done, output = self._wait_until_loaded(since)
        refusals = self._find_refusals(since)
        if is_done and not refusals:
            return []
        return _cause([*self._read_log(since), *output.splitlines()])

    def _wait_until_taken(self, workers: signalled.Workers, since: float, output: str) -> tuple[bool, str]:
        """A service without an answer to the signal must survive it, and so must the workers that it starts."""
        deadline = time.monotonic() + RELOAD_S
        while workers.may_be_renewed() and time.monotonic() < deadline and not self._find_refusals(since):
            time.sleep(POLL_S)
        time.sleep(units.LIFE_S)
        if not stays_up(self._unit):
            return False, output
        return (True, "") if workers.are_renewed() else (False, "no worker runs on the new files")

    def _wait_until_loaded(self, since: float) -> tuple[bool, str]:
        unanswered = 0
        deadline = time.monotonic() + RELOAD_S
        while time.monotonic() < deadline:
            has_answered, output = run(self._loaded)
            unanswered = 0 if has_answered else unanswered + 1
            if has_answered and output != self._before:
                return True, ""
            if unanswered == UNANSWERED_POLLS:
                return False, output
            if self._find_refusals(since):
                return False, ""
            time.sleep(POLL_S)
        return False, f"it has not confirmed the reload within {RELOAD_S:.0f} s"

    def _find_refusals(self, since: float) -> list[str]:
        return [line for line in self._read_log(since) if self._refusal.search(line)]

    def _read_log(self, since: float) -> list[str]:
        return [*(line for _, line in _journal(self._unit, since)), *self._logs.read_new_lines()]


def _journal(unit: str, since: float) -> list[tuple[str, str]]:
    """(invocation, line) of a unit's journal. systemd's own lines have no invocation."""
    run(["journalctl", "--sync"])
    _, output = run(["journalctl", "--quiet", "--all", "--output=json", f"--since=@{since:.6f}", f"--unit={unit}"])
    lines = []
    for text in output.split("\n"):
        if not text.startswith("{"):
            continue
        record = json.loads(text)
        message = record.get("MESSAGE") or ""
        line = message if isinstance(message, str) else bytes(message).decode(errors="replace")
        lines.append((record.get("_SYSTEMD_INVOCATION_ID", ""), line))
    return lines


def _cause(lines: list[str]) -> list[str]:
    telling = [line for line in dict.fromkeys(lines) if line and not _NO_CAUSE.match(line)]
    return telling[-CAUSE_LINES:] or ["its journal has no cause"]
