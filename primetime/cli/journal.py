"""The options and the output of `logs` and `app logs`."""

import argparse
import json
from dataclasses import replace
from datetime import UTC, datetime, tzinfo
from zoneinfo import ZoneInfo

from primetime.cli.host_options import add_selection, selection_of
from primetime.core.errors import UsageError
from primetime.core.terminal.console import Console
from primetime.logs.line import Line
from primetime.logs.names import sort_names
from primetime.logs.query import Query, parse_time, severity
from primetime.topology import Topology, load
from primetime.workflows.hosts.logs import read_logs


def add_options(parser: argparse.ArgumentParser, *, units: bool = True) -> None:
    """Options that select log lines. Without `units`, the caller selects the units."""
    parser.add_argument(
        "--since", default="15m", help="start: 20:35, '2026-11-28 20:35', or an age like 10m (default: 15m)"
    )
    parser.add_argument("--until", help="end, in the same formats (default: now)")
    add_selection(parser)
    if units:
        parser.add_argument("names", nargs="*", metavar="NAME", help="only this unit, role or host, for example redis")
        parser.add_argument(
            "--unit", default="", help="only these units, for example hbase-regionserver,redis or 'hbase-*'"
        )
    parser.add_argument("--severity", help="least severity, for example warning")
    parser.add_argument(
        "--grep",
        default="",
        metavar="PATTERN",
        help="only lines that match; the case of A to Z is ignored if PATTERN is all lower case",
    )
    parser.add_argument("-f", "--follow", action="store_true", help="keep printing new lines, until Ctrl-C")


def print_logs(arguments: argparse.Namespace, console: Console) -> int:
    topology, now = load(arguments.topology), datetime.now(UTC)
    zone = _zone(topology)
    if arguments.follow and arguments.until:
        raise UsageError("--follow runs until Ctrl-C", hint="remove --until")
    named = sort_names(topology, getattr(arguments, "names", ()))
    selection = selection_of(arguments, empty_is_all=True)
    query = Query(
        since=parse_time(arguments.since, zone, now),
        until=parse_time(arguments.until, zone, now) if arguments.until else None,
        units=(*filter(None, arguments.unit.split(",")), *named.units, *named.services),
        severity=severity(arguments.severity) if arguments.severity else "",
        pattern=arguments.grep,
        follow=arguments.follow,
    )
    if query.until and query.until <= query.since:
        raise UsageError(f"--until {arguments.until} is not after --since {arguments.since}")
    if query.since > now:
        console.print_error(f"primetime: warning: --since {arguments.since} is in the future")
    number, not_read, is_complete = read_logs(
        topology,
        replace(selection, hosts=(*selection.hosts, *named.hosts)),
        query,
        lambda line: _print_line(line, zone, arguments.json, console),
        checks_units=arguments.verb == "logs" and not named.services,
    )
    for node, why in not_read.items():
        console.print_error(f"primetime: {node}: cannot read the journal: {why}")
    if not number and not not_read and not query.follow:
        console.print_error(f"primetime: no matching lines since {query.since.astimezone(zone):%Y-%m-%d %H:%M:%S %Z}")
    console.result({"lines": number, "not_read": not_read})
    return 0 if is_complete else 3


def _print_line(line: Line, zone: tzinfo | None, as_json: bool, console: Console) -> None:
    at = line.at.astimezone(zone)
    if as_json:
        fields: dict[str, object] = {
            "at": at.isoformat(),
            "node": line.node,
            "unit": line.unit,
            "severity": line.severity,
            "message": line.message,
        }
        if line.file:
            fields["file"] = line.file
        if line.continues:
            fields["continues"] = True
        print(json.dumps(fields), flush=True)
        return
    first, *more = line.message.splitlines() or [""]
    console.print(f"{at:%H:%M:%S}.{at.microsecond // 1000:03d} {line.node} {line.unit} {line.severity}: {first}")
    for text in more:
        console.print(f"    {text}")


def _zone(topology: Topology) -> tzinfo | None:
    """The time zone of the shows, or this machine's if no show has one."""
    return ZoneInfo(topology.timed[0].time_zone) if topology.timed else None
