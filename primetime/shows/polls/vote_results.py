"""Results of polls, from the tallies that Redis keeps (data/storage/counts/FORMAT.md).

Every client that reaches a collector can vote in a poll of any name, for any text. Only declared polls and choices are
shown, and those of primetime itself.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace

import redis

from primetime.core.poll_spec import LIVE, PollSpec
from primetime.core.texts import Texts
from primetime.data.storage.counts import basis
from primetime.data.storage.polls import in_redis
from primetime.data.storage.polls.records import Poll, Records, parse_polls
from primetime.topology import Topology

ROOM = "room"  # the voting page's poll, if the topology declares none
_OWN = re.compile(r"room|q\d{1,3}|vote-\d{6}")  # polls of rehearsals, of the room and of the live page's vote
LETTERS = PollSpec({letter: letter for letter in "abcdefgh"})  # their choices


@dataclass(frozen=True)
class Result:
    """Users by choice, in the declared order: with a valid token, or without one."""

    poll: str
    votes: Mapping[str, int]
    unverified: Mapping[str, int]
    question: str = ""
    labels: Mapping[str, str] = field(default_factory=dict)
    basis: str = "live"  # or, from HBase: final, provisional, period, stored, rehearsal
    gap: str = ""  # why it has no counts: a label of core/shows/count_gaps.py

    @property
    def choices(self) -> list[str]:
        """The choices with at least one vote."""
        return list(dict.fromkeys((*self.votes, *self.unverified)))


def public_choices(declared: Mapping[str, tuple[str, ...]], poll: str) -> tuple[str, ...]:
    """The choices of a poll that may be shown; none for a poll that is not declared."""
    return declared.get(poll) or (tuple(LETTERS.choices) if _OWN.fullmatch(poll) else ())


def room_spec(texts: Texts) -> PollSpec:
    return PollSpec({choice: texts(f"room.{choice}") for choice in "abcd"}, texts("room.question"), LIVE)


def spec_of(topology: Topology, poll: str) -> PollSpec | None:
    """A declared poll, or one of primetime's own."""
    if poll == ROOM and poll not in topology.poll_specs:
        return room_spec(topology.brand.texts)
    own = LETTERS if _OWN.fullmatch(poll) else None
    return topology.poll_specs.get(poll, own)


def voted_polls(
    client: redis.Redis, show: str, declared: Mapping[str, tuple[str, ...]], from_hbase: Records | None = None
) -> list[Poll]:
    """The polls of a show that Redis has counted, and that may be shown, by name. Raises Redis' errors.

    Only `from_hbase` has an opening or closing that was given while Redis was away.
    """
    recorded = parse_polls(in_redis.read(client, show) | (from_hbase or {}))
    polls = []
    for name in sorted(basis.counted_polls(client, show)):
        if choices := public_choices(declared, name):
            spec = PollSpec({choice: choice for choice in choices})
            polls.append(recorded.get((show, name)) or Poll(show, name, spec))
    return polls


def read_results(client: redis.Redis, polls: Sequence[Poll]) -> dict[tuple[str, str], Result]:
    """(show, poll) → the final or else the live result, of those with votes or a gap. Raises Redis' errors."""
    verified, unverified = (basis.read(client, polls, verified=kind).polls for kind in (True, False))
    found = {}
    for poll in polls:
        key = poll.show, poll.name
        result = Result(poll.name, _voted(verified[key].votes), _voted(unverified[key].votes), gap=verified[key].gap)
        if poll.result:  # its live counts are no longer repaired
            result = replace(result, votes=_voted(poll.result.tally.votes), basis="final", gap="")
        if result.choices or result.gap:
            found[key] = result
    return found


def results(client: redis.Redis, show: str, declared: Mapping[str, tuple[str, ...]]) -> list[Result]:
    """The results of a show's polls, by name. Raises Redis' errors."""
    return list(read_results(client, voted_polls(client, show, declared)).values())


def _voted(votes: Mapping[str, int]) -> dict[str, int]:
    return {choice: count for choice, count in votes.items() if count}
