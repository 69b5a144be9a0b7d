"""Removes single hosts from a running cluster, after other hosts have taken over their data and services."""

from __future__ import annotations

import time
from collections.abc import Sequence
from functools import partial
from typing import Any

from primetime.core import ssh
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.paths import page
from primetime.core.plurals import plural
from primetime.core.progress import Progress
from primetime.inventory.live import live
from primetime.inventory.model import Inventory
from primetime.inventory.providers import driver_for
from primetime.machines.maintenance import handover, health
from primetime.machines.maintenance.drain import drain
from primetime.rolespec.dependencies import label
from primetime.rolespec.settings import from_data, known
from primetime.topology import NodeSpec, Topology

HEALTHY_S = 120.0  # HDFS may still copy blocks after an earlier change
DRAINED_S = 900.0  # until all events of a collector's spool are stored
COPIED_S = 3600.0  # until HDFS has replicated the blocks of a removed host
COUNTED_S = 10.0  # a NameNode calls a DataNode dead some seconds before it counts the lost copies
REPORTED_S = 5.0
LOOK_S = 2.0
DATANODE_ADMIN = f"{handover.TOOL} hdfs-datanode org.apache.hadoop.hdfs.tools.DFSAdmin"


def leave(topology: Topology, names: Sequence[str], progress: Progress) -> None:
    """Remove these hosts, one after the other. UsageError, before any change, if the cluster needs one of them."""
    topology.require_nodes(names)
    nodes = [node for node in topology.nodes if node.name in names]
    _require_spare(topology, nodes)
    inventory = live(topology)
    for node in nodes:
        progress(f"{node.name}: waiting until the cluster is healthy")
        trouble = health.await_health(inventory, HEALTHY_S)
        if not trouble and "hdfs_datanode" in node.groups:
            _report_blocks(inventory)
            trouble = health.await_health(inventory, HEALTHY_S)
        if trouble:
            raise PrimetimeError(
                f"{node.name} was not removed, because the cluster is degraded: {trouble}: repair this first"
            )
        progress(f"{node.name}: moving its services to other hosts")
        handover.hand_over(inventory, node)
        run = partial(ssh.run, inventory.located[node.name].ssh_config, node.name, within_s=DRAINED_S)
        if "collector" in node.groups:
            settings: Any = from_data(known()["collector"], inventory.settings(node))
            if left := drain(run, settings.spool_path, DRAINED_S, partial(_say, progress, node)):
                raise PrimetimeError(f"{node.name} was not removed: {left}")
        run("systemctl stop 'primetime-*.service'")
        driver = driver_for(topology)
        driver.destroy_node(next(found for found in driver.list_nodes() if found.name == node.name))
        if "hdfs_datanode" in node.groups:
            progress(f"{node.name}: removed; waiting until HDFS has replicated its blocks")
            _await_copies(inventory)


def _say(progress: Progress, node: NodeSpec, text: str) -> None:
    progress(f"{node.name}: {text}")


def _require_spare(topology: Topology, leaving: Sequence[NodeSpec]) -> None:
    for group in dict.fromkeys(group for node in leaving for group in node.groups if group in known()):
        cls, there = known()[group], topology.in_group(group)
        left = len([node for node in there if node not in leaving])
        if not cls.services or group == "base":
            continue
        if cls.quorum:
            raise UsageError(f"{label(group)} needs a majority of its hosts: a host can be replaced, but not removed")
        if left < cls.works_with:
            raise UsageError(f"{label(group)} would have {plural(left, 'host')} left, but needs {cls.works_with}")


def _report_blocks(inventory: Inventory) -> None:
    """Let all DataNodes report their blocks now.

    When HDFS closes a file for a writer that died, it may count outdated copies until their DataNodes report them.
    """
    ports = dict(inventory.every_endpoint("hdfs_datanode", "ipc"))
    for node in inventory.topology.in_group("hdfs_datanode"):
        if where := inventory.located.get(node.name):
            report = f"{DATANODE_ADMIN} -triggerBlockReport {where.address}:{ports[where.address]}"
            ssh.run(where.ssh_config, node.name, report)
    time.sleep(REPORTED_S)


def _await_copies(inventory: Inventory) -> None:
    """Wait until HDFS has replicated the lost blocks. It starts only when it considers the DataNode dead."""
    ends, datanodes = time.monotonic() + COPIED_S, len(inventory.topology.in_group("hdfs_datanode"))
    complete_since = None
    while True:
        state = _active_file_system(inventory)
        complete = state and state["NumLiveDataNodes"] < datanodes and not state["UnderReplicatedBlocks"]
        complete_since = (complete_since or time.monotonic()) if complete else None
        if complete_since and time.monotonic() > complete_since + COUNTED_S:
            return
        if time.monotonic() > ends:
            runbook = page("runbooks/BlocksUnderReplicated.md")
            raise PrimetimeError(f"HDFS still has blocks with too few copies after {COPIED_S:.0f} s: see {runbook}")
        time.sleep(LOOK_S)


def _active_file_system(inventory: Inventory) -> dict[str, Any]:
    """The state of HDFS from the active NameNode, because a standby does not count copies."""
    for node in inventory.topology.in_group("hdfs_namenode"):
        if node.name in inventory.located and handover.is_active_namenode(inventory, node):
            return health.bean(inventory, node, "hdfs_namenode", "Hadoop:service=NameNode,name=FSNamesystemState")
    return {}
