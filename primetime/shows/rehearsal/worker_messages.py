"""Messages of generator processes as JSON: their share of the burst, and their tally."""

from __future__ import annotations

import base64
import heapq
import json
from collections import Counter
from collections.abc import Sequence
from dataclasses import asdict, dataclass, field, replace
from itertools import zip_longest
from typing import Any

from primetime.certificates.trust import Trust
from primetime.shows.rehearsal.browsers import Browsers
from primetime.shows.rehearsal.plan import Burst

# Outcomes of requests, one byte each.
UNANSWERED = 0
ACKED = 1
REFUSED = 2

ATTEMPT_TIMEOUT_S = 5.0  # a collector responds within 2 s, at worst with 503
MAX_REFUSALS = 20  # distinct error messages to keep
LATEST = 64  # one per connection of a usual burst, which covers the end of every spool


@dataclass(frozen=True)
class WorkerAssignment:
    """The share of one of `parts` processes: requests `part`, `part + parts`, ... With `trust`, it uses HTTPS."""

    burst: Burst
    collectors: list[tuple[str, int]]
    connections: int
    part: int = 0
    parts: int = 1
    attempt_timeout_s: float = ATTEMPT_TIMEOUT_S
    trust: Trust | None = None
    token: str | Browsers = ""  # for collectors that check tokens: a backend's, or the source of the viewers' own

    @property
    def requests(self) -> range:
        return range(self.part, self.burst.plan.requests, self.parts)

    def due_requests(self, elapsed_s: float) -> int:
        """The number of its requests that are due after `elapsed_s`."""
        return max(0, (self.burst.released(elapsed_s) - self.part + self.parts - 1) // self.parts)

    def to_json(self) -> str:
        return json.dumps(asdict(self))

    @classmethod
    def from_json(cls, text: str) -> WorkerAssignment:
        fields: dict[str, Any] = json.loads(text)
        fields["burst"] = Burst.from_fields(fields["burst"])
        fields["collectors"] = [(host, port) for host, port in fields["collectors"]]
        fields["trust"] = Trust(**fields["trust"]) if fields["trust"] else None
        if isinstance(fields["token"], dict):
            fields["token"] = Browsers(**fields["token"])
        return cls(**fields)


@dataclass(frozen=True)
class Tally:
    """The responses to a share or a whole burst.

    - `outcomes`: one byte per request
    - `first_sent`, `last_acked`: CLOCK_MONOTONIC seconds, comparable between processes
    - `per_second`, `per_tenth`: events acknowledged in each second, or tenth of a second, since the start
    - `latencies`: tenths of a millisecond from first byte to 204, including retries → number of requests
    - `refusals`: error message → number of requests
    - `latest`: the last LATEST acknowledged requests as (time, request)
    - `unopened`: connections that never opened, or never got an answer
    - `busy_s`: seconds in which the busiest process worked, or waited for a CPU
    - `cpu_s`: CPU seconds of all processes
    - `cpu_share`: their part of this machine's work, if they ran here and its CPUs were full
    """

    outcomes: bytes
    first_sent: float | None
    last_acked: float | None
    per_second: list[int]
    latencies: dict[int, int]
    refusals: dict[str, int]
    resends: int
    latest: list[tuple[float, int]]
    per_tenth: list[int] = field(default_factory=list)
    unopened: int = 0
    busy_s: float | None = None
    cpu_s: float = 0
    cpu_share: float | None = None

    @property
    def accept_seconds(self) -> float | None:
        """Seconds from the first byte to the last 204, or None if nothing was acknowledged."""
        if self.first_sent is None or self.last_acked is None:
            return None
        return round(self.last_acked - self.first_sent, 3)

    def with_clock_offset(self, seconds: float) -> Tally:
        """The same by a clock that is `seconds` ahead."""
        first, last = (None if when is None else when + seconds for when in (self.first_sent, self.last_acked))
        latest = [(when + seconds, request) for when, request in self.latest]
        return replace(self, first_sent=first, last_acked=last, latest=latest)

    def percentile_ms(self, percent: float) -> float | None:
        """A percentile of the response times (nearest rank), or None if nothing was acknowledged."""
        rank = percent / 100 * sum(self.latencies.values())
        reached = 0
        for tenths in sorted(self.latencies):
            reached += self.latencies[tenths]
            if reached >= rank:
                return tenths / 10
        return None

    def to_json(self) -> str:
        return json.dumps(asdict(self) | {"outcomes": base64.b64encode(self.outcomes).decode()})

    @classmethod
    def from_json(cls, text: str) -> Tally:
        fields: dict[str, Any] = json.loads(text)
        fields["outcomes"] = base64.b64decode(fields["outcomes"])
        fields["latencies"] = {int(tenths): requests for tenths, requests in fields["latencies"].items()}
        fields["latest"] = [(when, request) for when, request in fields["latest"]]
        return cls(**fields)


def merge(parts: Sequence[Tally]) -> Tally:
    """Merge the tallies of all processes. Part k of n has requests k, k + n, k + 2n, ..."""
    outcomes = bytearray(sum(len(part.outcomes) for part in parts))
    latencies: Counter[int] = Counter()
    refusals: Counter[str] = Counter()
    for place, part in enumerate(parts):
        outcomes[place :: len(parts)] = part.outcomes
        latencies.update(part.latencies)
        refusals.update(part.refusals)
    return Tally(
        outcomes=bytes(outcomes),
        first_sent=min((part.first_sent for part in parts if part.first_sent is not None), default=None),
        last_acked=max((part.last_acked for part in parts if part.last_acked is not None), default=None),
        per_second=_sum([part.per_second for part in parts]),
        latencies=dict(latencies),
        refusals=dict(refusals.most_common(MAX_REFUSALS)),
        resends=sum(part.resends for part in parts),
        latest=heapq.nlargest(LATEST, [(when, request) for part in parts for when, request in part.latest]),
        per_tenth=_sum([part.per_tenth for part in parts]),
        unopened=sum(part.unopened for part in parts),
        cpu_s=sum(part.cpu_s for part in parts),
        busy_s=max((part.busy_s for part in parts if part.busy_s is not None), default=None),
    )


def _sum(curves: Sequence[Sequence[int]]) -> list[int]:
    return [sum(values) for values in zip_longest(*curves, fillvalue=0)]
