"""Returns HBase's tables to a snapshot, or deletes one."""

from __future__ import annotations

from contextlib import closing

from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.messages.progress import Reporter
from primetime.data.storage.polls import restores
from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.live import live
from primetime.inventory.model import Inventory
from primetime.maintenance.snapshots import Snapshots, on_master
from primetime.rolespec.settings import value
from primetime.shows.erasure.erase_again import keeping_erasures
from primetime.topology import Topology
from primetime.workflows.data import snapshot_list
from primetime.workflows.data.snapshot_list import Snapshot
from primetime.workflows.guards.changing import changing
from primetime.workflows.guards.policy import Overrides

MARK_TIMEOUT_S = 10  # the table of the mark is among those that a restore disables


def snapshots_of(inventory: Inventory) -> Snapshots:
    return Snapshots(on_master(inventory), int(value("hbase", "snapshot_days", inventory.topology.settings)))


def find(inventory: Inventory, name: str) -> Snapshot:
    """The snapshot of this name. Raises UsageError if there is none."""
    for snapshot in snapshot_list.read_on_hosts(inventory):
        if snapshot.name == name:
            return snapshot
    hint = f"{inventory.topology.command('snapshot', 'list')} lists them"
    raise UsageError(f"there is no snapshot {name}", hint=hint)


def restore(topology: Topology, name: str, overrides: Overrides, reporter: Reporter) -> str:
    """Return to a snapshot. The result names a snapshot of the tables' previous state, if they existed."""
    with changing(topology, "snapshot restore", overrides):
        inventory = live(topology)
        snapshots = snapshots_of(inventory)
        find(inventory, name)
        with (
            reporter.stage("restore"),
            closing(hbase_of(inventory, MARK_TIMEOUT_S, keep_silent=True)) as hbase,
            restores.marked(hbase),
            keeping_erasures(inventory, reporter.progress),
        ):
            try:
                previous = snapshots.restore(name)
            except PrimetimeError as error:
                hint = "events may wait in the spools until a restore succeeds, so run this command again"
                raise PrimetimeError(str(error), hint=hint) from error
    return previous


def delete(topology: Topology, name: str, *, dry: bool) -> Snapshot:
    """Delete a snapshot before it expires, and return it. The tables stay as they are."""
    with changing(topology, "snapshot delete", dry=dry):
        inventory = live(topology)
        snapshot = find(inventory, name)
        if not dry:
            snapshots_of(inventory).delete(name)
    return snapshot
