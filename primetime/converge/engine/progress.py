"""Reports progress and failures of a converge, from pyinfra's callbacks and log."""

from __future__ import annotations

import logging
import re
import sys
from collections import defaultdict, deque
from collections.abc import Callable, Iterable
from typing import Any

from pyinfra.api.host import Host
from pyinfra.api.state import BaseStateCallback, State

from primetime.converge.engine import eta
from primetime.converge.engine.skip_dependents import fails_host
from primetime.converge.operation_names import operation_name
from primetime.converge.project_code.mistakes import describe
from primetime.core.errors import PrimetimeError

MAX_OUTPUT_LINES = 8  # of a failed operation's output
_ANSI_STYLE = re.compile(r"\x1b\[[0-9;]*m")


class ProgressTracker(BaseStateCallback):
    """Reports each operation with the remaining time, and collects failures with the end of their output."""

    def __init__(self, report: Callable[[dict[str, Any]], None]) -> None:
        self._report = report
        self._expected = 0
        self._done = 0
        self._estimator = eta.Estimator(eta.load_durations())
        self._running: list[str] = []  # the oldest first
        self._shown = ""
        self.failures: list[dict[str, str]] = []
        self._failing: list[tuple[Host, str]] = []
        self._last_errors = LastErrors()

    def expect(self, state: State, order: Iterable[str], possible: frozenset[str]) -> None:
        """Announce the operations of a run. `possible` has the names of those that may change something."""
        names = [operation_name(state, op_hash) for op_hash in order]
        self._expected = len(names)
        self._estimator.expect(names, possible)

    def save_durations(self) -> None:
        """Save durations of operations for the next converge."""
        eta.save_durations(self._estimator.took)

    def operation_start(self, state: State, op_hash: str) -> None:  # type: ignore[override]
        name = operation_name(state, op_hash)
        self._estimator.begin(name)
        self._running.append(name)
        self._print_step(name)

    def _print_step(self, name: str) -> None:
        self._shown = name
        seconds = self._estimator.remaining_s()
        estimate = f", about {seconds:.0f} s left" if seconds is not None and seconds >= 1 else ""
        self._report({"progress": f"[{self._done + 1}/{self._expected}{estimate}] {name}"})

    def operation_host_start(self, state: State, host: Host, op_hash: str) -> None:  # type: ignore[override]
        if host not in state.failed_hosts:
            self._last_errors.forget(str(host.name))  # ignored errors of earlier operations

    def operation_host_error(  # type: ignore[override]
        self, state: State, host: Host, op_hash: str, retry_count: int = 0, max_retries: int = 0
    ) -> None:
        # pyinfra calls this before it attaches the output, which is read when the operation has ended on all hosts.
        if fails_host(state, host, op_hash):
            self._failing.append((host, op_hash))

    def operation_end(self, state: State, op_hash: str) -> None:  # type: ignore[override]
        name = operation_name(state, op_hash)
        self.collect_failures(state, op_hash)
        self.note_unreachable(state, name, op_hash)
        self._estimator.end(name)
        self._done += 1
        self._running.remove(name)
        if self._running and self._shown not in self._running:  # the next ones may have to wait for it
            self._print_step(self._running[0])

    def collect_failures(self, state: State, ended: str = "") -> None:
        """Read the output of a failed operation that has `ended`, or of all failed ones.

        pyinfra reports no end for the operation at which the last host fails.
        """
        failed = [failing for failing in self._failing if ended in ("", failing[1])]
        self._failing = [failing for failing in self._failing if failing not in failed]
        for host, op_hash in failed:
            data = state.ops[host].get(op_hash)
            meta = data.operation_meta if data else None
            output = (meta.stderr_lines or meta.stdout_lines) if meta and meta.is_complete() else []
            self.note_failure(host, operation_name(state, op_hash), output)

    def note_unreachable(self, state: State, during: str, op_hash: str = "") -> None:
        """Record hosts that failed outside of an operation, because they were unreachable."""
        reported = {failure["host"] for failure in self.failures}
        for host in sorted(state.failed_hosts, key=lambda host: str(host.name)):
            if host.name not in reported and (not op_hash or op_hash in state.ops[host]):
                self.note_failure(host, during, [])

    def note_failure(self, host: Host, operation: str, output: list[str]) -> None:
        """Record a failure with the end of its output, or else with the host's last errors in the log."""
        lines = [line for line in output if line.strip()][-MAX_OUTPUT_LINES:] or self._last_errors.lines_of(
            str(host.name)
        )
        self.failures.append({"host": str(host.name), "operation": operation, "said": "\n".join(lines)})


class LastErrors(logging.Handler):
    """Keeps the last errors of each host in pyinfra's log, for failures without output."""

    def __init__(self) -> None:
        super().__init__(logging.WARNING)
        self._errors: dict[str, deque[str]] = defaultdict(lambda: deque(maxlen=MAX_OUTPUT_LINES))
        logging.getLogger("pyinfra").addHandler(self)

    def emit(self, record: logging.LogRecord) -> None:
        match = re.match(r"\[([^]]+)\]\s*(.*)", _ANSI_STYLE.sub("", record.getMessage()), re.DOTALL)
        if match and match[2].strip() and not match[2].startswith("Error: executed "):
            error, text = sys.exception(), match[2].strip()  # pyinfra calls every error of a function unexpected
            if error and (isinstance(error, PrimetimeError) or text.startswith("Unexpected error in Python callback")):
                text = describe(error)
            self._errors[match[1]].append(text)

    def forget(self, host: str) -> None:
        self._errors.pop(host, None)

    def lines_of(self, host: str) -> list[str]:
        return list(self._errors[host])
