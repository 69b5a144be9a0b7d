"""Selects hosts by name, pattern, group or role."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase

from primetime.core.errors import UsageError
from primetime.rolespec.dependencies import label, role
from primetime.topology import NodeSpec, Topology

ALL = "all"


@dataclass(frozen=True)
class Selection:
    """The hosts that match any of `hosts`, have any of `roles`, and match none of `excepted`.

    Without `hosts` or `roles`, that condition holds for all.
    """

    hosts: tuple[str, ...] = ()
    roles: tuple[str, ...] = ()
    excepted: tuple[str, ...] = ()

    def __bool__(self) -> bool:
        return bool(self.hosts or self.roles or self.excepted)

    def names(self, topology: Topology) -> list[str]:
        """The selected hosts, in order of declaration. UsageError if a word matches nothing, or no host is left."""
        require_roles(topology, self.roles)
        wanted, excepted = _matching(topology, self.hosts or (ALL,)), _matching(topology, self.excepted)
        names = [
            node.name
            for node in topology.nodes
            if node.name in wanted - excepted and (not self.roles or _role_names(node) & set(self.roles))
        ]
        if not names:
            raise UsageError(f"no host of {topology.name} is selected", hint="choose other hosts or roles")
        return names


def require_roles(topology: Topology, roles: Iterable[str]) -> None:
    """UsageError for a role that no host has."""
    for name in roles:
        if not any(name in _role_names(node) for node in topology.nodes):
            choices = ", ".join(map(label, topology.all_groups()))
            raise UsageError(f"no role {name} in {topology.name}", hint=f"choose from {choices}")


def hosts_by_group(topology: Topology) -> dict[str, list[str]]:
    """Each group of the topology's file → its hosts."""
    groups: dict[str, list[str]] = {}
    for node in topology.nodes:
        groups.setdefault(topology.group_of(node), []).append(node.name)
    return groups


def _role_names(node: NodeSpec) -> set[str]:
    return {name for group in node.groups for name in (label(group), role(group))}


def _matching(topology: Topology, words: Sequence[str]) -> set[str]:
    return {name for word in words for name in _match_hosts(topology, word)}


def _match_hosts(topology: Topology, word: str) -> list[str]:
    """The hosts of the first meaning that the word has: a name or pattern, a group of the topology, a role, `all`."""
    nodes = topology.nodes
    names = [node.name for node in nodes if fnmatchcase(node.name, word)]
    if not names:
        names = hosts_by_group(topology).get(word, [])
    if not names:
        names = [node.name for node in nodes if word == ALL or word in _role_names(node)]
    if not names:
        topology.require_nodes([word])
    return names
