"""`roll`: updates or replaces hosts one at a time, while the others serve."""

import argparse

from primetime.cli import add_topology
from primetime.cli.host_options import add_accept, add_allow_behind, add_dry_run, add_during_show, overrides_of
from primetime.cli.reports import print_changes
from primetime.core.errors import UsageError
from primetime.core.plurals import plural
from primetime.core.terminal.console import Console
from primetime.topology import Topology, load
from primetime.workflows.guards.changing import to_apply
from primetime.workflows.hosts.roll import preview, roll


def add(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("group", nargs="?", help="only hosts of this group (default on EC2: all groups that scale)")
    add_topology(parser)
    parser.add_argument("--yes", action="store_true", help="confirm; nothing is changed without it")
    add_dry_run(parser, "the hosts that would be rolled, and their changes")
    parser.add_argument("--resume", action="store_true", help="continue after the host at which the last roll stopped")
    parser.add_argument(
        "--back", action="store_true", help="restore the earlier software and settings, but not keys or shows"
    )
    parser.add_argument("--purge", action="store_true", help="also replace members that cannot send their log lines")
    add_during_show(parser)
    add_accept(parser)
    add_allow_behind(parser, hotfix=True)


def run(arguments: argparse.Namespace, console: Console) -> int:
    topology = load(arguments.topology)
    if arguments.resume and arguments.back:
        raise UsageError("--resume and --back exclude each other", hint="choose one")
    if not (arguments.yes or arguments.dry):
        raise UsageError("roll changes hosts one at a time", hint="review it with --dry-run, then add --yes")
    if topology.instance_groups and arguments.group in (None, *(group.name for group in topology.scaling_groups)):
        from primetime.cli.roll_members import replace  # imported late: other topologies need nothing of AWS

        return replace(topology, arguments, console)
    if not arguments.back:
        topology = to_apply(topology, overrides_of(arguments))
    if arguments.dry:
        return _preview(topology, arguments, console) or _exit_code(topology)
    done = roll(
        topology,
        arguments.group,
        resume=arguments.resume,
        back=arguments.back,
        overrides=overrides_of(arguments),
        reporter=console,
    )
    rolled = f"{plural(len(done), 'host')} rolled{' back' if arguments.back else ''}: {', '.join(done)}"
    console.print(f"{topology.name}: {rolled if done else 'no changes'}")
    console.result({"topology": topology.name, "rolled": done})
    return _exit_code(topology)


def _exit_code(topology: Topology) -> int:
    return 3 if topology.dropped_edits else 0


def _preview(topology: Topology, arguments: argparse.Namespace, console: Console) -> int:
    names, report = preview(
        topology,
        arguments.group,
        resume=arguments.resume,
        back=arguments.back,
        overrides=overrides_of(arguments),
        reporter=console,
    )
    if report:
        print_changes(console, report, dry=True)
    verb = "roll back" if arguments.back else "roll"
    console.print(f"would {verb}, one at a time: {', '.join(names)}" if names else "no host is left to roll")
    changes = [{"node": node, "operation": operation} for node, operation in report.changes] if report else []
    console.result({"topology": topology.name, "would_roll": names, "changes": changes})
    return 1 if report and report.errors else 0
