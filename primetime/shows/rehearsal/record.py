"""The record of a run, with its plan and all responses.

`<PRIMETIME_HOME>/runs/<topology>/<run>/` has `run.json`, `outcomes` (one byte per request, see worker_messages.py),
`certificate.json`, `certificate.html`, and the environment in `circumstances.json`.
"""

from __future__ import annotations

import json
import re
from dataclasses import asdict, dataclass, field
from itertools import chain
from pathlib import Path
from typing import Any

from primetime.core.errors import PrimetimeError
from primetime.core.files import write_bytes
from primetime.core.paths import home
from primetime.shows.rehearsal.plan import BYTES_VERSION, Burst, usual_connections
from primetime.shows.rehearsal.worker_messages import ACKED, Tally
from primetime.topology import Topology

MOSTLY_GENERATOR = 0.75  # from this share of full CPUs on, other programs are not the cause


@dataclass(frozen=True)
class Record:
    """The record of a run.

    `stored_seconds` is None and `duplicates` 0 until the run was read back. `shipped` has pairs of seconds since the
    first byte and events in the ledger by then.
    """

    burst: Burst
    outcomes: bytes
    accept_seconds: float | None
    p50_ms: float | None
    p99_ms: float | None
    per_second: list[int]
    refusals: dict[str, int]
    resends: int
    stored_seconds: float | None = None
    duplicates: int = 0
    per_tenth: list[int] = field(default_factory=list)
    shipped: list[tuple[float, int]] = field(default_factory=list)
    https: bool = False
    unopened: int = 0
    busy_s: float | None = None  # of the generator; None in records of 0.3 and earlier
    cpu_share: float | None = None  # of the generator, on a machine whose CPUs were full

    @classmethod
    def of(cls, burst: Burst, tally: Tally, *, https: bool = False) -> Record:
        return cls(
            burst=burst,
            outcomes=tally.outcomes,
            accept_seconds=tally.accept_seconds,
            p50_ms=tally.percentile_ms(50),
            p99_ms=tally.percentile_ms(99),
            per_second=tally.per_second,
            refusals=tally.refusals,
            resends=tally.resends,
            per_tenth=tally.per_tenth,
            https=https,
            unopened=tally.unopened,
            busy_s=tally.busy_s,
            cpu_share=tally.cpu_share,
        )

    @property
    def in_time(self) -> bool:
        """Whether all events were acknowledged within the planned length of the burst."""
        return set(self.outcomes) == {ACKED} and (self.accept_seconds or 0) <= self.burst.plan.seconds

    @property
    def limit(self) -> str | None:
        """The cause of a slow burst: `generator`, `machine` or `cluster`. None if it was in time, or if unknown."""
        plan = self.burst.plan
        if self.busy_s is None or self.accept_seconds is None or self.accept_seconds <= plan.seconds:
            return None
        if self.busy_s >= min(plan.seconds, self.accept_seconds / 2) and not self.resends:
            return "machine" if self.cpu_share is not None and self.cpu_share < MOSTLY_GENERATOR else "generator"
        # A connection has one request at a time, so too few of them are slow even if the answers are quick.
        usual = usual_connections(plan.updates, plan.seconds, plan.batch)
        answering_s = plan.requests * (self.p50_ms or 0) / 1000
        lacks_connections = answering_s / usual <= plan.sending_s < answering_s / plan.connections
        return "generator" if lacks_connections else "cluster"

    def numbers(self, outcome: int) -> list[int]:
        """Numbers of the events whose requests had this outcome."""
        series = re.finditer(re.escape(bytes([outcome])) + b"+", self.outcomes)
        numbers = self.burst.numbers
        return list(
            chain.from_iterable(range(numbers(each.start()).start, numbers(each.end() - 1).stop) for each in series)
        )

    def save(self, folder: Path) -> None:
        fields = asdict(self)
        del fields["outcomes"]
        fields["bytes_version"] = BYTES_VERSION
        folder.mkdir(parents=True, exist_ok=True)
        # Outcomes first, since run.json marks a complete record.
        write_bytes(folder / "outcomes", self.outcomes)
        write_bytes(folder / "run.json", json.dumps(fields, indent=1).encode())

    @classmethod
    def load(cls, folder: Path) -> Record:
        """Read a record. Raises PrimetimeError if there is none, or if it is from an incompatible version."""
        try:
            fields: dict[str, Any] = json.loads((folder / "run.json").read_text())
            outcomes = (folder / "outcomes").read_bytes()
        except FileNotFoundError as error:
            raise PrimetimeError(f"no run {folder.name}", hint=f"choose one from {folder.parent}") from error
        if (version := fields.pop("bytes_version")) not in (1, 2, BYTES_VERSION):
            raise PrimetimeError(
                f"{folder} is from an incompatible version (format {version}, not {BYTES_VERSION})",
                hint="check it with that version of primetime",
            )
        fields["burst"] = Burst.from_fields(fields["burst"])
        return cls(**fields, outcomes=outcomes)


def runs(topology: Topology) -> Path:
    """The folder with the records of a topology's rehearsals."""
    return home() / "runs" / topology.name


def last_certificate(topology: Topology) -> dict[str, Any] | None:
    """The certificate of the topology's last finished rehearsal. Names of runs sort by time."""
    for path in sorted(runs(topology).glob("*/certificate.json"), reverse=True):
        saved = json.loads(path.read_text())
        return saved if isinstance(saved, dict) else None
    return None
