"""The gain of each open poll, and the votes that it misses, between two readings of the nodes' metrics."""

from __future__ import annotations

import json
import re
from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from math import isnan

from primetime.core.plurals import plural
from primetime.core.visible import visible
from primetime.core.vote_outcomes import COUNTED, FAULTS, REASONS

Reading = tuple[Mapping[str, float], Mapping[str, float]]  # the samples of one page, before and after
_SAMPLE = re.compile(
    r"primetime_(?:collector_open_poll_votes|collector_refused_votes_total|shipper_votes_total)"
    r'\{show="([^"]+)",poll=("(?:[^"\\]|\\.)*")(?:,\w+="(\w+)")?'
)


@dataclass
class PollGain:
    """`votes` is the live total, if Redis has one. `gain` includes changed votes, and `missed` is by reason."""

    show: str
    poll: str
    votes: int | None = None
    gain: int = 0
    missed: dict[str, int] = field(default_factory=dict)
    faulty: dict[str, int] = field(default_factory=dict)  # since the opening

    @property
    def name(self) -> str:
        return f"poll {visible(self.poll)} of {self.show}"

    def problem(self, reasons: Collection[str] = REASONS) -> str:
        """The main one of `reasons`, if they cost most of the votes. While none arrives, the earlier votes decide."""
        if self.votes is None:
            return ""
        if self.gain or any(reason in reasons for reason in self.missed):
            bad_by_reason = self.missed
            good = self.gain
        else:
            bad_by_reason = self.faulty
            good = self.votes
        bad = {reason: votes for reason, votes in bad_by_reason.items() if reason in reasons}
        return max(bad, key=bad.__getitem__) if sum(bad.values()) > good else ""

    def describe(self, window_s: float) -> str:
        if self.votes is None:
            return f"{self.name}: open, without live counts"
        text = f"{self.name}: {plural(self.votes, 'vote')}, {self.gain:,} counted in {window_s:g} s"
        if self.faulty:
            reason = REASONS[max(self.faulty, key=self.faulty.__getitem__)]
            text += f"; {sum(self.faulty.values()):,} faulty so far, mostly because {reason}"
        return text


def read(readings: Sequence[Reading]) -> list[PollGain]:
    """The open polls, from the pages of collectors and shippers. Those of version 0.8.0 have only the live totals."""
    samples, counted = list(_samples(readings)), Counter[tuple[str, str]]()
    polls = {key: PollGain(*key) for key, outcome, _, _ in samples if not outcome}
    for key, outcome, total, added in samples:
        if not (poll := polls.get(key)) or isnan(total + added):
            continue
        if not outcome:
            poll.votes, poll.gain = max(poll.votes or 0, round(total)), max(poll.gain, round(added))
        elif outcome == COUNTED:
            counted[key] += max(0, round(added))
            poll.gain = max(poll.gain, counted[key])
        elif outcome in REASONS and added > 0:
            poll.missed[outcome] = poll.missed.get(outcome, 0) + round(added)
        if outcome in FAULTS and total:
            poll.faulty[outcome] = poll.faulty.get(outcome, 0) + round(total)
    return [polls[key] for key in sorted(polls)]


def _samples(readings: Sequence[Reading]) -> Iterator[tuple[tuple[str, str], str, float, float]]:
    """(show and poll, outcome, value, its change). A live total has no outcome."""
    for before, after in readings:
        for name, value in after.items():
            if match := _SAMPLE.match(name):
                key = match[1], json.loads(match[2], strict=False)
                yield key, match[3] or "", value, value - before.get(name, value)
