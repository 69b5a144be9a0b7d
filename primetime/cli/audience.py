"""`audience`: lists the topology's audiences and exports their viewers."""

from __future__ import annotations

import argparse
import csv
import io
import json
import subprocess
from pathlib import Path
from typing import TYPE_CHECKING, Any

from primetime.cli import add_topology
from primetime.core import csv_files
from primetime.core.console import Console, table
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.plurals import plural
from primetime.core.subprocesses import bound
from primetime.inventory.live import live
from primetime.inventory.model import Inventory
from primetime.inventory.warehouse_client import job, warehouse_of
from primetime.topology import Topology, load

if TYPE_CHECKING:
    import psycopg


HEADERS = (["viewer", "friend"], ["user", "friend"])


def add(parser: argparse.ArgumentParser) -> None:
    add_topology(parser)
    actions = parser.add_subparsers(dest="action", required=True, metavar="ACTION")
    add_topology(actions.add_parser("list", help="list audiences, with their number of viewers"), of_action=True)
    sub = actions.add_parser("show", help="show the activity of an audience in recent shows")
    sub.add_argument("name", metavar="NAME", help="name in the topology")
    add_topology(sub, of_action=True)
    sub = actions.add_parser("export", help="print the viewers of an audience, one per line")
    sub.add_argument("name", metavar="NAME", help="name in the topology")
    sub.add_argument("--to", metavar="FILE", help="file to write (default: standard output)")
    add_topology(sub, of_action=True)
    sub = actions.add_parser("settle", help="recompute audiences and suggestions now")
    sub.add_argument(
        "shows", nargs="*", metavar="SHOW", help="shows whose files are written too (default: all finished shows)"
    )
    add_topology(sub, of_action=True)
    sub = actions.add_parser("friends", help="import pairs of friends, for suggestions")
    sub.add_argument("file", metavar="FILE", help="CSV with two columns, viewer and friend; replaces all earlier pairs")
    add_topology(sub, of_action=True)


def run(arguments: argparse.Namespace, console: Console) -> int:
    topology = load(arguments.topology)
    if arguments.action == "settle":
        return settle(live(topology), arguments.shows, console)
    friends = read_friends(arguments.file) if arguments.action == "friends" else []
    with warehouse_of(live(topology)) as postgres:
        if arguments.action == "friends":
            return keep_friends(postgres, friends, console)
        counts = dict(postgres.execute("SELECT audience, count(*) FROM audience_members GROUP BY audience").fetchall())
        if arguments.action == "list":
            return print_all(topology, counts, console)
        require(topology, arguments.name, counts)
        if arguments.action == "show":
            return print_one(postgres, arguments.name, counts, console)
        return export(postgres, arguments.name, arguments.to, console)


def settle(inventory: Inventory, shows: list[str], console: Console) -> int:
    """Recompute audiences and suggestions. Returns 3 if the query of an audience failed."""
    command = job(inventory, "settle", "--json", *shows)
    complaint = ""
    with (
        console.stage("settle"),
        subprocess.Popen(bound(command), stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process,
    ):
        assert process.stdout and process.stderr
        for complaint in process.stderr:
            console.progress(complaint.strip())
        output = process.stdout.read()
    if not output:
        raise PrimetimeError(
            complaint.strip() or f"the job on the warehouse host exited with code {process.returncode}"
        )
    done = json.loads(output)
    for show, events in done["shows"].items():
        console.say(f"{show}: {plural(events, 'event')} written to its file")
    for name, viewers in done["audiences"].items():
        console.say(f"{name}: {plural(viewers, 'viewer')}")
    for name, why in done["wrong"].items():
        console.complain(f"primetime: audience {name} was not updated: {why}")
    if not done["rows"]:
        console.say("no new finished show")
    console.result(done)
    return 3 if done["wrong"] else 0


def print_all(topology: Topology, counts: dict[str, int], console: Console) -> int:
    rows = [(name, f"{counts[name]:,}" if name in counts else "none") for name in topology.audiences]
    console.say(table(rows, ("audience", "viewers")) if rows else f"{topology.name} declares no audiences")
    console.result({"audiences": {name: counts.get(name, 0) for name in topology.audiences}})
    return 0


def require(topology: Topology, name: str, counts: dict[str, int]) -> None:
    """Raise UsageError for an unknown audience."""
    if name not in topology.audiences and name not in counts:
        choices = ", ".join(topology.audiences)
        hint = f"choose from {choices}" if choices else "declare it under audiences first"
        raise UsageError(f"{topology.name} has no audience {name}", hint)


def print_one(postgres: psycopg.Connection[Any], name: str, counts: dict[str, int], console: Console) -> int:
    """Print the activity of an audience's viewers, by show."""
    found = postgres.execute(
        "SELECT show_id, count(*), sum(events), sum(votes) FROM audience_members JOIN viewer_shows USING (viewer) "
        "WHERE audience = %s GROUP BY show_id ORDER BY show_id DESC",
        [name],
    ).fetchall()
    console.say(f"{name}: {plural(counts.get(name, 0), 'viewer')}")
    if found:
        rows = [(show, *(f"{number:,}" for number in numbers)) for show, *numbers in found]
        console.say(table(rows, ("show", "viewers present", "events", "votes")))
    shows = {
        show: dict(zip(("viewers", "events", "votes"), map(int, numbers), strict=True)) for show, *numbers in found
    }
    console.result({"audience": name, "viewers": counts.get(name, 0), "shows": shows})
    return 0


def export(postgres: psycopg.Connection[Any], name: str, to: str | None, console: Console) -> int:
    """Write one CSV column without a header, which other programs read as a list."""
    found = postgres.execute(
        "SELECT viewer FROM audience_members WHERE audience = %s ORDER BY viewer", [name]
    ).fetchall()
    text = io.StringIO()
    csv.writer(text, lineterminator="\n").writerows(found)
    if to:
        Path(to).write_text(text.getvalue())
        console.say(f"{plural(len(found), 'viewer')} of {name} written to {to}")
    else:
        for line in text.getvalue().splitlines():
            console.pass_on(line.encode())
    console.result({"audience": name, "viewers": [viewer for (viewer,) in found], "file": to})
    return 0


def read_friends(name: str) -> list[tuple[str, str]]:
    """Distinct (viewer, friend) pairs from a CSV file. UsageError names the line of an invalid pair."""
    columns = "write two columns, a viewer and a friend, for example u-17,u-42"
    try:
        read = csv_files.read(Path(name).read_bytes(), name, lambda cells: len(cells) == 2 and all(cells))
    except UsageError as error:
        raise UsageError(str(error), columns) from None
    rows = read.rows[1:] if [cell.lower() for cell in read.rows[0][1]] in HEADERS else read.rows
    for line, cells in rows:
        if len(cells) != 2 or not all(cells):
            raise UsageError(f"{name}:{line}: not a pair", columns)
    return list(dict.fromkeys((viewer, friend) for _, (viewer, friend) in rows))


def keep_friends(postgres: psycopg.Connection[Any], friends: list[tuple[str, str]], console: Console) -> int:
    """Replace all stored pairs in one transaction."""
    with postgres.transaction(), postgres.cursor() as cursor:
        cursor.execute("DELETE FROM friends")
        with cursor.copy("COPY friends FROM STDIN") as copy:
            for pair in friends:
                copy.write_row(pair)
    console.say(f"{len(friends):,} pairs of friends imported; suggestions use them after the next show")
    console.result({"friends": len(friends)})
    return 0
