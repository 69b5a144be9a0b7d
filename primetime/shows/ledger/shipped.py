"""Tells whether the collectors have shipped every event that they have acknowledged in a period."""

from __future__ import annotations

import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Any

import redis

from primetime.core.plurals import plural
from primetime.core.processes.job_calls import on_controller, once_on_controller
from primetime.core.records.verdict import Verdict
from primetime.core.waiting import pause
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.spool.directory import SegmentId
from primetime.data.storage.tables.ledger import CORRUPT, DONE, GATED, LOST, OPEN, RESTORED, TABLE, events_read
from primetime.inventory import phones
from primetime.inventory.model import Inventory
from primetime.shows.ledger import redis_progress, spool_survey
from primetime.shows.ledger.accounts import Survey, read_accounts
from primetime.shows.ledger.segment_status import LEFT_BEHIND, UNREAD_SPOOL, Account, Accounts, Discrepancy
from primetime.shows.ledger.spool_survey import SurveyedSegment, SurveyedSpool

LEDGER_EVERY_S = 0.2
STALLED_AFTER_READS = 8  # a shipper that works updates the ledger more often
FILE_CLOCK_MS = 10  # the time of a file is up to one tick of the kernel behind
_CORRUPT_HINT = ": replace it with a good copy, or give up its rest with `ledger accept`"


@dataclass(frozen=True)
class ShippingCheck:
    """The result of `check_shipped`.

    `compared`, `lost` and `waiting` are sentences. `compared` also names the losses that do not prevent the proof.
    """

    compared: tuple[str, ...]
    lost: tuple[str, ...]
    waiting: tuple[str, ...]
    backlog: int = 0  # events in the spools that are waited for
    read: int = 0  # events of the show in the ledger
    table: str = ""  # the identity of the table `events` before all else was read
    accounts: Sequence[Account] = ()
    files: Mapping[str, SurveyedSegment] = field(default_factory=dict)  # the segments in the spools
    totals: Mapping[str, int] = field(default_factory=dict)  # Redis' counts by show
    spools: Mapping[str, Sequence[str]] = field(default_factory=dict)  # collector → the ULIDs of its spools
    awaited: Sequence[SegmentId] = ()  # the segments with the backlog
    is_proved_but_for_backlog: bool = False

    @property
    def verdict(self) -> Verdict:
        return Verdict(self.compared, self.lost, self.waiting)


@once_on_controller
def longest_commit_ms(inventory: Inventory) -> int:
    """The longest time from an event's timestamp until it is in the spool. A collector refuses a slower write."""
    return int(phones.settings(inventory.topology).commit_deadline_ms)


def shipped_beyond(
    inventory: Inventory,
    hbase: Hbase,
    show: str,
    until_ms: int,
    since_ms: int = 0,
    client: redis.Redis | None = None,
    later_ms: Mapping[str, int] | None = None,
    written_ms: Mapping[str, int] | None = None,
) -> ShippingCheck:
    """Run `check_shipped` once on a cluster's spools, including the volumes of lost members."""
    check = partial(check_shipped, hbase, partial(_survey, inventory), show, until_ms, since_ms, client=client)
    return check(commit_ms=longest_commit_ms(inventory), later_ms=later_ms, written_ms=written_ms)


@on_controller
def _survey(inventory: Inventory, positions: dict[str, Any]) -> list[SurveyedSpool]:
    return [*spool_survey.awaiting_adoption(inventory), *spool_survey.survey(inventory, positions)]


def check_shipped(
    hbase: Hbase,
    survey: Survey,
    show: str,
    until_ms: int,
    since_ms: int = 0,
    *,
    client: redis.Redis | None = None,
    commit_ms: int = 0,
    later_ms: Mapping[str, int] | None = None,
    written_ms: Mapping[str, int] | None = None,
) -> ShippingCheck:
    """Check the events that were received from `since_ms` to `until_ms`, by their collectors' clocks.

    A loss counts unless it is known to lie outside of that period. Redis is a further witness if it answers, and the
    only one of a lost spool on hosts of version 0.3.0. This does not show that HBase still has the events.
    `later_ms` lengthens the period for the backlog of some collectors. An event takes up to `commit_ms` to reach its
    spool, unless its collector has reported in `written_ms` that all from before that time have.
    """
    table = hbase.identity()
    counts = redis_progress.read(client)
    # A wrong position in Redis says nothing about HBase, so the hosts do not check it.
    accounts, spools = read_accounts(hbase, lambda positions: survey(positions | {"redis": {}}), counts)
    files = {name: file for spool in spools for name, file in spool.segments.items()}
    period = _Period(hbase, files, since_ms, until_ms)
    later_ms = later_ms or {}
    backlogs = {spool.node: _backlog(accounts, spool, until_ms + later_ms.get(spool.node, 0)) for spool in spools}
    settled = {node for node, at_ms in (written_ms or {}).items() if at_ms > until_ms}
    unsettled = [spool for spool in spools if spool.node not in settled]
    waiting = list(_reasons_to_wait(accounts, unsettled, until_ms + commit_ms))
    waiting += [
        f"{account.node}: {account.segment} must be shipped again, because the table events was replaced"
        for account in accounts.segments
        if account.node and account.row.state in (OPEN, DONE) and not account.row.is_of(table)
    ]
    lost = []
    is_any_unread = any(spool.trouble for spool in spools)
    for problem in accounts.problems:
        if problem.what == UNREAD_SPOOL or (is_any_unread and problem.what == LEFT_BEHIND):
            waiting.append(str(problem))
        elif problem.what != GATED and period.may_include(problem):
            hint = _CORRUPT_HINT if problem.what == CORRUPT and problem.segment else ""
            lost.append(f"{problem}{hint}")
    witnesses = ["the ledger"]
    if accounts.records:
        witnesses.append("the record of spools")
    if client and not counts.error:
        witnesses.append("Redis")
    spools_read = sum(not spool.trouble for spool in spools)
    compared = f"{plural(spools_read, 'spool')} with {', '.join(witnesses)}"
    events = {node: sum(account.waiting for account in backlog) for node, backlog in backlogs.items() if backlog}
    in_spools = [
        f"{node}: {plural(count, 'event waits', 'events wait')} in its spool" for node, count in events.items()
    ]
    return ShippingCheck(
        compared=(compared, *period.reservations(accounts)),
        lost=tuple(lost),
        waiting=(*in_spools, *waiting),
        backlog=sum(events.values()),
        read=sum(account.row.read_by_show.get(show, 0) for account in accounts.segments),
        table=table,
        accounts=accounts.segments,
        files=files,
        totals=counts.totals,
        spools={spool.node: spool.spools for spool in spools if not spool.trouble},
        awaited=[account.segment for backlog in backlogs.values() for account in backlog],
        is_proved_but_for_backlog=not (lost or waiting),
    )


def wait_for_backlog(hbase: Hbase, show: str, shipped: ShippingCheck, until: float) -> None:
    """Wait until the ledger has the backlog of a show, until it stalls, or until a monotonic time.

    This proves nothing. It saves surveys, each of which reads all spools and slows the shippers down.
    """
    totals = [shipped.read]
    wanted = shipped.read + shipped.backlog
    while totals[-1] < wanted and totals.count(totals[-1]) < STALLED_AFTER_READS and time.monotonic() < until:
        pause(LEDGER_EVERY_S)
        totals.append(sum(events_read(hbase, show).values()))


def _backlog(accounts: Accounts, spool: SurveyedSpool, until_ms: int) -> list[Account]:
    own = (account for account in accounts.segments if account.node == spool.node)
    return [account for account in own if account.waiting and (account.oldest_ms or 0) <= until_ms]


def _reasons_to_wait(accounts: Accounts, unsettled: Sequence[SurveyedSpool], committed_ms: int) -> Iterator[str]:
    for node in accounts.elsewhere:
        yield f"{node}: its spool is in use, but the host is not in the topology"
    for spool in unsettled:
        if not spool.trouble and spool.at_ms < committed_ms:
            yield f"{spool.node}: by its clock, events may arrive for {committed_ms - spool.at_ms:,} ms"


@dataclass(frozen=True)
class _Period:
    """Tells which losses can have had events of a period."""

    hbase: Hbase
    files: Mapping[str, SurveyedSegment]
    since_ms: int
    until_ms: int

    def may_include(self, problem: Discrepancy) -> bool:
        """Whether a problem may concern events of the period. One that names no segment always may."""
        segment = problem.segment
        if not segment and problem.name in self.files:
            segment = SegmentId.parse(problem.name)
        if not segment:
            return True
        return not self.excludes(segment, problem.last or segment.number)

    def excludes(self, first: SegmentId, last: int) -> bool:
        """Whether these segments had ended before the period, or began after it."""
        if file := self.files.get(str(first)):
            if file.seconds and min(file.seconds)[0] >= self.until_ms:
                return True
            if file.kind != "open" and file.modified_ms and file.modified_ms + FILE_CLOCK_MS < self.since_ms:
                return True
            if any(self.since_ms // 1000 <= at_ms // 1000 for at_ms, _ in file.seconds):
                return False  # the old rows are those of an earlier segment with this name
        if self._state_before_period(SegmentId(first.source, last + 1)):  # a worker writes one segment at a time
            return True
        state = self._state_before_period(first)
        if state == CORRUPT:
            # Damage is judged after a segment's end, but a file that cannot be read may still have grown.
            reason, _ = self._cells(first).get("reason", ("", 0))
            return not reason.startswith("cannot")
        return state in (DONE, LOST)

    def reservations(self, accounts: Accounts) -> Iterator[str]:
        """The losses that were given up, and a restore that may hide others."""
        for record in accounts.given_up.values():
            if record.at_ms >= self.since_ms:
                yield f"the spool of {record.node or 'a new host'} was given up"
        for account in accounts.segments:
            if account.row.is_given_up and not self.excludes(account.segment, account.last):
                yield f"the loss of {account.segment} was accepted"
        if accounts.only_witness:
            marks = self.hbase.scan(TABLE, b"", b"", prefix=RESTORED.encode())
            if any(restored_ms >= self.since_ms for *_, restored_ms in marks):
                yield f"the store was restored from the backup {accounts.only_witness}, and any later votes are lost"

    def _state_before_period(self, segment: SegmentId) -> str:
        """The segment's state if it was written before the period, otherwise empty."""
        state, written_ms = self._cells(segment).get("state", ("", 0))
        return state if written_ms < self.since_ms else ""

    def _cells(self, segment: SegmentId) -> dict[str, tuple[str, int]]:
        cells = self.hbase.scan(TABLE, str(segment).encode(), f"{segment}\0".encode())
        return {name.decode(): (value.decode(errors="replace"), at_ms) for _, name, value, at_ms in cells}
