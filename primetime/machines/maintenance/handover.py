"""Hands over what a host leads before it restarts: its HBase regions and the role of active NameNode.

ZooKeeper leaders and HBase masters need no hand-over: another host takes their place as soon as they stop.
"""

from __future__ import annotations

import json
from collections.abc import Callable

from primetime.converge.removal import members, record
from primetime.converge.removal.drains import REGION_MOVER
from primetime.core import notices
from primetime.core.errors import PrimetimeError
from primetime.drivers.ssh.site import PYTHON, source_of_call
from primetime.inventory.model import Inventory
from primetime.machines.maintenance import health, saved_files
from primetime.topology import NodeSpec
from primetime.topology.secrets import topology as secrets

TOOL = members.TOOL
HA = f"{TOOL} hdfs-namenode org.apache.hadoop.hdfs.tools.DFSHAAdmin"
BEFORE = "/var/lib/primetime-before.tar"  # the host's files from before the roll
MOVED = "/var/lib/hbase/moved-regions"
STEP_S = 300.0
MOVE_S = 1800.0  # for all regions of a host; HBase has its own limit for each


def find_leaders(inventory: Inventory, node: NodeSpec) -> list[str]:
    """Daemons of a host that are the leader of their group now."""
    found = []
    if "hdfs_namenode" in node.groups and is_active_namenode(inventory, node):
        found.append("hdfs_namenode")
    if "hbase_master" in node.groups and is_active_master(inventory, node):
        found.append("hbase_master")
    if "zookeeper" in node.groups and "Mode: leader" in _query_zookeeper(inventory, node, "srvr"):
        found.append("zookeeper")
    return found


def hand_over(inventory: Inventory, node: NodeSpec, is_repeated: bool = False) -> None:
    """Move the host's regions and its role of active NameNode to other hosts, if there are any.

    If that `is_repeated`, the regions of the first time are those that return.
    """
    moved = f"{MOVED}.again" if is_repeated else MOVED
    others = [each.name for each in inventory.topology.in_group("hdfs_namenode") if each.name != node.name]
    if "hdfs_namenode" in node.groups and others and is_active_namenode(inventory, node):
        _shell(inventory, node)(f"{HA} -failover {node.name} {others[0]}")
    if "hbase_regionserver" in node.groups and len(inventory.topology.in_group("hbase_regionserver")) > 1:
        try:
            _shell(inventory, node, MOVE_S)(f"{REGION_MOVER} -r {node.name} -o unload -m 8 -f {moved}")
        except PrimetimeError as error:
            raise PrimetimeError(
                f"{node.name}: HBase could not move all regions to other hosts ({error}): the log of the active HBase "
                "master has the reason"
            ) from error


def return_regions(inventory: Inventory, node: NodeSpec) -> None:
    """Move the host's regions back to it: on a single RegionServer, the loss of that host would stop everything."""
    if "hbase_regionserver" in node.groups and len(inventory.topology.in_group("hbase_regionserver")) > 1:
        _shell(inventory, node, MOVE_S)(load_regions_command(node))


def load_regions_command(node: NodeSpec) -> str:
    """The shell command that moves the host's regions back to it."""
    return f"test ! -e {MOVED} || {REGION_MOVER} -r {node.name} -o load -m 8 -f {MOVED}"


def save_files(inventory: Inventory, node: NodeSpec) -> None:
    """Save the host's configuration and programs on the host. Jars need no copy: all versions stay installed."""
    _shell(inventory, node)(
        f"umask 077; cd /; tar -cf {BEFORE}.new --exclude=opt/primetime/jars-* etc/primetime "
        f"$(ls -d opt/primetime etc/systemd/system/primetime-* 2>/dev/null) || test $? = 1; mv {BEFORE}.new {BEFORE}"
    )


def bring_back_files(inventory: Inventory, node: NodeSpec) -> None:
    """Restore the saved files, then restart the services whose files changed, in start order.

    The calendar stays, and so do secrets that were set since.
    """
    set_s = max((date.timestamp() for date in secrets.since(inventory.topology, node.groups).values()), default=0)
    call = source_of_call(saved_files, "update", root="/", tar=BEFORE, record=record.PATH, secret_set_s=set_s)
    if kept := json.loads(inventory.host(node.name).run(PYTHON, STEP_S, call)):
        notices.send(f"{node.name}: the present shows or secrets stay in {', '.join(kept)}")
    _shell(inventory, node)(
        f"""
        cd /; changed=$(tar -df {BEFORE} 2>/dev/null | sed 's/: .*//' | sort -u || true)
        tar -xf {BEFORE}; systemctl daemon-reload
        for unit in $(ls /etc/systemd/system | grep '^primetime-.*\\.service$'); do
            systemctl -q is-active $unit || continue
            folder=etc/primetime/$(echo ${{unit#primetime-}} | sed 's/.service$//; s/-/\\//')
            echo "$changed" | grep -q -e "^$folder" -e "/$unit$" && echo $unit
        done | xargs -r systemctl restart"""
    )


def _shell(inventory: Inventory, node: NodeSpec, within_s: float = STEP_S) -> Callable[[str], str]:
    host = inventory.host(node.name)
    return lambda script: host.run(script, within_s)


def is_active_namenode(inventory: Inventory, node: NodeSpec) -> bool:
    status = health.read_bean(inventory, node, "hdfs_namenode", "Hadoop:service=NameNode,name=NameNodeStatus")
    return status.get("State") == "active"


def is_active_master(inventory: Inventory, node: NodeSpec) -> bool:
    found = health.read_master_state(inventory, node)
    return found is not None and found.is_active


def _query_zookeeper(inventory: Inventory, node: NodeSpec, word: str) -> str:
    """ZooKeeper's answer to a four-letter command, sent from the host itself: the port is closed to this machine."""
    (port,) = {port for _, port in inventory.every_endpoint("zookeeper", "client")}
    ask = f"exec 3<>/dev/tcp/{node.name}/{port}; printf {word} >&3; cat <&3"
    return _shell(inventory, node)(f"bash -c '{ask}' || true")
