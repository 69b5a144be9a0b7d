"""Checks the live hosts, and compares them with their declaration."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from datetime import datetime

from primetime.converge import ConvergeReport, converge
from primetime.core.errors import NotAsDeclared, PrimetimeError, UsageError
from primetime.core.messages.progress import SILENT, Reporter
from primetime.inventory.live import live
from primetime.inventory.locator import locator_of
from primetime.inventory.selection import Selection, require_roles
from primetime.topology import Topology
from primetime.topology.handover import pinning
from primetime.verify import VerifyReport
from primetime.verify import verify as run_checks
from primetime.verify.drift import Drift, drift, exceptions_file, read
from primetime.verify.lone_collectors import with_lone_collectors
from primetime.workflows.guards.changing import changing
from primetime.workflows.hosts.selected_hosts import selected


@pinning
def verify(topology: Topology, selection: Selection | None = None, *, reporter: Reporter = SILENT) -> VerifyReport:
    """Run the checks of all roles, or of the selected ones. Failed checks are in the report, and raise nothing."""
    selection = selection or Selection()
    roles = selection.roles
    require_roles(topology, roles)
    nodes = selected(topology, replace(selection, roles=()))
    inventory = live(topology)
    nodes = _leave_out_hosts_without(roles, nodes, inventory.topology)
    inventory = locator_of(topology).mark_silent_hosts(inventory)  # the checks would wait much longer for them
    with changing(topology, "verify"), reporter.stage("verify"):
        report = run_checks(inventory, topology.given, reporter.progress, nodes=nodes, roles=roles)
    _require_checks(report, topology, nodes, roles)
    if _covers_collectors(roles):
        report = with_lone_collectors(report, inventory.topology, nodes)
    return report


def find_drift(topology: Topology, selection: Selection, reporter: Reporter) -> tuple[Drift, ConvergeReport]:
    """The differences from the declaration, and the dry run that found them."""
    require_roles(topology, selection.roles)
    if selection.roles:
        raise UsageError("--drift covers all roles of a host", hint="use --node instead of --role")
    nodes = selected(topology, selection)
    exceptions = read(exceptions_file(live(topology).topology.file))
    with changing(topology, "verify"), reporter.stage("verify"):
        report = converge(topology, dry=True, limit=nodes, progress=reporter.progress, confine_errors=True)
    if report.errors:
        raise PrimetimeError(report.complaint())
    differences = drift(report.plan, exceptions, datetime.now().astimezone().date())
    is_partial = nodes or report.down or report.role_errors  # then another host may need an exception
    if is_partial:
        differences = replace(differences, unused=())
    return differences, report


def _leave_out_hosts_without(roles: tuple[str, ...], nodes: list[str], topology: Topology) -> list[str]:
    """Narrow `nodes`, where empty means all. If no host would remain, they stay, and `_require_checks` names them."""
    if not roles:
        return nodes
    with_roles = Selection(roles=roles).names(topology)
    remaining = [name for name in with_roles if not nodes or name in nodes]
    return remaining or nodes


def _require_checks(report: VerifyReport, topology: Topology, nodes: Sequence[str], roles: Sequence[str]) -> None:
    """An empty report is no proof."""
    if not report.checked:
        where = ", ".join(nodes) or f"no host of {topology.name}"
        problem = f"no checks: {where} has no role {', '.join(roles)}, or the role has no checks"
        raise NotAsDeclared(problem, "choose other hosts or roles, or add a verify.py")


def _covers_collectors(roles: Sequence[str]) -> bool:
    return not roles or "collector" in roles or "shipper" in roles
