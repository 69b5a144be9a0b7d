"""Proves that other ZooKeepers, JournalNodes or NameNodes have the data of one that leaves, and lets them take over."""

from __future__ import annotations

from collections.abc import Sequence

from primetime.core.errors import NotAsDeclared, PrimetimeError
from primetime.core.messages.progress import Progress
from primetime.core.waiting import wait_while
from primetime.inventory.model import Inventory
from primetime.rolespec import store_folders
from primetime.rolespec.dependencies import label
from primetime.rolespec.settings import settings_classes, value
from primetime.topology.membership import JOURNALNODE, NAMENODE, ZOOKEEPER

WAIT_FOR = "/opt/primetime/bin/wait-for"
TOOL = "/opt/primetime/bin/java-tool"
JOURNAL = f"{store_folders.JOURNAL}/primetime"
CAUGHT_UP_S = 60
SCRIPT_S = 900.0
# Without this path, a member that returns starts as an empty one. Several outdated ones could outvote the others.
OWN_DATA = {ZOOKEEPER: store_folders.ZOOKEEPER_FILES, JOURNALNODE: JOURNAL, NAMENODE: f"{store_folders.NAMES}/current"}


def set_aside(group: str) -> str:
    """The command that renames the data of a member that has left."""
    path = OWN_DATA[group]
    return f"test ! -e {path} || {{ rm -rf {path}.left && mv {path} {path}.left; }}"


def fail_over(source: str, target: str) -> str:
    """The command for a NameNode's host that makes `target` the active one. A new ZKFC needs a moment to agree."""
    once = f"{TOOL} hdfs-namenode org.apache.hadoop.hdfs.tools.DFSHAAdmin -failover {source} {target}"
    return f"{once} || {{ sleep 10; {once}; }} || {{ sleep 30; {once}; }}"


def is_running(inventory: Inventory, group: str, name: str) -> bool:
    """Whether the member on this host runs, or is about to."""
    units = " ".join(settings_classes()[group].services)
    states = inventory.host(name).run(f"systemctl is-active {units} || true").split()
    return any(state not in ("inactive", "failed") for state in states)


def take_over(
    inventory: Inventory, group: str, staying: Sequence[str], leaving: Sequence[str], progress: Progress
) -> None:
    """Wait until each of `staying` serves with all data, and a NameNode is the active one. Raises NotAsDeclared."""
    progress(f"{label(group)}: checking the data on {', '.join(staying)}")
    [node] = [node for node in inventory.topology.nodes if node.name == staying[0]]
    port_setting = "client_port" if group == ZOOKEEPER else "http_port"
    port = value(group, port_setting, inventory.settings(node))

    def wait(kind: str, path: str = "") -> str:
        targets = " ".join(f"{kind}:{name}:{port}{path}" for name in staying)
        return f"{WAIT_FOR} {CAUGHT_UP_S} {targets}"

    roll = f"{TOOL} hdfs-journalnode org.apache.hadoop.hdfs.tools.DFSAdmin -rollEdits"
    is_active = f"{WAIT_FOR} 0 hdfs:{node.name}:{port} 2>/dev/null"  # then it need not even know the other one
    activate = [f"{is_active} || {fail_over(name, node.name)}" for name in leaving]
    commands = {
        ZOOKEEPER: [wait("zookeeper")],  # a member serves only after it has caught up with the leader
        JOURNALNODE: [roll, roll, wait("journal", "/primetime")],  # as after a restart
        NAMENODE: [wait("namenode"), *activate, wait("hdfs")],
    }
    try:
        inventory.host(node.name).run("\n".join(commands[group]), SCRIPT_S)
        if group == JOURNALNODE:
            gap = wait_while(lambda: _find_gap(inventory, staying, leaving), CAUGHT_UP_S, 2)
            if gap:
                raise PrimetimeError(gap)
    except PrimetimeError as error:
        raise NotAsDeclared(
            f"{label(group)} keeps its hosts, because it is not proved that all its data is on {', '.join(staying)}: "
            f"{error.message}",
            hint=f"start it there, or undo the edit and repair it with {inventory.topology.command('converge')}",
        ) from error


def _find_gap(inventory: Inventory, staying: Sequence[str], leaving: Sequence[str]) -> str:
    """Name a file of edits that a staying JournalNode lacks. It fetches those before its time in the background."""
    listing = f"ls {JOURNAL}/current | grep -x 'edits_[0-9]*-[0-9]*' || true"
    files = {name: set(inventory.host(name).run(listing).split()) for name in (*leaving, *staying)}
    all_files = set[str]().union(*files.values())
    for name in staying:
        if missing := all_files - files[name]:
            return f"{name} lacks {min(missing)}"
    return ""
