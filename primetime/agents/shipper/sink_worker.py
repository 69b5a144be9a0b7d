"""A lane: runs a sink in its own process, so that a slow or dead sink delays only itself.

A lane exits between two batches, on SIGTERM or when the supervisor is gone.
"""

from __future__ import annotations

import logging
import os
import random
import time
from collections.abc import Callable
from pathlib import Path
from threading import Event

from primetime.agents.shipper import lane_status
from primetime.agents.shipper.sink import Sink

log = logging.getLogger("shipper")

BACKOFF_FIRST_S = 0.1
BACKOFF_MAX_S = 5.0
BACKOFF_SHARE = 0.1  # of the outage so far: most last seconds, for example while a region splits
# The time between two reports, when idle and when busy. The reported lag is this stale.
REPORT_EVERY_S = 0.5
REPORT_BUSY_S = 0.1
BACKLOG_POLL_S = 0.02
SMALL_BATCH_EVENTS = 200  # a lane gets fewer in half a second of an evening, and far more in a burst


class Linger:
    """Collects a trickle of events into fewer batches, since each small batch costs a store about the same.

    The pause grows step by step, so that the start of a burst and a single event are not delayed.
    """

    def __init__(self, shortest_s: float, longest_s: float) -> None:
        self._shortest_s = shortest_s
        self._longest_s = longest_s
        self._pause_s = 0.0
        self._last_batch_s = 0.0

    def pause_s(self, events: int, now_s: float) -> float:
        """Return the pause after a step that has shipped so many events."""
        if events:
            wanted_s = self._pause_s * min(1.5, SMALL_BATCH_EVENTS / events)
            self._pause_s = max(self._shortest_s, min(wanted_s, self._longest_s))
            self._last_batch_s = now_s
        elif now_s - self._last_batch_s >= self._longest_s:
            self._pause_s = 0.0
        return self._pause_s


class Throttle:
    """Yields the CPU to higher-priority sinks while they are behind.

    The lane first pauses for up to `max_pause_s`. Then it runs for only `share` of the time until they catch up.
    """

    def __init__(self, others_are_behind: Callable[[], bool], max_pause_s: float, share: float) -> None:
        self._others_are_behind = others_are_behind
        self._max_pause_s = max_pause_s
        self._share = share
        self._since: float | None = None

    def should_wait(self) -> bool:
        """Return whether the lane should still pause for the other sinks."""
        if not self._others_are_behind():
            self._since = None
            return False
        now = time.monotonic()
        if self._since is None:
            self._since = now
        return now < self._since + self._max_pause_s

    def reset(self) -> None:
        """Restart the pause, so that the next events wait for the full time again."""
        self._since = None

    def rest_s(self, took_s: float) -> float:
        """Return the pause after a step that took `took_s` seconds. It is 0 unless other sinks are behind."""
        if self._since is None:
            return 0.0
        rest_s = took_s * (1 - self._share) / max(self._share, 0.001)
        return min(rest_s, self._max_pause_s)


class Lane:
    """Calls a sink's `step` in a loop: without a pause while it is behind, and a few times a second when idle."""

    def __init__(
        self,
        name: str,
        sink: Sink,
        run: Path,
        poll_active_s: float,
        poll_idle_s: float,
        throttle: Throttle | None = None,
        linger_s: float = 0.0,
        has_backlog: Callable[[], bool] | None = None,
    ) -> None:
        self._has_backlog = has_backlog
        self._linger = Linger(poll_active_s, linger_s)
        self._sink = sink
        self._throttle = throttle
        self._behind = self._stepped = False
        self._is_idle = False  # the last step found no events, so there is no need to yield
        self._reported = ""
        self._file = lane_status.lane_file(run, name)
        self._poll_idle_s = poll_idle_s
        self._pause_s = poll_active_s
        self._failing_since: float | None = None
        self._last_error: str | None = None
        self._retries = 0
        self._last_batch_ms: int | None = None
        self._reported_s = float("-inf")

    def run(self, stop: Event, batch_events: int, supervisor: int) -> None:
        """Run until `stop` is set, or the process `supervisor` is no longer the parent.

        `batch_events` is the size of a full batch.
        """
        while not stop.is_set() and os.getppid() == supervisor:
            pause_s = self._step(batch_events)
            self._rest(stop, pause_s)
            self._report(REPORT_BUSY_S if self._stepped else REPORT_EVERY_S)
        self._report()

    def _rest(self, stop: Event, pause_s: float) -> None:
        """Wait between two steps. A backlog ends the pause after a small batch."""
        while self._has_backlog and self._stepped and pause_s > BACKLOG_POLL_S:
            if stop.wait(BACKLOG_POLL_S) or self._has_backlog():
                return
            self._report(REPORT_BUSY_S)
            pause_s -= BACKLOG_POLL_S
        stop.wait(pause_s)

    def _step(self, batch_events: int) -> float:
        """Run one step, and return the seconds to wait before the next."""
        self._stepped = False
        if self._throttle and not self._is_idle and self._throttle.should_wait():
            return self._poll_idle_s
        started = time.monotonic()
        try:
            events = self._sink.step()
        except self._sink.retryable as error:
            return self._back_off(error)
        if self._failing_since is not None:
            log.info("recovered after %.1f s", time.monotonic() - self._failing_since)
        self._failing_since = None
        self._stepped = events > 0
        self._is_idle = events == 0
        if self._is_idle and self._throttle:
            self._throttle.reset()
        if events:
            self._last_batch_ms = time.time_ns() // 1_000_000
        self._behind = events >= batch_events
        active_s = self._linger.pause_s(events, time.monotonic())
        if self._behind:
            return self._throttle.rest_s(time.monotonic() - started) if self._throttle else 0
        self._pause_s = active_s if events else min(self._pause_s * 1.5, self._poll_idle_s)
        return self._pause_s

    def _back_off(self, error: Exception) -> float:
        self._behind = False  # other sinks must not yield to a failing one
        if self._failing_since is None:
            self._failing_since = time.monotonic()
            log.warning("retrying until it works: %s", error)
        self._last_error = str(error)
        self._retries += 1
        failing_s = time.monotonic() - self._failing_since
        backoff_s = min(BACKOFF_FIRST_S + BACKOFF_SHARE * failing_s, BACKOFF_MAX_S)
        return random.uniform(backoff_s / 2, backoff_s)

    def _report(self, every_s: float = 0) -> None:
        if time.monotonic() < self._reported_s + every_s:
            return
        self._reported_s = time.monotonic()
        failing_s = 0.0 if self._failing_since is None else time.monotonic() - self._failing_since
        content = {
            **self._sink.report(),
            "failing_s": round(failing_s, 1),
            "retries": self._retries,
            "last_error": self._last_error,
            "last_batch_ms": self._last_batch_ms,
            "behind": self._behind,
        }
        snapshot = repr(content)
        if snapshot != self._reported:
            lane_status.write(self._file, content)
            self._reported = snapshot
