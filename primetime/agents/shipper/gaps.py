"""Detects gaps in a source's segment numbers, and records segments that vanished before they were stored."""

from __future__ import annotations

import logging
import time
from collections.abc import Iterator, Sequence
from dataclasses import replace

from primetime.data.storage.spool.directory import SegmentId, Spool
from primetime.data.storage.tables.ledger import LOST, OPEN, Ledger, Row

log = logging.getLogger("shipper")


class Gaps:
    """Checks the segment numbers of each source in ascending order."""

    def __init__(self, spool: Spool, ledger: Ledger, settle_s: float) -> None:
        self._spool = spool
        self._ledger = ledger
        self._settle_s = settle_s
        self._accounted: dict[str, int] = {}  # source → number up to which all segments are accounted for
        self._noticed: dict[str, float] = {}  # source → when its current gap was first seen

    def check(self, source: str, numbers: Sequence[int]) -> None:
        """Write `lost` rows for segments missing before or between `numbers`, the source's sorted numbers on disk."""
        if source not in self._accounted:
            self._accounted[source] = self._initial_watermark(source, numbers[0])
        for number in numbers:
            accounted = self._accounted[source]
            if number > accounted + 1 and not self._account_for(source, accounted + 1, number - 1):
                return
            self._accounted[source] = max(accounted, number)
        self._noticed.pop(source, None)

    def _initial_watermark(self, source: str, lowest: int) -> int:
        """Return the initial watermark: `lowest - 1` if the ledger shows that this segment ended, otherwise 0."""
        if lowest <= 1:
            return 0
        previous = lowest - 1
        rows = self._ledger.load(source, previous, previous)
        return previous if rows and rows[previous].state != OPEN else 0

    def _account_for(self, source: str, first: int, last: int) -> bool:
        """Return whether the ledger accounts for these numbers. Declares them lost once they stay missing."""
        rows = self._ledger.load(source, first, last)
        runs = list(_find_unaccounted_runs(rows, first, last))
        if runs:
            merged = self._ledger.merged_segments(source)
            runs = [gap for start, end in runs for gap in merged.gaps(source, start, end)]
        if not runs:
            return True
        if any(self._spool.exists(SegmentId(source, start)) for start, _ in runs):
            return False
        now = time.monotonic()
        noticed_s = self._noticed.setdefault(source, now)
        if now < noticed_s + self._settle_s:
            return False
        lost = {}
        for start, end in runs:
            log.error("%s: segments %d to %d are lost: they disappeared before they were stored", source, start, end)
            row = replace(rows.get(start, Row()), state=LOST)
            lost[SegmentId(source, start)] = row.with_notes(last=str(end))
        self._ledger.write(lost)
        return True


def _find_unaccounted_runs(rows: dict[int, Row], first: int, last: int) -> Iterator[tuple[int, int]]:
    """Yield the runs (first, last) of numbers that have no ledger row with a final state."""
    last_covered: dict[int, int] = {
        number: int(row.notes.get("last", number)) for number, row in rows.items() if row.state != OPEN
    }
    start = None
    number = first
    while number <= last:
        if number in last_covered:
            if start is not None:
                yield start, number - 1
            start = None
            number = last_covered[number] + 1
            continue
        if start is None:
            start = number
        elif number in rows:  # partly stored: start a new run, so that its row retains the position
            yield start, number - 1
            start = number
        number += 1
    if start is not None:
        yield start, last
