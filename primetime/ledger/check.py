"""Checks a running cluster: reads positions, spools and ledger in an order that makes them comparable."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Any

import redis

from primetime.core import program
from primetime.core.plurals import plural
from primetime.core.waiting import deadline
from primetime.ledger import rehearsal_check
from primetime.ledger.after_restore import ACCEPTED, RESTORED
from primetime.ledger.report import Report
from primetime.ledger.segment_status import Accounts, Problem, reconcile_segments
from primetime.ledger.spool_survey import Surveyed
from primetime.storage.hbase import Hbase
from primetime.storage.spool.directory import SegmentId
from primetime.storage.spool.segment_stream import POSITION
from primetime.storage.tables.events import with_retries
from primetime.storage.tables.ledger import CORRUPT, LOST, everything

TIMEOUT_S = 30.0
_POSITION = "position:"
_GAP = "gap:"


def report(
    topology: str,
    hbase: Hbase,
    client: redis.Redis | None,
    survey: Callable[[dict[str, Any]], list[Surveyed]],
    records: Path,
    most_runs: int,
    progress: Callable[[str], None],
    *,
    every_id: bool = False,
) -> Report:
    """Check whether events are missing. The last `most_runs` rehearsals of `records` are compared too.

    Without `every_id`, large runs that were complete before get only a spot check.
    """
    read = partial(with_retries, until=deadline(TIMEOUT_S), progress=progress)
    notes: list[str] = []
    positions, gaps = _redis(client, notes)
    # runs that ended before the spools are read, so that their events are in the spools
    finished = set(records.glob("*/run.json"))
    before = read(lambda: everything(hbase))
    progress("reading the spools")
    hbase_positions = {str(segment): (row.bytes, row.records, row.read) for segment, row in before.items()}
    spools = survey({"hbase": hbase_positions, "redis": positions})
    accounts = reconcile_segments(read(lambda: everything(hbase)), spools, _counted(positions))
    notes += _history(accounts)
    found = [*accounts.problems, *_positions(positions, spools), *gaps]
    sources = {account.segment.source for account in accounts.segments} | {s for spool in spools for s in spool.last}
    folders = [f for f in rehearsal_check.of_this_cluster(records, sources, most_runs) if f / "run.json" in finished]
    certificates, sampled = [], []
    for folder in folders:
        if first := None if every_id else read(partial(rehearsal_check.spot_checked, folder, hbase)):
            certificates.append(first)
            sampled.append(first.run)
        else:
            certificates += read(partial(rehearsal_check.compare, [folder], hbase, progress))
    found += _missing(certificates, accounts, notes)
    return Report(topology, accounts.segments, certificates, found, notes, sampled)


def _counted(positions: dict[str, str]) -> dict[str, int]:
    """The last segment of each source of which Redis has read something."""
    valid = {source: match for source, position in positions.items() if (match := POSITION.fullmatch(position))}
    return {source: int(match[1]) - (int(match[2]) == 0) for source, match in valid.items()}


def _history(accounts: Accounts) -> Iterator[str]:
    """Notes about restores and accepted losses."""
    if backups := [account.row.notes[RESTORED] for account in accounts.segments if RESTORED in account.row.notes]:
        yield f"restored from backup {max(backups)}: later losses are known only as far as spools and Redis show them"
    lost = [account for account in accounts.segments if account.row.state == LOST and ACCEPTED in account.row.notes]
    if lost:
        segments = sum(account.last - account.segment.number + 1 for account in lost)
        yield f"{plural(segments, 'segment')} with accepted losses"


def _missing(certificates: list[Any], accounts: Accounts, notes: list[str]) -> list[Problem]:
    """The missing ids. If at least as many events wait in spools, the missing ones may be among them: returns none."""
    missing = sum(certificate.missing for certificate in certificates)
    waiting = sum(account.waiting for account in accounts.segments if account.row.state != CORRUPT)
    if 0 < missing <= waiting:
        notes.append(
            f"{plural(missing, 'event acknowledged in rehearsals is', 'events acknowledged in rehearsals are')} "
            f"not stored yet; {plural(waiting, 'event waits', 'events wait')} in a spool"
        )
        return []
    return rehearsal_check.problems(certificates)


def _redis(client: redis.Redis | None, notes: list[str]) -> tuple[dict[str, str], list[Problem]]:
    """Redis' positions by source, and the gaps in its counts."""
    if client is None:
        return {}, []
    try:
        positions = {
            str(key).removeprefix(_POSITION): str(client.get(key) or "")
            for key in client.scan_iter(f"{_POSITION}*", count=1000)
            if not str(key).startswith(f"{_POSITION}deadletter-")
        }
        gaps = [
            Problem(
                "not counted",
                source,
                f"Redis was down too long to count {start!s} to {end!s}: run "
                f"{program.command('ledger', 'reconcile', '--apply')}",
            )
            for source in (str(key).removeprefix(_GAP) for key in client.scan_iter(f"{_GAP}*", count=1000))
            for start, end in client.hgetall(f"{_GAP}{source}").items()
        ]
    except redis.RedisError as error:
        notes.append(f"Redis does not answer, so its counts were not checked: {error}")
        return {}, []
    return positions, gaps


def _positions(positions: dict[str, str], spools: list[Surveyed]) -> list[Problem]:
    """Positions in Redis that no sink can have written."""
    last = {source: number for spool in spools for source, number in spool.last.items()}
    found = []
    for source, position in sorted(positions.items()):
        number, _, offset = position.partition(":")
        if not (number.isdecimal() and offset.isdecimal() and int(number) > 0):
            why = (
                f"Redis' position is {position!r}: correct it with {program.command('ledger', 'reconcile', '--apply')}"
            )
            found.append(Problem("position", f"{_POSITION}{source}", why))
        elif source in last and (int(number), int(offset)) > (last[source] + 1, 0):
            name = SegmentId(source, int(number))
            found.append(
                Problem("position", str(name), f"Redis' position is {position}, but the spool ends at {last[source]}")
            )
    return found
