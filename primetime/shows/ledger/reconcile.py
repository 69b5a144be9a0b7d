"""Compares the live counts in Redis with HBase, and corrects Redis while shippers are running.

During the comparison, a fence stops changes to Redis' counts and positions (fence.py), while HBase continues. So
the counts must equal everything in HBase, minus the events that Redis will count after the fence: those behind its
positions in the spools, unless Redis has already seen them. Corrections are made in transactions of a thousand votes
and a final one for everything else. All of them fail if the fence expires.

There are as many votes as users, so they are kept on disk (vote_store.py), like events that arrive while HBase is read
(uncounted_events.py). Memory grows with the number of seconds, types and choices, and by 12 bytes for each event that
Redis has yet to count.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Any

import redis

from primetime.core import program
from primetime.core.errors import PrimetimeError
from primetime.core.event import BUCKET_BITS
from primetime.core.plurals import plural
from primetime.core.records.verdict import Verdict
from primetime.core.terminal.visible import visible
from primetime.core.waiting import attempts
from primetime.data.storage.counts import past
from primetime.data.storage.counts.catch_up import find_unstored
from primetime.data.storage.counts.keys import RECONCILING, UNVERIFIED, basis_key, parse_vote_key
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.polls import in_hbase, in_redis
from primetime.data.storage.polls.records import parse_windows
from primetime.data.storage.spool.segment_stream import POSITION
from primetime.data.storage.tables import digests, evidence
from primetime.shows.ledger.disk_partitions import DiskPartitions
from primetime.shows.ledger.fence import FENCE_KEY, hold_fence, transact
from primetime.shows.ledger.recount_from_hbase import Counts, recount
from primetime.shows.ledger.redis_progress import read_positions
from primetime.shows.ledger.spool_survey import SurveyedSpool
from primetime.shows.ledger.uncounted_events import Event, PendingEvents, UndecidedEvents
from primetime.shows.ledger.vote_store import Ballots, Vote

MAX_LISTED_DIFFERENCES = 100
CATCH_UP_TIMEOUT_S = 60.0  # how long HBase may take to catch up with Redis
_REDIS_BATCH = 1000

NEVER_MS = 1 << 62

Value = dict[str, str] | str
Change = tuple[Value | None, Value | None]  # the value in Redis, and the correct one


@dataclass(frozen=True)
class Difference:
    """A value in Redis that differs from HBase. None stands for a missing value."""

    key: str
    field: str
    redis: str | None
    hbase: str | None

    def __str__(self) -> str:
        # polls, users and choices come from clients and may contain anything
        key = visible(self.key)
        field = visible(self.field)
        redis = visible(self.redis or "nothing")
        hbase = visible(self.hbase or "nothing")
        return f"{key} {field}".rstrip() + f": {redis} in Redis, {hbase} according to HBase"


@dataclass
class Reconciled:
    """The result of `reconcile`. `different` counts all `differences`; `positions` has corrected ones by source."""

    shows: list[str]
    different: int = 0
    differences: list[Difference] = field(default_factory=list)
    positions: dict[str, str] = field(default_factory=dict)
    gaps: list[str] = field(default_factory=list)
    applied: bool = False

    @property
    def has_differences(self) -> bool:
        return bool(self.different or self.positions or self.gaps)

    def add_difference(self, key: str, field: str, redis: str | None, hbase: str | None) -> None:
        self.different += 1
        if len(self.differences) < MAX_LISTED_DIFFERENCES:
            self.differences.append(Difference(key, field, redis, hbase))

    @property
    def verdict(self) -> Verdict:
        """The verdict of "live counts match HBase". Corrections are written while nothing else changes the counts."""
        failures = ("Redis differs from HBase",) if self.has_differences and not self.applied else ()
        return Verdict((f"the counts and votes of {plural(len(self.shows), 'show')} with HBase",), failures)

    def to_json(self) -> dict[str, Any]:
        differences = [vars(difference) for difference in self.differences]
        return {**vars(self), "differences": differences, "verdict": self.verdict.to_json()}


@dataclass(frozen=True)
class Collectors:
    """Access to the spools."""

    survey: Callable[[Mapping[str, Any]], list[SurveyedSpool]]  # returns their contents
    pending: Callable[[Mapping[str, str]], Iterable[tuple[bytes, int]]]  # returns the events behind given positions


def reconcile(
    hbase: Hbase,
    client: redis.Redis,
    collectors: Collectors,
    shows: Sequence[str],
    *,
    whole: bool,
    apply: bool,
    progress: Callable[[str], None],
) -> Reconciled:
    """Compare `shows`, and with `apply` correct Redis. With `whole`, these are all shows, so gaps are closed too."""
    with hold_fence(client) as token, DiskPartitions() as by_user, DiskPartitions() as by_identity:
        ballots = Ballots(by_user)
        undecided = UndecidedEvents(by_identity)
        result = Reconciled(list(shows))
        positions = read_positions(client)
        spools = collectors.survey({})
        result.positions = _corrected_positions(positions, spools)
        positions |= result.positions
        spool_positions = {source: positions.get(source, "") for source in _last_segments(spools)}
        _wait_for_hbase(hbase, spool_positions, progress, CATCH_UP_TIMEOUT_S)
        since_ms = min((spool.at_ms for spool in spools), default=NEVER_MS)
        pending = PendingEvents(collectors.pending(positions))
        counted = {}
        for show in shows:
            progress(f"counting {show} in HBase")
            windows = parse_windows(in_redis.read(client, show) | in_hbase.read(hbase, show))
            past_since_ms = past.since_ms(client, show)
            counted[show] = recount(hbase, show, pending, since_ms, ballots, undecided, windows, past_since_ms)
        pending_now = PendingEvents(collectors.pending(positions))  # includes the events that have arrived meanwhile
        _count_undecided(client, counted, pending_now, undecided)
        changes: dict[str, Change] = {}
        for counts in counted.values():
            changes |= _compare(client, counts.keys(), {f"count:{counts.show}", f"total:{counts.show}"})
        progress("comparing votes")
        tally_keys = _tally_keys(client, shows)
        correct_tallies = _reconcile_votes(client, token, shows, ballots, result, apply)
        changes |= _compare(client, correct_tallies, tally_keys)
        for key, (actual, wanted) in changes.items():
            _add_differences(result, key, actual, wanted)
        if whole:
            result.gaps = sorted(str(key) for key in client.scan_iter("gap:*", count=1000))
        if apply:
            _record_total_changes(hbase, changes)
            _apply(client, token, changes, result)
            result.applied = True
        return result


def _corrected_positions(positions: Mapping[str, str], spools: Sequence[SurveyedSpool]) -> dict[str, str]:
    """Replace each position that no sink can have written by the start of its spool.

    That is safe, because Redis recognises events that it has already counted. Raises PrimetimeError if a spool cannot
    be read, because its events would be taken for counted.
    """
    for spool in spools:
        if spool.trouble:
            raise PrimetimeError(spool.trouble)
    last = _last_segments(spools)
    lowest: dict[str, int] = {}
    for spool in spools:
        for name in spool.segments:
            source, _, number = name.rpartition("-")
            lowest[source] = min(int(number), lowest.get(source, int(number)))
    corrected = {}
    for source, position in positions.items():
        match = POSITION.fullmatch(position)
        next_segment = last.get(source, 0) + 1
        is_beyond_spool = match and source in last and (int(match[1]), int(match[2])) > (next_segment, 0)
        if match is None or is_beyond_spool:
            corrected[source] = f"{lowest.get(source, next_segment)}:0"
    return corrected


def _last_segments(spools: Iterable[SurveyedSpool]) -> dict[str, int]:
    return {source: number for spool in spools for source, number in spool.last.items()}


def _wait_for_hbase(
    hbase: Hbase, positions: Mapping[str, str], progress: Callable[[str], None], within_s: float
) -> None:
    """Wait until HBase has stored all events before these positions of Redis. Raises PrimetimeError."""
    for _ in attempts(within_s, 0.5):
        behind = find_unstored(hbase, positions)
        if not behind:
            return
        progress(f"waiting for HBase to catch up with Redis: {', '.join(behind)}")
    raise PrimetimeError(
        f"HBase has not stored all events that Redis has counted, from {', '.join(behind)}",
        hint=f"check {program.command('ledger')}, then reconcile again",
    )


def _count_undecided(
    client: redis.Redis, counted: Mapping[str, Counts], pending: PendingEvents, undecided: UndecidedEvents
) -> None:
    """Count the undecided events that Redis has counted: it has passed their position, or has already seen them."""
    for events in undecided:
        behind: list[tuple[Event, int]] = []
        for event in events:
            quarter = pending.quarter(event.digest)
            if quarter is None:
                counted[event.show].add(event.event, event.digest)
            else:
                behind.append((event, quarter))
        for start in range(0, len(behind), _REDIS_BATCH):
            for event in already_counted(client, behind[start : start + _REDIS_BATCH]):
                counted[event.show].add(event.event, event.digest)


def already_counted(client: redis.Redis, events: Sequence[tuple[Event, int]]) -> Iterator[Event]:
    """The events that Redis remembers as counted."""
    pipe = client.pipeline(transaction=False)
    for event, quarter in events:
        identity = int.from_bytes(event.digest)
        bucket = identity & ((1 << BUCKET_BITS) - 1)
        member = str(identity >> BUCKET_BITS)
        for near in (quarter - 1, quarter, quarter + 1):
            pipe.sismember(f"seen:{near}:{bucket}", member)
    answers = pipe.execute()
    for index, (event, _) in enumerate(events):
        if any(answers[3 * index : 3 * index + 3]):
            yield event


def _tally_keys(client: redis.Redis, shows: Iterable[str]) -> set[str]:
    prefixes = [f"{show}{kind}" for show in shows for kind in ("", UNVERIFIED)]
    return {str(key) for prefix in prefixes for key in client.scan_iter(f"tally:{prefix}:*", count=1000)}


def _reconcile_votes(
    client: redis.Redis, token: str, shows: Sequence[str], ballots: Ballots, reconciled: Reconciled, apply: bool
) -> dict[str, Value]:
    """Compare all votes, correct different ones if `apply` is set, and return the tallies as they should be."""
    for compared_show in shows:
        for key in map(str, client.scan_iter(f"vote:{compared_show}[:/]*", count=1000)):
            show, poll, verified, place = parse_vote_key(key)
            for user, text in client.hscan_iter(key, count=1000):
                ballots.counted(show, poll, user, text, verified=verified, place=place)
    past_shows = {show for show in shows if past.since_ms(client, show)}  # they keep no ballots
    tallies: dict[str, Counter[str]] = {}
    for votes in ballots.votes():
        for vote in votes:
            if vote.choice is not None:
                tallies.setdefault(vote.keys[1], Counter())[vote.choice] += 1
        as_kept_in_redis = (vote._replace(hbase=None) if vote.show in past_shows else vote for vote in votes)
        wrong = [vote for vote in as_kept_in_redis if vote.redis != vote.hbase]
        for vote in wrong:
            reconciled.add_difference(vote.keys[0], vote.user, vote.redis, vote.hbase)
        if apply:
            _set_votes(client, token, wrong)
    return {key: {choice: str(users) for choice, users in tally.items()} for key, tally in tallies.items()}


def _set_votes(client: redis.Redis, token: str, wrong: Sequence[Vote]) -> None:
    for start in range(0, len(wrong), _REDIS_BATCH):
        transact(client, token, partial(_queue_votes, wrong[start : start + _REDIS_BATCH]))


def _queue_votes(votes: Sequence[Vote], pipe: Any) -> None:
    correct_votes: dict[str, dict[str, str]] = {}
    for vote in votes:
        key = vote.keys[0]
        if vote.hbase is None:
            pipe.hdel(key, vote.user)
        else:
            correct_votes.setdefault(key, {})[vote.user] = vote.hbase
    for key in {basis_key(vote.show, vote.poll) for vote in votes}:  # the tally is corrected later, or never
        pipe.hset(key, RECONCILING, 1)
    for key, mapping in correct_votes.items():
        pipe.hset(key, mapping=mapping)


def _compare(client: redis.Redis, wanted: Mapping[str, Value], keys: Iterable[str]) -> dict[str, Change]:
    """The differences among `keys` and the keys of `wanted`."""
    changes: dict[str, Change] = {}
    for key in sorted({*keys, *wanted}):
        reply: Any = client.get(key) if key.startswith("total:") else client.hgetall(key)
        actual: Value | None = reply or None
        if actual != wanted.get(key):
            changes[key] = actual, wanted.get(key)
    return changes


def _as_fields(value: Value | None) -> dict[str, str]:
    """A value as a hash. A string becomes one field without a name."""
    if value is None:
        return {}
    return value if isinstance(value, dict) else {"": value}


def _add_differences(result: Reconciled, key: str, redis_value: Value | None, wanted: Value | None) -> None:
    actual = _as_fields(redis_value)
    expected = _as_fields(wanted)
    for name in sorted(actual.keys() | expected.keys()):
        if actual.get(name) != expected.get(name):
            result.add_difference(key, name, actual.get(name), expected.get(name))


def _record_total_changes(hbase: Hbase, changes: Mapping[str, Change]) -> None:
    """Note by how much the totals change. They may be the only count of events that HBase lacks."""
    with evidence.if_table_exists(hbase):
        notes = digests.read_notes(hbase)
        for key, values in changes.items():
            kind, _, show = key.partition(":")
            if kind == "total":
                before, after = map(_as_number, values)
                digests.write_notes(hbase, show, {"uncounted": notes[show].uncounted + before - after})


def _as_number(value: Value | None) -> int:
    return int(value) if isinstance(value, str) and value.isdecimal() else 0


def _apply(client: redis.Redis, token: str, changes: Mapping[str, Change], result: Reconciled) -> None:
    bases = [key for show in result.shows for key in client.scan_iter(basis_key(show, "*"), count=1000)]

    def queue_commands(pipe: Any) -> None:
        for key, (actual, wanted) in changes.items():
            _queue_correction(pipe, key, actual, wanted)
        for source, position in result.positions.items():
            pipe.set(f"position:{source}", position)
        for key in bases:
            pipe.hdel(key, RECONCILING)
        for gap in result.gaps:
            pipe.delete(gap)
        pipe.delete(FENCE_KEY)

    transact(client, token, queue_commands)


def _queue_correction(pipe: Any, key: str, actual: Value | None, wanted: Value | None) -> None:
    if wanted is None:
        pipe.delete(key)
    elif isinstance(wanted, str):
        pipe.set(key, wanted)
    else:
        actual_fields = actual if isinstance(actual, dict) else {}
        surplus_names = list(actual_fields.keys() - wanted.keys())
        changed_fields = [(name, value) for name, value in wanted.items() if actual_fields.get(name) != value]
        for start in range(0, len(surplus_names), _REDIS_BATCH):
            pipe.hdel(key, *surplus_names[start : start + _REDIS_BATCH])
        for start in range(0, len(changed_fields), _REDIS_BATCH):
            pipe.hset(key, mapping=dict(changed_fields[start : start + _REDIS_BATCH]))
