"""Applies the roles to the hosts."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from pathlib import Path

from primetime.converge import ConvergeReport
from primetime.converge import converge as run_deploy
from primetime.converge.dry_run import saved_plan
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.guards.refusals import require_named
from primetime.core.messages.progress import SILENT, Passing, Reporter, waiting
from primetime.inventory import standing_notes
from primetime.inventory.records import converge_record, history, open_steps
from primetime.inventory.selection import Selection
from primetime.providers.base import Provider, provider_for
from primetime.providers.local import changes
from primetime.rolespec import role_folders
from primetime.topology import Topology
from primetime.topology.handover import pinning
from primetime.workflows.guards.change import Change
from primetime.workflows.guards.changing import changing, to_apply
from primetime.workflows.guards.policy import NO_OVERRIDES, Overrides
from primetime.workflows.hosts.selected_hosts import require_selection, selected


@dataclass(frozen=True)
class Converged:
    """The report, the hosts that are no longer declared, and the applied commit if the checkout is behind.

    `new_notes` are those about the topology that no earlier converge had, such as a lack of HTTPS.
    `dropped_edits` are the edits of the topology that a hotfix has left out.
    """

    report: ConvergeReport
    undeclared: list[str]
    lacks_commit: str
    new_notes: tuple[str, ...] = ()
    dropped_edits: tuple[str, ...] = ()

    @property
    def exit_code(self) -> int:
        """1 after a failure, 3 if a host or an edit is left out or withdrawn access still works, and otherwise 0."""
        return _exit_code(self.report) or (3 if self.dropped_edits else 0)


@pinning
def converge(
    topology: Topology,
    selection: Selection | None = None,
    *,
    dry: bool = False,
    save: str | None = None,
    plan: str | None = None,
    purge: bool = False,
    use_cache: bool = True,
    overrides: Overrides = NO_OVERRIDES,
    reporter: Reporter = SILENT,
) -> Converged:
    """Converge all hosts, or the selected ones. Failed operations are in the result, and raise nothing.

    A `dry` run can `save` a `plan` for a later one. `purge` deletes the data of removed roles.
    """
    _require_plan_files(topology, dry, save, plan)
    require_selection(selection)
    provider = provider_for(to_apply(topology, overrides))
    if purge:
        provider.check_purge()
    request = _Request(provider, selection or Selection(), plan or "", purge, use_cache, overrides, reporter)
    return _preview(request, save) if dry else _apply(request)


@dataclass(frozen=True)
class _Request:
    """The arguments of `converge`."""

    provider: Provider
    selection: Selection
    plan: str
    purge: bool
    use_cache: bool
    overrides: Overrides
    reporter: Reporter

    @property
    def action(self) -> str:
        return "converge --purge" if self.purge else "converge"


def _preview(request: _Request, save: str | None) -> Converged:
    limit = _select_hosts(request)
    with (
        changing(request.provider, request.action, request.overrides, dry=True) as change,
        request.reporter.stage("converge"),
    ):
        result = _deploy(request, change, limit, dry=True)
    if save and not result.report.errors:
        saved_plan.save(Path(save), change.topology.file, [planned.to_json() for planned in result.report.plan])
    return result


def _apply(request: _Request) -> Converged:
    topology = request.provider.topology
    limit = _select_hosts(request)
    with (
        changing(request.provider, request.action, request.overrides) as change,
        change.applying(has_saved_plan=bool(request.plan)),
        open_steps.announced_on_interrupt(topology),
        _printing_changes_without_report(topology, request.reporter),
        request.reporter.stage("converge"),
    ):
        _check_project_code(change, limit)
        result = _deploy(request, change, limit, dry=False)
        change.record_commit()
        report = _settle(request, result.report, limit)
        change.exit_code = _exit_code(report)
    if report.errors:
        _notify_of_failure(topology, report)
    return replace(result, report=report)


@contextmanager
def _printing_changes_without_report(topology: Topology, reporter: Reporter) -> Iterator[None]:
    """Print the changes so far if Ctrl-C or an error ends the block."""
    try:
        yield
    except (KeyboardInterrupt, PrimetimeError):
        for line in history.list_changes(topology.name):
            reporter.print(line)
        raise


def _check_project_code(change: Change, limit: Sequence[str]) -> None:
    """A real run evaluates a project's operations only in their turn. On air, a dry run names their interruptions."""
    if change.is_during_show and not role_folders.are_built_in(change.topology.all_groups()):
        run_deploy(change.topology, dry=True, limit=limit, listed=False, confine_errors=True, output=lambda _: None)


def _select_hosts(request: _Request) -> Sequence[str]:
    request.provider.require_awake()
    return selected(request.provider.topology, request.selection)


def _deploy(request: _Request, change: Change, limit: Sequence[str], *, dry: bool) -> Converged:
    topology = change.topology
    undeclared = request.provider.list_undeclared()
    changes.require_drained(topology, undeclared)
    new_notes = _list_new_notes(topology)
    report = run_deploy(
        topology,
        dry=dry,
        use_cache=request.use_cache,
        limit=limit,
        progress=request.reporter.progress,
        output=request.reporter.print,
        plan=request.plan,
        purge=request.purge,
    )
    change.exit_code = _exit_code(report)
    return Converged(report, undeclared, change.lacks_commit, new_notes, topology.dropped_edits)


def _settle(request: _Request, report: ConvergeReport, limit: Sequence[str]) -> ConvergeReport:
    """Wait for the changed services. Returns the report, with those that stay down."""
    topology = request.provider.topology
    reporter = request.reporter
    request.provider.after_converge(reporter.progress, has_failed=bool(report.failures))
    _announce_open_steps(topology, report)
    _pause_hosts_in_maintenance(topology, report, request.selection, reporter)
    _wait_until_ready(topology, report, limit, reporter)
    return _add_stopped_services(topology, report, reporter)


def _list_new_notes(topology: Topology) -> tuple[str, ...]:
    notes = standing_notes.list_notes(topology)
    recorded = {}
    with suppress(Exception):  # also libcloud's; the converge warns of a record that it cannot read
        recorded = converge_record.read(topology) if notes else {}
    return tuple(note for note in notes if not standing_notes.is_known(note, recorded))


def _exit_code(report: ConvergeReport) -> int:
    if report.errors:
        return 1
    return 3 if report.down or report.open_access else 0


def _announce_open_steps(topology: Topology, report: ConvergeReport) -> None:
    if report.failures:
        open_steps.announce(topology)


def _pause_hosts_in_maintenance(
    topology: Topology, report: ConvergeReport, selection: Selection, reporter: Reporter
) -> None:
    if not (report.changed and selection.hosts):  # only its name selects a host in maintenance
        return
    from primetime.workflows.hosts.maintain import (
        pause_after_converge,  # imported late: an unchanged converge must be quick
    )

    pause_after_converge(topology, {name for name, _ in report.changes}, reporter)


def _wait_until_ready(topology: Topology, report: ConvergeReport, limit: Sequence[str], reporter: Reporter) -> None:
    if not report.changed:
        return
    from primetime.verify import readiness  # imported late: an unchanged converge must be quick

    reporter.progress(Passing("asking whether the hosts are ready"))
    readiness.wait_after(report, topology, reporter.progress, limit)


def _add_stopped_services(topology: Topology, report: ConvergeReport, reporter: Reporter) -> ConvergeReport:
    """The report, with a failure for each service that the converge has left down."""
    if report.failures or not (report.changed or report.services or report.unproved):
        return report
    from primetime.verify import stopped_services  # imported late: an unchanged converge must be quick

    with waiting(reporter.progress, "waiting until the services stay up"):
        return stopped_services.add_failures(report, topology)


def _notify_of_failure(topology: Topology, report: ConvergeReport) -> None:
    from primetime.maintenance import notifications  # imported late: it loads an HTTP client

    nodes = ", ".join(sorted({failure.host for failure in report.errors}))
    notifications.announce(topology, "ChangeFailed", f"A converge failed on {nodes}")


def _require_plan_files(topology: Topology, dry: bool, save: str | None, plan: str | None) -> None:
    require_named("the plan", plan)
    if (save and not dry) or (plan and dry):
        raise UsageError("--save needs --dry-run, and --plan excludes it")
    if save:
        folder = Path(save).absolute().parent
        if not folder.is_dir():
            raise UsageError(f"--save {save}: folder {folder} does not exist", hint="create it first")
    if plan:
        if not Path(plan).is_file():
            save_command = topology.command("converge", "--dry-run", "--save", plan)
            raise UsageError(f"--plan {plan}: no such file", f"{save_command} creates it")
        saved_plan.read(Path(plan), topology.given)  # before any host is asked
