"""`backup`: writes encrypted backups of all stored events to a folder or S3."""

from __future__ import annotations

import argparse
import time
from contextlib import suppress

import redis

from primetime.archive.places import place
from primetime.backup import snapshot
from primetime.backup.vault import Vault
from primetime.cli import add_topology
from primetime.cli.parser import reading
from primetime.core import ssh
from primetime.core.console import Console, table
from primetime.core.errors import PrimetimeError
from primetime.core.paths import home
from primetime.core.quantities import count
from primetime.inventory.hbase_client import hbase_of
from primetime.inventory.live import live
from primetime.inventory.model import Inventory
from primetime.inventory.redis_client import client_of
from primetime.topology import Topology, load
from primetime.topology.secrets import topology as secrets
from primetime.topology.secrets.keys import Key

DRILL_METRIC = "/etc/primetime/base/exporter/backup.prom"  # read by the monitoring host's exporter
VARIABLE = "PRIMETIME_BACKUP_KEY"


def add(parser: argparse.ArgumentParser) -> None:
    add_topology(parser)
    parser.add_argument("what", nargs="?", choices=["list"], help="list: show existing backups")
    add_place(parser, "--to", "place of the backups")
    parser.add_argument(
        "--keep", type=reading(count), default=14, metavar="N", help="delete all but the newest N backups (default: 14)"
    )


def add_place(parser: argparse.ArgumentParser, option: str, does: str) -> None:
    """The option for the place of backups, and --region for a bucket."""
    parser.add_argument(option, dest="place", required=True, metavar="PLACE", help=f"{does}: a folder, or s3://BUCKET")
    parser.add_argument("--region", default="", help="region of the bucket (default: from the AWS configuration)")


def vault_of(topology: Topology, arguments: argparse.Namespace) -> Vault:
    """The backups at the given place, decrypted with the topology's key."""
    key = Key(home() / "backup-keys" / topology.name, VARIABLE, "backups")
    return Vault(place(arguments.place, arguments.region), key.read()[0])


def run(arguments: argparse.Namespace, console: Console) -> int:
    topology = load(arguments.topology)
    if arguments.what == "list":
        return _list(topology, arguments, console)
    place(arguments.place, arguments.region)
    inventory = live(topology)
    key = Key(home() / "backup-keys" / topology.name, VARIABLE, "backups")
    if key.make():
        console.say(
            f"created the encryption key {key.file}: copy it to a safe place, backups cannot be read without it"
        )
    vault = vault_of(topology, arguments)
    began = time.time()
    with console.stage("backup"):
        last = snapshot.read(vault, topology.name) if snapshot.names(vault, topology.name) else None
        new = snapshot.Backup(
            topology.name, int(began * 1000), counts=_counts(inventory), secrets=tuple(secrets.declared(topology))
        )
        backup = snapshot.take(hbase_of(inventory), vault, new, last, console.progress)
        removed, pieces = snapshot.forget(vault, topology.name, arguments.keep)
    if last is None:
        record_drill(inventory, began)  # starts the period after which the alert asks for a drill
    read = [show for show, part in backup.shows.items() if last is None or last.shows.get(show) != part]
    console.say(
        f"{backup.name}: {backup.events:,} events of {len(backup.shows)} shows ({len(read)} changed) in "
        f"{time.time() - began:.0f} s; {removed} old backups deleted"
    )
    console.result({"name": backup.name, "events": backup.events, "read": read, "removed": removed, "pieces": pieces})
    return 0


def _list(topology: Topology, arguments: argparse.Namespace, console: Console) -> int:
    vault = vault_of(topology, arguments)
    there = [snapshot.read(vault, topology.name, name) for name in snapshot.names(vault, topology.name)]
    rows = [(each.name, f"{each.events:,}", str(len(each.shows))) for each in there]
    console.say(table(rows, ("backup", "events", "shows")) if rows else "no backups")
    console.result({"backups": [{"name": each.name, "events": each.events} for each in there]})
    return 0 if there else 3


def _counts(inventory: Inventory) -> dict[str, dict[str, str]]:
    """Totals by show from Redis, to compare with the recount after a restore; none if Redis is down."""
    client = client_of(inventory, 5)
    found = dict[str, dict[str, str]]()
    with suppress(redis.RedisError):
        for show in inventory.topology.shows if client else ():
            found[show] = {"total": str(client.get(f"total:{show}") or 0)} if client else {}
    return found


def record_drill(inventory: Inventory, at_s: float) -> None:
    """Export the time of the last restore drill to Prometheus, for the alert RestoreUntested."""
    text = f"primetime_restore_tested_timestamp_seconds {at_s:.0f}"
    for node in inventory.topology.in_group("monitoring"):
        with suppress(
            PrimetimeError
        ):  # if the monitoring host is down, the alert fires early; the backup is still good
            ssh.run(
                inventory.located[node.name].ssh_config,
                node.name,
                f"echo '{text}' >{DRILL_METRIC}.new; mv {DRILL_METRIC}.new {DRILL_METRIC}",
            )
