"""Ends the work of a host that leaves: its events are stored, HBase stops, and HDFS copies its blocks."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from primetime.converge.removal import drains
from primetime.core import notices
from primetime.core.errors import PrimetimeError
from primetime.core.messages.progress import Progress
from primetime.inventory.model import Inventory
from primetime.inventory.records import datanode_removal
from primetime.maintenance import datanodes, health, silences, snapshots
from primetime.maintenance.drain import drain
from primetime.topology import NodeSpec

FORGOTTEN_S = 120.0
STOPPED_S = 900.0
SILENCED_S = 900.0  # Prometheus looks for a removed host until the next converge
REGIONS = "/opt/primetime/hbase/Regions.java"


def resume(inventory: Inventory, node: NodeSpec) -> None:
    """Start the parts of the store that an interrupted removal may have stopped, so that all steps can be repeated."""
    if "hdfs_datanode" in node.groups:
        datanodes.resume(inventory, node)
    if units := _units(node, "hdfs_datanode", "hbase_master", "hbase_regionserver", "hbase_thrift"):
        inventory.host(node.name).attempt(f"systemctl start --no-block {units}")


def retire(inventory: Inventory, node: NodeSpec, progress: Progress, at_end: Callable[[], None] = lambda: None) -> None:
    """Wait until a running host's events are stored, and its blocks replaced. If that fails, it serves again.

    `at_end` may raise to keep the host. It runs once the services have logged their last lines.
    With a DataNode this opens a step, which the caller ends in `datanode_removal` when the host is deleted.
    """
    host = inventory.host(node.name)
    has_blocks = "hdfs_datanode" in node.groups
    drain(host, inventory.settings(node), progress)
    writers = _units(node, "hbase_regionserver", "hbase_master")
    without_groups = replace(node, groups=())  # so that the alerts of other hosts are not silenced

    def report(text: str) -> None:
        progress(text)
        silences.silence(inventory, without_groups, SILENCED_S)

    if has_blocks:
        datanode_removal.begin(inventory.topology, node.name)
    try:
        report(f"{node.name}: stopping its services")
        if writers:  # they close their logs
            host.run(f"for unit in {writers}; do systemctl stop $unit; done", STOPPED_S)
        if "hbase_regionserver" in node.groups:
            _forget_regionserver(inventory, node)
        at_end()
        if has_blocks:
            datanodes.decommission(inventory, node, report)
    except BaseException:
        collector = _units(node, "collector")
        host.attempt(f"rm -f {drains.DRAIN_FLAG_FILE}; systemctl start --no-block {writers} {collector}")
        silences.silence(inventory, without_groups, 0)
        raise
    if has_blocks:
        datanodes.strike_off(inventory, node)


def _units(node: NodeSpec, *groups: str) -> str:
    """The host's services in these groups, as arguments for systemctl."""
    own_groups = [group for group in groups if group in node.groups]
    return " ".join(health.list_services(own_groups))


def _forget_regionserver(inventory: Inventory, node: NodeSpec) -> None:
    try:
        snapshots.on_master(inventory, REGIONS)("forget", f"{FORGOTTEN_S:.0f}", node.name)
    except PrimetimeError as error:
        notices.send(f"warning: HBase counts {node.name} as dead until the next converge: {error.message}")
