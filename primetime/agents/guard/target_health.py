"""Tells Prometheus when the load balancer last called this instance healthy.

A collector can be ready and still get no traffic, for example while its launch hook is not completed.
"""

from __future__ import annotations

import random
import time
from collections.abc import Callable
from pathlib import Path

from primetime.core import files

METRIC = "primetime_balancer_healthy_timestamp_seconds"
POLL_S = 45.0  # on average; 75 members with two target groups make 3.3 calls a second


class TargetHealth:
    """Writes a file for the host's exporter. While AWS does not answer, the time in it grows old."""

    def __init__(self, path: Path, is_healthy: Callable[[], bool], clock: Callable[[], float]) -> None:
        self._path = path
        self._is_healthy = is_healthy
        self._clock = clock
        self._due_s = float("-inf")

    def step(self, may_serve: bool) -> None:
        """Ask the balancer if that is due. An instance that is in no group yet, or leaves it, is not healthy."""
        if not may_serve or not self._path.exists():
            self._write(0)
        if may_serve and self._clock() >= self._due_s:
            self._due_s = self._clock() + POLL_S * random.uniform(0.5, 1.5)
            self._write(time.time() if self._is_healthy() else 0)

    def _write(self, healthy_at: float) -> None:
        files.write_text(self._path, f"{METRIC} {healthy_at:.0f}\n", mode=0o644)
