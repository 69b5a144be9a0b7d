"""A sink: its table in shipper.toml, and what a lane steps (docs/architecture.md, "Sinks")."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Protocol

from primetime.storage.spool.directory import SegmentId, Spool


class Sink(Protocol):
    """Takes events from the spool. After any of `retryable`, `step` is called again, and repeats itself."""

    retryable: tuple[type[Exception], ...]

    def step(self) -> int:
        """Take one batch; how many events it had."""

    def report(self) -> dict[str, Any]:
        """How far it is, for the status and for the other sinks."""


@dataclass(frozen=True, kw_only=True)
class SinkSettings:
    """A sink's table in shipper.toml: the keys that every kind has. A kind's own class adds to them."""

    lanes: int  # processes; the collector's workers are shared out among them
    batch_events: int  # a full batch: a lane that had one goes on at once
    nice: int = 0
    waits_s: float = 0.0  # for so long at a stretch it lets the sinks before it go first, while one is behind
    share: float = 1.0  # of the time that it takes after that
    rest_s: float = 0.0  # between two looks at the spool, unless a batch was full
    grace_s: float = 0.0  # how long a segment waits for this sink, once HBase has it
    keep_s: float = 0.0  # how long a segment stays after this sink has taken it: its replica may not have it yet


@dataclass(frozen=True)
class Part:
    """A lane's part of the work: some of the workers of one spool."""

    spool: Spool
    run: Path
    number: int
    lanes: int
    sinks: Mapping[str, SinkSettings]  # every sink of this shipper, by name

    def has(self, segment: SegmentId) -> bool:
        """Lane n has worker n, n + lanes, ..."""
        return segment.worker % self.lanes == self.number

    def name_of(self, settings: SinkSettings) -> str:
        """What the sink with these settings is called."""
        return next(name for name, of_sink in self.sinks.items() if of_sink is settings)
