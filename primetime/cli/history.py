"""`history`: lists who ran which changing command on a cluster."""

import argparse
import re
from dataclasses import asdict

from primetime.cli import add_topology
from primetime.cli.parser import reading
from primetime.cli.place_options import add_destination, place_of
from primetime.core.parsing.quantities import count
from primetime.core.plurals import plural
from primetime.core.project_folder.git_checkout import SHOWN_DIGITS
from primetime.core.records.history import Entry
from primetime.core.terminal.console import Console, table
from primetime.core.terminal.visible import Safe
from primetime.data.backup import backup_set
from primetime.data.backup import history as in_backups
from primetime.inventory import backup_places
from primetime.inventory.records import history
from primetime.topology import Topology, load

SHOWN_CHANGES = 8  # lines of an entry
_RESULTS = {0: "ok", 130: "interrupted"}


def add(parser: argparse.ArgumentParser) -> None:
    add_topology(parser)
    parser.add_argument(
        "--last", type=reading(count), default="20", metavar="N", help="number of commands (default: %(default)s)"
    )
    parser.add_argument("--backups", action="store_true", help="read the copy in the backups, without the cluster")
    add_destination(parser, "--from")


def run(arguments: argparse.Namespace, console: Console) -> int:
    topology = load(arguments.topology)
    if arguments.backups or arguments.place:
        stored, queued = _from_backups(topology, arguments), []
    else:
        stored, queued = history.read(topology, arguments.last), history.queued(topology.name)
    entries = sorted({*stored, *queued}, key=lambda entry: entry.id)[-arguments.last :]
    if entries:
        _print_entries(console, entries)
    else:
        console.print(f"{topology.name} has no history")
    if queued:
        console.print(f"{plural(len(queued), 'entry waits', 'entries wait')} on this machine for its next change")
    console.result({"topology": topology.name, "history": [asdict(entry) for entry in entries], "queued": len(queued)})
    return 0


def _print_entries(console: Console, entries: list[Entry]) -> None:
    """Print a table, with the changes of each entry below its row."""
    text = table([_row(entry) for entry in entries], ("began (UTC)", "by", "revision", "result", "command"))
    head, *rows = re.split(r"\n(?! )", text)  # a wrapped row goes on in indented lines
    console.print(Safe(head))
    for row, entry in zip(rows, entries, strict=True):
        console.print(Safe(row))
        for line in entry.changes[:SHOWN_CHANGES]:
            console.print_wrapped(f"    {line}")
        if entry.changes[SHOWN_CHANGES:]:
            console.print("    and more, which --json lists")


def _from_backups(topology: Topology, arguments: argparse.Namespace) -> list[Entry]:
    vault = backup_places.vault_of(topology, *place_of(topology, arguments, "--from"))
    backup_set.read(vault, topology.name)  # a place without backups is a mistake, not an empty history
    return in_backups.read(vault, topology.name)


def _row(entry: Entry) -> tuple[str, ...]:
    revision = (entry.commit[:SHOWN_DIGITS] or "-") + ("-dirty" if entry.is_dirty else "")
    result = _RESULTS.get(entry.exit_code, f"exit code {entry.exit_code}")
    return entry.began[:19].replace("T", " "), entry.by, revision, result, entry.command
