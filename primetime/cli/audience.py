"""`audience`: lists the topology's audiences and exports their viewers."""

import argparse
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Any

from primetime.cli import add_topology
from primetime.cli.host_options import add_dry_run
from primetime.core.errors import UsageError
from primetime.core.filesystem import outputs
from primetime.core.parsing import inputs
from primetime.core.plurals import plural
from primetime.core.terminal.console import Console, table
from primetime.data.storage.warehouse import csv_output
from primetime.inventory.clients.warehouse import warehouse_of
from primetime.inventory.live import live
from primetime.inventory.model import Inventory
from primetime.shows.audience import friends
from primetime.shows.spreadsheets import csv_files
from primetime.topology import Topology, load
from primetime.topology.shows import series
from primetime.workflows.data import audience
from primetime.workflows.guards.changing import changing

if TYPE_CHECKING:
    import psycopg


def add(parser: argparse.ArgumentParser) -> None:
    add_topology(parser)
    actions = parser.add_subparsers(dest="action", required=True, metavar="ACTION")
    add_topology(actions.add_parser("list", help="list audiences, with their number of viewers"), of_action=True)
    sub = actions.add_parser("show", help="show the activity of an audience in recent shows")
    sub.add_argument("name", metavar="NAME", help="name in the topology")
    add_topology(sub, of_action=True)
    sub = actions.add_parser("export", help="print the viewers of an audience, one per line")
    sub.add_argument("name", metavar="NAME", help="name in the topology")
    sub.add_argument("--to", "--output", metavar="FILE", help="file to write (default: standard output)")
    sub.add_argument(
        "--exact", action="store_true", help="for programs: put no apostrophe before names that look like a formula"
    )
    add_topology(sub, of_action=True)
    sub = actions.add_parser("settle", help="recompute audiences and suggestions now")
    sub.add_argument(
        "shows", nargs="*", metavar="SHOW", help="shows whose files are written too (default: all finished shows)"
    )
    sub.add_argument("--remove", metavar="SHOW", help="delete the file of a dropped show, or go on without a lost one")
    add_dry_run(sub, "what --remove would delete")
    add_topology(sub, of_action=True)
    sub = actions.add_parser("friends", help="import pairs of friends, for suggestions")
    sub.add_argument("file", metavar="FILE", help="CSV or .xlsx with the columns viewer and friend; replaces all pairs")
    sub.add_argument("--mutual", action="store_true", help="also suggest each viewer's items to the friend")
    sub.add_argument("--allow-fewer", action="store_true", help="allow a file with fewer than half as many pairs")
    sub.add_argument("--sheet", metavar="NAME", help="sheet of a workbook with several tables")
    add_topology(sub, of_action=True)


def run(arguments: argparse.Namespace, console: Console) -> int:
    topology = load(arguments.topology)
    if arguments.action == "settle":
        audience.require_show_name(arguments.remove)
        if arguments.dry:
            return _preview_removal(topology, arguments.remove, console)
        shows = [series.resolve_show(topology, name) for name in arguments.shows]
        return settle(live(topology), shows, console, arguments.remove)
    if arguments.action == "friends":
        with (
            read_friends(arguments, console) as pairs,
            warehouse_of(live(topology)) as postgres,
            changing(topology, "audience friends"),
        ):
            return import_friends(postgres, pairs, console, arguments.allow_fewer, arguments.mutual)
    with warehouse_of(live(topology)) as postgres:
        counts = audience.member_counts(postgres)
        if arguments.action == "list":
            return print_all(topology, counts, console, audience.is_computed(postgres))
        audience.require_audience(topology, arguments.name, counts)
        if arguments.action == "show":
            return print_one(postgres, arguments.name, counts, console)
        return export(postgres, arguments.name, arguments.to, console, arguments.exact)


def _preview_removal(topology: Topology, show: str | None, console: Console) -> int:
    if show is None:
        raise UsageError("--dry-run is for --remove: without it, nothing is deleted", hint="remove --dry-run")
    doomed = audience.plan_removal(topology, show)
    for thing in doomed:
        console.print(f"would delete {thing}")
    console.result({"show": show, "would_remove": doomed})
    return 0


def settle(inventory: Inventory, shows: list[str], console: Console, remove: str | None = None) -> int:
    """Recompute audiences and suggestions. Returns 3 if a show's file or the query of an audience failed."""
    done = audience.settle(inventory, shows, remove, console)
    for show, events in done["shows"].items():
        console.print(f"{show}: {plural(events, 'event')} written to its file")
    for name, viewers in done["audiences"].items():
        console.print(f"{name}: {plural(viewers, 'viewer')}")
    for name, why in done["wrong"].items():
        console.print_error(f"primetime: audience {name} was not updated: {why}")
    failed = done["failed"]
    for message in (*done["warnings"], *failed.values()):
        console.print_error(f"primetime: {message}")
    if not (done["rows"] or remove or failed):
        console.print("no new finished show")
    console.result(done)
    return 3 if done["wrong"] or failed else 0


def print_all(topology: Topology, counts: dict[str, int], console: Console, is_computed: bool) -> int:
    rows = [(name, f"{counts.get(name, 0):,}" if is_computed else "not computed yet") for name in topology.audiences]
    console.print(table(rows, ("audience", "viewers")) if rows else f"{topology.name} declares no audiences")
    console.result({"audiences": {name: counts.get(name, 0) for name in topology.audiences}})
    return 0


def print_one(postgres: psycopg.Connection[Any], name: str, counts: dict[str, int], console: Console) -> int:
    """Print the activity of an audience's viewers, by show."""
    shows = audience.activity(postgres, name)
    console.print(f"{name}: {plural(counts.get(name, 0), 'viewer')}")
    if shows:
        rows = [(show, *(f"{number:,}" for number in numbers.values())) for show, numbers in shows.items()]
        console.print(table(rows, ("show", "viewers present", "events", "votes")))
    console.result({"audience": name, "viewers": counts.get(name, 0), "shows": shows})
    return 0


def export(postgres: psycopg.Connection[Any], name: str, to: str | None, console: Console, exact: bool = False) -> int:
    """Write one CSV column without a header, which other programs read as a list."""
    with audience.members(postgres, name) as members:
        viewers = list(members) if console.as_json else []
        lines = csv_output.Writer(exact=exact).lines((viewer,) for viewer in viewers or members)
        if to:
            outputs.warn_of_suffix(Path(to), "a CSV file", "end its name with .csv", (".csv", ".txt"))
            with outputs.create(Path(to), outputs.PRIVATE) as file:
                number = csv_output.write(lines, file)
            console.print(f"{plural(number, 'viewer')} of {name} written to {to}")
        else:
            outputs.make_stdout_private()
            console.pass_all(lines)
    console.result({"audience": name, "viewers": viewers, "file": to})
    return 0


@contextmanager
def read_friends(arguments: argparse.Namespace, console: Console) -> Iterator[Iterator[friends.Pair]]:
    """Open the file's pairs, and print how it was understood."""
    with inputs.opened(arguments.file, csv_files.KIND, friends.MAX_BYTES) as file:
        pairs, notes, columns = friends.read(file, arguments.file, arguments.sheet)
        for note in notes:
            console.print_error(f"primetime: {note}")
        console.print(f"{arguments.file}: {columns}")
        yield pairs


def import_friends(
    postgres: psycopg.Connection[Any],
    pairs: Iterable[friends.Pair],
    console: Console,
    allow_fewer: bool = False,
    mutual: bool = False,
) -> int:
    stored, forgotten, one_way = friends.store(postgres, pairs, allow_fewer, mutual, console.progress)
    if one_way:
        console.print(f"{one_way[0]} gets suggestions from {one_way[1]}, and so on; add --mutual for both directions")
    if forgotten:
        console.print(f"{plural(forgotten, 'pair')} with a forgotten viewer left out")
    console.print(f"{plural(stored, 'pair')} of friends imported; suggestions use them after the next show")
    console.result({"friends": stored})
    return 0
