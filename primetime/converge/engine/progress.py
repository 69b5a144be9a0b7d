"""Reports the progress of a converge from pyinfra's callbacks, and passes errors on to `Failures`."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from typing import Any

import gevent
from pyinfra.api.host import Host
from pyinfra.api.state import BaseStateCallback, State

from primetime.converge.engine import eta
from primetime.converge.engine.failures import Failures
from primetime.converge.operation_names import operation_name
from primetime.core.messages.progress import LONG_WAIT_S

QUOTE_AFTER_S = 2 * LONG_WAIT_S
STARTED_BEFORE_S = 60.0  # an earlier operation has started the service that one waits for


class ProgressTracker(BaseStateCallback):
    """Reports each operation as a passing step with the remaining time, and long waits as lasting progress."""

    def __init__(
        self,
        report: Callable[[dict[str, Any]], None],
        read_secrets: Callable[[], None] = lambda: None,
        clock: Callable[[], float] = time.monotonic,
        last_error: Callable[[str, float], str] = lambda host, within_s: "",
    ) -> None:
        self.failures = Failures(read_secrets)
        self._report = report
        self._clock = clock
        self._last_error = last_error
        self._expected = 0
        self._done = 0
        self._estimator = eta.Estimator(eta.load_durations())
        self._running: list[str] = []  # the oldest first
        self._shown = ""
        self._busy: dict[tuple[str, str], tuple[str, float]] = {}  # (host, operation) → its name and its start
        self._phase = ("", 0.0)  # the work before the operations, and its start

    def begin_phase(self, text: str) -> None:
        """Report work before the operations, such as `reading the state of 2 hosts`. An empty text ends it."""
        self._phase = (text, self._clock())
        if text:
            self.show(text)

    def show(self, text: str) -> None:
        """Report a passing step."""
        self._report({"progress": text, "is_passing": True})

    @contextmanager
    def naming_long_waits(self) -> Iterator[None]:
        def watch() -> None:
            while True:
                gevent.sleep(LONG_WAIT_S)
                self.name_long_waits()

        watcher = gevent.spawn(watch)
        try:
            yield
        finally:
            watcher.kill()

    def name_long_waits(self) -> None:
        """Report each step that has been running for long, with the hosts on which it has not ended."""
        now_s = self._clock()
        phase, began_s = self._phase
        if phase and now_s - began_s >= LONG_WAIT_S:
            self._report({"progress": f"still {phase} ({now_s - began_s:.0f} s)"})
        waits: dict[str, dict[str, float]] = {}
        for (host, _), (name, began_s) in self._busy.items():
            waits.setdefault(name, {})[host] = now_s - began_s
        for name, of_hosts in waits.items():
            longest_s = max(of_hosts.values())
            if longest_s >= LONG_WAIT_S:
                line = f"waiting for {', '.join(of_hosts)}: {name} ({longest_s:.0f} s)"
                self._report({"progress": line + self._quote_error(of_hosts)})

    def _quote_error(self, waits_s: dict[str, float]) -> str:
        """The service that an operation waits for may have given up, while its process still runs."""
        host = max(waits_s, key=waits_s.__getitem__)
        if waits_s[host] < QUOTE_AFTER_S:
            return ""
        error = self._last_error(host, waits_s[host] + STARTED_BEFORE_S)
        return f"; last error on {host}: {error}" if error else ""

    def expect(self, state: State, order: Iterable[str], changing: frozenset[str], unknown: frozenset[str]) -> None:
        """Announce the operations of a run. `changing` and `unknown` are names, as in `Estimator.expect`."""
        names = [operation_name(state, op_hash) for op_hash in order]
        self._expected = len(names)
        self._estimator.expect(names, changing, unknown)

    def save_durations(self) -> None:
        """Save durations of operations for the next converge."""
        eta.save_durations(self._estimator.took)

    def operation_start(self, state: State, op_hash: str) -> None:  # type: ignore[override]
        name = operation_name(state, op_hash)
        self._estimator.begin(name)
        self._running.append(name)
        self._show_operation(name)

    def _show_operation(self, name: str) -> None:
        self._shown = name
        seconds = self._estimator.remaining_s()
        estimate = f", about {seconds:.0f} s left" if seconds is not None and seconds >= 1 else ""
        self.show(f"[{self._done + 1}/{self._expected}{estimate}] {name}")

    def operation_host_start(self, state: State, host: Host, op_hash: str) -> None:  # type: ignore[override]
        self.failures.begin_operation(state, host)
        if op_hash in state.ops[host] and not host.executing_op_hash:  # a nested operation is part of another
            self._busy[host.name, op_hash] = (operation_name(state, op_hash), self._clock())

    def operation_host_success(  # type: ignore[override]
        self, state: State, host: Host, op_hash: str, retry_count: int = 0
    ) -> None:
        self._busy.pop((host.name, op_hash), None)

    def operation_host_error(  # type: ignore[override]
        self, state: State, host: Host, op_hash: str, retry_count: int = 0, max_retries: int = 0
    ) -> None:
        self._busy.pop((host.name, op_hash), None)
        self.failures.note_error(state, host, op_hash)

    def operation_end(self, state: State, op_hash: str) -> None:  # type: ignore[override]
        name = operation_name(state, op_hash)
        self.failures.collect(state, op_hash)
        self.failures.note_unreachable(state, name, op_hash)
        self._estimator.end(name)
        self._done += 1
        self._running.remove(name)
        if self._running and self._shown not in self._running:  # the next ones may have to wait for it
            self._show_operation(self._running[0])
