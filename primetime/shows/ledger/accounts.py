"""Reads what Redis, HBase and the hosts know of segments and spools, while the cluster runs.

The order makes them comparable, because an event only moves from a spool to HBase:

1. Redis, the records of spools and the ledger's positions. All that they name has existed by now.
2. The spools.
3. The ledger. A segment of step 1 that is in neither of steps 2 and 3 is lost.
4. The records of the spools that no host had. One that has changed since step 1 is in use, or was just drained.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Any

from primetime.core.event import ID_LENGTH
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.spool.directory import SegmentId
from primetime.data.storage.tables import ledger, spool_records
from primetime.data.storage.tables.ledger import LOST, RESTORED, Row
from primetime.data.storage.tables.segment_ranges import SegmentRanges
from primetime.data.storage.tables.spool_records import SpoolRecord, SpoolState
from primetime.shows.ledger import vanished_spools
from primetime.shows.ledger.redis_progress import RedisProgress
from primetime.shows.ledger.segment_status import Accounts, reconcile_segments
from primetime.shows.ledger.spool_survey import SurveyedSpool

MANY_POSITIONS = 1000

Survey = Callable[[dict[str, Any]], list[SurveyedSpool]]
_Records = dict[str, SpoolRecord]  # by the ULID of their spool
_Rows = Mapping[SegmentId, Row]


def read_accounts(hbase: Hbase, survey: Survey, counts: RedisProgress) -> tuple[Accounts, list[SurveyedSpool]]:
    """Account for every segment and every spool that the records, Redis, the hosts or the ledger know."""
    records = spool_records.read_all(hbase)
    spools = survey(_read_positions(hbase, records, counts))
    rows = ledger.everything(hbase)
    absent = _absent_spools(records, spools, rows, counts)
    if changed := vanished_spools.changed_since(hbase, absent):
        records = records | changed
        rows = ledger.everything(hbase)

    on_other_hosts = {name: record for name, record in changed.items() if record.state is SpoolState.OPEN}
    last_recorded = _last_segments([*records.values(), *counts.spools.values()])
    accounts = reconcile_segments(rows, spools, counts.last_segments, last_recorded, on_other_hosts.keys())
    vanished = {name: absent[name] for name in absent.keys() - changed}
    absent_in_redis = vanished_spools.find_absent(counts.spools, spools, {})
    vanished |= _newer_in_redis(absent_in_redis, vanished, records, accounts)
    accounts.problems.extend(vanished_spools.problem(name, vanished[name]) for name in sorted(vanished))
    accounts = replace(
        accounts,
        records=len(records),
        elsewhere=[record.node for record in on_other_hosts.values()],
        given_up={name: record for name, record in records.items() if record.state is SpoolState.GIVEN_UP},
        only_witness=_backup_without_witness(records, spools, rows, counts),
    )
    return accounts, spools


def _last_segments(records: list[SpoolRecord]) -> dict[str, int]:
    """The highest segment number of each source in any of these records."""
    ascending = sorted(last for record in records for last in record.last.items())
    return dict(ascending)


def _read_positions(hbase: Hbase, records: _Records, counts: RedisProgress) -> dict[str, Any]:
    """The positions of both sinks, which the hosts compare with their segments."""
    removed = spool_records.removed(records)
    redis_positions = counts.positions
    removed_ranges = SegmentRanges(f"{source}:1:{number}" for source, number in removed.items() if number)
    rows = ledger.rows_of(hbase.scan_except(ledger.TABLE, b"", ledger.MERGED.encode(), removed_ranges.row_ranges()))
    hbase_positions = {str(segment): (row.bytes, row.records, row.read) for segment, row, _ in rows}
    if len(redis_positions) > MANY_POSITIONS:  # every host gets them, so those of past spools are left out
        current_sources = {*removed, *(SegmentId.parse(name).source for name in hbase_positions)}
        redis_positions = {source: redis_positions[source] for source in current_sources & redis_positions.keys()}
    return {"hbase": hbase_positions, "redis": redis_positions}


def _absent_spools(records: _Records, spools: list[SurveyedSpool], rows: _Rows, counts: RedisProgress) -> _Records:
    """The undrained spools that no host has."""
    if any(spool.trouble for spool in spools):  # a host that was not read may have any spool
        return {}
    highest = dict(counts.last_segments)
    for source, number in rows:
        highest[source] = max(number, highest.get(source, 0))
    return vanished_spools.find_absent(records, spools, highest)


def _newer_in_redis(in_redis: _Records, vanished: _Records, in_hbase: _Records, accounts: Accounts) -> _Records:
    """Redis' records of vanished spools, where HBase has an older one or none."""
    with_lost_segments = {problem.name[:ID_LENGTH] for problem in accounts.problems if problem.what == LOST}
    unrecorded = with_lost_segments - in_hbase.keys()

    def is_newer(name: str, record: SpoolRecord) -> bool:
        if name in vanished:
            return record.at_ms > vanished[name].at_ms
        return name in unrecorded

    return {name: record for name, record in in_redis.items() if is_newer(name, record)}


def _backup_without_witness(records: _Records, spools: list[SurveyedSpool], rows: _Rows, counts: RedisProgress) -> str:
    """The latest restored backup that has a spool of which nothing else is left."""
    on_hosts = {source[:ID_LENGTH] for spool in spools for source in spool.last}
    witnessed = records.keys() | on_hosts
    backups = []
    for (source, _), row in rows.items():
        if RESTORED in row.notes and source not in counts.last_segments and source[:ID_LENGTH] not in witnessed:
            backups.append(row.notes[RESTORED])
    return max(backups, default="")
