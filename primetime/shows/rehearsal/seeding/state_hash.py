"""Hashes the seeded state of a cluster, to compare it with the expected state of a seed.

The hash covers all cells of the seeded shows in `events` (row, qualifier, value), and their live counts and votes in
Redis. Timestamps of cells are excluded, since they are the times at which collectors received the events.
"""

from __future__ import annotations

import hashlib
import json
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

import orjson
import redis

from primetime.core.event import SALTS, qualifier, row_key, rows_of_show, split_row_key
from primetime.data.storage.counts.encoding import Ballot, vote_of
from primetime.data.storage.counts.keys import is_bookkeeping
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.warehouse.audiences import Suggestions
from primetime.shows.rehearsal.seeding import seed_events, seed_items

Cell = tuple[bytes, bytes, bytes]  # row, qualifier, value
Counts = Mapping[str, str | Mapping[str, str]]  # Redis key → value

_OF_A_SHOW = ("count", "total", "vote", "tally")  # prefixes of Redis keys with a show
_OURS = ("seen", "position", "spools")  # prefixes of the shippers' own keys


@dataclass(frozen=True)
class Seeded:
    """The events of all seeded shows, and the hash of the resulting state."""

    seed: int
    events: Mapping[str, Sequence[bytes]]  # by show

    @classmethod
    def of(cls, shows: Iterable[str], seed: int, suggestions: Suggestions | None = None) -> Seeded:
        """With `suggestions`, some viewers also open items."""
        events = {show: seed_events.events(show, seed) for show in shows}
        for show in events:
            events[show] += seed_items.events(show, seed, suggestions) if suggestions else ()
        return cls(seed, events)

    @property
    def updates(self) -> int:
        return sum(map(len, self.events.values()))

    def sha256(self, counts: bool = True) -> str:
        """The expected hash. `counts` includes the live counts, if there is a Redis."""
        cells = (cell for show, events in self.events.items() for cell in sorted(cells_of(show, events)))
        wanted: dict[str, str | Mapping[str, str]] = {}
        for show, events in self.events.items() if counts else ():
            wanted |= counts_of(show, events)
        return sha256(cells, wanted)


def sha256(cells: Iterable[Cell], counts: Counts) -> str:
    """Hash cells and counts. `cells` are grouped by show, in HBase's order."""
    hashed = hashlib.sha256()
    for cell in cells:
        for part in cell:
            hashed.update(len(part).to_bytes(4))
            hashed.update(part)
    hashed.update(json.dumps(counts, sort_keys=True).encode())
    return hashed.hexdigest()


def current_hash(hbase: Hbase, client: redis.Redis | None, shows: Iterable[str]) -> str:
    """The hash of the present state."""
    counts: dict[str, str | Mapping[str, str]] = {}
    for show in shows if client else ():
        counts |= _counted(client, show)
    return sha256((cell for show in shows for cell in stored(hbase, show)), counts)


def stored(hbase: Hbase, show: str) -> Iterator[Cell]:
    """All cells of a show in `events`."""
    for slice_ in range(SALTS):
        start, stop = rows_of_show(slice_, show)
        for row, name, value, _ in hbase.scan("events", start, stop):
            yield row, name, value


def cells_of(show: str, events: Iterable[bytes]) -> Iterator[Cell]:
    """The expected cells for events."""
    for event in events:
        fields = orjson.loads(event)
        id_ = fields["id"].encode()
        yield row_key(id_, show.encode(), fields["pos_ms"]), qualifier(id_, event), event


def counts_of(show: str, events: Iterable[bytes]) -> dict[str, str | Mapping[str, str]]:
    """The expected counts in Redis for events."""
    counted = Counter[str]()
    polls: dict[str, dict[str, Ballot]] = {}
    for event in events:
        fields = orjson.loads(event)
        counted[f"{fields['pos_ms'] // 1000}:{fields['type']}"] += 1
        if fields["type"] == "vote" and (vote := vote_of(fields, event)):
            poll, user, ballot = vote
            votes = polls.setdefault(poll, {})
            votes[user] = max(ballot, votes.get(user, ballot))
    by_key: dict[str, str | Mapping[str, str]] = {
        f"count:{show}": {field: str(count) for field, count in counted.items()},
        f"total:{show}": str(counted.total()),
    }
    for poll, votes in polls.items():
        tally = Counter(choice for _, _, choice in votes.values())
        by_key[f"tally:{show}:{poll}"] = {choice: str(users) for choice, users in tally.items()}
        by_key[f"vote:{show}:{poll}"] = {user: f"{pos_ms}:{id_}:{c}" for user, (pos_ms, id_, c) in votes.items()}
    return by_key


def _counted(client: Any, show: str) -> dict[str, str | Mapping[str, str]]:
    """The counts of a show in Redis."""
    hashes = [f"count:{show}"]
    for kind in ("tally", "vote"):
        hashes += client.scan_iter(f"{kind}:{show}:*", count=1000)
    by_key: dict[str, str | Mapping[str, str]] = {}
    for key in hashes:
        if values := client.hgetall(key):
            by_key[key] = values
    if total := client.get(f"total:{show}"):
        by_key[f"total:{show}"] = total
    return by_key


def beside(hbase: Hbase, client: redis.Redis | None, shows: Iterable[str]) -> dict[str, int]:
    """Number of events of other shows, dead letters and other Redis keys."""
    known = set(shows)
    others: Counter[str] = Counter()
    for row, _, _, _ in hbase.scan("events", b"", b"", keys_only=True):
        if (show := split_row_key(row)[1].decode(errors="replace")) not in known:
            others[f"events of {show}"] += 1
    for _, name, _, _ in hbase.scan("deadletters", b"", b"", keys_only=True):
        others["dead letters"] += name == b"event"
    for key in client.scan_iter(count=1000) if client else ():
        kind, show = [*str(key).split(":"), ""][:2]
        is_own = kind in _OURS or is_bookkeeping(str(key))
        if not is_own and not (kind in _OF_A_SHOW and show in known):
            others["Redis keys"] += 1
    return {what: number for what, number in others.items() if number}
