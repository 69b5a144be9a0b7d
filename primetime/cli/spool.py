"""`spool`: lists, recovers and deletes the spools of terminated EC2 instances."""

import argparse

from primetime.cli import add_topology
from primetime.cli.host_options import add_dry_run
from primetime.core.errors import UsageError
from primetime.core.terminal.console import Console
from primetime.providers.ec2 import up_down
from primetime.providers.ec2.scaling import orphaned_spools
from primetime.topology import load
from primetime.workflows.guards.changing import changing, preview


def add(parser: argparse.ArgumentParser) -> None:
    add_topology(parser)
    actions = parser.add_subparsers(dest="action", required=True, metavar="ACTION")
    sub = actions.add_parser("list", help="list volumes that may hold events, and their status")
    add_topology(sub, of_action=True)
    sub = actions.add_parser("adopt", help="attach a volume to a collector in its zone, which ships its events")
    sub.add_argument("volume", help="volume ID, vol-...")
    add_topology(sub, of_action=True)

    sub = actions.add_parser("delete", help="delete a volume with all its events")
    sub.add_argument("volume", help="volume ID, vol-...")
    sub.add_argument("--yes", action="store_true", help="confirm that its events will be lost")
    add_dry_run(sub)
    add_topology(sub, of_action=True)


def run(arguments: argparse.Namespace, console: Console) -> int:
    topology = load(arguments.topology)
    services = up_down.services(topology)
    if arguments.action == "adopt":
        with changing(topology, "spool adopt"), console.stage("adopt"):
            adopted = orphaned_spools.adopt(services, topology, arguments.volume, console.progress)
        outcome = adopted.sentence
        console.print(outcome)
        console.result({"topology": topology.name, "volume": arguments.volume, "outcome": outcome, "told": outcome})
        return 0 if adopted.is_stored else 3
    if arguments.action == "delete" and arguments.dry:
        volume = orphaned_spools.find_free(services, topology.name, arguments.volume)
        preview(topology, "spool delete")
        console.print(f"would delete {volume.id} ({volume.gb} GB), with all events that it still holds")
        console.result({"topology": topology.name, "would_remove": [volume.id]})
        return 0
    if arguments.action == "delete":
        if not arguments.yes:
            raise UsageError(
                f"{arguments.volume} may hold events that were not shipped yet", hint="add --yes to delete it"
            )
        with changing(topology, "spool delete"):
            deleted = orphaned_spools.delete(services, topology.name, arguments.volume)
        console.print(f"deleted {deleted.id} ({deleted.gb} GB)")
        console.result({"topology": topology.name, "volume": deleted.id})
        return 0
    spools = orphaned_spools.list_orphans(services, topology.name)
    for sentence in orphaned_spools.text_lines(spools) or ["no spools of terminated instances"]:
        console.print(sentence)
    console.result({"topology": topology.name, "spools": [spool.id for spool in spools]})
    return 3 if spools else 0
