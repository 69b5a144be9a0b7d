"""`restore`: restores a backup into a topology, or tests it on scratch hosts."""

from __future__ import annotations

import argparse
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from primetime.backup import snapshot
from primetime.cli import add_topology
from primetime.cli.backup import add_place, record_drill, vault_of
from primetime.converge.facts import unchanged
from primetime.core.console import Console
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.files import write_text
from primetime.core.paths import home
from primetime.core.plurals import plural
from primetime.inventory.hbase_client import hbase_of
from primetime.inventory.live import live
from primetime.inventory.model import Inventory
from primetime.machines.doctor import prerequisites
from primetime.stage.own_commands import OwnCommands
from primetime.topology import Topology, load

# One host with a complete store, like the demo's. Reading events back needs no other role.
DRILL = """\
name: {name}
provider: nspawn
image: bookworm
shows: [{shows}]
groups:
  store:
    roles: [zookeeper, hdfs/namenode, hdfs/datanode, hbase/master, hbase/regionserver, hbase/thrift]
    count: 1
    memory_mb: 2816
settings:
  hdfs_replication: 1
"""


def add(parser: argparse.ArgumentParser) -> None:
    add_topology(parser)
    add_place(parser, "--from", "place of the backups")
    parser.add_argument(
        "--at", default="", metavar="BACKUP", help="backup to restore, from `backup list` (default: the newest)"
    )
    parser.add_argument(
        "--drill",
        action="store_true",
        help="restore to scratch hosts on this machine, compare the events, and delete the hosts",
    )


def run(arguments: argparse.Namespace, console: Console) -> int:
    topology = load(arguments.topology)
    vault = vault_of(topology, arguments)
    backup = snapshot.read(vault, topology.name, arguments.at)
    old_s = time.time() - backup.began_ms / 1000
    if not arguments.drill:
        with console.stage("restore"):
            hbase = hbase_of(live(topology))
            snapshot.restore(hbase, vault, backup, console.progress)
        console.say(f"restored {plural(backup.events, 'event')} of {backup.name} to {topology.name}")
        missing, counts = topology.command("ledger"), topology.command("ledger", "reconcile", "--apply")
        console.say(f"next: {missing} reports missing events, {counts} recomputes the live counts")
        console.result({"name": backup.name, "events": backup.events})
        return 0
    prerequisites.require_root("restore --drill")
    began = time.time()
    with _scratch(topology, backup, console) as scratch:
        with console.stage("restore"):
            snapshot.restore(hbase_of(scratch), vault, backup, console.progress)
        restored_s = time.time() - began
        with console.stage("compare"):
            differ = snapshot.compare(hbase_of(scratch), backup, console.progress)
    for sentence in differ:
        console.say(f"differs: {sentence}")
    lost = f"if the store were lost now, events of the last {old_s:.0f} s would be missing"
    console.say(
        f"restored {plural(backup.events, 'event')} of {backup.name} in {restored_s:.0f} s, including the hosts; {lost}"
    )
    if not differ:
        try:
            record_drill(live(topology), began)
        except UsageError:
            console.say(f"{topology.name} is not up, so its monitoring does not know of this drill")
    console.result(
        {"name": backup.name, "events": backup.events, "seconds": restored_s, "window_s": old_s, "differ": differ}
    )
    return 3 if differ else 0


@contextmanager
def _scratch(topology: Topology, backup: snapshot.Backup, console: Console) -> Iterator[Inventory]:
    """A separate store, deleted afterwards."""
    name, commands = f"{topology.name[:24]}-drill", OwnCommands()
    file = home() / "drill" / f"{name}.yml"
    file.parent.mkdir(parents=True, exist_ok=True)
    write_text(file, DRILL.format(name=name, shows=", ".join(backup.shows or topology.shows)))
    try:
        with console.stage("hosts"):
            commands.run(["up", "--yes"], str(file), console.progress)
            report = commands.run(["converge"], str(file), console.progress)
            if report.get("failures"):
                raise PrimetimeError(f"converging {name} failed: {report['failures'][0]}")
        yield live(load(str(file)))
    finally:
        with console.stage("delete"):
            commands.run(["down", "--yes"], str(file), console.progress, even_at_the_end=True)
        Path(file).unlink()
        unchanged.forget(name)
