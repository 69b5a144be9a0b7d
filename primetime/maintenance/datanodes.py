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
from primetime.core.messages.progress import Progress
from primetime.core.paths import page
from primetime.core.plurals import plural
from primetime.core.waiting import attempts, pause, wait_while
from primetime.inventory.model import Inventory
from primetime.maintenance import handover, health
from primetime.rolespec.datanode_lists import ADMIN, EXCLUDE, INCLUDE, refresh_command
from primetime.topology import NodeSpec

NAMENODE = "hdfs_namenode"
STEP_S = 900.0
STALLED_S = 900.0
CLOSED_S = 60.0  # for the files that were open when the host's own writers stopped
REPORTED_S = 5.0
POLL_S = 5.0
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
    for namenode, refresh in _refresh_commands(inventory):
        script = f"if {is_struck_off}; then echo {address} >>{INCLUDE}; {refresh}; fi"
        inventory.host(namenode.name).run(script, STEP_S)


def require_lists(inventory: Inventory, node: NodeSpec) -> None:
    """Raise UsageError unless the NameNodes read our lists. A project's copy of hdfs-site.xml may name none."""
    for namenode in inventory.topology.in_group(NAMENODE):
        if _read_property(inventory, namenode, "dfs.hosts.exclude") != EXCLUDE:
            raise UsageError(
                f"{node.name} was not removed, because dfs.hosts.exclude of {namenode.name} is not {EXCLUDE} yet",
                hint=f"run {inventory.topology.command('converge')} while {node.name} is declared, then remove it",
            )


def require_unneeded(inventory: Inventory, node: NodeSpec) -> None:
    """Raise PrimetimeError unless HDFS has noticed that this host does not run, and has all blocks without it."""
    info = _read_info(inventory)
    if node.name in _live_nodes(info) or info.get("NumberOfMissingBlocks") != 0:
        raise PrimetimeError(
            f"{node.name} does not run, and may have the last copy of stored events",
            hint="declare it again, start it with up, and then remove it",
        )


def decommission(inventory: Inventory, node: NodeSpec, progress: Progress) -> None:
    """Return when the other DataNodes have all blocks.

    After an error the DataNode is in service again. After Ctrl-C, HDFS continues to decommission it.
    """
    namenode = inventory.running(NAMENODE)[0]
    address = inventory.located[node.name].address
    staying_datanodes = len(inventory.topology.in_group("hdfs_datanode")) - 1
    replication = int(_read_property(inventory, namenode, "dfs.replication"))
    copies = min(replication, staying_datanodes + 1)
    _require_no_last_copy(inventory, node, only_open=True)
    _lower_minimum(inventory, max(1, copies - 1), progress)
    _report_blocks(inventory)
    try:
        _edit_lists(inventory, f"grep -qxF {address} {EXCLUDE} || echo {address} >>{EXCLUDE}")
        if copies > staying_datanodes:  # otherwise HDFS would wait for a further host
            progress(f"setting all files to {plural(staying_datanodes, 'copy', 'copies')}")
            inventory.host(namenode.name).run(f"{_SET_COPIES} exactly {staying_datanodes}", STEP_S)
        _await_decommissioned(inventory, node, progress)
        _require_no_last_copy(inventory, node)
    except PrimetimeError:
        if copies > staying_datanodes:  # first, or HDFS would delete the copies on this host
            with suppress(PrimetimeError):
                inventory.host(namenode.name).run(f"{_SET_COPIES} at-least {copies}", STEP_S)
        readmit = _delete_line_command(address, EXCLUDE)
        for running_namenode, refresh in _refresh_commands(inventory):
            inventory.host(running_namenode.name).attempt(f"{readmit}; {refresh}", STEP_S)
        raise


def strike_off(inventory: Inventory, node: NodeSpec) -> None:
    """Stop a decommissioned DataNode, and let the NameNodes forget it, so that it never counts as dead."""
    inventory.host(node.name).run("systemctl stop primetime-hdfs-datanode", STEP_S)
    _edit_lists(inventory, _delete_line_command(inventory.located[node.name].address, INCLUDE))


def _await_decommissioned(inventory: Inventory, node: NodeSpec, progress: Progress) -> None:
    """Wait until HDFS has decommissioned a DataNode. Each new number of remaining blocks counts as progress.

    The DataNode must be live, because HDFS calls a dead one decommissioned without copying anything.
    """
    seen_counts = set[int]()
    while True:
        for _ in attempts(STALLED_S, POLL_S):
            info = _read_info(inventory)
            if _live_nodes(info).get(node.name, {}).get("adminState") == "Decommissioned":
                return
            decommissioning = _by_host(info.get("DecomNodes")).get(node.name, {})
            blocks_left = decommissioning.get("underReplicatedBlocks", 0)
            detail = f", {plural(blocks_left, 'block')} left" if blocks_left else ""
            progress(f"{node.name}: HDFS decommissions it{detail}")
            if blocks_left not in seen_counts:
                seen_counts.add(blocks_left)
                break
        else:
            raise PrimetimeError(
                f"{node.name} was not removed, because HDFS has copied none of its blocks for {STALLED_S:.0f} s",
                hint=f"see {page('runbooks/BlocksUnderReplicated.md')}",
            )


def _require_no_last_copy(inventory: Inventory, node: NodeSpec, only_open: bool = False) -> None:
    """Raise UsageError if a block is only on this host.

    HDFS neither copies a block that is being written, nor waits for it. HBase's logs stay open for an hour.
    """
    address = re.escape(inventory.located[node.name].address)
    prefix = "Expected" if only_open else ""  # fsck writes Expected_repl for an open block, otherwise Live_repl
    only_on_this_host = rf"{prefix}_repl=[0-9]+ +\[DatanodeInfoWithStorage\[{address}\b[^]]*\]\]"
    fsck = f"{_BIN}/hdfs fsck / -openforwrite -files -blocks -locations"
    script = f"{fsck} | {_WITHOUT_APPLIED_LOGS} | grep -E '{only_on_this_host}|^The filesystem' || true"

    def count_last_copies() -> str:
        lines = inventory.host(node.name).run(script, STEP_S).splitlines()
        if not lines or not lines[-1].startswith("The filesystem"):
            raise PrimetimeError(f"{node.name} was not removed, because hdfs fsck did not list the blocks")
        block_lines = lines[:-1]
        return plural(len(block_lines), "block") if block_lines else ""

    if blocks := wait_while(count_last_copies, CLOSED_S, POLL_S):
        raise UsageError(
            f"{node.name} has the last copy of stored events: no other host has {blocks} of open files",
            hint="keep it in the topology, converge with hdfs_replication of 2 or more, and then remove it",
        )


def _lower_minimum(inventory: Inventory, minimum: int, progress: Progress) -> None:
    """Lower the number of copies that a write needs, because a copy on the leaving DataNode does not count.

    Otherwise no writer could close its file. A NameNode reads the minimum only at its start. The next converge writes
    the declared one again.
    """
    edit = f"sed -i -E '/>({_MINIMUM}|dfs.namenode.safemode.min.datanodes)</s/<value>[0-9]+/<value>{minimum}/' {_SITE}"
    active_last = sorted(inventory.running(NAMENODE), key=lambda node: handover.is_active_namenode(inventory, node))
    for node in active_last:
        if int(_read_property(inventory, node, _MINIMUM)) > minimum:
            progress(f"{node.name}: restarting its NameNode, to accept writes with {plural(minimum, 'copy', 'copies')}")
            [(address, port)] = inventory.endpoints_on([node], NAMENODE, "http")
            wait_until_it_serves = f"{_BIN}/wait-for {STEP_S} namenode:{address}:{port}"
            restart = f"{edit}; systemctl restart primetime-hdfs-namenode; {wait_until_it_serves}"
            inventory.host(node.name).run(restart, 2 * STEP_S)


def _report_blocks(inventory: Inventory) -> None:
    """Let all DataNodes report. Until then, HDFS may count outdated copies of a file whose writer has died."""
    for node in inventory.running("hdfs_datanode"):
        [(address, port)] = inventory.endpoints_on([node], "hdfs_datanode", "ipc")
        inventory.host(node.name).run(f"{handover.TOOL} hdfs-datanode {ADMIN} -triggerBlockReport {address}:{port}")
    pause(REPORTED_S)


def _edit_lists(inventory: Inventory, edit: str) -> None:
    for node, refresh in _refresh_commands(inventory):
        inventory.host(node.name).run(f"{edit}; {refresh}", STEP_S)


def _refresh_commands(inventory: Inventory) -> Iterator[tuple[NodeSpec, str]]:
    for node in inventory.running(NAMENODE):
        yield node, refresh_command(*inventory.endpoints_on([node], NAMENODE, "rpc")[0])


def _delete_line_command(address: str, file: str) -> str:
    return f"sed -i '/^{re.escape(address)}$/d' {file}"


def _read_property(inventory: Inventory, namenode: NodeSpec, key: str) -> str:
    text = health.read_pages(inventory, namenode, NAMENODE, "conf")
    if not text:
        raise PrimetimeError(f"the NameNode on {namenode.name} does not answer", hint="repair this first")
    match = re.search(rf"<name>{re.escape(key)}</name>\s*<value>([^<]*)", text)
    return match[1] if match else ""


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
