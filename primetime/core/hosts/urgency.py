"""The mode of commands that are needed on air: they wait for a silent host briefly, and only once.

It holds for all threads of the process, because logins happen deep inside providers and clients.
"""

from __future__ import annotations

import math
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future, wait
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any, TypeVar

T = TypeVar("T")

LOGIN_S = 5.0
MAX_SLOWDOWN = 1.4  # for this machine's load; with more, `status` could exceed 15 s
LATE_LOGIN_S = 11.0  # from the start of `status`, which must end within 15 s
REMEMBERED_S = 30.0

_is_urgent = threading.Event()
_silent_at: dict[tuple[str, str], float] = {}  # by ssh configuration and host
_late_logins: dict[str, Future[Any]] | None = None  # by host, within `finding_slow_hosts`
_has_time = ContextVar("has_time", default=False)


@contextmanager
def urgent() -> Iterator[None]:
    """Limit each login of the block to LOGIN_S."""
    _silent_at.clear()
    _is_urgent.set()
    try:
        yield
    finally:
        _is_urgent.clear()


@contextmanager
def finding_slow_hosts(within_s: float) -> Iterator[list[str]]:
    """An urgent block whose late logins go on with the usual limits. Its end waits for them until `within_s` is over.

    The list then has the hosts that the block has taken for silent, although they were only slow.
    """
    global _late_logins
    _late_logins, slow, until_s = {}, list[str](), time.monotonic() + within_s
    try:
        with urgent():
            yield slow
        ended = wait(_late_logins.values(), max(0.0, until_s - time.monotonic())).done
        slow += [host for host, login in _late_logins.items() if login in ended and login.result()]
    finally:
        _late_logins = None


def attempt(config: str, host: str, log_in: Callable[[], T | None], within_s: float) -> T | None:
    """The result of `log_in`, or None if the host is silent. `within_s` is the limit of an urgent login."""
    if is_skipped(config, host):
        return None
    if _late_logins is None or not is_urgent():
        result = log_in()
    elif wait([login := start_with_usual_limits(log_in)], within_s).done or not is_urgent():
        result = login.result()
    else:
        result, _late_logins[host] = None, login
    if not result:
        note_silence(config, host)
    return result


def start_with_usual_limits(log_in: Callable[[], T]) -> Future[T]:
    """Run it in a thread that does not delay the end of the process."""
    login = Future[T]()

    def run() -> None:
        _has_time.set(True)
        try:
            login.set_result(log_in())
        except BaseException as error:
            login.set_exception(error)

    threading.Thread(target=run, daemon=True).start()
    return login


def is_urgent() -> bool:
    return _is_urgent.is_set() and not _has_time.get()


def relax() -> bool:
    """Return to the usual limits, since the network may just be slow. Returns whether a host had missed the limit."""
    has_missed = is_urgent() and bool(_silent_at)
    _is_urgent.clear()
    _silent_at.clear()
    if _late_logins:
        _late_logins.clear()
    return has_missed


def note_silence(config: str, host: str, late_login: Future[Any] | None = None) -> None:
    if is_urgent():
        _silent_at[config, host] = time.monotonic()
        if late_login and _late_logins is not None:
            _late_logins[host] = late_login


def was_silent(config: str, host: str) -> bool:
    """Whether the host has just missed the limit of an urgent block, which may have ended."""
    return time.monotonic() - _silent_at.get((config, host), -math.inf) < REMEMBERED_S


def is_skipped(config: str, host: str) -> bool:
    """Whether a login should fail without an attempt."""
    return is_urgent() and was_silent(config, host)
