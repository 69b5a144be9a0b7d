"""`snapshot`: lists, takes and deletes snapshots of HBase's tables, and returns to one."""

import argparse

from primetime.cli import add_topology
from primetime.cli.host_options import add_dry_run, add_during_show, overrides_of
from primetime.core.errors import UsageError
from primetime.core.terminal.console import Console, table
from primetime.inventory.live import live
from primetime.topology import Topology, load
from primetime.workflows.data import snapshot, snapshot_list
from primetime.workflows.guards.changing import changing, preview


def add(parser: argparse.ArgumentParser) -> None:
    add_topology(parser)
    actions = parser.add_subparsers(dest="action", required=True, metavar="ACTION")
    add_topology(actions.add_parser("list", help="list the snapshots, oldest first"), of_action=True)
    add_topology(actions.add_parser("take", help="take a snapshot now, in addition to the daily ones"), of_action=True)
    restore = actions.add_parser("restore", help="return events, dead letters and the ledger to a snapshot")
    restore.add_argument("name", help="the snapshot, from `snapshot list`")
    restore.add_argument("--yes", action="store_true", help="confirm that later events leave the tables")
    add_dry_run(restore)
    add_during_show(restore)
    add_topology(restore, of_action=True)
    delete = actions.add_parser("delete", help="delete a snapshot before it expires, to free its space")
    delete.add_argument("name", help="the snapshot, from `snapshot list`")
    delete.add_argument("--yes", action="store_true", help="delete it; without this, it is only shown")
    add_dry_run(delete)
    add_topology(delete, of_action=True)


def run(arguments: argparse.Namespace, console: Console) -> int:
    topology = load(arguments.topology)
    if arguments.action == "restore":
        (_preview if arguments.dry else _restore)(topology, arguments, console)
        if arguments.dry:
            preview(topology, "snapshot restore", overrides_of(arguments))
        return 0
    if arguments.action == "delete":
        _delete(topology, arguments.name, console, dry=arguments.dry or not arguments.yes)
        return 0
    if arguments.action == "take":
        snapshots = snapshot.snapshots_of(live(topology))
        with changing(topology, "snapshot take"), console.stage("snapshot"):
            name = snapshots.take()
        console.print(f"took the snapshot {name}")
        console.result({"name": name})
    else:
        listed = snapshot_list.read_on_hosts(live(topology))
        rows = [(name, taken.isoformat(), expires.isoformat()) for name, taken, expires in listed]
        head = ("name", "taken", "expires")
        console.print(table(rows, head) if rows else f"no snapshots: {topology.command('snapshot', 'take')} takes one")
        console.result({"snapshots": [dict(zip(head, row, strict=True)) for row in rows]})
    return 0


def _delete(topology: Topology, name: str, console: Console, *, dry: bool) -> None:
    what = f"the snapshot {name} of {snapshot.delete(topology, name, dry=dry).taken:%Y-%m-%d %H:%M} UTC"
    console.print(f"would delete {what}: a permanent deletion needs --yes" if dry else f"deleted {what}")
    console.result({"name": name, "removed": not dry})


def _preview(topology: Topology, arguments: argparse.Namespace, console: Console) -> None:
    taken = snapshot.find(live(topology), arguments.name).taken
    lost = f"the events, dead letters and ledger rows that were stored after {taken:%Y-%m-%d %H:%M:%S} UTC"
    console.print(f"would remove {lost}; a new snapshot would keep them until it expires")
    console.result({"name": arguments.name, "would_remove": [lost]})


def _restore(topology: Topology, arguments: argparse.Namespace, console: Console) -> None:
    name, command = arguments.name, topology.command
    if not arguments.yes:
        raise UsageError(
            f"this removes all events that were stored after {name} from the tables",
            hint=f"review {command('snapshot', 'restore', name, '--dry-run')}, then add --yes",
        )
    previous = snapshot.restore(topology, name, overrides_of(arguments), console)
    console.print(f"the tables have returned to {name}")
    if previous:
        console.print(f"their previous state is in the snapshot {previous}")
    console.print(f"next: {command('ledger')} reports the events that are missing now")
    console.print(f"backups refuse the smaller store until you run {command('backup', '--accept-loss')}")
    console.result({"name": name, "previous": previous})
