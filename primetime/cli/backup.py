"""`backup`: writes encrypted backups of all stored events to a folder or S3, and checks them."""

import argparse
import time

from primetime.cli import add_topology
from primetime.cli.parser import reading
from primetime.cli.place_options import add_destination, place_of
from primetime.core.parsing.quantities import count
from primetime.core.plurals import plural
from primetime.core.terminal.console import Console, table
from primetime.data.backup import backup_set, manifest
from primetime.data.backup.pruning import KEEP, KEEP_DAYS
from primetime.topology import load
from primetime.workflows.data import backup, backup_key

LOCKED = "needs the new key"
LOCKED_HINT = "the key was replaced, and this machine lacks the new one: copy the key file from the one that has it"
ACTIONS = {
    "list": "show the existing backups",
    "check": "read every file of every backup",
    "key": "create the key, and give it to scheduled backups",
    "retire": "stop recording erasures in a place that is gone",
}


def add(parser: argparse.ArgumentParser) -> None:
    add_topology(parser)
    add_destination(parser, "--to")
    _add_options_of_taking(parser)
    actions = parser.add_subparsers(dest="what", metavar="ACTION")
    for name, summary in ACTIONS.items():
        action = actions.add_parser(name, help=summary, argument_default=argparse.SUPPRESS)
        add_topology(action, of_action=True)
        add_destination(action, "--to")
        if name == "key":
            summary = "replace the key; the earlier ones are kept for their backups"
            action.add_argument("--new", action="store_true", default=False, help=summary)
        for option in _add_options_of_taking(action):  # scripts may give them after any action
            option.help = argparse.SUPPRESS


def _count_or_zero(text: str) -> int:
    return 0 if text == "0" else count(text)


def _add_options_of_taking(parser: argparse.ArgumentParser) -> list[argparse.Action]:
    add = parser.add_argument
    return [
        add("--keep", type=reading(count), metavar="N", help=f"keep the newest N backups (default: {KEEP})"),
        add(
            "--keep-days",
            type=reading(_count_or_zero),
            metavar="N",
            help=f"also keep those of the last N days (default: {KEEP_DAYS}; with --keep: 0)",
        ),
        add("--full", action="store_true", help="read all shows and pieces again, and repair the pieces"),
        add("--accept-loss", action="store_true", help="back up a store that lacks data of the last backup"),
    ]


def run(arguments: argparse.Namespace, console: Console) -> int:
    topology = load(arguments.topology)
    if arguments.what == "key" and arguments.new:
        console.result({"file": str(backup_key.replace_key(topology, console))})
        return 0
    address, region = place_of(topology, arguments, "--to")
    if arguments.what == "list":
        listed = backup.list_backups(topology, address, region)
        locked = [] if all(listed.values()) else backup.locked_backups(topology, address, region)
        if sample := backup.tested_sample(topology, address, region):
            console.print(f"the restore test of {sample.backup} took a sample: {sample}")
        return _print_list(listed, locked, console)
    if arguments.what == "check":
        options_of_place = ["--to", address] if arguments.place else []
        options_of_place += ["--region", region] if arguments.region else []
        repair = topology.command("backup", "--full", *options_of_place)
        return _print_check(backup.check_backups(topology, address, region, console), repair, console)
    if arguments.what == "retire":
        backup.retire(topology, address)
        console.print(f"erasures are no longer recorded in {address}: delete the backups there, if any are left")
        console.result({"retired": address})
        return 0
    if arguments.what == "key":
        file, backups = backup_key.set_key(topology, address, region, console)
        console.result({"file": str(file), "backups": backups})
        return 0
    began = time.monotonic()
    options = {name: getattr(arguments, name) for name in ("keep", "keep_days", "full", "accept_loss")}
    result = backup.back_up(topology, address, region, **options, reporter=console)
    _print(result, time.monotonic() - began, console)
    return 3 if result.taken.warnings else 0


def _print(result: backup_set.Result, seconds: float, console: Console) -> None:
    taken = result.taken
    backup = result.taken.backup
    for piece in taken.repaired:
        console.print(f"{piece} was damaged, so its data was read from the store again")
    for warning in taken.warnings:
        console.print(f"incomplete: {warning}")
    console.print(
        f"{backup.name}: {plural(backup.events, 'event')} of {plural(len(backup.shows), 'show')} "
        f"({len(result.read)} changed) in {seconds:.0f} s; {plural(result.removed, 'old backup')} deleted"
    )
    numbers = {"events": backup.events, "read": result.read, "removed": result.removed, "pieces": result.pieces}
    console.result({"name": backup.name, **numbers, "repaired": taken.repaired, "warnings": taken.warnings})


def _print_list(backups: dict[str, manifest.Backup | None], locked: list[str], console: Console) -> int:
    rows = []
    for name, contents in backups.items():
        if contents:
            rows.append((name, f"{contents.events:,}", str(len(contents.shows))))
        else:
            rows.append((name, LOCKED if name in locked else "damaged", ""))
    console.print(table(rows, ("backup", "events", "shows")) if rows else "no backups")
    if locked:
        console.print(LOCKED_HINT)
    listed = [{"name": name, "events": backup.events} for name, backup in backups.items() if backup]
    console.result({"backups": listed, "damaged": [name for name, backup in backups.items() if not backup]})
    return 0 if backups and all(backups.values()) else 3


def _print_check(checked: backup.BackupCheck, repair: str, console: Console) -> int:
    damaged = checked.damaged
    verdict = checked.verdict
    for name, files in damaged.items():
        state = f"damaged: {', '.join(files)}" if files else "whole"
        console.print(f"{name}: {LOCKED if name in checked.locked else state}")
    if checked.locked:  # a repair needs that key too
        console.print(LOCKED_HINT)
    elif any(damaged.values()):
        console.print(f"to write again what the store still has, run {repair}")
    console.print(verdict.sentence(f"all backups can be read: compared {', and '.join(verdict.compared)}"))
    backups = [{"name": name, "damaged": files} for name, files in damaged.items()]
    console.result({"backups": backups, "verdict": verdict.to_json()})
    return verdict.exit_code()
