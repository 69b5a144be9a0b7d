"""Facts about a show from the store."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from datetime import UTC, datetime

from primetime.core.records.verdict import Verdict
from primetime.shows.ledger.report import Report
from primetime.shows.ledger.stored_events import Comparison


@dataclass(frozen=True)
class Totals:
    """The show's distinct stored events, and the ledger's waiting events and problems of all shows."""

    stored: int
    waiting: int
    problems: int
    ledger: Verdict = field(default_factory=Verdict)
    cells: int = 0  # as Redis counts: an event that came with a valid token and without one has two


@dataclass(frozen=True)
class StoredShow:
    """The result of one pass over a show's keys. `seconds`: the epoch seconds in which collectors received events."""

    counts: Totals
    seconds: tuple[int, ...]
    accepted_events: int
    last_accepted: str  # the day on which a spool or segment was last given up

    @classmethod
    def from_ledger(cls, ledger: Report) -> StoredShow:
        """`ledger` is the check of one show by every id."""
        keys, verdict = next(iter(ledger.comparisons), Comparison("", 0)), ledger.verdict
        waiting = sum(account.waiting for account in ledger.accounts)
        counts = Totals(keys.events - keys.copies, waiting, len(verdict.failures), verdict, keys.events)
        return cls(counts, keys.seconds, ledger.accepted_events, ledger.last_accepted)

    @property
    def arrivals(self) -> list[datetime]:
        return [datetime.fromtimestamp(second, UTC) for second in self.seconds]

    def totals(self, since: datetime) -> Totals:
        """A spool that was given up before the day of `since`, and of the first event, concerns earlier shows."""
        first_day = datetime.fromtimestamp(min([since.timestamp(), *self.seconds]), UTC).date()
        if not self.accepted_events and self.last_accepted < str(first_day):
            return self.counts
        doubt = Verdict.not_proved("a loss was accepted, which may be of this show")
        return replace(self.counts, ledger=Verdict.combine([self.counts.ledger, doubt]))
