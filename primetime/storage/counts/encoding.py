"""What a move adds to the live counts, as the JSON that apply.lua takes.

Everything that needs no look into Redis is done here: Redis has one core for all collectors.
"""

from __future__ import annotations

from collections import Counter
from itertools import chain, compress
from typing import Any

import orjson

from primetime.core.event import unverified
from primetime.core.loops import Texts, buckets
from primetime.storage.classify import (
    MAX_CHOICE,
    MAX_POLL,
    MAX_USER,
    Counted,
    Data,
    Fit,
    Unfit,
    counted,
    kind,
    select,
    short,
)
from primetime.storage.spool.segment_stream import Move

TOGETHER = 250  # events that are looked at as one: more do not stay in the processor's cache
UNVERIFIED = "/unverified"  # behind a show's name, in the keys of votes without a valid token

Ballot = tuple[int, str, str]  # pos_ms, id, choice: the highest of a user counts
Polls = dict[tuple[str, str], dict[str, str]]  # (show, poll) → user → ballot as Redis keeps it


def encode(move: Move, source: str, keep_s: int) -> bytes:
    """The argument of apply.lua. Identities are kept `keep_s` under the quarter of an hour of their receive time; they
    are looked for there and in its neighbours, since two collectors' clocks and backlogs differ."""
    quarters = [str(quarter) for quarter in (move.quarter, move.quarter - 1, move.quarter + 1)]
    batch = {**_counts(move), "quarters": quarters, "keep_s": keep_s, "from": move.start, "to": move.end}
    if move.gap:
        batch["gap"] = {"key": f"gap:{source}", "from": move.start or "1:0", "to": move.end}
    return orjson.dumps(batch)


class _Fields(dict[tuple[str, int, Any], int]):
    """(show, second, type as an event has it) → the number of what it counts in, from 1."""

    def __init__(self) -> None:
        super().__init__()
        self.named: list[tuple[str, int, str]] = []

    def numbers(self, found: Fit[Counted]) -> list[int]:
        """The number for each event."""
        if not found.second:
            return [self[each.show, each.pos_ms // 1000, each.type] for each in found.events]
        types = [each.type for each in found.events]
        by_type = {type_: self[*found.second, type_] for type_ in dict.fromkeys(types)}
        return list(map(by_type.__getitem__, types))

    def __missing__(self, place: tuple[str, int, Any]) -> int:
        show, second, type_ = place
        name = show, second, kind({"type": type_})
        if name != place and name in self:
            number = self[name]
        else:
            self.named.append(name)
            number = self[name] = len(self.named)
        self[place] = number
        return number


def _counts(move: Move) -> dict[str, Any]:
    """Identities by bucket, counts by show, second and type, votes by poll. Lists are for Lua, which counts from 1:
    `groups` has pairs of bucket and number of members, `field_of` names the entry of `fields` a member counts in."""
    fields, polls, unverified_polls = _Fields(), Polls(), Polls()
    hashes, numbers = _placed(move.events, fields, polls)
    other_hashes, other_numbers = _placed(move.unverified, fields, unverified_polls)
    sizes, members, field_of = buckets(hashes + unverified(other_hashes), numbers + other_numbers)
    counts = Counter(field_of)
    return {
        "groups": list(chain.from_iterable(compress(enumerate(sizes), sizes))),
        "members": _as_strings(members),
        "field_of": field_of,
        "fields": [
            (show, f"{second}:{type_}", counts[number]) for number, (show, second, type_) in enumerate(fields.named, 1)
        ],
        "polls": [
            *(_ballots(show, poll, votes, True) for (show, poll), votes in polls.items() if votes),
            *(_ballots(show, poll, votes, False) for (show, poll), votes in unverified_polls.items() if votes),
        ],
    }


def _as_strings(numbers: list[int]) -> orjson.Fragment:
    """JSON with numbers in quotes, because Lua's own have only 53 bits. Faster than `str` for each."""
    return orjson.Fragment(b'["%b"]' % orjson.dumps(numbers)[1:-1].replace(b",", b'","') if numbers else b"[]")


def _placed(events: list[bytes], fields: _Fields, polls: Polls) -> tuple[bytes, list[int]]:
    """The digests of the events that count, and the numbers of their fields. Votes are added to `polls`."""
    fit, numbers = list[bytes](), list[int]()
    for first in range(0, len(events), TOGETHER):
        together = events[first : first + TOGETHER]
        if found := counted(together):
            fit += together
            numbers += fields.numbers(found)
            _add_votes(polls, found.events)
            continue
        for event in together:  # one may be unfit, which HBase does not store either
            if not isinstance(selected := select(event), Unfit):
                type_ = kind(selected)
                fit.append(event)
                numbers.append(fields[selected["show"], selected["pos_ms"] // 1000, type_])
                if type_ == "vote" and (vote := vote_of(selected)):
                    _add_vote(polls, selected["show"], *vote)
    return Texts(fit).digests(), numbers


def _add_votes(polls: Polls, events: list[Counted]) -> None:
    """`vote_of` and `_add_vote` for many events, without calls for each. Their parser has checked the lengths."""
    show = poll = ""  # of the vote before; no show has this name
    votes: dict[str, str] = {}
    for event in events:
        if event.type != "vote" or type(data := event.data) is not Data or (user := event.user) is None:
            continue
        if data.poll != poll or event.show != show:
            if type(data.poll) is not str:
                continue
            show, poll = event.show, data.poll
            votes = polls.setdefault((show, poll), {})
        if type(choice := data.choice) is not str:
            continue
        if user in votes:
            _add_vote(polls, show, poll, user, (event.pos_ms, event.id, choice))
        else:
            votes[user] = f"{event.pos_ms}:{event.id}:{choice}"


def vote_of(event: dict[str, Any]) -> tuple[str, str, Ballot] | None:
    """Poll, user and ballot of an event of type vote; None when it is no vote that counts."""
    data, user = event.get("data"), short(event.get("user"), MAX_USER)
    if type(data) is not dict or user is None:
        return None
    poll, choice = short(data.get("poll"), MAX_POLL), short(data.get("choice"), MAX_CHOICE)
    if poll is None or choice is None:
        return None
    return poll, user, (event["pos_ms"], event["id"], choice)


def _add_vote(polls: Polls, show: str, poll: str, user: str, ballot: Ballot) -> None:
    """Of a user's votes in one batch only the last can win."""
    votes = polls.setdefault((show, poll), {})
    if user in votes:
        pos_ms, event_id, choice = votes[user].split(":", 2)
        ballot = max(ballot, (int(pos_ms), event_id, choice))
    votes[user] = "{}:{}:{}".format(*ballot)


def vote_keys(show: str, poll: str, verified: bool = True) -> tuple[str, str]:
    """The hashes of a poll's votes and of their tally. No show has a slash in its name."""
    place = f"{show if verified else show + UNVERIFIED}:{poll}"
    return f"vote:{place}", f"tally:{place}"


def _ballots(show: str, poll: str, votes: dict[str, str], verified: bool) -> dict[str, Any]:
    """`other`: where the same users may have voted without a valid token, or with one."""
    vote, tally = vote_keys(show, poll, verified)
    return {
        "vote": vote,
        "tally": tally,
        "verified": verified,
        "other": vote_keys(show, poll, not verified),
        "users": list(votes),
        "votes": list(votes.values()),
    }
