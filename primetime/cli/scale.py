"""`scale`: sets the size of a group by hand."""

import argparse

from primetime.cli import add_topology
from primetime.cli.host_options import overrides_of
from primetime.cli.parser import reading
from primetime.core.parsing.quantities import count
from primetime.core.plurals import plural
from primetime.core.terminal.console import Console
from primetime.providers.ec2.provider import Ec2Provider
from primetime.topology import load
from primetime.topology.abilities import Ability
from primetime.workflows.ec2.scaling_groups import scale


def add(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("group", help="group that scales, with min and max in the topology")
    parser.add_argument("members", type=reading(count), help="number of hosts")
    add_topology(parser)
    parser.add_argument("--no-wait", action="store_true", help="do not wait until all hosts are healthy")
    parser.add_argument("--during-show", action="store_true", help="allow a smaller number while a show is on air")


def run(arguments: argparse.Namespace, console: Console) -> int:
    topology = load(arguments.topology)
    topology.require(Ability.SCALE, "scale", hint=f"change the group's hosts, and run {topology.command('up')}")
    overrides, wait = overrides_of(arguments), not arguments.no_wait
    provider = Ec2Provider(topology)
    staying = scale(provider, arguments.group, arguments.members, wait=wait, overrides=overrides, reporter=console)
    is_reached = wait and not staying
    group = f"group {arguments.group} {'now has' if is_reached else 'is set to'} {plural(arguments.members, 'host')}"
    console.print(f"{topology.name}: {group}, until a show needs more or ends")
    if staying:
        reason = "while an open poll gains votes, events are late, or a job runs"
        console.print(f"{plural(staying, 'further host stays', 'further hosts stay')} {reason}")
    console.result({"topology": topology.name, "group": arguments.group, "members": arguments.members})
    return 0
