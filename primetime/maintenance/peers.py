"""Finds the hosts and roles that take over from a host that leaves. They must be healthy before it does."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace

from primetime.rolespec.dependencies import role
from primetime.rolespec.settings import settings_classes
from primetime.topology import NodeSpec, Topology
from primetime.topology.membership import GROUPS

STORE = ("zookeeper", "hdfs", "hbase")


def peers_of(topology: Topology, node: NodeSpec, leaving: Collection[str]) -> Topology:
    """The topology with only these hosts and roles. The store counts as a whole.

    A ZooKeeper, JournalNode or NameNode that leaves may be broken, because the others must prove to have its data.
    """
    classes = settings_classes()
    with_services = {group for group, cls in classes.items() if cls.services and not cls.watches and group != "base"}
    own_groups = with_services.intersection(node.groups)
    store = {group for group in classes if role(group) in STORE}
    if not own_groups & store:
        store = set()
    needed_on_leaving = {group for group in store if not _is_of_member(group)}
    peers = []
    for other in topology.nodes:
        needed = needed_on_leaving if other.name in leaving else own_groups | store
        groups = tuple(group for group in other.groups if group in needed)
        if groups:
            peers.append(replace(other, groups=groups))
    return replace(topology, nodes=tuple(peers))


def without_members(topology: Topology, name: str) -> Topology:
    """The topology in which this host has no ZooKeeper, JournalNode or NameNode."""
    nodes = []
    for node in topology.nodes:
        groups = tuple(group for group in node.groups if node.name != name or not _is_of_member(group))
        nodes.append(replace(node, groups=groups))
    return replace(topology, nodes=tuple(nodes))


def _is_of_member(group: str) -> bool:
    """Whether a group is a ZooKeeper, JournalNode or NameNode, or watches one."""
    cls = settings_classes().get(group)
    return group in GROUPS or (cls is not None and cls.watches in GROUPS)
