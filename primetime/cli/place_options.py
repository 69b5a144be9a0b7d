"""The options that name a place of backups."""

import argparse

from primetime.core.errors import UsageError
from primetime.data.archive.places import absolute
from primetime.inventory import backup_places
from primetime.topology import Topology


def add_destination(parser: argparse.ArgumentParser, option: str) -> None:
    """The option for the place of backups, and --region for a bucket."""
    parser.add_argument(
        option,
        dest="place",
        metavar="PLACE",
        help="place of the backups: a folder, or s3://BUCKET (default: the topology's)",
    )
    parser.add_argument("--region", help="region of the bucket (default: from the AWS configuration)")


def place_of(topology: Topology, arguments: argparse.Namespace, option: str) -> tuple[str, str]:
    """(address, region) of the place that was given, or else of the topology's."""
    declared = backup_places.scheduled_place(topology)
    if not (arguments.place or declared):
        raise UsageError(
            f"{topology.given} declares no place for backups", f"add {option} with a folder or s3://BUCKET"
        )
    address = absolute(arguments.place) if arguments.place else next(iter(declared))
    return address, arguments.region or declared.get(address, "")
