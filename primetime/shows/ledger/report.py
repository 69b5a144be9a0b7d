"""The result of `ledger`, as JSON and as text. check.py creates it."""

from __future__ import annotations

import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from itertools import groupby
from operator import attrgetter
from typing import Any

from primetime.core.event import SALTS
from primetime.core.paths import page
from primetime.core.plurals import plural
from primetime.core.records.verdict import Verdict
from primetime.core.terminal.console import table
from primetime.data.storage.tables.ledger import CORRUPT, DONE, GATED, LOST, OPEN, POLLS, RANGES, is_merged
from primetime.shows.ledger.segment_status import LEFT_BEHIND, UNREAD_SPOOL, Account, Discrepancy
from primetime.shows.ledger.stored_events import Comparison
from primetime.shows.rehearsal.rehearsal_report import RehearsalReport

_COUNT_FIELDS = ("read", "stored", "dead", "gated")
_STATES = (OPEN, DONE, GATED, CORRUPT, LOST)
_TABLE_HEADER = ("spool", "worker", "segments", "state", "read", "stored", "dead letters", "gated", "waiting", "node")


@dataclass(frozen=True)
class Report:
    """The result of a check. `notes` are useful information, but not problems."""

    topology: str
    accounts: Sequence[Account]
    runs: Sequence[RehearsalReport] = ()
    problems: Sequence[Discrepancy] = ()
    notes: Sequence[str] = field(default_factory=list)
    sampled: Sequence[str] = ()  # runs that had only a spot check
    compared: Sequence[str] = ("the spools with the ledger",)
    unknowns: Sequence[str] = ()  # the notes that prevent a proof
    comparisons: Sequence[Comparison] = ()  # of the shows that were read
    counted_only_by_redis: int = 0  # a lower bound of the events in lost segments
    accepted_events: int = 0  # stored ones that were given up
    last_accepted: str = ""  # the last date in UTC on which a segment or a spool was given up
    backup: str = ""  # the restored backup, if nothing shows what one of its spools has accepted afterwards
    is_by_every_id: bool = False

    @property
    def has_accepted_losses(self) -> bool:
        return bool(self.accepted_events or self.last_accepted)

    @property
    def verdict(self) -> Verdict:
        """The verdict of "every acknowledged event is stored, waits in a spool, or was given up"."""
        is_any_unread = any(problem.what == UNREAD_SPOOL for problem in self.problems)
        unproved_kinds = (UNREAD_SPOOL, LEFT_BEHIND) if is_any_unread else ()
        compared = list(self.compared)
        if self.backup:
            compared.append(f"lost hosts only up to backup {self.backup}")
        failures = [str(problem) for problem in self.problems if problem.what not in unproved_kinds]
        unproved = [str(problem) for problem in self.problems if problem.what in unproved_kinds]
        return Verdict(tuple(compared), tuple(failures), (*unproved, *self.unknowns))

    def to_json(self) -> dict[str, Any]:
        return {
            "topology": self.topology,
            "totals": self.totals(),
            "waiting": self.waiting(),
            "segments": [_segment_json(account) for account in self.accounts],
            "runs": [
                {"run": run.run, "acked": run.acked, "stored": run.stored, "missing": run.missing} for run in self.runs
            ],
            "sampled": list(self.sampled),
            "problems": [_problem_json(problem) for problem in self.problems],
            "counted_only_by_redis": self.counted_only_by_redis,
            "verdict": self.verdict.to_json(),
            "notes": list(self.notes),
        }

    def totals(self) -> dict[str, int]:
        """Number of events by outcome, and of segments by state (each number in a range of lost segments counts)."""
        totals = _count_events(self.accounts)
        totals["forgotten"] = _sum_field(self.accounts, "forgotten")
        totals["waiting"] = sum(account.waiting for account in self.accounts)
        for state in _STATES:
            totals[state] = sum(account.width for account in self.accounts if account.row.state == state)
        return totals

    def waiting(self) -> list[dict[str, Any]]:
        """For each collector: events in its spool that are not stored yet, and the age of the oldest one."""
        now_ms = time.time_ns() // 1_000_000
        in_spools = sorted((account for account in self.accounts if account.node), key=attrgetter("node"))
        spools = []
        for node, group in groupby(in_spools, attrgetter("node")):
            accounts = list(group)
            oldest_ms = min((account.oldest_ms for account in accounts if account.oldest_ms is not None), default=None)
            age_s = 0.0 if oldest_ms is None else round(max(0, now_ms - oldest_ms) / 1000, 1)
            spools.append({"node": node, "events": sum(account.waiting for account in accounts), "age_s": age_s})
        return spools


def text_lines(report: Report) -> Iterator[str]:
    """The report as lines of text. The result comes last."""
    yield table(list(_table_rows(report.accounts)), _TABLE_HEADER)
    totals = report.totals()
    yield (
        f"{totals['read']:,} read, {totals['stored']:,} stored, {plural(totals['dead'], 'dead letter')}, "
        f"{totals['gated']:,} gated; {totals['waiting']:,} waiting in a spool; each repeat of an event counts too"
    )
    for comparison in report.comparisons:
        yield f"{comparison.show}: {plural(comparison.events, 'event')} in HBase, without repeats"
    if totals["forgotten"]:
        yield (
            f"{plural(totals['forgotten'], 'new event of a deleted viewer was', 'new events of deleted viewers were')} "
            "discarded"
        )
    for spool in report.waiting():
        if spool["events"]:
            yield (
                f"{spool['node']}: {plural(spool['events'], 'event waits', 'events wait')}, the oldest for "
                f"{spool['age_s']} s"
            )
    for run in report.runs:
        share = f"{run.acked - run.missing:,} of {run.acked:,}"
        if run.run in report.sampled:
            yield f"run {run.run}: {share} were found at its end, and {SALTS} drawn ones now; --every-id reads all"
        else:
            events = "event is" if run.acked == 1 else "events are"
            yield f"run {run.run}: {share} acknowledged {events} stored or a dead letter"
    yield f"compared: {'; '.join(report.verdict.compared)}"
    if not report.is_by_every_id:
        yield "not compared: each stored event, so a single deleted one shows only with --every-id"
    in_last_line = () if report.problems else report.unknowns[:1]
    yield from (note for note in report.notes if note not in in_last_line)
    yield from map(str, report.problems)
    if report.problems:
        manual = page("repair/ledger.md")
        yield f"FAILED: {plural(len(report.problems), 'problem')}: see {manual} for what to do about each"
    else:
        scope = ""
        if report.backup:
            scope += f"as far as backup {report.backup} and the present spools show, "
        if report.has_accepted_losses:
            scope += "apart from the accepted losses, "
        yield report.verdict.sentence(f"{scope}no events are missing")


def _count_events(accounts: Sequence[Account]) -> dict[str, int]:
    """The events by outcome, without probes and client reports, which belong to no show."""
    counts = {name: _sum_field(accounts, name) for name in _COUNT_FIELDS}
    counts["read"] -= _sum_field(accounts, "probes")
    return counts


def _sum_field(accounts: Sequence[Account], name: str) -> int:
    return sum(getattr(account.row, name) for account in accounts)


def _problem_json(problem: Discrepancy) -> dict[str, Any]:
    fields: dict[str, Any] = {"what": problem.what, "name": problem.name, "why": problem.why}
    if problem.events:
        fields["events"] = problem.events
    return fields


def _segment_json(account: Account) -> dict[str, Any]:
    row = account.row
    source, worker = account.segment.source.split("-")
    numbers = {"first": account.segment.number, "last": account.last}
    counts = {name: getattr(row, name) for name in _COUNT_FIELDS}
    identity = {
        "segment": str(account.segment),
        "spool": source,
        "worker": worker,
        "node": account.node,
        "state": row.state,
    }
    notes = {name: text for name, text in row.notes.items() if name not in (RANGES, POLLS)}
    return {**identity, **numbers, **counts, "waiting": account.waiting, **notes}


def _table_rows(accounts: Sequence[Account]) -> Iterator[tuple[str, ...]]:
    """A line for each segment. Consecutive completed segments of a worker share a line."""

    def line_key(numbered: tuple[int, Account]) -> tuple[object, ...]:
        index, account = numbered
        if account.row.state == DONE and not account.node:
            return account.segment.source, index - account.segment.number  # equal for consecutive numbers
        return (index,)

    merged = [account for account in accounts if is_merged(account.segment)]
    if merged:
        segments = sum(account.width for account in merged)
        counts = [f"{count:,}" for count in _count_events(merged).values()]
        yield "earlier ones, merged", "", f"{segments:,}", DONE, *counts, "", ""
    unmerged = (account for account in accounts if not is_merged(account.segment))
    for _, group in groupby(enumerate(unmerged), line_key):
        in_line = [account for _, account in group]
        first = in_line[0]
        last_number = in_line[-1].last
        spool, worker = first.segment.source.split("-")
        until = f"-{last_number}" if last_number > first.segment.number else ""
        counts = [f"{count:,}" for count in _count_events(in_line).values()]
        waiting = f"{first.waiting:,}" if first.waiting else ""
        yield spool, worker, f"{first.segment.number}{until}", first.row.state, *counts, waiting, first.node
