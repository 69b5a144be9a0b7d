"""Reads polls from the nodes' metrics: their gains between two readings, those on air, and unopened ones."""

from __future__ import annotations

import json
import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from math import isnan
from typing import NamedTuple

from primetime.core.plurals import plural
from primetime.core.shows import count_gaps
from primetime.core.terminal.visible import visible
from primetime.core.vote_outcomes import COUNTED, FAULTS, REASONS
from primetime.data.storage.polls.last_votes import ON_AIR_S

WINDOW_S = 1.5  # planned between two readings
SHORTEST_S = 1.0

Reading = tuple[Mapping[str, float], Mapping[str, float]]  # the samples of one page, before and after
_POLL = r'\{show="([^"]+)",poll=("(?:[^"\\]|\\.)*")(?:,\w+="(\w+)")?'
_SAMPLE = re.compile(
    r"primetime_(?:collector_open_poll_votes|collector_refused_votes_total|shipper_votes_total)" + _POLL
)
_UNOPENED = re.compile(r"primetime_collector_unopened_poll_votes" + _POLL)
_OPEN, _LAST_VOTE = "primetime_collector_open_poll_votes", "primetime_collector_last_vote_timestamp_seconds"
_REHEARSAL = re.compile(r"primetime_collector_open_poll_rehearsal" + _POLL)
_GAP = re.compile(r"primetime_collector_poll_count_gap" + _POLL)
_CLOCKS = ("primetime_collector_report_timestamp_seconds", "primetime_shipper_report_timestamp_seconds")


class UnopenedPoll(NamedTuple):
    """A declared poll that gains votes, although nobody has opened it."""

    show: str
    poll: str
    votes: int

    def describe(self) -> str:
        votes = plural(self.votes, "vote")
        return f"poll {visible(self.poll)} of {self.show} is not open: {votes}, which its opening will leave out"


@dataclass
class PollGain:
    """`votes` is the live total, if Redis has one. `gain` includes changed votes, and `missed` is by reason."""

    show: str
    poll: str
    votes: int | None = None
    gain: int = 0
    missed: dict[str, int] = field(default_factory=dict)
    faulty: dict[str, int] = field(default_factory=dict)  # since the opening
    seconds: float = WINDOW_S  # in which it had the gain
    is_rehearsal: bool = False

    @property
    def name(self) -> str:
        return f"poll {visible(self.poll)} of {self.show}{' (a rehearsal)' if self.is_rehearsal else ''}"

    def describe(self) -> str:
        if self.votes is None:
            return f"{self.name}: open, without live counts"
        text = f"{self.name}: {plural(self.votes, 'vote')}, {self.gain:,} counted in {self.seconds:g} s"
        if self.faulty:
            reason = REASONS[max(self.faulty, key=self.faulty.__getitem__)]
            text += f"; {sum(self.faulty.values()):,} faulty so far, mostly because {reason}"
        return text


def read(readings: Sequence[Reading]) -> list[PollGain]:
    """The open polls, from the pages of collectors and shippers."""
    samples = list(_samples(readings))
    counted = Counter[tuple[str, str]]()
    polls = {key: PollGain(*key) for key, outcome, *_ in samples if not outcome}
    for _, page in readings:
        for match in filter(None, map(_REHEARSAL.match, page)):
            if _key(match) in polls:
                polls[_key(match)].is_rehearsal = True
    for key, outcome, total, added, seconds in samples:
        poll = polls.get(key)
        if not poll or isnan(total + added):
            continue
        gain = 0
        if not outcome:
            poll.votes = max(poll.votes or 0, round(total))
            gain = round(added)
        elif outcome == COUNTED:
            counted[key] += max(0, round(added))
            gain = counted[key]
        elif outcome in REASONS and added > 0:
            poll.missed[outcome] = poll.missed.get(outcome, 0) + round(added)
        if gain > poll.gain:
            poll.gain = gain
            poll.seconds = seconds
        if outcome in FAULTS and total:
            poll.faulty[outcome] = poll.faulty.get(outcome, 0) + round(total)
    return [polls[key] for key in sorted(polls)]


def read_unopened(pages: Sequence[Mapping[str, float]]) -> list[UnopenedPoll]:
    """The unopened polls on the collectors' pages. A collector whose shipper has stopped knows of no later opening."""
    opened = {(poll.show, poll.poll) for poll in read([(page, page) for page in pages])}
    votes = Counter[tuple[str, str]]()
    for page in pages:
        for name, value in page.items():
            if match := _UNOPENED.match(name):
                key = _key(match)
                votes[key] = max(votes[key], round(value))
    return [UnopenedPoll(*key, votes[key]) for key in sorted(votes.keys() - opened)]


def read_on_air(pages: Sequence[Mapping[str, float]]) -> list[PollGain]:
    """The open polls with a vote in the last ten minutes, by each collector's own clock.

    A collector that does not report that time yet counts any vote as recent.
    """
    on_air = set[tuple[str, str]]()
    for page in pages:
        for name, value in page.items():
            if match := re.match(_LAST_VOTE + _POLL, name):
                is_recent = page[_CLOCKS[0]] - value < ON_AIR_S
            elif match := re.match(_OPEN + _POLL, name):
                is_recent = value > 0 and name.replace(_OPEN, _LAST_VOTE, 1) not in page
            if match and is_recent:
                on_air.add(_key(match))
    return [PollGain(*key) for key in sorted(on_air)]


def describe_gaps(pages: Sequence[Mapping[str, float]]) -> list[str]:
    """A sentence for each poll that has no live counts on one of the collectors' pages."""
    gaps: dict[tuple[str, str], str] = {}
    for page in pages:
        gaps |= {_key(match): match[3] for match in map(_GAP.match, page) if match}
    return [f"{PollGain(*key).name} has {count_gaps.describe(gaps[key])}" for key in sorted(gaps)]


def seconds_between(reading: Reading) -> float:
    """The time between two readings by the host's clock, since a busy host answers late."""
    before, after = reading
    for clock in _CLOCKS:
        if clock in before and after.get(clock, 0) > before[clock]:
            return round(after[clock] - before[clock], 1)
    return WINDOW_S


def are_apart(reading: Reading) -> bool:
    """Whether there is enough time between two readings for a rate."""
    before, after = reading
    return any(after.get(clock, 0) - before[clock] >= SHORTEST_S for clock in _CLOCKS if clock in before)


def _samples(readings: Sequence[Reading]) -> Iterator[tuple[tuple[str, str], str, float, float, float]]:
    """(show and poll, outcome, value, its change, the seconds of that change). A live total has no outcome."""
    for before, after in readings:
        seconds = seconds_between((before, after))
        for name, value in after.items():
            if match := _SAMPLE.match(name):
                yield _key(match), match[3] or "", value, value - before.get(name, value), seconds


def _key(match: re.Match[str]) -> tuple[str, str]:
    return match[1], json.loads(match[2], strict=False)
