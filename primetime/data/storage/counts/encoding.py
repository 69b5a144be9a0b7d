"""Encodes a move's contribution to the live counts as the JSON argument of apply.lua.

All work that needs no data from Redis is done here, because Redis has one core for all collectors.
"""

from __future__ import annotations

import secrets
from collections import Counter
from collections.abc import Collection, Iterable
from itertools import chain, compress
from typing import Any

import orjson

from primetime.core import vote_outcomes
from primetime.core.event import BUCKET_BITS, unverified
from primetime.core.native.loops import Texts, buckets
from primetime.core.poll_spec import place_of
from primetime.data.storage.classify import (
    MAX_USER,
    CountFields,
    Data,
    Rejected,
    ValidEvents,
    counted,
    kind,
    poll_and_choice,
    select,
    short,
    stated_place,
    stated_round,
)
from primetime.data.storage.counts import past
from primetime.data.storage.counts.basis import times_of
from primetime.data.storage.counts.keys import basis_key, vote_keys
from primetime.data.storage.polls.records import Windows
from primetime.data.storage.spool.segment_stream import Move

CHUNK_EVENTS = 250  # events parsed together: more do not fit in the CPU cache
_BUCKETS = [str(number) for number in range(1 << BUCKET_BITS)]  # Lua would format each number with printf

Ballot = tuple[int, str, str]  # pos_ms, id, choice: the highest ballot of a user and place wins
Outcomes = Counter[tuple[str, str, str]]  # (show, poll or "", label of vote_outcomes.py) → votes


class Polls(dict[tuple[str, str, int], dict[str, str]]):
    """The votes that were received at one time: (show, poll, place) → user → ballot as stored in Redis."""

    def __init__(self, windows: Windows, received_ms: int) -> None:
        self.windows = windows
        self._received_ms = received_ms
        self.faults = Outcomes()

    def add_malformed(self, show: str, type_: str | None, poll: object) -> None:
        """Note an event that is no usable vote. One of another type must name a poll that was opened."""
        poll_name = str(poll) if type(poll) in (str, int) else ""
        if type_ == "vote" or (show, poll_name) in self.windows:
            self.faults[show, poll_name, "malformed"] += 1

    def outcomes(self) -> Outcomes:
        """Count the faulty and the usable votes. A viewer's votes for one place count once."""
        outcomes = self.faults.copy()
        for (show, poll, _), votes in self.items():
            outcomes[show, poll, vote_outcomes.COUNTED] += len(votes)
        return outcomes

    def is_earlier_round(self, show: str, poll: str, poll_round: object) -> bool:
        window = self.windows.get((show, poll))
        return window is not None and window.is_earlier_round(poll_round)

    def named(self) -> set[tuple[str, str]]:
        """Return the polls that have got a vote, also one that came too early or too late."""
        left_out = (key for key in self.faults if key[2] != "malformed")
        return {(show, poll) for show, poll, _ in chain(self, left_out)}

    def valid_choices(self, show: str, poll: str) -> frozenset[str] | None:
        """Return the choices that count at this time. None means any: the poll was neither opened nor closed."""
        window = self.windows.get((show, poll))
        if window is None:
            return None
        return window.choices if window.includes(self._received_ms) else frozenset()


def encode(
    move: Move,
    source: str,
    keep_s: int,
    windows: Windows | None = None,
    polls_version: str | None = None,
    max_ids: int = 0,
    outcomes: Outcomes | None = None,
) -> bytes:
    """Return the argument of apply.lua.

    Event identities are retained for `keep_s`, under the quarter of an hour in which they were received. Deduplication
    also checks both adjacent quarters, because the clocks and backlogs of collectors differ. No poll may
    open or close within the move. With `polls_version`, Redis refuses votes if its records of polls have changed.
    With `max_ids`, a quarter keeps only about so many identities. The move's votes are added to `outcomes`.
    """
    quarters = [str(quarter) for quarter in (move.quarter, move.quarter - 1, move.quarter + 1)]
    batch = {
        **_counts(move, windows or {}, outcomes),
        "quarters": quarters,
        "keep_s": str(keep_s),
        "from": move.start,
        "to": move.end,
    }
    if polls_version is not None:
        batch["polls_version"] = polls_version
    if max_ids > 0:
        batch["max_ids"] = max_ids
    if move.gap:
        batch["gap"] = {"key": f"gap:{source}", "from": move.start or "1:0", "to": move.end}
        batch["gap"]["name"] = secrets.token_hex(8)
    return orjson.dumps(batch)


def encode_repair(move: Move, windows: Windows, only: Collection[tuple[str, str]] = (), owner: str = "") -> bytes:
    """Return an argument of apply.lua that casts votes, and counts no event. An `owner` repairs `only` some polls."""
    ballots = []
    named = set[tuple[str, str]]()
    for events, verified in ((move.events, True), (move.unverified, False)):
        polls = Polls(windows, move.received_ms)
        _digest_events(events, _Fields(), polls)
        wanted = [key for key, votes in polls.items() if votes and (not only or key[:2] in only)]
        ballots += [_ballots(*key, polls[key], verified) for key in wanted]
        named |= polls.named()
    batch = {"members": [], "fields": [], "polls": ballots, **_bases(move, only or named, windows)}
    return orjson.dumps(batch | {"owner": owner} if owner else batch)


def count_fields(events: list[bytes]) -> dict[str, int]:
    """Return the fields of a show's `count:` hash for these distinct events."""
    fields = _Fields()
    _, numbers = _digest_events(events, fields, Polls({}, 0))
    counts = Counter(numbers)
    return {f"{second}:{type_}": counts[number] for number, (_, second, type_) in enumerate(fields.named, 1)}


def _bases(move: Move, polls: Iterable[tuple[str, str]], windows: Windows) -> dict[str, Any]:
    """Return the times by which the votes for these polls were taken or left out, and the move's latest time."""
    last_ms = max((received_ms for received_ms, _, _ in move.receipts), default=move.received_ms)
    bases = [{"key": basis_key(*poll), **times_of(windows.get(poll))} for poll in polls]
    return {"bases": bases, "last_ms": str(last_ms)}


class _Fields(dict[tuple[str, int, Any], int]):
    """Maps (show, second, raw event type) to the number of its counter field, starting at 1."""

    def __init__(self) -> None:
        super().__init__()
        self.named: list[tuple[str, int, str]] = []

    def numbers(self, decoded: ValidEvents[CountFields]) -> list[int]:
        """Return the field number of each event."""
        if not decoded.second:
            return [self[event.show, event.pos_ms // 1000, event.type] for event in decoded.events]
        types = [event.type for event in decoded.events]
        by_type = {type_: self[*decoded.second, type_] for type_ in dict.fromkeys(types)}
        return list(map(by_type.__getitem__, types))

    def __missing__(self, key: tuple[str, int, Any]) -> int:
        show, second, type_ = key
        name = show, second, kind({"type": type_})
        if name != key and name in self:
            number = self[name]
        else:
            self.named.append(name)
            number = len(self.named)
            self[name] = number
        self[key] = number
        return number


def _counts(move: Move, windows: Windows, outcomes: Outcomes | None) -> dict[str, Any]:
    """Return identities by bucket, counts by show, second and type, and votes by poll.

    `groups` is a flat list of (bucket, member count) pairs. `field_of` gives each member's index into `fields`,
    starting at 1 as in Lua.
    """
    fields = _Fields()
    polls = Polls(windows, move.received_ms)
    unverified_polls = Polls(windows, move.received_ms)
    digests, numbers = _digest_events(move.events, fields, polls)
    unverified_digests, unverified_numbers = _digest_events(move.unverified, fields, unverified_polls)
    sizes, members, field_of = buckets(digests + unverified(unverified_digests), numbers + unverified_numbers)
    counts = Counter(field_of)
    if outcomes is not None:
        outcomes.update(polls.outcomes())
        for (show, poll, _), count in unverified_polls.outcomes().items():
            outcomes[show, poll, vote_outcomes.UNVERIFIED] += count
    filled_buckets = compress(zip(_BUCKETS, sizes, strict=True), sizes)
    field_counts = [
        (show, f"{second}:{type_}", counts[number]) for number, (show, second, type_) in enumerate(fields.named, 1)
    ]
    ballots = [_ballots(*key, votes, verified=True) for key, votes in polls.items() if votes]
    ballots += [_ballots(*key, votes, verified=False) for key, votes in unverified_polls.items() if votes]
    return {
        "groups": list(chain.from_iterable(filled_buckets)),
        "members": _as_strings(members),
        "field_of": field_of,
        "fields": field_counts,
        "polls": ballots,
        **_bases(move, polls.named() | unverified_polls.named(), windows),
    }


def _as_strings(numbers: list[int]) -> orjson.Fragment:
    """Encode numbers as JSON strings, because Lua's numbers have only 53 bits. Faster than calling `str` on each."""
    if not numbers:
        return orjson.Fragment(b"[]")
    items = orjson.dumps(numbers)[1:-1]
    return orjson.Fragment(b'["%b"]' % items.replace(b",", b'","'))


def _digest_events(events: list[bytes], fields: _Fields, polls: Polls) -> tuple[bytes, list[int]]:
    """Return the digests and field numbers of the valid events, and add their votes to `polls`."""
    valid = list[bytes]()
    numbers = list[int]()
    for first in range(0, len(events), CHUNK_EVENTS):
        chunk = events[first : first + CHUNK_EVENTS]
        decoded = counted(chunk)
        if decoded:
            valid += chunk
            numbers += fields.numbers(decoded)
            _add_votes(polls, decoded.events, chunk)
            continue
        for event in chunk:
            selected = select(event)
            if isinstance(selected, Rejected):
                continue  # HBase does not store it either
            show = selected["show"]
            type_ = kind(selected)
            valid.append(event)
            numbers.append(fields[show, selected["pos_ms"] // 1000, type_])
            vote = vote_of(selected, event) if type_ == "vote" else None
            if vote:
                if not polls.is_earlier_round(show, vote[0], stated_round(selected)):
                    _add_vote(polls, show, *vote, stated_place(selected))
                continue
            poll, choice = poll_and_choice(selected, event)
            if choice is not None or type_ == "vote":
                polls.add_malformed(show, type_, poll)
    return Texts(valid).digests(), numbers


def _add_votes(polls: Polls, events: list[CountFields], lines: list[bytes]) -> None:
    """Apply `vote_of` and `_add_vote` to many events, inlined for speed. The parser has checked the lengths."""
    show = poll = ""  # of the previous vote; no show has an empty name
    votes: dict[str, str] = {}
    valid_choices: frozenset[str] | None = None
    places = 1
    is_later_round = False
    has_polls = bool(polls.windows)
    for event, line in zip(events, lines, strict=True):
        data = event.data
        if event.type != "vote" or type(data) is not Data or not event.user:
            if has_polls and (event.type == "vote" or (type(data) is Data and data.poll and data.choice)):
                polls.add_malformed(event.show, event.type, getattr(data, "poll", None))
            continue
        user = event.user
        name = data.poll
        choice = data.choice
        if type(choice) is not str or type(name) is not str:
            _add_unusual_vote(polls, event, data, line)
            continue
        if name != poll or event.show != show:
            show = event.show
            poll = name
            votes = polls.setdefault((show, poll, 1), {})
            valid_choices = polls.valid_choices(show, poll)
            places = places_in(polls.windows, show, poll)
            is_later_round = polls.is_earlier_round(show, poll, 1)
        if is_later_round and polls.is_earlier_round(show, poll, data.poll_round):
            continue
        if valid_choices is not None and choice not in valid_choices:
            polls.faults[show, poll, "choice"] += 1
            continue
        if places > 1:
            place = place_of(data.place, places)
            if not place:
                polls.faults[show, poll, "place"] += 1
                continue
            votes = polls.setdefault((show, poll, place), {})
        if user in votes:
            _add_vote(polls, show, poll, user, (event.pos_ms, event.id, choice), data.place)
        else:
            votes[user] = f"{event.pos_ms}:{event.id}:{choice}"


def _add_unusual_vote(polls: Polls, event: CountFields, data: Data, line: bytes) -> None:
    """Add a vote whose poll or choice is no string. A number counts as it is written, so the line is parsed again."""
    selected = select(line)
    vote = None if isinstance(selected, Rejected) else vote_of(selected, line)
    if not vote:
        polls.add_malformed(event.show, event.type, data.poll)
    elif not polls.is_earlier_round(event.show, vote[0], data.poll_round):
        _add_vote(polls, event.show, *vote, data.place)


def vote_of(event: dict[str, Any], line: bytes) -> tuple[str, str, Ballot] | None:
    """Return (poll, user, ballot) for an event of type vote, or None if the vote is not valid."""
    user = short(event.get("user"), MAX_USER)
    poll, choice = poll_and_choice(event, line)
    if not user or poll is None or choice is None:
        return None
    return poll, user, (event["pos_ms"], event["id"], choice)


def places_in(windows: Windows, show: str, poll: str) -> int:
    """Return the votes that the live counts give each viewer: one, until the poll is opened or closed."""
    window = windows.get((show, poll))
    return window.votes_per_viewer if window else 1


def _add_vote(polls: Polls, show: str, poll: str, user: str, ballot: Ballot, stated: object) -> None:
    """Add a vote for its `stated` place. Only the highest ballot in a batch can win, so the others are dropped."""
    valid_choices = polls.valid_choices(show, poll)
    if valid_choices is not None and ballot[2] not in valid_choices:
        polls.faults[show, poll, "choice"] += 1
        return
    place = place_of(stated, places_in(polls.windows, show, poll))
    if not place:
        polls.faults[show, poll, "place"] += 1
        return
    votes = polls.setdefault((show, poll, place), {})
    if user in votes:
        pos_ms, event_id, choice = votes[user].split(":", 2)
        ballot = max(ballot, (int(pos_ms), event_id, choice))
    votes[user] = "{}:{}:{}".format(*ballot)


def _ballots(show: str, poll: str, place: int, votes: dict[str, str], verified: bool) -> dict[str, Any]:
    """Encode a poll's votes. `other` holds the keys for the same poll with the opposite value of `verified`."""
    vote, tally = vote_keys(show, poll, verified, place)
    return {
        "vote": vote,
        "tally": tally,
        "verified": verified,
        "past": past.marker(show),
        "other": vote_keys(show, poll, not verified, place),
        "users": list(votes),
        "votes": list(votes.values()),
    }
