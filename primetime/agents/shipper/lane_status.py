"""Progress reports of the shipper's processes: one small file per lane in the run directory.

An HBase lane reads the other sinks' reports before it removes a segment. Other lanes read those of higher-priority
sinks, to leave the CPU to them. The supervisor reads all reports for the status file.
"""

from __future__ import annotations

import json
import os
import time
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

from primetime.data.storage.spool.directory import SegmentId

_POLL_INTERVAL_S = 0.2


def write(path: Path, content: Mapping[str, Any]) -> None:
    """Replace a file atomically, also while another process does. It is not synced."""
    temporary = path.with_name(f".{path.name}.{os.getpid()}.tmp")
    temporary.write_text(json.dumps(content))
    temporary.rename(path)


def read(path: Path) -> dict[str, Any]:
    """Read a report. Return an empty one if the file does not exist yet."""
    try:
        content = json.loads(path.read_text())
    except FileNotFoundError:
        return {}
    return dict(content)


def lane_file(run: Path, lane: str) -> Path:
    return run / f"lane-{lane}.json"


class Progress:
    """The segments that a positioned sink has consumed, according to its lanes' latest reports."""

    def __init__(self, run: Path, sink: str, lanes: int) -> None:
        self._files = [lane_file(run, f"{sink}-{number}") for number in range(lanes)]
        self._numbers: dict[str, int] = {}
        self._polled_s = float("-inf")

    def passed(self, segment: SegmentId) -> bool:
        """Return whether the sink has consumed all of `segment`."""
        now = time.monotonic()
        if now > self._polled_s + _POLL_INTERVAL_S:
            self._poll()
            self._polled_s = now
        return self._numbers.get(segment.source, 0) > segment.number

    def _poll(self) -> None:
        """Replace all positions: a sink whose store was created again reports none for a while."""
        numbers = {}
        for path in self._files:
            for source, position in read(path).get("positions", {}).items():
                number, _, _ = position.partition(":")
                numbers[source] = int(number)
        self._numbers = numbers


class Backlog:
    """Tells whether any lane of the given sinks last reported a backlog of at least a full batch."""

    def __init__(self, run: Path, kinds: Iterable[str]) -> None:
        self._run = run
        self._prefixes = tuple(lane_file(run, f"{kind}-").stem for kind in kinds)
        self._behind = False
        self._polled_s = float("-inf")

    def __call__(self) -> bool:
        now = time.monotonic()
        if now > self._polled_s + _POLL_INTERVAL_S:
            lanes = [path for path in self._run.iterdir() if path.name.startswith(self._prefixes)]  # faster than glob
            self._behind = any(read(path).get("behind") for path in lanes)
            self._polled_s = now
        return self._behind
