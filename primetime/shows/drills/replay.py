"""Makes new events from those of a stored show: with new ids, pseudonyms, and none of the viewers' own data."""

import hashlib
import math
import secrets
from collections import Counter
from collections.abc import Container, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import accumulate
from typing import Any

import orjson

from primetime.core.errors import UsageError
from primetime.core.event import SALTS, rows_of_show, split_row_key
from primetime.data.storage.hbase import Hbase
from primetime.shows.rehearsal.ids import event_id
from primetime.shows.rehearsal.plan import Burst, Plan

MINUTE_S = 60
SAMPLE = 20_000  # events that suffice to find the busiest minute
MAX_EVENTS = 2_000_000  # all are in memory, with about 300 bytes each
KEPT = ("poll", "choice")  # of `data`: Redis counts votes by them
# In characters. With these limits, a full batch fits into a request.
MAX_KEPT = 64
MAX_PADDING = 1000


@dataclass(frozen=True)
class Replay(Burst):
    """A burst with given events, in the order of their positions."""

    bodies: Sequence[bytes]
    positions_ms: Sequence[int]

    def pos_ms(self, number: int) -> int:
        return self.positions_ms[number]

    def events(self, numbers: Sequence[int]) -> list[bytes]:
        return [self.bodies[number] for number in numbers]


def busiest_minute(hbase: Hbase, show: str) -> int | None:
    """The second at which a show's busiest minute starts, by a sample of its slices. None if it has no events."""
    seconds = Counter[int]()
    for slice_ in range(SALTS):
        cells = hbase.scan("events", *rows_of_show(slice_, show), keys_only=True)
        seconds.update(split_row_key(row)[2] for row, *_ in cells)
        if seconds.total() >= SAMPLE:
            break
    before = [0, *accumulate(seconds[second] for second in range(max(seconds, default=0) + MINUTE_S))]
    return max(sorted(seconds), key=lambda start: before[start + MINUTE_S] - before[start], default=None)


def disguised(
    stored: Iterable[bytes], from_ms: int, factor: float, run: str, plan: Plan, declared: Container[str] = ()
) -> Replay:
    """The events for the show of `plan`, where `from_ms` becomes its start. Each viewer becomes `factor` viewers.

    Votes in a `declared` poll go to `replay-POLL`, so that no page shows them as its result.
    The key of the pseudonyms is random and not kept. Raises UsageError for no events, or more than MAX_EVENTS.
    """
    key = secrets.token_bytes(32)
    bodies = list[bytes]()
    positions_ms = list[int]()
    for event in stored:
        try:
            fields = orjson.loads(event)
        except orjson.JSONDecodeError:  # collectors accept some that parsers refuse
            continue
        viewer = hashlib.blake2b(repr(fields.get("user", fields["id"])).encode(), key=key, digest_size=10).hexdigest()
        pos_ms = plan.start_pos_ms + fields["pos_ms"] - from_ms
        rest = _impersonal(fields, declared)
        for copy in range(math.ceil(factor - int(viewer[:8], 16) / 16**8)):  # a fraction selects whole viewers
            id_ = event_id(run.encode(), len(bodies)).decode()
            user = {"user": f"drill-{viewer}-{copy}"} if "user" in fields else {}
            bodies.append(orjson.dumps({"id": id_, "show": plan.show, "pos_ms": pos_ms, **user, **rest}))
            positions_ms.append(pos_ms)
        if len(bodies) > MAX_EVENTS:
            raise UsageError(f"this audience has more than {MAX_EVENTS:,} events", "replay less of it, or use a burst")
    if not bodies:
        raise UsageError("this audience has no events", hint="choose another part of the show, or a larger size")
    return Replay(run, replace(plan, updates=len(bodies)), bodies, positions_ms)


def _impersonal(fields: Mapping[str, Any], declared: Container[str]) -> dict[str, Any]:
    """The type, the poll and the choice. Padding of the same size replaces the rest of `data`."""
    type_ = fields.get("type")
    data = fields.get("data", {})
    impersonal: dict[str, Any] = {"type": type_} if isinstance(type_, str) else {}
    pairs = data.items() if isinstance(data, dict) and type_ == "vote" else ()
    kept = {name: text for name, text in pairs if name in KEPT and isinstance(text, str) and len(text) <= MAX_KEPT}
    if "poll" in kept and kept["poll"] in declared:
        kept["poll"] = f"replay-{kept['poll']}"[:MAX_KEPT]
    try:
        padding = min(len(orjson.dumps(data)) - len(orjson.dumps(kept | {"pad": ""})), MAX_PADDING)
    except orjson.JSONEncodeError:  # nested too deeply
        padding = MAX_PADDING
    if padding >= 0:
        kept["pad"] = "x" * padding
    if kept:
        impersonal["data"] = kept
    return impersonal
