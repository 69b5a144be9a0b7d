"""Results of polls, from the tallies that Redis keeps (data/storage/counts/FORMAT.md).

Every client that reaches a collector can vote in a poll of any name, for any text. Only declared polls and choices are
shown, and those of primetime itself.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass, field

import redis

from primetime.core.poll_spec import LIVE, PollSpec
from primetime.core.texts import Texts
from primetime.data.storage.counts.keys import UNVERIFIED, vote_keys
from primetime.topology import Topology

ROOM = "room"  # the voting page's poll, if the topology declares none
_OWN = re.compile(r"room|q\d{1,3}|vote-\d{6}")  # polls of rehearsals, of the room and of the live page's vote
_LETTERS = tuple("abcdefgh")  # their choices


@dataclass(frozen=True)
class Result:
    """Users by choice, in the declared order: with a valid token, or without one."""

    poll: str
    votes: Mapping[str, int]
    unverified: Mapping[str, int]
    question: str = ""
    labels: Mapping[str, str] = field(default_factory=dict)
    basis: str = "live"  # or, from HBase: final, provisional, period, rehearsal

    @property
    def choices(self) -> list[str]:
        """The choices with at least one vote."""
        return list(dict.fromkeys((*self.votes, *self.unverified)))


def public_choices(declared: Mapping[str, tuple[str, ...]], poll: str) -> tuple[str, ...]:
    """The choices of a poll that may be shown; none for a poll that is not declared."""
    return declared.get(poll) or (_LETTERS if _OWN.fullmatch(poll) else ())


def room_spec(texts: Texts) -> PollSpec:
    return PollSpec({choice: texts(f"room.{choice}") for choice in "abcd"}, texts("room.question"), LIVE)


def spec_of(topology: Topology, poll: str) -> PollSpec | None:
    """A declared poll, or one of primetime's own."""
    if poll == ROOM and poll not in topology.poll_specs:
        return room_spec(topology.brand.texts)
    own = PollSpec({letter: letter for letter in _LETTERS}) if _OWN.fullmatch(poll) else None
    return topology.poll_specs.get(poll, own)


def poll_of(tally: str) -> tuple[str, str, bool]:
    """(show, poll, whether its votes are verified) of a tally's key."""
    _, place, poll = tally.split(":", 2)
    return place.removesuffix(UNVERIFIED), poll, not place.endswith(UNVERIFIED)


def results(client: redis.Redis, show: str, declared: Mapping[str, tuple[str, ...]]) -> list[Result]:
    """The results of a show's polls, by name; RedisError when Redis does not answer."""
    keys = [str(key) for kind in ("", UNVERIFIED) for key in client.scan_iter(f"tally:{show}{kind}:*", count=1000)]
    found = []
    for poll in sorted({poll_of(key)[1] for key in keys}):
        choices = public_choices(declared, poll)
        verified, unverified = (_tally(client, vote_keys(show, poll, kind)[1], choices) for kind in (True, False))
        if verified or unverified:
            found.append(Result(poll, verified, unverified))
    return found


def _tally(client: redis.Redis, key: str, choices: tuple[str, ...]) -> dict[str, int]:
    if not choices:
        return {}
    users = client.hmget(key, choices)
    return {choice: int(count) for choice, count in zip(choices, users, strict=True) if count}
