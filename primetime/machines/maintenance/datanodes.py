"""Lets HDFS decommission a DataNode, through the NameNodes' include and exclude files.

All numbers are those of the running NameNodes, since the declared ones may never have been applied.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from contextlib import suppress
from typing import Any

from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.paths import page
from primetime.core.plurals import plural
from primetime.core.progress import Progress
from primetime.core.waiting import attempts, pause, wait_while
from primetime.inventory.model import Inventory
from primetime.machines.maintenance import handover, health
from primetime.rolespec.datanode_lists import ADMIN, EXCLUDE, INCLUDE, refresh_command
from primetime.topology import NodeSpec

NAMENODE = "hdfs_namenode"
STEP_S = STALLED_S = 900.0
CLOSED_S = 60.0  # for the files that were open when the host's own writers stopped
REPORTED_S = POLL_S = 5.0
_BIN = "/opt/primetime/bin"
_SET_COPIES = f"{handover.TOOL} hdfs-namenode {_BIN}/SetCopies.java"
# HBase no longer needs these logs, and leaves some of a crashed server open.
_WITHOUT_APPLIED_LOGS = r"awk '/^(\/|The filesystem)/ { is_applied = /^\/hbase\/oldWALs\// } !is_applied'"
_SITE = "/etc/primetime/hdfs/namenode/hdfs-site.xml"
_MINIMUM = "dfs.namenode.replication.min"


def resume(inventory: Inventory, node: NodeSpec) -> None:
    """Admit a DataNode again that an interrupted removal has struck off. It stays excluded."""
    address = inventory.located[node.name].address
    is_struck_off = f"grep -qsxF {address} {EXCLUDE} && test -s {INCLUDE} && ! grep -qxF {address} {INCLUDE}"
    for namenode, refresh in _refreshes(inventory):
        script = f"if {is_struck_off}; then echo {address} >>{INCLUDE}; {refresh}; fi"
        inventory.host(namenode.name).run(script, STEP_S)


def require_lists(inventory: Inventory, node: NodeSpec) -> None:
    """UsageError unless the NameNodes read our lists. Those of 0.8.0 and earlier read none."""
    for namenode in inventory.topology.in_group(NAMENODE):
        if _read_property(inventory, namenode, "dfs.hosts.exclude") != EXCLUDE:
            raise UsageError(
                f"{node.name} was not removed, because dfs.hosts.exclude of {namenode.name} is not {EXCLUDE} yet",
                hint=f"run {inventory.topology.command('converge')} while {node.name} is declared, then remove it",
            )


def require_unneeded(inventory: Inventory, node: NodeSpec) -> None:
    """For a host that does not run: PrimetimeError unless HDFS has noticed that, and has all blocks without it."""
    info = _read_info(inventory)
    if node.name in _live_nodes(info) or info.get("NumberOfMissingBlocks") != 0:
        raise PrimetimeError(
            f"{node.name} does not run, and may have the last copy of stored events",
            hint="declare it again, start it with up, and then remove it",
        )


def decommission(inventory: Inventory, node: NodeSpec, progress: Progress) -> None:
    """Return when the other DataNodes have all blocks. After an error it is in service; after Ctrl-C, HDFS goes on."""
    namenode = inventory.running(NAMENODE)[0]
    address, staying = inventory.located[node.name].address, len(inventory.topology.in_group("hdfs_datanode")) - 1
    copies = min(int(_read_property(inventory, namenode, "dfs.replication")), staying + 1)
    _require_no_last_copy(inventory, node, only_open=True)
    _lower_minimum(inventory, max(1, copies - 1), progress)
    _report_blocks(inventory)
    try:
        _edit_lists(inventory, f"grep -qxF {address} {EXCLUDE} || echo {address} >>{EXCLUDE}")
        if copies > staying:  # otherwise HDFS would wait for a further host
            progress(f"setting all files to {plural(staying, 'copy', 'copies')}")
            inventory.host(namenode.name).run(f"{_SET_COPIES} exactly {staying}", STEP_S)
        _await_decommissioned(inventory, node, progress)
        _require_no_last_copy(inventory, node)
    except PrimetimeError:
        if copies > staying:  # first, or HDFS would delete the copies on this host
            with suppress(PrimetimeError):
                inventory.host(namenode.name).run(f"{_SET_COPIES} at-least {copies}", STEP_S)
        for each, refresh in _refreshes(inventory):
            inventory.host(each.name).attempt(f"{_deleting(address, EXCLUDE)}; {refresh}", STEP_S)
        raise


def strike_off(inventory: Inventory, node: NodeSpec) -> None:
    """Stop a decommissioned DataNode, and let the NameNodes forget it, so that it never counts as dead."""
    inventory.host(node.name).run("systemctl stop primetime-hdfs-datanode", STEP_S)
    _edit_lists(inventory, _deleting(inventory.located[node.name].address, INCLUDE))


def _await_decommissioned(inventory: Inventory, node: NodeSpec, progress: Progress) -> None:
    """It must be live, because HDFS calls a dead DataNode decommissioned without copying anything."""
    seen = set[int]()
    while True:
        for _ in attempts(STALLED_S, POLL_S):
            info = _read_info(inventory)
            if _live_nodes(info).get(node.name, {}).get("adminState") == "Decommissioned":
                return
            left = _by_host(info.get("DecomNodes")).get(node.name, {}).get("underReplicatedBlocks", 0)
            progress(f"{node.name}: HDFS decommissions it" + (f", {plural(left, 'block')} left" if left else ""))
            if left not in seen:
                seen.add(left)
                break
        else:
            raise PrimetimeError(
                f"{node.name} was not removed, because HDFS has copied none of its blocks for {STALLED_S:.0f} s",
                hint=f"see {page('runbooks/BlocksUnderReplicated.md')}",
            )


def _require_no_last_copy(inventory: Inventory, node: NodeSpec, only_open: bool = False) -> None:
    """HDFS neither copies a block that is being written, nor waits for it. HBase's logs stay open for an hour."""
    address = re.escape(inventory.located[node.name].address)
    alone = rf"{'Expected' if only_open else ''}_repl=[0-9]+ +\[DatanodeInfoWithStorage\[{address}\b[^]]*\]\]"
    fsck = f"{_BIN}/hdfs fsck / -openforwrite -files -blocks -locations"
    script = f"{fsck} | {_WITHOUT_APPLIED_LOGS} | grep -E '{alone}|^The filesystem' || true"

    def find() -> str:
        lines = inventory.host(node.name).run(script, STEP_S).splitlines()
        if not (lines and lines.pop().startswith("The filesystem")):
            raise PrimetimeError(f"{node.name} was not removed, because hdfs fsck did not list the blocks")
        return plural(len(lines), "block") if lines else ""

    if blocks := wait_while(find, CLOSED_S, POLL_S):
        raise UsageError(
            f"{node.name} has the last copy of stored events: no other host has {blocks} of open files",
            hint="keep it in the topology, converge with hdfs_replication of 2 or more, and then remove it",
        )


def _lower_minimum(inventory: Inventory, minimum: int, progress: Progress) -> None:
    """A copy on the leaving DataNode does not count, so with a higher minimum no writer could close its file.

    A NameNode reads the minimum only at its start. The next converge writes the declared one again.
    """
    edit = f"sed -i -E '/>({_MINIMUM}|dfs.namenode.safemode.min.datanodes)</s/<value>[0-9]+/<value>{minimum}/' {_SITE}"
    for node in sorted(inventory.running(NAMENODE), key=lambda each: handover.is_active_namenode(inventory, each)):
        if int(_read_property(inventory, node, _MINIMUM)) > minimum:
            progress(f"{node.name}: restarting its NameNode, to accept writes with {plural(minimum, 'copy', 'copies')}")
            [(address, port)] = inventory.endpoints_on([node], NAMENODE, "http")
            serves = f"{_BIN}/wait-for {STEP_S} namenode:{address}:{port}"
            inventory.host(node.name).run(f"{edit}; systemctl restart primetime-hdfs-namenode; {serves}", 2 * STEP_S)


def _report_blocks(inventory: Inventory) -> None:
    """When HDFS closes a file for a writer that died, it may count outdated copies until their DataNodes report."""
    for node in inventory.running("hdfs_datanode"):
        [(address, port)] = inventory.endpoints_on([node], "hdfs_datanode", "ipc")
        inventory.host(node.name).run(f"{handover.TOOL} hdfs-datanode {ADMIN} -triggerBlockReport {address}:{port}")
    pause(REPORTED_S)


def _edit_lists(inventory: Inventory, edit: str) -> None:
    for node, refresh in _refreshes(inventory):
        inventory.host(node.name).run(f"{edit}; {refresh}", STEP_S)


def _refreshes(inventory: Inventory) -> Iterator[tuple[NodeSpec, str]]:
    for node in inventory.running(NAMENODE):
        yield node, refresh_command(*inventory.endpoints_on([node], NAMENODE, "rpc")[0])


def _deleting(address: str, file: str) -> str:
    return f"sed -i '/^{re.escape(address)}$/d' {file}"


def _read_property(inventory: Inventory, namenode: NodeSpec, key: str) -> str:
    if not (text := health.read_pages(inventory, namenode, NAMENODE, "conf")):
        raise PrimetimeError(f"the NameNode on {namenode.name} does not answer", hint="repair this first")
    found = re.search(rf"<name>{re.escape(key)}</name>\s*<value>([^<]*)", text)
    return found[1] if found else ""


def _read_info(inventory: Inventory) -> dict[str, Any]:
    """The report of the active NameNode; empty if there is none."""
    for node in inventory.running(NAMENODE):
        if handover.is_active_namenode(inventory, node):
            return health.read_bean(inventory, node, NAMENODE, "Hadoop:service=NameNode,name=NameNodeInfo")
    return {}


def _live_nodes(info: dict[str, Any]) -> dict[str, Any]:
    return _by_host(info.get("LiveNodes"))


def _by_host(report: str | None) -> dict[str, Any]:
    return {name.rpartition(":")[0]: state for name, state in json.loads(report or "{}").items()}
