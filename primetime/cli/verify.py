"""`verify`: runs every role's checks on the live hosts."""

from __future__ import annotations

import argparse
from collections import Counter
from dataclasses import replace
from datetime import datetime
from itertools import groupby

from primetime.cli import add_topology
from primetime.cli.host_options import add_selection, selected, selection_of
from primetime.converge import converge
from primetime.core.console import Console
from primetime.core.errors import NotAsDeclared, PrimetimeError, UsageError
from primetime.core.plurals import plural
from primetime.inventory.availability import probed
from primetime.inventory.live import live
from primetime.inventory.model import Inventory
from primetime.inventory.selection import Selection, require_roles
from primetime.machines.local import changes, hosts
from primetime.machines.lock import locked
from primetime.topology import load
from primetime.topology.abilities import Ability
from primetime.verify import Finding, VerifyReport, verify
from primetime.verify.drift import drift, exceptions_file, read


def add(parser: argparse.ArgumentParser) -> None:
    add_topology(parser)
    add_selection(parser, "only checks of these roles")
    parser.add_argument(
        "--drift", action="store_true", help="list differences from the declaration, without accepted exceptions"
    )


def run(arguments: argparse.Namespace, console: Console) -> int:
    topology, selection = load(arguments.topology), selection_of(arguments, empty_is_all=True)
    roles = selection.roles
    require_roles(topology, roles)
    if arguments.drift and roles:
        raise UsageError("--drift covers all roles of a host", hint="use --node instead of --role")
    nodes = selected(topology, replace(selection, roles=()))
    inventory = live(topology)
    if roles:  # hosts without these roles are not needed
        having = Selection(roles=roles).names(inventory.topology)
        nodes = [name for name in having if not nodes or name in nodes] or nodes
    if arguments.drift:
        return _drift(inventory, arguments.topology, nodes, console)
    if not topology.can(Ability.SCALE):  # the checks would wait much longer for a host that hangs
        inventory = probed(inventory, topology.nodes)
    # under the lock, since checks would fail while another command changes the hosts
    with locked(inventory.topology, "verify"), console.stage("verify"):
        report = verify(inventory, arguments.topology, console.progress, nodes=nodes, roles=roles)
    if not report.checked:  # an empty report is no proof
        where = ", ".join(nodes) or f"no host of {topology.name}"
        raise NotAsDeclared(f"no checks: {where} has no role {', '.join(roles)}", "choose other hosts or roles")
    print_checks(console, report)
    if not topology.can(Ability.SCALE) and (undeclared := hosts.undeclared(topology, hosts.existing_states(topology))):
        console.print(changes.undeclared_sentence(topology, undeclared))
    console.result(
        {
            "checked": report.checked,
            "failed": [_as_json(finding) for finding in report.failed],
            "following": [_as_json(finding) for finding in report.following],
            "rendered": [_as_json(finding) for finding in report.skipped],
        }
    )
    return 3 if report.failed else 0


def _drift(inventory: Inventory, topology: str, nodes: list[str], console: Console) -> int:
    path = exceptions_file(inventory.topology.file)
    exceptions = read(path)
    with locked(inventory.topology, "verify"), console.stage("verify"):
        report = converge(topology, dry=True, limit=nodes, progress=console.progress)
    if report.errors:
        raise PrimetimeError(report.complaint())
    found = drift(report.plan, exceptions, datetime.now().astimezone().date())
    for planned, ended in found.differing:
        console.print(f"differs: {planned.described()}")
        if ended:
            console.print(f"    its exception expired on {ended.until} ({ended.owner}: {ended.reason})")
    for planned, accepted in found.accepted:
        console.print(f"{accepted}: {planned.node}: {planned.operation}")
    for unused in found.unused if not (nodes or report.down) else ():
        console.print(f"{path}: unused exception, remove it: {unused.node}: {unused.operation}")
    console.print(f"{plural(len(found.differing), 'difference')}, {plural(report.operations, 'operation')} checked")
    if report.down:
        console.print_error(f"primetime: not checked: {', '.join(report.down)}")
    console.result(
        {
            "down": list(report.down),
            "drift": [vars(planned) for planned, _ in found.differing],
            "accepted": [
                {"node": planned.node, "operation": planned.operation, "owner": by.owner, "until": str(by.until)}
                for planned, by in found.accepted
            ],
        }
    )
    return 3 if found.differing or report.down else 0


def _as_json(finding: Finding) -> dict[str, str]:
    """With the released keys: `promise` is the text of the check."""
    return {"node": finding.node, "role": finding.role, "promise": finding.check}


def print_checks(console: Console, report: VerifyReport, *, name_skipped: bool = True) -> None:
    """Print failed and skipped checks, then a summary."""
    for finding in report.failed:
        console.print(f"failed: {finding}", colour="red")
    for (node, role), following in groupby(report.following, lambda finding: (finding.node, finding.role)):
        console.print(f"failed as a consequence: {node}: {role}: {', '.join(finding.check for finding in following)}")
    failed, skipped = len(report.failed) + len(report.following), len(report.skipped)
    summary = f"{plural(report.checked - failed - skipped, 'check')} passed"
    if failed:
        summary += f", {failed} failed"
    if skipped:
        summary += f", {skipped} skipped (cannot be checked on these hosts)"
    if skipped and name_skipped:
        hosts = sorted(Counter(finding.check for finding in report.skipped).items())
        summary += ": " + ", ".join(check if count == 1 else f"{check} ({count} hosts)" for check, count in hosts)
    console.print(summary, colour="red" if failed else "green")
