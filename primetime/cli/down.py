"""`down`: deletes everything of a topology, and checks that nothing is left, or only stops local hosts."""

import argparse
import sys

from primetime.cli import add_take_over, add_topology
from primetime.cli.host_options import add_accept, add_dry_run, add_during_show, overrides_of
from primetime.cli.reports import print_expiry, print_result
from primetime.core.errors import UsageError
from primetime.core.plurals import plural
from primetime.core.records.verdict import Verdict
from primetime.core.terminal.console import Console
from primetime.providers.base import DownOptions
from primetime.topology import Topology
from primetime.workflows.lifecycle import stopping
from primetime.workflows.lifecycle.cluster_lookup import find_by_name
from primetime.workflows.lifecycle.down import down, plan_down, remove_nodes


def add(parser: argparse.ArgumentParser) -> None:
    add_topology(parser)
    add_dry_run(parser)
    parser.add_argument("--yes", action="store_true", help="confirm (required on EC2 and servers, not for local hosts)")
    parser.add_argument(
        "--node",
        metavar="NODE,NODE",
        help="delete only these hosts, after moving their data and traffic to others; on EC2 only undeclared hosts or "
        "groups",
    )
    parser.add_argument(
        "--purge",
        action="store_true",
        help="also delete only copies, such as events without a backup; on servers: delete the roles' data",
    )
    parser.add_argument("--keep-data", action="store_true", help="only stop a local cluster; `up` starts it again")
    add_take_over(parser)
    parser.add_argument("--leave-spools", action="store_true", help="go ahead even if spools still hold events (EC2)")
    add_during_show(parser)
    add_accept(parser)


def run(arguments: argparse.Namespace, console: Console) -> int:
    topology = find_by_name(arguments.topology)
    if arguments.keep_data:
        return _stop(arguments, topology, console)
    nodes = None if arguments.node is None else arguments.node.split(",")
    options = DownOptions(
        yes=arguments.yes,
        purge=arguments.purge,
        leave_spools=arguments.leave_spools,
        take_over=arguments.take_over,
        ask=input if sys.stdin and sys.stdin.isatty() and sys.stdout.isatty() else None,
    )
    if arguments.dry:
        planned = plan_down(topology, nodes, options, overrides=overrides_of(arguments))
        if not planned.lines:
            console.print(f"{topology.name}: no hosts to delete")
        print_result(console, topology, planned, would_remove=planned.would_remove)
        return 3 if planned.unreachable else 0
    if nodes is None:
        deleted = down(topology, options, overrides=overrides_of(arguments), reporter=console)
    else:
        deleted = remove_nodes(topology, nodes, options, overrides=overrides_of(arguments), reporter=console)
    verdict = Verdict(("the resources that exist after the deletion",), tuple(deleted.left))
    print_result(
        console,
        topology,
        deleted,
        left=deleted.left,
        verdict=verdict.to_json(),
        **({"removed": nodes} if nodes else {}),
    )
    return verdict.exit_code()


def _stop(arguments: argparse.Namespace, topology: Topology, console: Console) -> int:
    if arguments.node is not None:
        hint = f"to take one host out of service, use {topology.command('maintain', arguments.node or 'HOST')}"
        raise UsageError("--keep-data stops the whole cluster, so it excludes --node", hint)
    if arguments.purge:
        raise UsageError("--keep-data and --purge exclude each other", hint="choose one")
    if arguments.dry:
        hosts = stopping.plan_stop(topology, take_over=arguments.take_over, overrides=overrides_of(arguments))
        summary = f"would stop {', '.join(hosts)}"
    else:
        overrides = overrides_of(arguments)
        hosts = stopping.stop(topology, take_over=arguments.take_over, overrides=overrides, reporter=console)
        start = topology.command("up")
        summary = f"{topology.name}: {plural(len(hosts), 'host')} stopped, and the data is kept: start with {start}"
    console.print_wrapped(summary if hosts else f"nothing to stop: no host of {topology.name} runs")
    print_expiry(console, topology.name)
    console.result({"topology": topology.name, "would_stop" if arguments.dry else "stopped": hosts})
    return 0
