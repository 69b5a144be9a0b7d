"""`maintain`: takes a host out of service for a time, ends that early, or lists such hosts."""

import argparse
from datetime import timedelta

from primetime.cli import add_topology
from primetime.cli.host_options import add_during_show, overrides_of
from primetime.cli.parser import reading
from primetime.core.errors import UsageError
from primetime.core.parsing.quantities import span
from primetime.core.terminal.console import Console
from primetime.inventory.records import maintenance
from primetime.inventory.records.maintenance import Window
from primetime.topology import Topology, load
from primetime.workflows.guards.air import shows_within
from primetime.workflows.hosts import maintain

MAX_HOURS = 720


def add(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("host", nargs="?", help="name of the host; without it, list the hosts in maintenance")
    add_topology(parser)
    parser.add_argument(
        "--for", dest="seconds", type=reading(span), metavar="TIME", help="begin it, or set a new end: 30m, 2h"
    )
    parser.add_argument("--reason", default="", metavar="TEXT", help="with --for: a note for other operators")
    parser.add_argument("--end", action="store_true", help="end it now: the host takes its work back")
    add_during_show(parser)


def run(arguments: argparse.Namespace, console: Console) -> int:
    topology = load(arguments.topology)
    _require_valid(arguments)
    problem = ""
    if arguments.host is not None:
        problem = _end(topology, arguments.host, console) if arguments.end else _begin(topology, arguments, console)
    windows = maintenance.windows(topology)
    if arguments.host is None:
        for name, window in windows.items():
            _print_window(name, window, console)
        if not windows:
            console.print(f"no host of {topology.name} is in maintenance")
    if problem:
        console.print_error(f"primetime: {problem}: run the same command again when monitoring is back")
    listed = [
        {"node": name, "until": window.until.isoformat(), "reason": window.reason, "paused": list(window.paused)}
        for name, window in windows.items()
    ]
    console.result({"topology": topology.name, "maintenance": listed})
    return 3 if problem else 0


def _require_valid(arguments: argparse.Namespace) -> None:
    if arguments.host is None and (arguments.seconds or arguments.end or arguments.reason):
        raise UsageError("the host is missing", hint="write maintain HOST --for 2h, or maintain HOST --end")
    if arguments.host is not None and bool(arguments.seconds) == arguments.end:
        raise UsageError("maintain HOST needs either --for or --end", hint="write for example --for 2h")
    if (arguments.seconds or 0) > MAX_HOURS * 3600:
        raise UsageError(f"--for is at most {MAX_HOURS}h", hint="extend it later, or remove the host")


def _begin(topology: Topology, arguments: argparse.Namespace, console: Console) -> str:
    host = arguments.host
    begun = maintain.begin(topology, host, arguments.seconds, arguments.reason, console, overrides_of(arguments))
    _print_window(host, begun.window, console)
    if sole := begun.sole_roles:
        console.print(f"no other host can take over {', '.join(sole)}, which {host} serves as long as it runs")
    for show in shows_within(topology, timedelta(seconds=arguments.seconds))[:1]:
        console.print(f"this overlaps with the show {show.name}, which begins at {show.begins:%Y-%m-%d %H:%M} UTC")
    console.print(f"end it earlier with {topology.command('maintain', host, '--end')}")
    return begun.problem and f"its alerts are not silenced: {begun.problem}"


def _end(topology: Topology, host: str, console: Console) -> str:
    was_in_maintenance, problem = maintain.end(topology, host, console)
    console.print(f"{host}: its maintenance has ended" if was_in_maintenance else f"{host} is not in maintenance")
    if was_in_maintenance:
        converge = topology.command("converge", "--node", host)
        console.print(f"if anything was changed or deployed since its last converge, run {converge}")
    return problem and f"its alerts may stay silenced: {problem}"


def _print_window(name: str, window: Window, console: Console) -> None:
    console.print(f"{name} {window}{'; stopped: ' if window.paused else ''}{', '.join(window.paused)}")
