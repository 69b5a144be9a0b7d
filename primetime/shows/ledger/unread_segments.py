"""Finds the events that wait behind a stopped or late shipper. The ledger does not even know their show."""

from __future__ import annotations

from dataclasses import dataclass

from primetime.core.waiting import wait_while
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.spool.directory import SegmentId
from primetime.data.storage.tables.ledger import Row, everything
from primetime.shows.ledger import redis_progress
from primetime.shows.ledger.accounts import Survey, read_accounts
from primetime.shows.ledger.segment_status import Accounts

CATCH_UP_S = 5  # so that the traffic of a working cluster does not count


@dataclass(frozen=True)
class Unread:
    """`spools` has the reason for each host whose spool cannot be read. `rows` is the ledger as it was last read."""

    segments: list[SegmentId]
    spools: dict[str, str]
    rows: dict[SegmentId, Row]
    accounts: Accounts  # from before the wait


def find(hbase: Hbase, survey: Survey) -> Unread:
    """The segments whose present events are not read within CATCH_UP_S."""
    accounts, spools = read_accounts(hbase, survey, redis_progress.read(None))
    troubles = {spool.node: spool.trouble for spool in spools if spool.trouble}
    rows = {account.segment: account.row for account in accounts.segments}
    events = {account.segment: account.row.read + account.waiting for account in accounts.segments if account.waiting}

    def still_behind() -> list[SegmentId]:
        nonlocal rows
        rows = dict(everything(hbase))
        return [segment for segment in events if rows.get(segment, Row()).read < events[segment]]

    segments = wait_while(still_behind, CATCH_UP_S) if events else []
    return Unread(segments, troubles, rows, accounts)
