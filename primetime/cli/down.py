"""`down`: deletes everything of a topology, and checks that nothing is left."""

from __future__ import annotations

import argparse
import os
import sys

from primetime.cli import add_take_over, add_topology
from primetime.core.console import Console
from primetime.core.errors import UsageError
from primetime.core.plurals import plural
from primetime.drivers.nspawn import leftovers
from primetime.drivers.vagrant import containers
from primetime.inventory import backup_places
from primetime.inventory.providers import driver_for, remembered
from primetime.machines.doctor import prerequisites
from primetime.machines.local import hosts, ownership
from primetime.stage import background
from primetime.topology import Topology, cloud_of, load, optional_groups
from primetime.topology.abilities import Ability


def add(parser: argparse.ArgumentParser) -> None:
    add_topology(parser)
    parser.add_argument("--dry-run", dest="dry", action="store_true", help="only show what would be deleted")
    parser.add_argument("--yes", action="store_true", help="confirm (required on EC2 and servers, not for local hosts)")
    parser.add_argument(
        "--node",
        default="",
        metavar="NODE,NODE",
        help="delete only these hosts, after moving their data and traffic to others; on EC2 only undeclared hosts or "
        "groups",
    )
    parser.add_argument(
        "--purge",
        action="store_true",
        help="with --node: also if it has the last copy of a role's data; on servers: also delete the roles' data",
    )
    add_take_over(parser)
    parser.add_argument("--leave-spools", action="store_true", help="go ahead even if spools still hold events (EC2)")
    parser.add_argument("--during-show", action="store_true", help="with --node: also while a show is on air (EC2)")


def _topology(named: str) -> Topology:
    """The topology; for hosts whose topology file was deleted, one with nothing but the name."""
    try:
        return load(named)
    except UsageError:
        if os.geteuid() == 0 and named in {*leftovers.networks(), *containers.topologies()}:
            return Topology(named, remembered(named) or "nspawn", image="", shows=(), nodes=(), given=named)
        raise


def run(arguments: argparse.Namespace, console: Console) -> int:
    topology = _topology(arguments.topology)
    if topology.servers:
        from primetime.cli import servers  # imported late, like the other providers

        return servers.down(topology, arguments, console)
    if topology.can(Ability.MANAGE_ACCOUNT) and arguments.node:
        from primetime.cli import down_undeclared  # imported late: other topologies need nothing of AWS

        return down_undeclared.run(topology, arguments, console)
    names = arguments.node.split(",") if arguments.node else []
    if arguments.dry:
        return _would_remove(topology, names, console)
    if topology.can(Ability.MANAGE_ACCOUNT):
        return _on_ec2(topology, arguments, console)
    prerequisites.require_root("down")
    ownership.require(topology, "down", arguments.take_over)
    if arguments.node:
        return _leave(topology, names, arguments.purge, console)
    with console.stage("down"):
        background.discard(topology.name)  # before taking the lock, which its cleanup may need
        with driver_for(topology).ex_lock("down"):
            hosts.down(topology, console.progress)
        optional_groups.forget(topology.name)
        left = hosts.remaining(topology)
    for thing in left:
        console.print(f"left behind: {thing}")
    if not left:
        console.print(
            f"{topology.name} deleted; nothing left behind "
            "(processes, mounts, links, nft tables, cgroups, sysctls, containers, files)"
        )
    console.result({"left": left})
    return 3 if left else 0


def _leave(topology: Topology, names: list[str], purge: bool, console: Console) -> int:
    from primetime.machines.maintenance.decommission import leave

    with console.stage("down"), driver_for(topology).ex_lock("down"):
        leave(topology, names, console.progress, purge)
    is_declared = any(node.name in names for node in topology.nodes)
    lower = f"lower the count in {topology.given}, or up creates them again; then " if is_declared else ""
    console.print(f"deleted {', '.join(names)}; {lower}run {topology.command('converge')}")
    console.result({"topology": topology.name, "removed": names})
    return 0


def _would_remove(topology: Topology, names: list[str], console: Console) -> int:
    if topology.can(Ability.MANAGE_ACCOUNT):
        from primetime.machines.ec2 import up_down as cloud

        left, _ = cloud.remaining(cloud.services(topology), topology.name, cloud_of(topology).dns)
        there = [thing for thing in left if "not deleted" not in thing]  # `down` keeps spools that may hold events
    else:
        existing = hosts.existing_states(topology)
        topology.require_nodes(name for name in names if name not in existing)
        there = [f"{name} ({state})" for name, state in existing.items() if not names or name in names]
    for thing in there:
        console.print(f"would delete {thing}")
    if not there:
        console.print(f"nothing to delete: {topology.name} has no hosts")
    console.result({"topology": topology.name, "would_remove": there})
    return 0


def _on_ec2(topology: Topology, arguments: argparse.Namespace, console: Console) -> int:
    from primetime.inventory.ec2.resources import find
    from primetime.machines.ec2 import up_down as cloud
    from primetime.machines.ec2.losses import losses

    services, dns = cloud.services(topology), cloud_of(topology).dns
    lost = losses(topology, find(services, topology.name))
    for sentence in lost.text_lines():
        console.print(f"down {sentence}")
    if not arguments.yes:
        _require_confirmation(topology, bool(lost.stored))
    with console.stage("down"):
        if saved := backup_places.keep_copy(topology):  # its parameter is about to be deleted
            console.print(saved)
        guarded = [each.name for each in topology.scaling_groups if "guard" in each.roles]
        cloud.down(services, topology.name, console.progress, arguments.leave_spools, guarded, dns)
        left, money = cloud.remaining(services, topology.name, dns)
    for thing in left:
        console.print(f"left behind: {thing}")
    console.print(
        f"{topology.name}: {plural(len(left), 'resource')} left, {money} "
        "(looked up in EC2, Auto Scaling, Elastic Load Balancing, S3, SSM and IAM)"
    )
    console.result({"left": left, "calls": len(services.calls)})
    return 3 if left else 0


def _require_confirmation(topology: Topology, stores: bool) -> None:
    """Raise UsageError, unless events are stored and the user types the topology's name at the prompt."""
    if stores and sys.stdin.isatty() and sys.stdout.isatty():
        if input(f"Type {topology.name} to delete all its stored events: ").strip() == topology.name:
            return
        raise UsageError(f"that is not {topology.name}: nothing was deleted")
    raise UsageError(f"down deletes everything of {topology.name}", hint="add --yes")
