"""`plan`, `up` and `down` for servers that already exist."""

from __future__ import annotations

import argparse
from typing import Any

from primetime.core.console import Console
from primetime.core.errors import NotAsDeclared, PrimetimeError, UsageError
from primetime.core.plurals import plural
from primetime.drivers.ssh.site import OURS, RELEASED, UNREACHABLE, Found
from primetime.inventory import backup_places
from primetime.machines.doctor.checks import WARNING
from primetime.machines.local import changes
from primetime.machines.lock import locked
from primetime.machines.maintenance.decommission import leave
from primetime.machines.servers import claims
from primetime.topology import Topology
from primetime.topology.abilities import Ability


def plan(topology: Topology, console: Console) -> dict[str, Any]:
    """Print what `up` and `converge` would change, and return it."""
    planned = claims.plan(topology)
    running = {each.server.name: "running" for each in planned.found if each.state == OURS}
    roles = changes.RoleChanges() if planned.refused else changes.role_changes(topology, running)
    steps, refused = [f"claim {each.server}" for each in planned.new], [*planned.refused, *roles.refused]
    lines = [*steps, *roles.steps, *(f"refused: {reason}" for reason in refused)]
    lines += [changes.undeclared_sentence(topology, [name]) for name in planned.undeclared]
    for line in lines or ["no changes"]:
        console.print(line)
    return {
        "topology": topology.name,
        "steps": steps,
        "roles": roles.steps,
        "refused": refused,
        "not_read": [each.server.name for each in planned.found if each.state == UNREACHABLE] + roles.not_read,
        "undeclared": planned.undeclared,
        "warnings": _print_warnings(planned, console),
    }


def up(topology: Topology, arguments: argparse.Namespace, console: Console) -> int:
    """Check and claim the servers."""
    for option in ("bake", "prepare", "plan"):
        if getattr(arguments, option):
            topology.require(Ability.CREATE_HOSTS, f"--{option}", hint="remove the option")
    with locked(topology, "up"), console.stage("machines"):
        planned = claims.plan(topology)
        claims.up(topology, planned, console.progress)
    warnings = _print_warnings(planned, console)
    if planned.undeclared:
        sentence = changes.undeclared_sentence(topology, planned.undeclared)
        raise NotAsDeclared(f"{topology.name}: the declared servers are claimed", sentence)
    console.print(f"{topology.name}: {plural(len(topology.nodes), 'server')} claimed, {len(planned.new)} of them new")
    console.result({"topology": topology.name, "changed": len(planned.new), "warnings": warnings})
    return 0


def down(topology: Topology, arguments: argparse.Namespace, console: Console) -> int:
    """Remove the roles from all servers or from those of --node, and release them."""
    names, purge = arguments.node.split(",") if arguments.node else [], arguments.purge
    if arguments.dry:
        return _would_release(topology, _chosen(topology, names), purge, console)
    if not arguments.yes:
        what = "deletes all roles and their data" if purge else "stops and removes all roles"
        raise UsageError(f"down {what} on {', '.join(names) or f'the servers of {topology.name}'}", hint="add --yes")
    with locked(topology, "down"), console.stage("down"):
        found = _chosen(topology, names)
        if purge and not names:
            _save_backup_key(topology, console)
        if names:
            found = _forget_lost(topology, found, console) if purge else found
            if claimed := [each.server.name for each in found if each.state == OURS]:
                leave(topology, claimed, console.progress, purge)
        kept, left = claims.release(topology, found, purge, console.progress)
    for name, folders in kept.items():
        console.print(f"{name}: data stays in {', '.join(folders)}{', as it was not empty before' if purge else ''}")
    for problem in left:
        console.print(f"not released: {problem}")
    if left:
        console.print(
            f"run {topology.command('down', *(['--purge'] if purge else []), '--yes')} again when that is fixed"
        )
    else:
        console.print(f"released {', '.join(names) or f'the servers of {topology.name}'}; no server was stopped")
    if names and not left:
        console.print(f"remove {', '.join(names)} from {topology.given}, and run {topology.command('converge')}")
    elif kept and not purge:
        console.print(f"delete the data with {topology.command('down', '--purge', '--yes')}")
    console.result({"topology": topology.name, "left": left, "data": kept, **({"removed": names} if names else {})})
    return 3 if left else 0


def _save_backup_key(topology: Topology, console: Console) -> None:
    try:
        if saved := backup_places.keep_copy(topology):
            console.print(saved)
    except PrimetimeError as error:  # without the key of the secrets, the servers' copy is of no use
        console.print(f"warning: the key of the backups was not saved: {error}")


def _chosen(topology: Topology, names: list[str]) -> list[Found]:
    found = claims.site_of(topology).survey_all()
    topology.require_nodes(name for name in names if name not in {each.server.name for each in found})
    return [each for each in found if not names or each.server.name in names]


def _forget_lost(topology: Topology, found: list[Found], console: Console) -> list[Found]:
    """Give up servers that are neither declared nor reachable. Returns the others."""
    site = claims.site_of(topology)
    lost = [each.server for each in found if each.state == UNREACHABLE and each.server not in site.servers]
    if lost:
        site.record_servers(each.server for each in site.survey_all() if each.server not in lost)
        console.print(f"forgot {', '.join(map(str, lost))} without restoring anything there")
    return [each for each in found if each.server not in lost]


def _would_release(topology: Topology, found: list[Found], purge: bool, console: Console) -> int:
    what = {RELEASED: "the data", OURS: "the roles and their data" if purge else "the roles"}
    lines = [f"{what[each.state]} of {each.server}" for each in claims.to_release(found, purge)]
    unknown = [f"{each.server} {each.problem}" for each in found if each.state == UNREACHABLE]
    for line in [*(f"would remove {line}" for line in lines), *unknown] or ["nothing to remove"]:
        console.print(line)
    console.result({"topology": topology.name, "would_remove": lines})
    return 3 if unknown else 0


def _print_warnings(planned: claims.Plan, console: Console) -> list[str]:
    warnings = [str(finding) for finding in planned.findings if finding.verdict == WARNING]
    for warning in warnings:
        console.print(f"warning: {warning}")
    return warnings
