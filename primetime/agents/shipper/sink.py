"""The interface of a sink, and the settings that all sinks share."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Protocol

from primetime.data.storage.spool.directory import SegmentId, Spool


class Sink(Protocol):
    """Consumes events from the spool. After a `retryable` error, `step` is called again and retries its batch."""

    retryable: tuple[type[Exception], ...]

    def step(self) -> int:
        """Consume one batch, and return its number of events."""

    def report(self) -> dict[str, Any]:
        """Return the progress, for the status file and the other sinks."""


@dataclass(frozen=True, kw_only=True)
class SinkSettings:
    """The keys that every sink's table in shipper.toml has. Each kind of sink adds its own in a subclass."""

    lanes: int  # number of processes; the collector's workers are divided among them
    batch_events: int  # size of a full batch, after which a lane continues without a pause
    nice: int = 0
    waits_s: float = 0.0  # the longest continuous pause while a higher-priority sink is behind
    share: float = 1.0  # fraction of the time that it may run after that pause
    rest_s: float = 0.0  # pause between polls of the spool, unless the batch was full
    linger_s: float = 0.0  # the length to which that pause grows while small batches follow each other
    grace_s: float = 0.0  # how long a segment that is in HBase waits for this sink
    keep_s: float = 0.0  # how long a segment stays after this sink consumed it: the store's replica may lag


@dataclass(frozen=True)
class Assignment:
    """A lane's assignment: a subset of the workers that write to one spool."""

    spool: Spool
    run: Path
    number: int
    lanes: int
    sinks: Mapping[str, SinkSettings]  # every sink of this shipper, by name

    def has(self, segment: SegmentId) -> bool:
        """Return whether the segment belongs to this lane. Lane n owns workers n, n + lanes, and so on."""
        return segment.worker % self.lanes == self.number

    def name_of(self, settings: SinkSettings) -> str:
        """Return the name of the sink with these settings."""
        return next(name for name, candidate in self.sinks.items() if candidate is settings)
