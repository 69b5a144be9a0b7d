"""Waits for a condition, with a deadline."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import TypeVar

T = TypeVar("T")
TIMEOUT_S = 60.0  # on a busy machine
CLUSTER_S = 240.0  # for a cluster on a busy machine, which counts an update last
FIRST_PAUSE_S, MAX_PAUSE_S, MAX_REST_S = 0.01, 0.1, 5.0


def wait_for(condition: Callable[[], T], what: str = "the condition", deadline_s: float = TIMEOUT_S) -> T:
    """Return the first true result of `condition`. Raises AssertionError with `what` after `deadline_s`.

    The last look starts after the deadline, because a slow one may describe the time at which it began.
    """
    start = asked = time.monotonic()
    while not (result := condition()):
        waited_s, took_s = time.monotonic() - start, time.monotonic() - asked
        assert asked - start < deadline_s, f"not within {deadline_s} s: {what}"
        # A costly condition, such as a command, would take the CPU from what it waits for.
        rest_s = min(took_s, waited_s / 5, MAX_REST_S)
        time.sleep(max(rest_s, min(MAX_PAUSE_S, max(FIRST_PAUSE_S, waited_s / 100))))
        asked = time.monotonic()
    return result
