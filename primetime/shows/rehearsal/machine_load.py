"""Measures how busy this machine's CPUs are while it sends a burst."""

from __future__ import annotations

import os
from pathlib import Path

FULL = 0.9  # of the CPUs' time
_IDLE, _IOWAIT, _COUNTED = 3, 4, 8  # columns of /proc/stat; the later ones repeat the time of guests


class MachineLoad:
    """The load from now on, of the CPUs that this process may use."""

    def __init__(self, stat: Path = Path("/proc/stat")) -> None:
        self._stat = stat
        self._before = self._read()

    def share_if_full(self, own_cpu_s: float) -> float | None:
        """The share of `own_cpu_s` in all work. None if the CPUs had time left, or without /proc."""
        busy_s, all_s = (now - before for now, before in zip(self._read(), self._before, strict=True))
        return round(min(1, own_cpu_s / busy_s), 2) if busy_s >= FULL * all_s > 0 else None

    def _read(self) -> tuple[float, float]:
        """Busy seconds, and all seconds."""
        try:
            lines = self._stat.read_text().splitlines()
        except OSError:
            return 0, 0
        usable = {f"cpu{number}" for number in os.sched_getaffinity(0)}
        per_s = os.sysconf("SC_CLK_TCK")
        rows = [list(map(int, ticks[:_COUNTED])) for name, *ticks in map(str.split, lines) if name in usable]
        total = sum(map(sum, rows))
        idle = sum(row[_IDLE] + row[_IOWAIT] for row in rows)
        return (total - idle) / per_s, total / per_s
