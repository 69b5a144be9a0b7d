"""Updates or replaces hosts one at a time, while the others serve."""

from __future__ import annotations

from contextlib import nullcontext

from primetime.converge import ConvergeReport
from primetime.converge import converge as run_deploy
from primetime.core.errors import NotAsDeclared
from primetime.core.messages.progress import Reporter
from primetime.inventory.availability import mark_silent_hosts
from primetime.inventory.live import live
from primetime.inventory.records import converge_record, maintenance
from primetime.inventory.selection import Selection
from primetime.maintenance import roll as roll_fixed
from primetime.topology import Topology
from primetime.workflows.guards.changing import Terms, changing, to_apply
from primetime.workflows.guards.policy import Overrides
from primetime.workflows.lifecycle.converge import converge


def roll(
    topology: Topology, group: str | None, *, resume: bool, back: bool, overrides: Overrides, reporter: Reporter
) -> list[str]:
    """Converge fixed hosts in turn, and return their names. `back` restores saved files, and applies no checkout."""
    topology = topology if back else to_apply(topology, overrides)
    with changing(topology, "roll", overrides, Terms(checks_commit=not back)) as change, reporter.stage("roll"):
        _require_all_hosts(topology)
        if not change.may_take_host():
            if not (resume or back or _has_changes(topology, group or "")):
                return []
            change.recheck()
        with nullcontext() if back else change.applying():
            rolled = roll_fixed.roll(topology, group or "", reporter.progress, resume=resume, back=back)
        if back:
            converge_record.forget(topology, rolled)
        change.record_commit()
    return rolled


def preview(
    topology: Topology, group: str | None, *, resume: bool, back: bool, overrides: Overrides, reporter: Reporter
) -> tuple[list[str], ConvergeReport | None]:
    """The hosts that `roll` would take, and the dry run of their converge. `back` needs no converge."""
    _require_all_hosts(topology)
    names = roll_fixed.list_hosts(topology, group or "", resume=resume, back=back)
    report = None
    if names and not back:
        report = converge(topology, Selection(tuple(names)), dry=True, overrides=overrides, reporter=reporter).report
    with changing(topology, "roll", overrides, Terms(checks_commit=False), dry=True) as change:
        if resume or back or (report and report.changed):
            change.recheck()
        elif not change.may_take_host():
            names = []
    return names, report


def _has_changes(topology: Topology, group: str) -> bool:
    """A roll also moves the work of unchanged hosts, which a show forbids. Without changes, it has nothing to do."""
    return bool(run_deploy(topology, dry=True, limit=roll_fixed.list_hosts(topology, group)).changed)


def _require_all_hosts(topology: Topology) -> None:
    """The cluster must bear the loss of one more host."""
    inventory = live(topology)
    mark_silent_hosts(inventory, inventory.fixed).require("base")
    for name, window in maintenance.windows(topology).items():
        end = topology.command("maintain", name, "--end")
        raise NotAsDeclared(f"{name} {window}, so nothing was done", hint=f"wait, or run {end}")
