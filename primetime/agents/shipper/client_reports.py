"""Sums client reports by app version and kind of device, for the metrics.

Clients choose their version's name, and each name becomes time series. So a lane has places for only a few versions.
Those with the most reports get them, and are replaced slowly. All other versions are summed under one name.
"""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Callable, Iterable
from typing import Any

from primetime.data.storage.spool.client_report import ClientReport, parse

MAX_VERSIONS = 8
OTHER = "(other)"  # not a valid name of a version
REPLACE_EVERY_S = 300.0  # limits new time series, which Prometheus keeps for days
HALF_LIFE_S = 60.0  # of a version's score, which is its number of reports
MAX_CANDIDATES = 64
LATE_S = 120.0  # an older report would be drawn at the wrong time, or was counted before its segment was read again
COUNTS = ("reports", "failing_reports", "retries", "refusals", "errors")


class Places:
    """Decides which versions have their own time series."""

    def __init__(self, clock: Callable[[], float] = time.monotonic) -> None:
        self._clock = clock
        self.scores: dict[str, int] = {}  # of the versions with a place
        self._candidates: dict[str, int] = {}
        self._halved_s = clock()
        self._replaced_s = float("-inf")

    def label(self, version: str) -> str:
        """Note a report. Return its version if that has a place, otherwise OTHER."""
        self._decay()
        if version in self.scores or len(self.scores) < MAX_VERSIONS:
            self.scores[version] = self.scores.get(version, 0) + 1
            return version
        self._note_candidate(version)
        if self._candidates and self._clock() >= self._replaced_s + REPLACE_EVERY_S:
            self._replace_weakest()
        return version if version in self.scores else OTHER

    def _decay(self) -> None:
        """Halve all scores once for each HALF_LIFE_S that has passed. Candidates without a score are dropped."""
        halvings = int((self._clock() - self._halved_s) // HALF_LIFE_S)
        if not halvings:
            return
        self._halved_s += halvings * HALF_LIFE_S
        self.scores = {version: score >> halvings for version, score in self.scores.items()}
        candidates = {version: score >> halvings for version, score in self._candidates.items()}
        self._candidates = {version: score for version, score in candidates.items() if score}

    def _note_candidate(self, version: str) -> None:
        """Count in bounded memory, by the algorithm of Misra and Gries: frequent names outlast many rare ones."""
        if version in self._candidates or len(self._candidates) < MAX_CANDIDATES:
            self._candidates[version] = self._candidates.get(version, 0) + 1
        else:
            self._candidates = {name: score - 1 for name, score in self._candidates.items() if score > 1}

    def _replace_weakest(self) -> None:
        best = max(self._candidates, key=self._candidates.__getitem__)
        weakest = min(self.scores, key=self.scores.__getitem__)
        if self._candidates[best] > self.scores[weakest]:
            del self.scores[weakest]
            self.scores[best] = self._candidates.pop(best)
            self._replaced_s = self._clock()


class ClientReports:
    """A lane's sums since it started. Those of a version end when it loses its place."""

    def __init__(self, clock: Callable[[], float] = time.monotonic) -> None:
        self._places = Places(clock)
        self._sums: dict[tuple[str, str], dict[str, Any]] = {}
        self._skipped: Counter[str] = Counter()

    def add(self, reports: Iterable[tuple[int, bytes]]) -> None:
        """Add reports, given as (received_ms, line of the spool)."""
        for received_ms, line in reports:
            if received_ms / 1000 < time.time() - LATE_S:
                self._skipped["late"] += 1
            elif report := parse(line):
                self._add(report)
            else:
                self._skipped["invalid"] += 1

    def status(self) -> dict[str, Any]:
        """Return the sums as keys for the lane's status. There are none before the first report."""
        if not self._sums and not self._skipped:
            return {}
        return {"clients": list(self._sums.values()), "skipped_reports": dict(self._skipped)}

    def _add(self, report: ClientReport) -> None:
        version = self._places.label(report.version)
        key = version, report.device
        if key not in self._sums:
            labels = {*self._places.scores, OTHER}
            self._sums = {(label, device): sums for (label, device), sums in self._sums.items() if label in labels}
            zeros = {"acked": [0] * len(report.acked), **dict.fromkeys(COUNTS, 0)}
            self._sums[key] = {"version": version, "device": report.device, **zeros}
        sums = self._sums[key]
        sums["acked"] = [before + more for before, more in zip(sums["acked"], report.acked, strict=True)]
        sums["reports"] += 1
        sums["failing_reports"] += bool(report.errors or report.refusals)
        sums["retries"] += report.retries
        sums["refusals"] += report.refusals
        sums["errors"] += report.errors
