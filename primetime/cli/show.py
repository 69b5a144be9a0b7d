"""`show`: plans capacity, lists and checks upcoming shows, reports on past ones, freezes changes, deletes old shows."""

import argparse
from collections.abc import Iterable
from datetime import UTC, datetime
from typing import Any

from primetime.cli import add_topology
from primetime.cli.host_options import add_accept, add_dry_run, add_during_show, add_hotfix, overrides_of
from primetime.cli.parser import reading
from primetime.core.errors import UsageError
from primetime.core.parsing.quantities import count, seconds, span
from primetime.core.terminal.console import Console, table
from primetime.topology import Topology, load
from primetime.topology.shows import needed_hosts, web_hosts
from primetime.topology.shows.schedule import Change


def add(parser: argparse.ArgumentParser) -> None:
    add_topology(parser)
    actions = parser.add_subparsers(dest="action", required=True, metavar="ACTION")
    sub = actions.add_parser("capacity", help="calculate the hosts that a show needs, and their price on EC2")
    sub.add_argument(
        "show", nargs="?", metavar="SHOW", help="a declared show (default: all coming ones, unless --updates is given)"
    )
    sub.add_argument("--updates", type=reading(count), help="events in the burst (default: the show's, or 1e6)")
    sub.add_argument(
        "--in", dest="within", type=reading(seconds), help="length of the burst (default: the show's, or 5s)"
    )
    sub.add_argument("--batch", type=reading(count), help="events per request (default: the show's, or 1)")
    sub.add_argument(
        "--tokens",
        action="store_true",
        help="use the rates with viewer tokens (default: if the topology checks them)",
    )
    sub.add_argument(
        "--collector-connections",
        type=reading(count),
        metavar="NUMBER",
        help="phones that one collector holds (default: the topology's, or 36000)",
    )
    sub.add_argument(
        "--phones",
        type=reading(count),
        help="phones connected before the burst (default: the show's, or one for each request)",
    )
    sub.add_argument(
        "--connecting", type=reading(seconds), help="time in which these phones connect (default: the show's, or 10m)"
    )
    sub.add_argument(
        "--phones-per-connection", type=reading(count), default="1", help="phones that share a connection (default: 1)"
    )
    sub.add_argument(
        "--zones",
        type=reading(count),
        help="number of zones; the cluster must survive the loss of one (default: the topology's, or 3)",
    )
    sub.add_argument(
        "--outage",
        type=reading(seconds),
        default="5m",
        help="outage of the store that the spools must bridge (default: 5m)",
    )
    sub.add_argument(
        "--stored-within",
        type=reading(seconds),
        default="60s",
        help="time from the start of the burst until all events are stored (default: 60s)",
    )
    sub.add_argument("--cores", type=reading(count), help="CPU cores of a collector (default: the topology's, or 2)")
    add_topology(sub, of_action=True)
    sub = actions.add_parser("calendar", help="list upcoming shows, and on EC2 their collectors and costs")
    add_topology(sub, of_action=True)
    sub.add_argument("--days", type=reading(count), default="7", help="number of days (default: 7)")
    sub.add_argument(
        "--from",
        dest="since",
        type=reading(_day),
        metavar="YYYY-MM-DD",
        help="first day, in UTC (default: now)",
    )
    sub.add_argument(
        "--measured", action="store_true", help="also compare lead times with the duration of recent launches"
    )

    sub = actions.add_parser("ready", help="check whether the cluster is ready for a show; exit code 3 means no-go")
    sub.add_argument("show", metavar="SHOW", help="a declared show, or one broadcast of a series: quiz-20261128")
    add_topology(sub, of_action=True)
    sub.add_argument("--output", metavar="FILE", help="page to write (default: PRIMETIME_HOME/reports/SHOW.ready.html)")
    sub.add_argument("--no-trial", action="store_true", help="send no trial alert, so that no pager rings")
    sub.add_argument(
        "--wait", type=reading(seconds), default="2m", help="time until the burst must be stored (default: 2m)"
    )

    sub = actions.add_parser("report", help="write a page about a show: traffic, certificates, alerts, capacity")
    sub.add_argument("show", metavar="SHOW", help="name of the show in events, for example quiz-20261128")
    add_topology(sub, of_action=True)
    sub.add_argument(
        "--from",
        "--since",
        dest="since",
        type=reading(_parse_time),
        metavar="MOMENT",
        help="start, like 2026-11-28T19:30 in UTC (default: the show's start)",
    )
    sub.add_argument(
        "--until", type=reading(_parse_time), metavar="MOMENT", help="end (default: the show's end, or now)"
    )
    sub.add_argument("--output", metavar="FILE", help="file to write (default: PRIMETIME_HOME/reports/SHOW.html)")

    sub = actions.add_parser("audience", help="show viewers by part of a show, returning viewers, and audiences")
    sub.add_argument("show", metavar="SHOW", help="name of the show in events, for example quiz-20261128")
    add_topology(sub, of_action=True)
    sub.add_argument(
        "--rundown", metavar="FILE", help="CSV or .xlsx with start, end or duration, and title; saved for next time"
    )
    sub.add_argument("--start", metavar="TIME", help="time of day at position 0, for a running order with times of day")
    sub.add_argument("--times", choices=("h:mm", "m:ss"), help="meaning of positions and durations like 5:30")
    sub.add_argument("--sheet", metavar="NAME", help="sheet of a workbook with several tables")

    sub = actions.add_parser("delete", help="delete all data of old shows; without --yes, only list it")
    sub.add_argument(
        "show",
        nargs="?",
        metavar="SHOW",
        help="a past broadcast of a series, or a show that is no longer declared in the topology",
    )
    sub.add_argument("--old", action="store_true", help="all shows beyond keep_shows or keep_days of the topology")
    add_topology(sub, of_action=True)
    sub.add_argument("--yes", action="store_true", help="delete it")
    sub.add_argument(
        "--compact", action="store_true", help="also rewrite HBase's files now, to free the space; not on air"
    )
    add_dry_run(sub)
    add_during_show(sub)
    add_accept(sub)
    add_hotfix(sub)

    sub = actions.add_parser("extend", help="let the broadcast on air end later, without applying anything else")
    sub.add_argument("show", metavar="SHOW", help="a show that is on air, or has ended within three hours")
    sub.add_argument("seconds", type=reading(span), metavar="TIME", help="added to the end of its overrun, like 30m")
    add_topology(sub, of_action=True)
    add_accept(sub)

    sub = actions.add_parser(
        "freeze", help="keep the members of all scaling groups until --end; up and converge refuse meanwhile"
    )
    add_topology(sub, of_action=True)
    sub.add_argument("--end", action="store_true", help="end the freeze, and apply the calendar")


def run(arguments: argparse.Namespace, console: Console) -> int:
    does = {"calendar": _calendar, "freeze": _freeze, "capacity": _capacity, "report": _report, "audience": _audience}
    does |= {"delete": _delete, "ready": _ready, "extend": _extend}
    return does[arguments.action](arguments, console)


def _audience(arguments: argparse.Namespace, console: Console) -> int:
    from primetime.cli import show_audience  # imported here for a quick start of the other actions

    return show_audience.run(arguments, console)


def _capacity(arguments: argparse.Namespace, console: Console) -> int:
    from primetime.cli import show_capacity  # imported here for a quick start of the other actions

    return show_capacity.run(arguments, console)


def _delete(arguments: argparse.Namespace, console: Console) -> int:
    from primetime.cli import show_delete  # imported here for a quick start of the other actions

    return show_delete.run(arguments, console)


def _ready(arguments: argparse.Namespace, console: Console) -> int:
    from primetime.cli import show_ready  # imported here for a quick start of the other actions

    return show_ready.run(arguments, console)


def _extend(arguments: argparse.Namespace, console: Console) -> int:
    from primetime.workflows.shows.show_extend import extend  # imported here for a quick start of the other actions

    topology = load(arguments.topology)
    extension = extend(topology, arguments.show, arguments.seconds, overrides_of(arguments))
    broadcast = extension.broadcast
    console.history_note = f"{broadcast.name} is on air until {broadcast.until:%H:%M} UTC"
    console.print(f"{console.history_note}, instead of {extension.old_end:%H:%M}")
    for group in extension.groups:
        console.print(f"group {group} keeps its members until then")
    for problem in extension.problems:
        console.print(f"warning: {problem}: watch the votes with {topology.command('status')}")
    until = broadcast.until.isoformat()
    console.result({"topology": topology.name, "show": broadcast.name, "until": until, "groups": extension.groups})
    return 3 if extension.problems else 0


def _freeze(arguments: argparse.Namespace, console: Console) -> int:
    from primetime.workflows.ec2 import scaling_groups  # imported here for a quick start of the other actions

    topology = load(arguments.topology)
    changed = scaling_groups.freeze(topology, not arguments.end)
    word = "no longer frozen (the calendar applies)" if arguments.end else "frozen (members stay)"
    console.print(f"{topology.name}: {word}: {', '.join(changed) or 'no change'}")
    if not arguments.end:
        end = topology.command("show", "freeze", "--end")
        console.print(f"groups still grow and replace dead members; end the freeze with {end}")
    console.result({"topology": topology.name, "frozen": not arguments.end, "changed": changed})
    return 0


def _calendar(arguments: argparse.Namespace, console: Console) -> int:
    from primetime.workflows.shows import show_calendar  # imported here for a quick start of the other actions

    topology = load(arguments.topology)
    since = arguments.since or datetime.now(UTC)
    until = show_calendar.end_of_period(since, arguments.days)
    if topology.timed and not (topology.scaling_collectors or arguments.measured):
        shows = show_calendar.list_dates(topology, since, arguments.days)
        rows = [(show["show"], show["local"], str(show["needed"])) for show in shows]
        console.print(
            table(rows, ("show", "begins", "collectors needed")) if rows else _describe_empty_period(since, until)
        )
        for problem in needed_hosts.find_shortages(topology, datetime.now(UTC)):
            console.print(f"warning: {problem}")
    else:
        from primetime.workflows.ec2.show_calendar import upcoming

        shows, changes, size = upcoming(topology, since, arguments.days)
        if shows:
            _print_calendar(console, shows, changes, size)
        else:
            console.print(_describe_empty_period(since, until))
        for line in web_hosts.text_lines(topology):
            console.print(line)
    if is_parked := topology.is_parked:
        console.print(f"warning: {topology.name} is declared as parked, so no show gets collectors until you wake it")
    measured = _launch_times(topology, console) if arguments.measured else {}
    console.result({"topology": topology.name, "shows": shows, "parked": is_parked, **measured})
    return 0


def _describe_empty_period(since: datetime, until: datetime) -> str:
    return f"no shows from {since:%Y-%m-%d} to {until:%Y-%m-%d}: --days and --from choose another period"


def _launch_times(topology: Topology, console: Console) -> dict[str, Any]:
    from primetime.workflows.ec2 import scaling_groups

    lines, result = scaling_groups.describe_launches(topology)
    console.print("\n".join(["", *lines]))
    return result


def _print_calendar(console: Console, shows: list[dict[str, Any]], changes: Iterable[Change], size: str) -> None:
    rows = []
    for show in shows:
        lead = f"{show['lead_s'] / 60:.0f}m"
        cost = "unknown" if show["cost"] is None else f"{show['cost']:.2f}"
        warning = f"too few: needs {show['needed']}, raise max" if show["short"] else ""
        rows.append((show["show"], show["local"], lead, str(show["collectors"]), cost, warning))
    head = ("show", "begins", "lead", "collectors", "cost", "warning")
    console.print(table(rows, head))
    console.print(
        f"\ncost: on-demand price in US dollars for the additional {size} collectors and other hosts, with lead time "
        "and longest overrun; `show capacity` adds the balancer's reservation"
    )
    sizes = [(f"{change.at:%a %Y-%m-%d %H:%M}Z", str(change.collectors)) for change in changes]
    console.print(table(sizes, ("from", "collectors")))


def _parse_time(text: str) -> datetime:
    from primetime.shows.report import time_range  # imported here for a quick start of the other actions

    return time_range.instant(text)


def _day(text: str) -> datetime:
    try:
        return datetime.strptime(text, "%Y-%m-%d").replace(tzinfo=UTC)
    except ValueError as error:
        raise UsageError(f"{text!r} is not a date", hint="write it like 2026-11-28") from error


def _report(arguments: argparse.Namespace, console: Console) -> int:
    from primetime.shows.report.page import verdict
    from primetime.workflows.shows.show_report import write_report

    topology = load(arguments.topology)
    show = arguments.show
    evening, path = write_report(topology, show, since=arguments.since, until=arguments.until, output=arguments.output)
    summary = verdict(evening)
    console.print(f"report: {path}")
    for sentence in evening.unknown:
        console.print(f"unknown: {sentence}")
    console.print(f"{summary.headline}: {summary.sentence}")
    period = {"since": evening.window.since.isoformat(), "until": evening.window.until.isoformat()}
    fired = None if evening.fired is None else [entry.name for entry in evening.fired]
    runs_of = [entry.certificate.run for entry in evening.rehearsals]
    console.result(
        {"show": evening.show, "topology": topology.name, **period, "headline": summary.headline, "good": summary.good}
        | {"runs": runs_of, "fired": fired, "unknown": evening.unknown, "page": str(path)}
        | {"verdict": summary.proof.to_json(), "stored": evening.totals.stored if evening.totals else None}
    )
    return summary.proof.exit_code()
