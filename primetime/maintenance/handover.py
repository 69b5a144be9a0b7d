"""Hands over a host's HBase regions and its role of active NameNode before it restarts, and saves its files.

ZooKeeper leaders and HBase masters need no hand-over: another host takes their place as soon as they stop.
"""

from __future__ import annotations

import json

from primetime.converge.removal import members, record
from primetime.converge.removal.drains import REGION_MOVER
from primetime.core import notices
from primetime.core.errors import PrimetimeError
from primetime.core.paths import program_beside
from primetime.drivers.ssh.site import PYTHON, source_of_call
from primetime.inventory.model import Inventory
from primetime.maintenance import health, saved_files
from primetime.topology import NodeSpec, Topology
from primetime.topology.secrets import topology as secrets

TOOL = members.TOOL
HA = f"{TOOL} hdfs-namenode org.apache.hadoop.hdfs.tools.DFSHAAdmin"
BEFORE = "/var/lib/primetime-before.tar"  # the host's files from before the roll
MOVED = "/var/lib/hbase/moved-regions"
STEP_S = 300.0
MOVE_S = 1800.0  # for all regions of a host; HBase has its own limit for each
_BRING_BACK_SCRIPT = program_beside(__file__, "bring_back_files.sh")


def find_leaders(inventory: Inventory, node: NodeSpec) -> list[str]:
    """Daemons of a host that are the leader of their group now."""
    leaders = []
    if "hdfs_namenode" in node.groups and is_active_namenode(inventory, node):
        leaders.append("hdfs_namenode")
    if "hbase_master" in node.groups and is_active_master(inventory, node):
        leaders.append("hbase_master")
    if "zookeeper" in node.groups and "Mode: leader" in _query_zookeeper(inventory, node, "srvr"):
        leaders.append("zookeeper")
    return leaders


def hand_over(inventory: Inventory, node: NodeSpec, is_repeated: bool = False) -> None:
    """Move the host's regions and its role of active NameNode to other hosts, if there are any.

    With `is_repeated`, the list of regions from the first hand-over is kept, so those are the ones that return.
    """
    regions_file = f"{MOVED}.again" if is_repeated else MOVED
    other_namenodes = [other.name for other in inventory.topology.in_group("hdfs_namenode") if other.name != node.name]
    if "hdfs_namenode" in node.groups and other_namenodes and is_active_namenode(inventory, node):
        inventory.host(node.name).run(f"{HA} -failover {node.name} {other_namenodes[0]}", STEP_S)
    if can_move_regions(inventory.topology, node):
        try:
            inventory.host(node.name).run(f"{REGION_MOVER} -r {node.name} -o unload -m 8 -f {regions_file}", MOVE_S)
        except PrimetimeError as error:
            raise PrimetimeError(
                f"{node.name}: HBase could not move all regions to other hosts ({error}): the log of the active HBase "
                "master has the reason"
            ) from error


def return_regions(inventory: Inventory, node: NodeSpec) -> None:
    """Move the host's regions back to it: on a single RegionServer, the loss of that host would stop everything.

    A failure is only a notice, because the regions still serve. HBase's mover fails if the balancer moves one too.
    """
    if not can_move_regions(inventory.topology, node):
        return
    try:
        inventory.host(node.name).run(load_regions_command(node), MOVE_S)
    except PrimetimeError as error:
        notices.send(f"not all regions have returned to {node.name} ({error}): HBase's balancer spreads them")


def can_move_regions(topology: Topology, node: NodeSpec) -> bool:
    return "hbase_regionserver" in node.groups and len(topology.in_group("hbase_regionserver")) > 1


def load_regions_command(node: NodeSpec) -> str:
    """The shell command that moves the host's regions back to it."""
    return f"test ! -e {MOVED} || {REGION_MOVER} -r {node.name} -o load -m 8 -f {MOVED}"


def save_files(inventory: Inventory, node: NodeSpec) -> None:
    """Save the host's configuration and programs on the host. Jars need no copy: all versions stay installed."""
    script = (
        f"umask 077; cd /; tar -cf {BEFORE}.new --exclude=opt/primetime/jars-* etc/primetime "
        f"$(ls -d opt/primetime etc/systemd/system/primetime-* 2>/dev/null) || test $? = 1; mv {BEFORE}.new {BEFORE}"
    )
    inventory.host(node.name).run(script, STEP_S)


def bring_back_files(inventory: Inventory, node: NodeSpec) -> None:
    """Restore the saved files, then restart the services whose files changed, in start order.

    The calendar stays, and so do secrets that were set since.
    """
    secret_dates = secrets.since(inventory.topology, node.groups).values()
    secret_set_s = max((date.timestamp() for date in secret_dates), default=0)
    source = source_of_call(saved_files, "update", root="/", tar=BEFORE, record=record.PATH, secret_set_s=secret_set_s)
    host = inventory.host(node.name)
    kept_paths = json.loads(host.run(PYTHON, STEP_S, source))
    if kept_paths:
        notices.send(f"{node.name}: the present shows or secrets stay in {', '.join(kept_paths)}")
    host.run(f"saved={BEFORE}\n{_BRING_BACK_SCRIPT}", STEP_S)


def is_active_namenode(inventory: Inventory, node: NodeSpec) -> bool:
    status = health.read_bean(inventory, node, "hdfs_namenode", "Hadoop:service=NameNode,name=NameNodeStatus")
    return status.get("State") == "active"


def is_active_master(inventory: Inventory, node: NodeSpec) -> bool:
    master = health.read_master_state(inventory, node)
    return master is not None and master.is_active


def _query_zookeeper(inventory: Inventory, node: NodeSpec, command: str) -> str:
    """ZooKeeper's answer to a four-letter command, sent from the host itself: the port is closed to this machine."""
    (port,) = {port for _, port in inventory.every_endpoint("zookeeper", "client")}
    script = f"exec 3<>/dev/tcp/{node.name}/{port}; printf {command} >&3; cat <&3"
    return inventory.host(node.name).run(f"bash -c '{script}' || true", STEP_S)
