"""Asks HDFS whether it can do without a DataNode. The declared number of copies may never have been applied."""

from __future__ import annotations

import re
from typing import NamedTuple

from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.paths import REPO, page
from primetime.core.plurals import plural
from primetime.core.waiting import pause, wait_for
from primetime.inventory.model import Inventory
from primetime.machines.maintenance import handover, health
from primetime.topology import NodeSpec

PROGRAM = REPO / "templates/hdfs/BlockCopies.java"
SURVEY_S, COPIED_S = 900.0, 3600.0
REPORTED_S = POLL_S = 5.0
_DATANODE_ADMIN = f"{handover.TOOL} hdfs-datanode org.apache.hadoop.hdfs.tools.DFSAdmin"
# The program is sent along, so that hosts of earlier versions can answer too.
_SURVEY = (
    'file=$(mktemp --suffix=.java); trap "rm $file" EXIT; cat >$file; chmod 644 $file; '
    f"{handover.TOOL} hdfs-namenode $file"
)


class Blocks(NamedTuple):
    """Numbers of blocks, by their copies on the other DataNodes."""

    without_copy: int
    with_too_few: int


def report_blocks(inventory: Inventory) -> None:
    """Let all DataNodes report their blocks now.

    When HDFS closes a file for a writer that died, it may count outdated copies until their DataNodes report them.
    """
    ports = dict(inventory.every_endpoint("hdfs_datanode", "ipc"))
    for node in inventory.topology.in_group("hdfs_datanode"):
        if where := inventory.located.get(node.name):
            inventory.host(node.name).run(
                f"{_DATANODE_ADMIN} -triggerBlockReport {where.address}:{ports[where.address]}"
            )
    pause(REPORTED_S)


def require_copies(inventory: Inventory, node: NodeSpec) -> Blocks:
    """UsageError unless every block has a copy on another DataNode. PrimetimeError if HDFS does not tell."""
    namenode = min(inventory.running("hdfs_namenode"), key=lambda other: other.name == node.name)
    output = inventory.host(namenode.name).run(f"{_SURVEY} {node.name}", SURVEY_S, PROGRAM.read_text())
    if not (numbers := re.search(r"^(\d+) (\d+)$", output, re.MULTILINE)):
        raise PrimetimeError(f"{node.name} was not removed, because HDFS did not list its blocks: {output[-200:]}")
    blocks = Blocks(*map(int, numbers.groups()))
    if blocks.without_copy:
        raise UsageError(
            f"{node.name} has the last copy of stored events: no other host has {plural(blocks.without_copy, 'block')}",
            hint="keep it in the topology, converge with hdfs_replication of 2 or more, and then remove it",
        )
    return blocks


def await_copies(inventory: Inventory, node: NodeSpec) -> None:
    """Wait until HDFS has replaced the copies of a stopped DataNode. It starts when it considers the node dead."""
    staying = sum(other.name != node.name for other in inventory.topology.in_group("hdfs_datanode"))
    require_copies(inventory, node)  # blocks may have been written until its stop

    def is_replaced() -> bool:
        return 0 < _live_datanodes(inventory) <= staying and not require_copies(inventory, node).with_too_few

    if not wait_for(is_replaced, COPIED_S, POLL_S):
        raise PrimetimeError(
            f"{node.name} was not removed: HDFS still has blocks with too few copies after {COPIED_S:.0f} s",
            hint=f"see {page('runbooks/BlocksUnderReplicated.md')}",
        )


def _live_datanodes(inventory: Inventory) -> int:
    """The number according to the active NameNode; 0 if there is none."""
    for node in inventory.running("hdfs_namenode"):
        if handover.is_active_namenode(inventory, node):
            state = health.read_bean(inventory, node, "hdfs_namenode", "Hadoop:service=NameNode,name=FSNamesystemState")
            return int(state.get("NumLiveDataNodes", 0))
    return 0
