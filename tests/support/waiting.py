"""Waits for a condition, with a deadline that the run's time factor stretches."""

import threading
import time
import warnings
from collections.abc import Callable
from pathlib import Path

TIMEOUT_S = 60.0  # on a busy machine
CLUSTER_S = 240.0  # for a cluster on a busy machine, which counts an update last
FIRST_PAUSE_S, MAX_PAUSE_S, MAX_REST_S = 0.01, 0.1, 5.0
RECOVERY_MARGIN_S = 300.0
factor = 1.0  # set once, by tests/support/suite/environment.py


class TimedOut(AssertionError):
    """A condition has not come true in time. A busy machine can cause that, so the gate repeats the file once."""


class LostEvent(AssertionError):
    """An acknowledged event has not arrived. That is a fault even once, so the gate never repeats the file."""


class SlowRecovery(UserWarning):
    """The gate reports these, but does not fail for them."""


def stretch(seconds: float) -> float:
    return seconds * factor


def sleep_of_this_test(replacement: Callable[[float], object]) -> Callable[[float], object]:
    """A replacement for time.sleep. Threads that are already running, as from earlier tests, still really sleep."""
    others, sleep = set(threading.enumerate()) - {threading.current_thread()}, time.sleep
    return lambda seconds: (sleep if threading.current_thread() in others else replacement)(seconds)


def wait_for[T](
    condition: Callable[[], T],
    what: str = "the condition",
    deadline_s: float = TIMEOUT_S,
    error: type[AssertionError] = TimedOut,
) -> T:
    """Return the first true result of `condition`. Raises `error` with `what` after `deadline_s`.

    The last look starts after the deadline, because a slow one may describe the time at which it began.
    """
    deadline_s = stretch(deadline_s)
    start = asked = time.monotonic()
    while not (result := condition()):
        waited_s, took_s = time.monotonic() - start, time.monotonic() - asked
        if asked - start >= deadline_s:
            raise error(f"not within {deadline_s:g} s: {what}")
        # A costly condition, such as a command, would take the CPU from what it waits for.
        rest_s = min(took_s, waited_s / 5, MAX_REST_S)
        time.sleep(max(rest_s, min(MAX_PAUSE_S, max(FIRST_PAUSE_S, waited_s / 100))))
        asked = time.monotonic()
    return result


def wait_until_blocked(pid: int) -> None:
    """Wait until all threads of a process sleep. Python misses a signal that comes just before a blocking call."""

    def is_blocked() -> bool:
        threads = Path(f"/proc/{pid}/task").glob("*/status")
        return all("State:\tS" in status.read_text() for status in threads)

    for _ in range(3):  # a thread also sleeps while another passes it the interpreter's lock
        wait_for(is_blocked, f"process {pid} blocks")
        time.sleep(FIRST_PAUSE_S)


def wait_for_recovery(condition: Callable[[], object], what: str, expected_s: float) -> float:
    """Return the seconds until `condition` holds. A late recovery only warns, so that the test still compares ids."""
    start = time.monotonic()
    wait_for(condition, what, expected_s + RECOVERY_MARGIN_S, error=AssertionError)
    if (took_s := time.monotonic() - start) > stretch(expected_s):
        warnings.warn(f"{what}: {took_s:.0f} s instead of {stretch(expected_s):.0f}", SlowRecovery, stacklevel=2)
    return took_s
