"""Applies the roles to the hosts."""

from __future__ import annotations

from contextlib import nullcontext
from dataclasses import dataclass, replace
from pathlib import Path

from primetime.converge import ConvergeReport
from primetime.converge import converge as run_deploy
from primetime.converge.dry_run import saved_plan
from primetime.core.errors import UsageError
from primetime.core.progress import SILENT, Reporter
from primetime.core.refusals import require_named
from primetime.inventory import open_steps
from primetime.inventory.selection import Selection
from primetime.machines.local import changes
from primetime.machines.providers import provider_for
from primetime.topology import Topology
from primetime.topology.handover import pinning
from primetime.workflows.changing import changing, check_show_and_freeze, to_apply
from primetime.workflows.policy import NO_OVERRIDES, Overrides
from primetime.workflows.selected_hosts import require_selection, selected


@dataclass(frozen=True)
class Converged:
    """The report, the hosts that are no longer declared, and the applied commit if the checkout is behind."""

    report: ConvergeReport
    undeclared: list[str]
    lacks_commit: str

    @property
    def exit_code(self) -> int:
        """1 if an operation has failed or a service is down, 3 if a host is down, and otherwise 0."""
        return 1 if self.report.errors else 3 if self.report.down else 0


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
    topology = to_apply(topology, overrides)
    provider, action = provider_for(topology), "converge --purge" if purge else "converge"
    if purge:
        provider.check_purge()
    if not dry:
        check_show_and_freeze(provider, action, overrides)  # before any host is asked
    provider.require_awake()
    limit = selected(topology, selection or Selection())
    with (
        changing(provider, action, overrides, dry=dry) as change,
        nullcontext() if dry else change.applying(has_saved_plan=bool(plan)),
        nullcontext() if dry else open_steps.announced_on_interrupt(topology),
        reporter.stage("converge"),
    ):
        undeclared = provider.list_undeclared()
        changes.require_drained(topology, undeclared)
        report = run_deploy(
            topology,
            dry=dry,
            use_cache=use_cache,
            limit=limit,
            progress=reporter.progress,
            output=reporter.print,
            plan=plan or "",
            purge=purge,
        )
        converged = Converged(report, undeclared, change.lacks_commit)
        change.exit_code = converged.exit_code
        if not dry:
            change.record_commit()
            provider.after_converge(reporter.progress, has_failed=bool(report.failures))
        if report.failures and not dry:
            open_steps.announce(topology)
        if report.changed and selection and selection.hosts and not dry:  # only its name selects a host in maintenance
            from primetime.workflows.maintain import pause_after_converge  # imported late, like the next one

            pause_after_converge(topology, {name for name, _ in report.changes}, reporter)
        if report.changed and not dry:
            from primetime.verify import readiness  # imported late: an unchanged converge must be quick

            readiness.wait_after(report, topology, reporter.progress, limit)
        if (report.changed or report.services) and not (dry or report.failures):
            from primetime.verify import stopped_services

            report = stopped_services.add_failures(report, topology)
            converged = replace(converged, report=report)
            change.exit_code = converged.exit_code
    if report.errors and not dry:
        from primetime.machines import notifications  # imported late: it loads an HTTP client

        nodes = ", ".join(sorted({failure.host for failure in report.errors}))
        notifications.announce(topology, "ChangeFailed", f"A converge failed on {nodes}")
    if save and not report.errors:
        saved_plan.save(Path(save), topology.file, [planned.to_json() for planned in report.plan])
    return converged


def _require_plan_files(topology: Topology, dry: bool, save: str | None, plan: str | None) -> None:
    require_named("the plan", plan)
    if (save and not dry) or (plan and dry):
        raise UsageError("--save needs --dry-run, and --plan excludes it")
    if save and not (folder := Path(save).absolute().parent).is_dir():
        raise UsageError(f"--save {save}: folder {folder} does not exist", hint="create it first")
    if plan and not Path(plan).is_file():
        write = topology.command("converge", "--dry-run", "--save", plan)
        raise UsageError(f"--plan {plan}: no such file", f"{write} creates it")
    if plan:
        saved_plan.read(Path(plan), topology.given)  # before any host is asked
