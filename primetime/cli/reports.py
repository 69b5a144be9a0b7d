"""Prints the results that several commands share."""

import time
from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from itertools import groupby
from typing import TYPE_CHECKING

from primetime.core.filesystem import disk_space
from primetime.core.plurals import plural
from primetime.core.terminal.console import Console, table
from primetime.inventory.service_health import RUNNING
from primetime.providers.base import Plan, Result
from primetime.providers.local import expiry
from primetime.rolespec.dependencies import label, role
from primetime.topology import NodeSpec, Topology
from primetime.topology.abilities import Ability
from primetime.topology.parsing.validate_values import choices
from primetime.topology.weak_spots import weak_spots

if TYPE_CHECKING:
    from primetime.converge import ConvergeReport
    from primetime.inventory.model import Inventory
    from primetime.verify import VerifyReport


def print_result(console: Console, topology: Topology, result: Result, **fields: object) -> None:
    """Print a provider's result. `fields` join its JSON."""
    for line in result.lines:
        console.print_wrapped(line)
    console.result({"topology": topology.name, **fields, **result.details})


def print_plan(console: Console, topology: Topology, plan: Plan) -> int:
    """Print what `up` would change, and return the exit code."""
    weak = list(weak_spots(topology))
    print_result(console, topology, plan, steps=plan.steps, refused=plan.refused, undeclared=plan.undeclared, weak=weak)
    return 3 if plan.is_blocked else 0


def print_changes(console: Console, report: ConvergeReport, *, dry: bool) -> None:
    """Print the changes of a converge."""
    from primetime.converge.engine import summary  # imported late: other commands need nothing of a converge

    for planned in summary.folded_plan(report.plan):
        is_listed = dry and planned.outcome != "same" and not planned.unlikely
        (console.print_wrapped if is_listed else console.detail)(str(planned))
    if not dry:
        for line in summary.change_lines(report):
            console.print_wrapped(line)
        for node, operation in report.changes:
            if node in report.new_hosts:
                console.detail(f"changed {node}: {operation}")
    possible = sum(planned.outcome == "depends" and not planned.unlikely for planned in report.plan) if dry else 0
    if report.changed or report.failures or possible:
        made = f"{plural(report.changed, 'change')} {'to make' if dry else 'made'}"
        made += f", {possible} more that may follow" if possible else ""
        console.print(f"converge: {made}, {plural(report.operations, 'operation')} checked")
    else:
        console.print("converge: no changes")
    if report.down:
        console.print_error(f"primetime: left out, because down: {', '.join(report.down)}: converge again when back")
    if report.errors:
        complaint = replace(report, failures=tuple(report.errors)).complaint()
        console.print_error(f"primetime: {complaint}")
        if hint := disk_space.hint(complaint):
            console.print_error(f"primetime: {hint}")


def print_checks(console: Console, report: VerifyReport) -> None:
    """Print failed checks, then a summary. It names the skipped checks with --verbose."""
    for finding in report.failed:
        console.print_wrapped(f"failed: {finding}", colour="red")
    for (node, group), following in groupby(report.following, lambda finding: (finding.node, finding.role)):
        console.print_wrapped(
            f"failed as a consequence: {node}: {group}: {', '.join(finding.check for finding in following)}"
        )
    for note in report.notes:
        console.print(f"note: {note}")
    failed = len(report.failed) + len(report.following)
    skipped = len(report.skipped)
    summary = f"{plural(report.checked - failed - skipped, 'check')} passed"
    if failed:
        summary += f", {failed} failed"
    if skipped:
        summary += f", {skipped} skipped (cannot be checked on these hosts)"
    if skipped and console.verbose:
        hosts = sorted(Counter(finding.check for finding in report.skipped).items())
        summary += ": " + ", ".join(check if count == 1 else f"{check} ({count} hosts)" for check, count in hosts)
    console.print_wrapped(summary, colour="red" if failed else "green")


def print_expiry(console: Console, name: str) -> None:
    """Print when the hosts are deleted automatically, if so."""
    at_s = expiry.expires_at(name)
    if at_s is not None:
        console.print(
            f"will be deleted {expiry.remaining_text(at_s, time.time())}, at "
            f"{time.strftime('%H:%M', time.localtime(at_s))}"
        )


def print_endpoints(console: Console, inventory: Inventory, without: Collection[str] = ()) -> None:
    """Print a table of the hosts with their endpoints."""
    nodes = [node for node in inventory.topology.nodes if node.name not in without]
    rows = []
    for node in nodes:
        address = inventory.located[node.name].address
        for group, endpoint in inventory.endpoints(node, inventory.settings(node)):
            bound = "127.0.0.1" if endpoint.loopback else address
            open_to = ", ".join(map(label, endpoint.open_to)) or "this host"
            open_to = open_to if inventory.topology.can(Ability.LOG_IN) else "this machine"  # processes on loopback
            rows.append((node.name, label(group), endpoint.name, f"{bound}:{endpoint.port}", open_to))
    console.print(table(rows, ("host", "role", "endpoint", "address", "open to")))
    if inventory.topology.can(Ability.LOG_IN):
        command = inventory.topology.command("open", "--endpoint", "ROLE:ENDPOINT")
        console.print(f"to reach one: {command}")


def print_hosts(
    console: Console, inventory: Inventory, nodes: Sequence[NodeSpec], health: Mapping[str, str] | None = None
) -> None:
    """Print a row for each host, with the `health` of its services if that is given."""
    rows = []
    for node in nodes:
        roles = dict.fromkeys(role(group) for group in node.groups if label(group) in choices())
        roles.pop("base", None)
        address = "" if node.name in inventory.down else inventory.located[node.name].address
        rows.append((node.name, address, *([health[node.name]] if health else []), ", ".join(roles) or "base"))
    colours = {text: "green" if text == RUNNING else "red" for text in (health or {}).values()}
    console.print(table(rows, ("host", "address", *(["services"] if health else []), "roles"), colours=colours))
    if not console.verbose:
        console.print(f"ports: {inventory.topology.command('status', '-v')}")
