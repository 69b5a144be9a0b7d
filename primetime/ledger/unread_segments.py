"""Finds the events that wait behind a stopped or late shipper. The ledger does not even know their show."""

from __future__ import annotations

from primetime.core import notices
from primetime.core.waiting import wait_while
from primetime.ledger import redis_progress
from primetime.ledger.accounts import Survey, read_accounts
from primetime.storage.hbase import Hbase
from primetime.storage.spool.directory import SegmentId
from primetime.storage.tables.ledger import Row, everything

CATCH_UP_S = 5  # so that the traffic of a working cluster does not count


def find(hbase: Hbase, survey: Survey) -> list[SegmentId]:
    """The segments whose present events are not read within CATCH_UP_S. Warns of each spool that cannot be read."""
    accounts, spools = read_accounts(hbase, survey, redis_progress.read(None))
    for spool in spools:
        if spool.trouble:
            notices.send(f"warning: events that wait in a spool may be left out: {spool.trouble}")
    behind = [account for account in accounts.segments if account.waiting]
    if not behind:
        return []
    events = {account.segment: account.row.read + account.waiting for account in behind}

    def still_behind() -> list[SegmentId]:
        rows = everything(hbase)
        return [segment for segment in events if rows.get(segment, Row()).read < events[segment]]

    return wait_while(still_behind, CATCH_UP_S)
