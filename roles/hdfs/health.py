"""The state of HDFS that a roll waits for between two hosts."""

from __future__ import annotations

from collections.abc import Iterator

from primetime.core.errors import PrimetimeError
from primetime.core.plurals import plural
from primetime.inventory.model import Inventory
from primetime.maintenance import health
from primetime.rolespec import block_copies
from primetime.rolespec.dependencies import label
from primetime.topology import NodeSpec

GROUP = "hdfs_namenode"


def before_next_host(inventory: Inventory) -> Iterator[str]:
    datanodes = len(inventory.topology.in_group("hdfs_datanode"))
    for node in inventory.topology.in_group(GROUP):
        state = health.read_bean(inventory, node, GROUP, "Hadoop:service=NameNode,name=FSNamesystemState")
        if state.get("FSState") != "Operational":
            yield f"{node.name}: {label(GROUP)} is in safe mode: it does not know the location of all blocks yet"
        elif state["NumLiveDataNodes"] < datanodes:
            yield f"{node.name}: {label(GROUP)} has {state['NumLiveDataNodes']} of {datanodes} DataNodes"
        elif state["UnderReplicatedBlocks"]:
            blocks_have = plural(state["UnderReplicatedBlocks"], "block has", "blocks have")
            problem = f"{node.name}: {blocks_have} too few copies"
            info = health.read_bean(inventory, node, GROUP, "Hadoop:service=NameNode,name=NameNodeInfo")
            yield health.FewCopies(problem) if info.get("NumberOfMissingBlocks") == 0 else problem
        elif unsafe := _find_unsafe_log(inventory, node):
            yield health.FewCopies(f"{node.name}: {unsafe}")


def _find_unsafe_log(inventory: Inventory, namenode: NodeSpec) -> str:
    """Name an open log of HBase that is on a single disk, with the remedy. No metric of the NameNode shows one."""
    [(address, http_port)] = inventory.endpoints_on([namenode], GROUP, "http")
    [(_, fsck_port)] = inventory.endpoints_on([namenode], GROUP, "fsck")
    try:
        command = block_copies.check_command("logs", address, http_port, fsck_port)
        result = inventory.host(namenode.name).attempt(command)
    except PrimetimeError as error:
        return error.message
    return result.stderr.decode(errors="replace").strip() if result.returncode == block_copies.TOO_FEW else ""
