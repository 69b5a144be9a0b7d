"""Deletes all data of one past show, or of all shows beyond the topology's limits."""

from __future__ import annotations

import subprocess
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from functools import partial
from pathlib import Path

from primetime.core import notices
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.event import SHOW
from primetime.core.guards.confirmation import Answer
from primetime.core.messages.progress import SILENT, Progress, Reporter
from primetime.core.paths import home
from primetime.core.processes.job_calls import on_controller
from primetime.core.processes.subprocesses import dies_with_parent
from primetime.core.records.verdict import Verdict
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.tables import erasures
from primetime.inventory import protection
from primetime.inventory.clients.answering import using
from primetime.inventory.clients.warehouse import audience_command
from primetime.inventory.live import live
from primetime.inventory.model import Inventory
from primetime.inventory.records import guard_record
from primetime.jobs.marker import REDIS_GROUPS, beside_data
from primetime.maintenance import compaction
from primetime.maintenance.snapshots import on_master
from primetime.providers.base import provider_for
from primetime.shows.erasure import delete, erasure_records, retention
from primetime.shows.erasure.delete import ShowData
from primetime.shows.rehearsal import show_names
from primetime.topology import Topology
from primetime.topology.shows import series
from primetime.workflows.data import erasure
from primetime.workflows.guards.change import Change
from primetime.workflows.guards.changing import Terms, changing
from primetime.workflows.guards.policy import NO_OVERRIDES, Overrides


@dataclass(frozen=True)
class Deletion:
    """The result of `show delete`, with the data that `shows` had. No `outcome` after a dry run, or without shows."""

    shows: list[ShowData]
    outcome: erasure.Outcome | None = None
    compacted: int = 0  # regions


def delete_shows(
    topology: Topology,
    show: str | None,
    *,
    dry: bool = False,
    compact: bool = False,
    overrides: Overrides = NO_OVERRIDES,
    announce: Callable[[Sequence[retention.Past], Sequence[ShowData]], None] = lambda old, shows: None,
    reporter: Reporter = SILENT,
) -> Deletion:
    """Delete a show, or with None the old ones. `announce` gets them, and their data, before anything is deleted."""
    if show is not None:
        require_old(topology, show)
    elif not (topology.keep_shows or topology.keep_days):
        hint = "add for example keep_shows: 20 or keep_days: 330"
        raise UsageError(f"{topology.given} does not say how many shows to keep", hint=hint)
    inventory = using(live(topology), "hbase_thrift", "redis", "warehouse")
    action = "show delete --compact" if compact else "show delete"
    terms = Terms(checks_commit=show is None)
    with changing(topology, action, overrides, terms, dry=dry) as change, erasure.connected(inventory) as stores:
        survey = partial(_survey, inventory)
        with reporter.stage("look"):
            applied = guard_record.as_applied(topology)
            if show is not None and retention.may_receive(applied, show, datetime.now(UTC)):
                change.check_deletion(show)
            old = _expired_shows(stores.hbase, change, applied) if show is None else []
            shows = [survey(past.show) for past in old] if show is None else [survey(show)]
        announce(old, shows)
        if dry or not shows:  # a show without data goes on: backups may have some, or an earlier run was interrupted
            return Deletion(shows, None, _compact(inventory, change, reporter) if compact and not dry else 0)
        _confirm_if_accepted(inventory, applied, [data.show for data in shows])
        with reporter.stage("delete"):
            erasure_records.create_table(inventory)
            now_ms = time.time_ns() // 1_000_000
            deleted = erasures.Erasures(shows={data.show: max(now_ms, data.last_ms) for data in shows})
            outcome = erasure.start(inventory, stores.hbase, erasures.record(stores.hbase, deleted))
            for data in shows:
                if not data.is_nothing:
                    _remove_from_stores(inventory, data.show, reporter.progress)
                    _report_of(data.show).unlink(missing_ok=True)
                outcome.checks.append(_deletion_verdict(survey(data.show)))
        erasure.finish(inventory, outcome, reporter)
        change.exit_code = outcome.verdict.exit_code()
        return Deletion(shows, outcome, _compact(inventory, change, reporter) if compact else 0)


def _compact(inventory: Inventory, change: Change, reporter: Reporter) -> int:
    with reporter.stage("compact"):
        return compaction.compact(on_master(inventory, compaction.PROGRAM), change.recheck, reporter.progress)


def _survey(inventory: Inventory, show: str) -> ShowData:
    report = _report_of(show)
    return replace(_survey_stores(inventory, show), reports=[str(report)] if report.exists() else [])


def _report_of(show: str) -> Path:
    return home() / "reports" / f"{show}.html"


@beside_data(*REDIS_GROUPS, "warehouse", stops_alone=True)  # an earlier survey proves no deletion
def _survey_stores(inventory: Inventory, show: str) -> ShowData:
    with erasure.connected(inventory) as stores:
        return delete.survey(*stores, show)


@beside_data(*REDIS_GROUPS, "warehouse", stops_alone=True)  # the command holds the cluster's lock
def _remove_from_stores(inventory: Inventory, show: str, progress: Progress) -> None:
    with erasure.connected(inventory) as stores:
        delete.remove(*stores, show, partial(_delete_warehouse_file, inventory, show), progress)


def require_old(topology: Topology, show: str) -> None:
    """Raise UsageError for a show whose events phones are still expected to send."""
    if not SHOW.fullmatch(show):
        raise UsageError(f"{show!r} is not a valid name of a show")
    if not retention.may_receive(topology, show, datetime.now(UTC)):
        return
    if show not in topology.shows and (broadcast := series.broadcast_named(topology, show)):
        raise UsageError(f"{show} is not over until {broadcast.until:%Y-%m-%d %H:%M} UTC", hint="delete it afterwards")
    raise UsageError(
        f"{show} is declared in {topology.given}, so phones may still send its events",
        hint=f"remove it from shows, run {_apply_command(topology)}, then delete it",
    )


def _apply_command(topology: Topology) -> str:
    return provider_for(topology).applying_command()


def _expired_shows(hbase: Hbase, change: Change, applied: Topology) -> list[retention.Past]:
    """The shows that are old by the file, and by the cluster's record."""
    declared = change.topology
    now = datetime.now(UTC)
    hint = f"if {declared.given} is current, apply it with {_apply_command(declared)}"
    old = retention.old(hbase, declared, now)
    if declared.keep_days:
        _warn_of_kept_shows(hbase, declared, {past.show for past in old}, now)
    if not old or applied == declared:
        return old
    change.check_deletion(None)
    allowed = {past.show for past in retention.old(hbase, applied, now)}
    kept = [past.show for past in old if past.show not in allowed]
    if kept:
        notices.send(f"warning: the last applied topology keeps {', '.join(kept)}: {hint}")
    return [past for past in old if past.show in allowed]


def _warn_of_kept_shows(hbase: Hbase, topology: Topology, old: set[str], now: datetime) -> None:
    """Name the shows with events past `keep_days` that only an operator may decide to delete."""
    for show, since_ms in retention.stored_since_ms(hbase, series.calendar_entries(topology)).items():
        if show not in old and retention.is_past_keep_days(topology, since_ms, now):
            by_name = topology.command("show", "delete", show)
            if retention.may_receive(topology, show, now):
                why = f"it is still declared: remove it from shows, run {_apply_command(topology)}, then {by_name}"
            else:
                why = f"it also has newer events: to delete them too, use {by_name}"
            notices.send(f"warning: {show} has events past keep_days, but stays because {why}")


def _confirm_if_accepted(inventory: Inventory, applied: Topology, shows: list[str]) -> None:
    """Ask if a collector still accepts a show, because a converge has missed that collector.

    Past broadcasts and rehearsals are always accepted, so they are not checked.
    """
    for show in shows:
        is_always_accepted = series.broadcast_named(applied, show) or show == series.rehearsal_show(applied)
        if not is_always_accepted and show_names.is_accepted(inventory, show):
            hint = f"{_apply_command(applied)} makes it refuse them"
            problem = f"a collector still accepts events of {show}"
            protection.confirm(inventory.topology, problem, hint, option=Answer.LATER_EVENTS.option)


def _deletion_verdict(remaining: ShowData) -> Verdict:
    if remaining.is_nothing:
        return Verdict.proved(f"every store, searched again for {remaining.show}")
    return Verdict.failed(f"{remaining.show} still has data, perhaps of events that just arrived: delete it again")


@on_controller
def _delete_warehouse_file(inventory: Inventory, show: str) -> None:
    done = subprocess.run(
        dies_with_parent(audience_command(inventory, "settle", "--remove", show)),
        capture_output=True,
        text=True,
        check=False,
    )
    if done.returncode not in (0, 3):  # 3: the query of an audience failed, which is unrelated
        raise PrimetimeError(f"cannot delete the file of {show} on the warehouse host: {done.stderr.strip()[-300:]}")
