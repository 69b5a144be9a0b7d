"""Finds the spools that are recorded, were never drained, and are on no host that was read."""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime

from primetime.core.event import ID_LENGTH
from primetime.core.plurals import plural
from primetime.core.waiting import wait_for
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.tables import spool_records
from primetime.data.storage.tables.spool_records import HEARTBEAT_S, SpoolRecord, SpoolState
from primetime.shows.ledger.segment_status import POSSIBLY_LOST, Discrepancy
from primetime.shows.ledger.spool_survey import SurveyedSpool

HEARTBEAT_TIMEOUT_S = 1.5 * HEARTBEAT_S  # on an idle machine
MAX_HEARTBEAT_AGE_MS = 60_000  # an older heartbeat is not waited for


def find_absent(
    records: Mapping[str, SpoolRecord], spools: Sequence[SurveyedSpool], highest: Mapping[str, int]
) -> dict[str, SpoolRecord]:
    """Return the records of spools that may have unknown events. `highest`: source → its last known segment."""
    on_hosts = set[str]()
    for spool in spools:
        on_hosts.update(spool.spools)
        on_hosts.update(source[:ID_LENGTH] for source in spool.last)
    absent = {name: record for name, record in records.items() if name not in on_hosts}
    resumed = set[str]()  # after their drain, without a new record
    for source, number in highest.items():
        name = source[:ID_LENGTH]
        if name in absent and number > absent[name].last.get(source, 0):
            resumed.add(name)
    return {
        name: record
        for name, record in absent.items()
        if record.state is SpoolState.OPEN or (record.state is SpoolState.DRAINED and name in resumed)
    }


def changed_since(hbase: Hbase, records: Mapping[str, SpoolRecord]) -> dict[str, SpoolRecord]:
    """Wait for a heartbeat, and return the new records. A host may be new, on its way out, or not in the topology."""
    now_ms = time.time_ns() // 1_000_000
    changed = dict[str, SpoolRecord]()

    def have_all_answered() -> bool:
        for name in records.keys() - changed.keys():
            record = spool_records.read(hbase, name)
            if record != records[name]:
                changed[name] = record
        return all(name in changed or now_ms - record.at_ms > MAX_HEARTBEAT_AGE_MS for name, record in records.items())

    wait_for(have_all_answered, HEARTBEAT_TIMEOUT_S, 0.5)
    return changed


def problem(name: str, record: SpoolRecord) -> Discrepancy:
    last_seen = datetime.fromtimestamp(record.at_ms // 1000, UTC).strftime("%Y-%m-%d %H:%M:%S UTC")
    waiting = f"about {plural(record.waiting, 'event')}" if record.waiting else "no events"
    reason = (
        f"the spool of {record.node or 'an unknown host'} disappeared without a drain. At {last_seen} it had {waiting} "
        "to store, and it may have accepted more: bring its host or volume back, or give it up with `ledger accept`"
    )
    return Discrepancy(POSSIBLY_LOST, name, reason, events=record.waiting)
