"""Rates of a counter over the last seconds."""

import threading
from bisect import bisect_left
from itertools import pairwise

WINDOW_S = 5.0
RATE_S = 1.0
STEP_S = 0.5  # of the history
HISTORY_S = 60.0


class Window:
    """Readings of an increasing counter.

    The history restarts if the counter decreases, or after WINDOW_S without a reading.
    """

    def __init__(self) -> None:
        self._times: list[float] = []
        self._totals: list[int] = []
        self._lock = threading.RLock()  # one thread adds, and others read

    @property
    def total(self) -> int:
        """The last reading."""
        with self._lock:
            return self._totals[-1] if self._totals else 0

    def add(self, at_s: float, total: int) -> None:
        """Add a reading with its time (CLOCK_MONOTONIC seconds), which must not decrease."""
        with self._lock:
            if self._times and (total < self._totals[-1] or at_s > self._times[-1] + WINDOW_S):
                self._times = []
                self._totals = []
            self._times.append(at_s)
            self._totals.append(total)
            old = bisect_left(self._times, at_s - HISTORY_S - WINDOW_S) - 1
            if old > 0:
                del self._times[:old], self._totals[:old]

    def within(self, now_s: float, span_s: float = WINDOW_S) -> int:
        """The increase during the last `span_s` seconds."""
        return round(self._at(now_s) - self._at(now_s - span_s))

    def rate(self, now_s: float) -> int:
        """The rate per second, during the last second."""
        return round(self.within(now_s, RATE_S) / RATE_S)

    def history(self, now_s: float) -> tuple[int, ...]:
        """The rate in each STEP_S of the last HISTORY_S, oldest first. Steps are aligned to the clock."""
        end = now_s // STEP_S * STEP_S
        steps = int(HISTORY_S / STEP_S)
        at = [self._at(end - step * STEP_S) for step in range(steps, -1, -1)]
        return tuple(round((b - a) / STEP_S) for a, b in pairwise(at))

    def _at(self, at_s: float) -> float:
        """The counter at a given time, interpolated between readings."""
        with self._lock:
            place = bisect_left(self._times, at_s)
            if place == len(self._times):
                return self.total
            if place == 0:
                return self._totals[0]
            (t0, t1) = self._times[place - 1 : place + 1]
            (n0, n1) = self._totals[place - 1 : place + 1]
            return n0 + (at_s - t0) / (t1 - t0) * (n1 - n0)
