"""The one rule for a final result: no known doubt could change the winner.

Each source of doubt names the votes that it concerns. Any of them may have been meant to count, or not to count.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from primetime.data.storage.hbase.encoding import Period
from primetime.data.storage.polls.records import Poll
from primetime.data.storage.polls.tally import EARLY, FaultyVotes
from primetime.shows.polls.clocks import TOLERANCE_MS
from primetime.shows.polls.count.ballots import Part
from primetime.shows.polls.count.counting import Count, mistakes
from primetime.shows.polls.times import format_length, start_of_recent
from primetime.topology.shows.schedule import Broadcast

UNVERIFIED = "unverified"
FAULTY = "faulty"
OFF_AIR = "off-air"
MISTIMED = "mistimed"
DELAYED = "delayed"
KINDS = (UNVERIFIED, FAULTY, EARLY, OFF_AIR, MISTIMED, DELAYED)


@dataclass(frozen=True)
class Doubt:
    """The votes with a time of receipt in `periods`. With a `node`, it concerns only those of that collector.

    `digests` has the events that the collector may have received, and is None while that is unknown.
    """

    kind: str
    periods: tuple[Period, ...]
    cause: str = ""
    node: str = ""
    digests: Set[bytes] | None = None

    def concerns(self, digest: bytes, received_ms: int) -> bool:
        is_in_period = any(start <= received_ms < end for start, end in self.periods)
        return is_in_period and (self.digests is None or digest in self.digests)


class Judgement(NamedTuple):
    """`sentence` is empty if there is no doubt. `kinds` are those of the doubts that concern a vote."""

    sentence: str = ""
    could_decide: bool = False
    kinds: Set[str] = frozenset()


class _Vote(NamedTuple):
    """A receipt of a voter's vote. The highest one that counts is the voter's choice. `doubt` is a kind, or empty."""

    pos_ms: int
    id: str
    is_certain: bool
    counts: bool
    choice: str
    doubt: str


@dataclass
class _Effect:
    """The votes that each choice could gain and lose."""

    gains: Counter[str] = field(default_factory=Counter)
    losses: Counter[str] = field(default_factory=Counter)
    kinds: set[str] = field(default_factory=set)

    def add_voter(self, votes: list[_Vote]) -> None:
        """Add the other outcomes of one voter and place. None stands for no vote."""
        votes.sort(reverse=True)
        counted = next((vote.choice for vote in votes if vote.counts), None)
        outcomes: set[str | None] = set()
        kinds = set()
        for vote in votes:
            outcomes.add(vote.choice)
            if vote.is_certain:
                break
            kinds.add(vote.doubt)
        else:
            outcomes.add(None)
        if others := outcomes - {counted}:
            self.gains.update(choice for choice in others if choice is not None)
            self.losses.update([counted] if counted else [])
            self.kinds |= kinds


def of_clocks(poll: Poll, off_ms: Mapping[str, int]) -> list[Doubt]:
    """The votes that a collector with a wrong clock may have put on the other side of the opening or closing."""
    readings = [*off_ms.items(), *(reading for _, mark in poll.marks for reading in mark.clocks.items())]
    by_size = sorted(readings, key=lambda reading: abs(reading[1]))
    largest = {(node, ahead_ms > 0): ahead_ms for node, ahead_ms in by_size}
    found = []
    for (node, is_ahead), ahead_ms in sorted(largest.items()):
        width_ms = abs(ahead_ms) + TOLERANCE_MS  # a reading is the least offset that the answer allows
        starts_ms = [border_ms if is_ahead else border_ms - width_ms for border_ms in poll.window[:2]]
        periods = tuple((start_ms, start_ms + width_ms) for start_ms in starts_ms)
        found.append(Doubt(MISTIMED, periods, describe_clock(node, ahead_ms), node))
    return found


def describe_clock(node: str, ahead_ms: int) -> str:
    return f"the clock of {node} was {abs(ahead_ms) / 1000:,.1f} s {'ahead' if ahead_ms > 0 else 'behind'}"


def of_opening(poll: Poll, broadcast: Broadcast | None) -> Iterator[Doubt]:
    """The votes that a late opening has left out, and those that one before the broadcast has let in.

    A new round and a stated time leave out votes on purpose.
    """
    window = poll.window
    if not poll.opened or not window.opened_ms:
        return
    if not poll.opened.revision:
        since_ms = max(start_of_recent(broadcast, window.opened_ms, window.opened_ms), window.previous_ms)
        yield Doubt(EARLY, ((since_ms, window.opened_ms),))
    if until_ms := off_air_until(poll, broadcast):
        cause = f"the round was opened {format_length(until_ms - window.opened_ms)} before the broadcast"
        yield Doubt(OFF_AIR, ((window.opened_ms, min(until_ms, window.closed_ms)),), cause)


def off_air_until(poll: Poll, broadcast: Broadcast | None) -> int:
    """The start of the broadcast, if a real round was opened before it and nobody has said that those votes count."""
    if not (broadcast and poll.opened_ms) or poll.is_rehearsal or poll.keeps_votes:
        return 0
    begins_ms = round(broadcast.begins.timestamp() * 1000)
    return begins_ms if poll.opened_ms < begins_ms else 0


def later_receipts(poll: Poll, doubts: Iterable[Doubt]) -> dict[str, int]:
    """Collector → by how many milliseconds the time of a vote that it got before the closing may be later."""
    later_ms = Counter[str]()
    for doubt in doubts:
        if doubt.node:
            last_ms = max(end for _, end in doubt.periods)
            later_ms[doubt.node] = max(later_ms[doubt.node], last_ms - poll.window.closed_ms)
    return dict(later_ms)


def judge(count: Count, doubts: Sequence[Doubt], digests_of: Callable[[Doubt], Set[bytes] | None]) -> Judgement:
    """Weigh the unverified and faulty votes together with all other doubts. Raises HbaseUnavailable.

    Each step costs more than the one before, and is only taken if that one leaves the winner in doubt.
    """
    if all(doubt.kind == EARLY for doubt in doubts) and _are_too_few(count, has_early=bool(doubts)):
        return _conclude(count, _known_effect(count), ())
    judgement = _conclude(count, _weigh(count, doubts), doubts)
    if judgement.could_decide and any(doubt.node for doubt in doubts):
        doubts = [replace(doubt, digests=digests_of(doubt)) if doubt.node else doubt for doubt in doubts]
        judgement = _conclude(count, _weigh(count, doubts), doubts)
    return judgement


def by_choice(numbers: Mapping[str, int], word: str = "for") -> str:
    ranked = sorted(numbers.items(), key=lambda item: (-item[1], not item[0]))
    return ", ".join(f"{number:,} {word} {choice or 'an unknown choice'}" for choice, number in ranked if number)


def _are_too_few(count: Count, *, has_early: bool) -> bool:
    """Whether the winner stays even if each uncounted vote moves one from the leader to a rival."""
    tally = count.tally
    faulty = (tally.invalid, tally.misnamed, tally.stray, tally.malformed)
    at_most = tally.unverified + sum(filter(None, faulty)) + tally.early * has_early
    return not FaultyVotes({"": 2 * at_most}).could_decide(tally)


def _known_effect(count: Count) -> _Effect:
    gains = {UNVERIFIED: Counter(count.unverified_voters), FAULTY: Counter(count.faulty.gains)}
    kinds = {kind for kind, numbers in gains.items() if numbers.total()}
    return _Effect(gains[UNVERIFIED] + gains[FAULTY], Counter(count.faulty.losses), kinds)


def _weigh(count: Count, doubts: Sequence[Doubt]) -> _Effect:
    effect = _Effect()
    for part in count.parts():
        for votes in _group_by_voter(part, doubts):
            if not all(vote.is_certain for vote in votes):
                effect.add_voter(votes)
    return effect


def _group_by_voter(part: Part, doubts: Sequence[Doubt]) -> Iterable[list[_Vote]]:
    """The votes of each voter and place that count, or are in doubt."""
    voters = defaultdict[tuple[str, int | str], list[_Vote]](list)
    for _, user, place, pos_ms, event_id, choice, digest, in_time, received_ms, verified in part.receipts():
        kind = next((doubt.kind for doubt in doubts if doubt.concerns(digest, received_ms)), "")
        if choice and (in_time or kind):
            kind = kind if verified else UNVERIFIED
            voters[user, place].append(_Vote(pos_ms, event_id, not kind, in_time and verified, choice, kind))
    for user, place, pos_ms, event_id, choice, *_ in mistakes(part):
        # A vote without a valid place could have had any free one.
        voters[user, place or event_id].append(_Vote(pos_ms, event_id, False, False, choice, FAULTY))
    return voters.values()


def _conclude(count: Count, effect: _Effect, doubts: Sequence[Doubt]) -> Judgement:
    could_decide = FaultyVotes(effect.gains, effect.losses).could_decide(count.tally)
    causes = [doubt.cause for doubt in doubts if doubt.cause]
    if not effect.kinds:
        return Judgement(f"{', and '.join(causes)}, which concerns no vote" if causes else "")
    *others, last = (kind for kind in KINDS if kind in effect.kinds)
    kinds = f"{', '.join(others)} and {last}" if others else last
    numbers = ", ".join(filter(None, (by_choice(effect.gains), by_choice(effect.losses, "against"))))
    sentence = f"{kinds} votes {'could' if could_decide else 'cannot'} change the winner ({numbers})"
    return Judgement("; ".join([sentence, *causes]), could_decide, effect.kinds)
