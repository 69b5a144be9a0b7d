"""The words of `logs NAME...`, which other tools take for a service or a host."""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from primetime.inventory.selection import hosts_by_group
from primetime.rolespec.dependencies import label, role
from primetime.rolespec.settings import settings_classes
from primetime.topology import Topology
from primetime.topology.logs import files_of


class Named(NamedTuple):
    services: list[str]  # of roles, which need not all exist on the hosts that are asked
    units: list[str]
    hosts: list[str]


def sort_names(topology: Topology, words: Iterable[str]) -> Named:
    """A word means a declared file or a role's services, else a host or a group of hosts, and else a unit."""
    named = Named([], [], [])
    hosts = {*hosts_by_group(topology), *(node.name for node in topology.nodes)}
    for word in filter(None, ",".join(words).split(",")):
        if services := _find_services(topology, word):
            named.services.extend(services)
        elif word in hosts:
            named.hosts.append(word)
        else:
            named.units.append(word)
    return named


def _find_services(topology: Topology, word: str) -> list[str]:
    units = []
    for node in topology.nodes:
        if word in files_of(node.groups, topology.settings_on(node)):
            units.append(word)
    for group, cls in settings_classes().items():
        if word in (role(group), label(group)) and topology.in_group(group):
            units += [*cls.services, *files_of([group], {})]
    return list(dict.fromkeys(units))
