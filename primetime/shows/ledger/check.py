"""Checks a running cluster: reads positions, spools, ledger and events in an order that makes them comparable."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Any

import redis

from primetime.core.event import DIGEST_LENGTH
from primetime.core.messages.progress import Progress
from primetime.core.plurals import plural
from primetime.core.waiting import deadline
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.polls import in_hbase
from primetime.data.storage.tables import digests, evidence
from primetime.data.storage.tables.events import LastingCause, with_retries
from primetime.data.storage.tables.ledger import ACCEPTED, CORRUPT, RESTORED
from primetime.inventory.clients.redis import client_of
from primetime.inventory.model import Inventory
from primetime.providers import unconverged
from primetime.shows.ledger import redis_progress, rehearsal_check, spool_survey
from primetime.shows.ledger.accounts import Survey, read_accounts
from primetime.shows.ledger.redis_progress import RedisProgress
from primetime.shows.ledger.report import Report
from primetime.shows.ledger.segment_status import LOSS_KINDS, UNCERTAIN_LOSS, Accounts, Discrepancy
from primetime.shows.ledger.spool_survey import SurveyedSpool
from primetime.shows.ledger.stored_events import StoredEvents
from primetime.shows.rehearsal.ids import started_ms
from primetime.shows.rehearsal.record import runs
from primetime.shows.rehearsal.rehearsal_report import RehearsalReport

TIMEOUT_S = 30.0


def of_cluster(
    inventory: Inventory,
    hbase: Hbase,
    progress: Progress = lambda text: None,
    *,
    show: str = "",
    every_id: bool = False,
    most_runs: int = 0,
) -> Report:
    """Check a cluster with its spools and its Redis. See `report`."""
    topology = inventory.topology
    client = client_of(inventory)
    survey = partial(spool_survey.survey, inventory)
    volumes = spool_survey.awaiting_adoption(inventory)  # a shipper may never have recorded their spools
    checked = report(
        topology.name,
        hbase,
        client,
        survey,
        runs(topology),
        most_runs,
        progress,
        every_id=every_id,
        show=show,
        lasting_cause=unconverged.of_gateways(topology),
    )
    unread = [f"{volume.node}: {volume.trouble}" for volume in volumes]
    return replace(checked, notes=[*checked.notes, *unread], unknowns=[*checked.unknowns, *unread])


def report(
    topology: str,
    hbase: Hbase,
    client: redis.Redis | None,
    survey: Survey,
    records: Path,
    most_runs: int,
    progress: Progress,
    *,
    every_id: bool = False,
    show: str = "",
    lasting_cause: LastingCause = str,
) -> Report:
    """Check whether events are missing. The last `most_runs` rehearsals of `records` are compared too.

    Only `every_id` finds single deleted events. With `show`, the stored events of other shows are not looked at.
    """
    retried = partial(with_retries, until=deadline(TIMEOUT_S), progress=progress, lasting_cause=lasting_cause)
    counts = redis_progress.read(client)
    # Only runs that have ended before the spools are read have all their events in the spools.
    finished = set(records.glob("*/run.json"))
    progress("reading the spools")
    accounts, spools = retried(partial(read_accounts, hbase, survey, counts))
    stored = retried(partial(StoredEvents, hbase, accounts.segments, counts.totals))
    comparisons = retried(partial(stored.check, show, every_id, progress))
    folders = []
    if finished and stored.has_table:
        recent = rehearsal_check.recent_runs(records, accounts.sources, most_runs)
        folders = [folder for folder in recent if folder / "run.json" in finished]
    certificates, sampled = retried(partial(_compare_runs, hbase, folders, stored, every_id, progress))

    poll_gaps = []
    if client and not counts.error:
        poll_gaps = redis_progress.find_poll_gaps(client, retried(partial(in_hbase.read, hbase)))

    unknowns = list(_unchecked_sources(hbase, accounts, spools, counts))
    show_problems = [comparison.problem for comparison in comparisons if comparison.problem]
    unknowns += [str(problem) for problem in show_problems if problem.what == UNCERTAIN_LOSS]
    unexplained = [run for run in certificates if run.missing and not _is_written_off(hbase, stored, run)]
    problems = [
        *accounts.problems,
        *counts.problems(spools),
        *poll_gaps,
        *(problem for problem in show_problems if problem.what != UNCERTAIN_LOSS),
        *_missing_id_problems(unexplained, accounts, unknowns),
    ]

    erased = sum(run.missing for run in certificates if run not in unexplained)
    given_up = sum(show_notes.accepted for name, show_notes in stored.notes.items() if show in ("", name))
    has_losses = any(problem.what in LOSS_KINDS for problem in accounts.problems)
    lost = stored.counted_only_by_redis() if has_losses else 0
    has_counts = client is not None and not counts.error
    uncounted = counts.count_backlog(accounts.segments) if has_counts else 0
    notes = [*unknowns, *_history_notes(accounts)]
    if erased:
        notes.append(f"{plural(erased, 'event of rehearsals was', 'events of rehearsals were')} erased or given up")
    if given_up:
        notes.append(f"{plural(given_up, 'event')} disappeared from HBase, and the loss was accepted")
    if lost:
        notes.append(f"Redis has counted at least {plural(lost, 'event')} that HBase does not have")
    if uncounted:
        notes.append(f"Redis has yet to count {plural(uncounted, 'stored event')} or more")

    spools_read = sum(not spool.trouble for spool in spools)
    witnesses = {
        f"the ledger with {plural(spools_read, 'spool')}": True,
        "the record of spools": accounts.records,
        "Redis": has_counts,
        "the table's identity": True,
        f"every event of {plural(len(comparisons), 'show')}": comparisons,
        plural(len(certificates), "rehearsal"): certificates,
    }
    return Report(
        topology,
        accounts.segments,
        certificates,
        problems,
        notes,
        sampled,
        compared=[witness for witness, was_read in witnesses.items() if was_read],
        unknowns=unknowns,
        comparisons=comparisons,
        counted_only_by_redis=lost,
        accepted_events=given_up,
        last_accepted=max(_days_of_acceptance(accounts), default=""),
        backup=accounts.only_witness,
        is_by_every_id=every_id,
    )


def _unchecked_sources(
    hbase: Hbase, accounts: Accounts, spools: list[SurveyedSpool], counts: RedisProgress
) -> Iterator[str]:
    """A sentence for each source of evidence that could not be read."""
    for node in accounts.elsewhere:
        yield f"the spool of {node} is in use, but that host is not in the topology"
    if counts.error:
        yield f"Redis does not answer, so its counts were not checked: {counts.error}"
    if not accounts.records and any(spool.spools for spool in spools) and not hbase.has_table(evidence.TABLE):
        yield f"the table {evidence.TABLE} does not exist, so a lost spool may not show: `converge` creates it"


def _compare_runs(
    hbase: Hbase, folders: list[Path], stored: StoredEvents, every_id: bool, progress: Progress
) -> tuple[list[RehearsalReport], list[str]]:
    """Return the certificates of the runs whose show was not deleted, and the runs that had only a spot check."""
    certificates = []
    sampled = []
    for folder in folders:
        spot_checked = None if every_id else rehearsal_check.spot_checked(folder, hbase)
        if spot_checked:
            certificates.append(spot_checked)
            sampled.append(spot_checked.run)
        else:
            certificates += rehearsal_check.compare([folder], hbase, progress)
    undeleted = [run for run in certificates if started_ms(run.run) > stored.erased.shows.get(run.show, -1)]
    return undeleted, sampled


def _is_written_off(hbase: Hbase, stored: StoredEvents, run: RehearsalReport) -> bool:
    """Whether `forget` or `ledger accept` explain the missing events of a run."""
    are_enough = len(digests.written_off(hbase, run.show)) >= run.missing * DIGEST_LENGTH
    return are_enough and not stored.compare(run.show).problem


def _accepted_segments(accounts: Accounts) -> int:
    return sum(account.width for account in accounts.segments if account.row.is_given_up)


def _days_of_acceptance(accounts: Accounts) -> Iterator[str]:
    for account in accounts.segments:
        if account.row.is_given_up:
            yield account.row.notes[ACCEPTED]
    for record in accounts.given_up.values():
        yield str(datetime.fromtimestamp(record.at_ms / 1000, UTC).date())


def _history_notes(accounts: Accounts) -> Iterator[str]:
    """Notes about restores and accepted losses."""
    backups = [account.row.notes[RESTORED] for account in accounts.segments if RESTORED in account.row.notes]
    if backups:
        yield f"restored from backup {max(backups)}: later losses are known only as far as spools and Redis show them"
    if segments := _accepted_segments(accounts):
        yield f"{plural(segments, 'segment')} with accepted losses"
    if accounts.given_up:
        yield f"{plural(len(accounts.given_up), 'spool was', 'spools were')} given up"


def _missing_id_problems(certificates: list[Any], accounts: Accounts, unknowns: list[str]) -> list[Discrepancy]:
    """The problems of missing ids. If at least as many events wait in spools, it adds to `unknowns` instead."""
    missing = sum(certificate.missing for certificate in certificates)
    waiting = sum(account.waiting for account in accounts.segments if account.row.state != CORRUPT)
    if 0 < missing <= waiting:
        unknowns.append(
            f"{plural(missing, 'event acknowledged in rehearsals is', 'events acknowledged in rehearsals are')} "
            f"not stored yet; {plural(waiting, 'event waits', 'events wait')} in a spool"
        )
        return []
    return rehearsal_check.problems(certificates)
