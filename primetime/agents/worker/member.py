"""Manages a worker's instance in an Auto Scaling group: protects it while busy, and terminates it when idle.

No state is stored. Each action is derived from what is observed, so the process may die at any moment. A failed step is
retried at the next poll.
"""

from __future__ import annotations

import contextlib
import logging
import time
from collections.abc import Callable, Iterator
from threading import Event, Lock
from typing import Protocol

from primetime.agents.worker.decision import Action, InstanceState, decide
from primetime.core.errors import PrimetimeError
from primetime.drivers.aws.errors import NotFound

log = logging.getLogger("worker")

POLL_INTERVAL_S = 2.0
SPARE_EVERY_S = 30.0  # interval of checks whether the group is above its minimum


class Instance(Protocol):
    """The part of agents.guard.member.Member that a worker uses."""

    def find_membership(self) -> object: ...

    def is_terminating(self) -> bool: ...

    def is_interrupted(self) -> bool: ...

    def is_spare(self) -> bool: ...

    def protect(self, protected: bool) -> None: ...

    def heartbeat(self) -> None: ...

    def complete(self) -> None: ...

    def end(self) -> None: ...


class Work(Protocol):
    """The part of consumer.Consumer that the lifecycle uses."""

    def idle_s(self) -> float: ...

    def stop(self) -> None: ...

    def return_messages(self) -> None: ...


class InstanceLifecycle:
    """The control loop for one instance."""

    def __init__(
        self, instance: Instance, work: Work, leave_after_s: float, clock: Callable[[], float] = time.monotonic
    ) -> None:
        self._instance = instance
        self._work = work
        self._leave_after_s = leave_after_s
        self._clock = clock
        self._lock = Lock()  # `start_work` runs in a job's thread
        self._protected: bool | None = None
        self._terminating_since: float | None = None
        self._heartbeat_s = self._spare_checked_s = float("-inf")
        self._has_group = self._stopped = self._done = False
        self._last_error = ""

    def run(self, stop: Event) -> None:
        while not stop.is_set():
            self.step()
            stop.wait(POLL_INTERVAL_S)

    def start_work(self) -> None:
        """Protect the instance before a job starts, so that scale-in does not choose it."""
        with self._lock, self._logging_errors():
            self._protect(True)

    def step(self) -> list[Action]:
        """Observe once, carry out the resulting actions, and return them."""
        done: list[Action] = []
        with self._lock, self._logging_errors():
            if not self._load_group():
                return done
            for action in decide(self._observe(), self._leave_after_s):
                self._do(action)
                done.append(action)
        return done

    @contextlib.contextmanager
    def _logging_errors(self) -> Iterator[None]:
        """Suppress errors. Log each error once, unless it recurs after a success."""
        message = ""
        try:
            yield
        except (PrimetimeError, OSError) as error:
            message = str(error)
        if message and message != self._last_error:
            log.error("retrying: %s", message)
        self._last_error = message

    def _load_group(self) -> bool:
        """Look up the instance's group if necessary, and return whether it is known. All other calls need it."""
        self._has_group = self._has_group or self._instance.find_membership() is not None
        return self._has_group

    def _observe(self) -> InstanceState:
        is_terminating = self._instance.is_terminating()
        now = self._clock()
        idle_s = self._work.idle_s()
        terminating_s = 0.0
        if is_terminating:
            if self._terminating_since is None:
                self._terminating_since = now
            terminating_s = now - self._terminating_since
        return InstanceState(
            idle_s=idle_s,
            is_protected=self._protected,
            is_terminating=is_terminating,
            terminating_s=terminating_s,
            is_interrupted=is_terminating and self._instance.is_interrupted(),
            is_stopped=self._stopped,
            since_heartbeat_s=now - self._heartbeat_s,
            is_spare=not is_terminating and self._is_spare(idle_s, now),
        )

    def _is_spare(self, idle_s: float, now: float) -> bool:
        """Return whether the group is above its minimum. Calls AWS only when idle long enough, and rate-limited."""
        if not self._leave_after_s or idle_s < self._leave_after_s or now < self._spare_checked_s + SPARE_EVERY_S:
            return False
        self._spare_checked_s = now
        return self._instance.is_spare()

    def _protect(self, protected: bool) -> None:
        if self._protected is not protected and self._load_group():
            self._instance.protect(protected)
            self._protected = protected

    def _do(self, action: Action) -> None:
        if action in (Action.PROTECT, Action.RELEASE):
            self._protect(action is Action.PROTECT)
        elif action is Action.STOP:
            self._work.stop()
            self._stopped = True
        elif action is Action.GIVE_BACK:
            self._work.return_messages()
        elif action is Action.LEAVE:
            self._instance.end()
        elif action is Action.HEARTBEAT:
            with contextlib.suppress(NotFound):  # the lifecycle action has not started
                self._instance.heartbeat()
            self._heartbeat_s = self._clock()
        elif not self._done:
            with contextlib.suppress(NotFound):
                self._instance.complete()
                self._done = True
        if action is not Action.HEARTBEAT and not self._done:
            log.info("%s", action.value)
