"""Runs one survey of each server, side by side, and waits for those that a command needs.

A survey reads a server's claim, records, secrets and lock. Every server keeps a copy of these, so a command asks all of
them. It goes on once the servers that it needs and half of all have answered, and the rest have had GRACE_S.
"""

from __future__ import annotations

import math
import threading
import time
from collections.abc import Callable, Collection
from concurrent.futures import FIRST_COMPLETED, wait
from functools import cache
from typing import Any, Generic, Protocol, TypeVar

from primetime.core import ssh
from primetime.core.hosts import host_knowledge, urgency
from primetime.core.ssh import logins as ssh_logins
from primetime.core.waiting import pause, scale_by_load

AT_ONCE = 32
GRACE_S = 0.5  # for a server that is only asked for its copy of the records, after the others have answered
RETRY_S = 30.0  # each attempt to reach a silent server takes the whole timeout
_SLICE_S = 0.05


class _State(Protocol):
    @property
    def problem(self) -> str: ...
    @property
    def is_silent(self) -> bool: ...
    @property
    def keeps_state(self) -> bool: ...


S = TypeVar("S", bound=_State)


class Survey(Generic[S]):
    """A survey in the background. It has the usual time limits, also if an urgent command goes on without it."""

    def __init__(self, config: str, name: str, ask: Callable[[], S]) -> None:
        self.config, self.name = config, name
        self._asked_s, self._began_s, self._ended_s = time.monotonic(), math.inf, math.inf
        self.grace_ends_s = math.inf
        self._state: S | None = None
        self._login: ssh_logins.SharedLogin | None = None
        slots = _slots()
        self.has_answered = urgency.start_with_usual_limits(lambda: self._run(ask, slots))

    def _run(self, ask: Callable[[], S], slots: threading.Semaphore) -> bool:
        with slots:
            self._began_s = time.monotonic()
            state = ask()
        self._state, self._ended_s, self._login = state, time.monotonic(), ssh_logins.find_open(self.config, self.name)
        if self._login and not state.is_silent:
            self._login.answered_s = self._ended_s
        return not state.is_silent

    @property
    def state(self) -> S | None:
        """None while it runs. Raises its error."""
        if not self.has_answered.done():
            return None
        self.has_answered.result()
        return self._state

    def is_late(self) -> bool:
        """Whether an urgent command has stopped waiting for it."""
        if urgency.is_urgent() and not urgency.is_skipped(self.config, self.name):
            state = self.state
            if state.is_silent if state else time.monotonic() - self._began_s >= ssh.login_limit():
                urgency.note_silence(self.config, self.name, self.has_answered)
        return urgency.is_skipped(self.config, self.name)

    def holds(self) -> bool:
        """Whether it can stand for a new one. A login that has ended or begun since shows that something happened."""
        if not self.has_answered.done():
            return host_knowledge.is_current(self._asked_s) or urgency.is_skipped(self.config, self.name)
        login = ssh_logins.find_open(self.config, self.name)
        if self._state and "timed out" in self._state.problem:
            return login in (None, self._login) and time.monotonic() - self._ended_s < RETRY_S
        return (
            self._state is not None
            and login is self._login
            and host_knowledge.is_current(self._asked_s)
            and host_knowledge.is_valid(self._ended_s)
        )


_surveys: dict[str, Survey[Any]] = {}  # by ssh configuration
_starting: dict[str, threading.Lock] = {}


def start(config: str, name: str, ask: Callable[[], S]) -> Survey[S]:
    """The server's survey. A new one begins unless the last one still holds."""
    with _starting.setdefault(config, threading.Lock()):
        if config not in _surveys or not _surveys[config].holds():
            _surveys[config] = Survey(config, name, ask)
        return _surveys[config]


def wait_for(surveys: Collection[Survey[S]], needed: Collection[str]) -> None:
    """Wait for the needed servers. The others get GRACE_S from then, once half of all have sent their records."""
    while running := _still_running(surveys):
        keepers = sum(each.state is not None and each.state.keeps_state for each in surveys)
        if 2 * keepers >= len(surveys) and not any(each.name in needed for each in running):
            for each in running:
                each.grace_ends_s = min(each.grace_ends_s, time.monotonic() + scale_by_load(GRACE_S))
            if all(time.monotonic() >= each.grace_ends_s for each in running):
                return
        wait([each.has_answered for each in running], _SLICE_S, FIRST_COMPLETED)
        pause(0)  # notices Ctrl-C


@cache
def _slots() -> threading.Semaphore:
    return threading.Semaphore(AT_ONCE)


def _still_running(surveys: Collection[Survey[S]]) -> list[Survey[S]]:
    return [survey for survey in surveys if not (survey.is_late() or survey.state)]
