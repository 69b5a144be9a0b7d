"""How the shipper's processes tell each other how far they are: one small file each, in the run directory.

Each lane writes its own; an HBase lane reads the others' before it lets a segment go, they read those of the sinks
before them before they take CPU that these could use, the supervisor reads all of them for the status.
"""

from __future__ import annotations

import json
import time
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

from primetime.storage.spool.directory import SegmentId

_LOOK_EVERY_S = 0.2


def write(path: Path, content: Mapping[str, Any]) -> None:
    """Replace a file at once: a reader sees the old or the new one."""
    temporary = path.with_name(f".{path.name}.tmp")
    temporary.write_text(json.dumps(content))
    temporary.rename(path)


def read(path: Path) -> dict[str, Any]:
    """A report; empty when there is none yet."""
    try:
        content = json.loads(path.read_text())
    except FileNotFoundError:
        return {}
    return dict(content)


def lane_file(run: Path, lane: str) -> Path:
    return run / f"lane-{lane}.json"


class Progress:
    """Which segments a sink with positions has passed, as its lanes last said."""

    def __init__(self, run: Path, sink: str, lanes: int) -> None:
        self._files = [lane_file(run, f"{sink}-{number}") for number in range(lanes)]
        self._numbers: dict[str, int] = {}
        self._looked_s = float("-inf")

    def passed(self, segment: SegmentId) -> bool:
        """Whether the sink has taken all of `segment`."""
        now = time.monotonic()
        if now > self._looked_s + _LOOK_EVERY_S:
            self._look()
            self._looked_s = now
        return self._numbers.get(segment.source, 0) > segment.number

    def _look(self) -> None:
        for path in self._files:
            for source, position in read(path).get("positions", {}).items():
                self._numbers[source] = int(position.partition(":")[0])


class Backlog:
    """Whether any lane of some sinks has more to take than fits into one batch, as it last said."""

    def __init__(self, run: Path, kinds: Iterable[str]) -> None:
        self._run, self._files = run, tuple(lane_file(run, f"{kind}-").stem for kind in kinds)
        self._behind = False
        self._looked_s = float("-inf")

    def __call__(self) -> bool:
        now = time.monotonic()
        if now > self._looked_s + _LOOK_EVERY_S:
            lanes = [path for path in self._run.iterdir() if path.name.startswith(self._files)]  # glob takes longer
            self._behind = any(read(path).get("behind") for path in lanes)
            self._looked_s = now
        return self._behind
