"""Sums the votes of each open poll by their outcome, for the metrics. Only an opening creates time series."""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from typing import Any

from primetime.core.vote_outcomes import COUNTED, FAULTS, UNVERIFIED
from primetime.data.storage.counts.encoding import Outcomes
from primetime.data.storage.polls.records import Windows

MAX_POLLS = 100  # the latest ones: a season may leave many open
_DATE = re.compile(r"-\d{8}$")


class PollVotes:
    """A lane's sums since it started. Those of a poll end with its closing."""

    def __init__(self) -> None:
        self._open: Windows = {}  # with those that will open
        self._windows: Windows = {}
        self._sums: dict[tuple[str, str, int], Counter[str]] = defaultdict(Counter)  # by show, poll and opening

    def follow(self, windows: Windows, now_ms: int) -> None:
        """Take over new openings and closings."""
        unclosed = sorted((window.opened_ms, key) for key, window in windows.items() if now_ms < window.closed_ms)
        self._windows = windows
        self._open = {key: windows[key] for _, key in unclosed[-MAX_POLLS:]}
        for key in [key for key in self._sums if key[:2] not in self._open]:
            del self._sums[key]

    def add(self, outcomes: Outcomes, received_ms: int) -> None:
        """Add a batch. A vote for an unknown poll may be meant for any open poll of its show, so each gets it."""
        if not outcomes:
            return
        sums = {}
        for key, window in self._open.items():
            if window.includes(received_ms):
                sums[key] = self._sums[*key, window.opened_ms]
        voting_shows = {show for show, _ in sums}
        strays = Counter[tuple[str, str]]()  # by show and outcome; by series for the outcome "broadcast"
        for (show, poll, outcome), count in outcomes.items():
            if (show, poll) in sums:
                sums[show, poll][outcome] += count
            elif outcome == UNVERIFIED:
                continue
            elif show not in voting_shows:
                strays[_DATE.sub("", show), "broadcast"] += count
            elif (show, poll) not in self._windows:  # otherwise it is only early or late
                strays[show, "poll" if outcome == COUNTED else outcome] += count
        for (name, outcome), count in strays.items():
            for (show, _), counts in sums.items():
                show_or_series = _DATE.sub("", show) if outcome == "broadcast" else show
                if name == show_or_series:
                    counts[outcome] += count

    def status(self, now_ms: int) -> dict[str, Any]:
        """Return the sums as a key for the lane's status. It has zeros, because a rate needs a starting value."""
        zeros = dict.fromkeys((COUNTED, UNVERIFIED, *FAULTS), 0)
        polls = [
            {"show": show, "poll": poll, "votes": {**zeros, **self._sums[show, poll, window.opened_ms]}}
            for (show, poll), window in self._open.items()
            if now_ms < window.closed_ms
        ]
        return {"polls": polls} if polls else {}
