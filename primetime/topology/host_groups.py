"""The groups of a topology's file, and the files of group_data/ that their hosts get."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from primetime.rolespec.group_data import group_data
from primetime.topology import NodeSpec, Topology, inventory_groups


def nodes_and_models(topology: Topology) -> list[NodeSpec]:
    """The nodes, and a model of the members of each scaling group, which has the group's name."""
    nodes = list(topology.nodes)
    for group in topology.scaling_groups:
        nodes.append(NodeSpec(group.name, inventory_groups(list(group.roles)), group.memory_mb))
    return nodes


def names(topology: Topology) -> set[str]:
    """The names of all groups, also of the optional ones that have no hosts."""
    return {*map(topology.group_of, nodes_and_models(topology)), *topology.optional}


def group_with_file(topology: Topology, node: NodeSpec) -> str:
    """A host's group if that has a file of its own, or else an empty string."""
    group = topology.group_of(node)
    return group if group in topology.file_settings.groups else ""


def files_of(topology: Topology, node: NodeSpec) -> tuple[str, ...]:
    """The names of the files that a host gets between `all` and the topology's own, the weakest first."""
    group = group_with_file(topology, node)
    return (*node.groups, group) if group else node.groups


def variables_of(topology: Topology, node: NodeSpec) -> Mapping[str, Any]:
    """The variables in the file of a host's group."""
    return group_data().get(group_with_file(topology, node), {})
