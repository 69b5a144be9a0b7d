"""`roll`: updates or replaces hosts one at a time, while the others serve."""

from __future__ import annotations

import argparse

from primetime.cli import add_topology
from primetime.cli.host_options import add_allow_behind
from primetime.core.console import Console
from primetime.core.errors import NotAsDeclared, UsageError
from primetime.core.plurals import plural
from primetime.inventory import applied_commit, maintenance
from primetime.inventory.availability import probed
from primetime.inventory.live import live
from primetime.machines.lock import locked
from primetime.machines.maintenance import roll as roll_fixed
from primetime.topology import Topology, load
from primetime.topology.abilities import Ability


def add(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "group", nargs="?", default="", help="only hosts of this group (default on EC2: all groups that scale)"
    )
    add_topology(parser)
    parser.add_argument("--yes", action="store_true", help="confirm; nothing is changed without it")
    parser.add_argument("--resume", action="store_true", help="continue after the host at which the last roll stopped")
    parser.add_argument("--back", action="store_true", help="return hosts to their previous state")
    parser.add_argument("--during-show", action="store_true", help="allow it while a show is on air (EC2)")
    add_allow_behind(parser)


def run(arguments: argparse.Namespace, console: Console) -> int:
    topology = load(arguments.topology)
    if arguments.resume and arguments.back:
        raise UsageError("--resume and --back exclude each other", hint="choose one")
    if not arguments.yes:
        raise UsageError(
            "roll changes hosts one at a time", hint=f"review {topology.command('status')}, then add --yes"
        )
    scaling = [group.name for group in topology.scaling_groups]
    if topology.can(Ability.SCALE) and arguments.group in ("", *scaling):
        return _replace(topology, arguments, console)
    if topology.can(Ability.FREEZE):
        from primetime.machines.ec2 import change_freeze

        change_freeze.require_no_show(topology, arguments.during_show, "roll")
    with locked(topology, "roll"), console.stage("roll"):
        inventory = live(topology)
        probed(inventory, inventory.fixed).require("base")  # the cluster must bear the loss of one more host
        for name, window in maintenance.windows(topology).items():
            end = topology.command("maintain", name, "--end")
            raise NotAsDeclared(f"{name} {window}, so nothing was done", hint=f"wait, or run {end}")
        checkout = applied_commit.Checkout(topology)
        if not arguments.back:  # that restores saved files, and applies no checkout
            checkout.check(is_allowed=arguments.allow_behind)
        done = roll_fixed.roll(
            topology, arguments.group, console.progress, resume=arguments.resume, back=arguments.back
        )
        if not arguments.back:
            checkout.record()
    console.print(
        f"{topology.name}: {plural(len(done), 'host')} rolled{' back' if arguments.back else ''}: {', '.join(done)}"
    )
    console.result({"topology": topology.name, "rolled": done})
    return 0


def _replace(topology: Topology, arguments: argparse.Namespace, console: Console) -> int:
    """Replace hosts of groups that scale, using the present launch templates."""
    from primetime.machines.ec2 import up_down
    from primetime.machines.ec2.roll import roll

    services = up_down.services(topology)
    with console.stage("roll"):
        came = roll(
            services,
            topology,
            console.progress,
            arguments.resume,
            arguments.back,
            arguments.during_show,
            arguments.group,
        )
    console.print(f"{topology.name}: {plural(len(came), 'host')} replaced")
    console.result({"topology": topology.name, "came": came, "calls": len(services.calls)})
    return 0
