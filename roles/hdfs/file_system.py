"""The file system as clients and its own daemons see it: its address, its NameNodes, and the number of copies."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from primetime.converge import this_host
from primetime.core.errors import UsageError
from roles.hdfs.settings import Hdfs, HdfsJournalnode, HdfsNamenode
from roles.zookeeper.settings import Zookeeper

SERVICE = "primetime"  # the common name of two NameNodes


def namenodes() -> list[this_host.Peer]:
    """Return the hosts of the NameNodes, one or two."""
    peers = this_host.peers("hdfs_namenode")
    if len(peers) not in (1, 2):
        names = ", ".join(peer.name for peer in peers) or "none"
        raise UsageError(f"hdfs/namenode is on {names}", hint="give this role to one or two hosts of the topology")
    return peers


def has_standby() -> bool:
    """Whether a second NameNode can take over from the first one."""
    return len(namenodes()) == 2


def replication() -> tuple[int, int]:
    """Return (copies of a block, minimum of copies for a write), both limited by the number of DataNodes."""
    settings, datanodes = this_host.settings(Hdfs), len(this_host.peers("hdfs_datanode"))
    copies = min(settings.replication, datanodes)
    return copies, min(settings.min_replication, copies)


def takes_writes() -> str:
    """Return the condition for units to wait until the file system accepts writes."""
    port = this_host.settings(HdfsNamenode).http_port
    return "hdfs:" + ",".join(f"{each.name}:{port}" for each in namenodes())


def values(group: str = "") -> dict[str, Any]:
    """Return the values for templates/hdfs/client.xml.j2, which is part of the configuration of every group."""
    nn, datanodes = this_host.settings(HdfsNamenode), len(this_host.peers("hdfs_datanode"))
    if not nn.handlers and group == HdfsNamenode.group:  # a new DataNode must not restart the other daemons
        nn = replace(nn, handlers=min(20 * datanodes, 200) if datanodes >= 3 else 10)
    alone = f"{namenodes()[0].name}:{nn.rpc_port}"
    return {
        "file_system": f"hdfs://{SERVICE if has_standby() else alone}",
        "service": SERVICE,
        "namenodes": namenodes(),
        "nn": nn,
        "journalnodes": this_host.peers("hdfs_journalnode"),
        "journal_port": this_host.settings(HdfsJournalnode).rpc_port,
        "quorum": this_host.peers("zookeeper"),
        "zookeeper_port": this_host.settings(Zookeeper).client_port,
    }
