"""Collectors without a shipper on their host. They acknowledge events, which then stay in their spools."""

from __future__ import annotations

from collections.abc import Collection

from primetime.core import notices
from primetime.core.errors import Problem
from primetime.topology import Topology, inventory_groups


def lacks_shipper(groups: Collection[str]) -> bool:
    """Whether a host with these inventory groups is such a collector."""
    return "collector" in groups and "shipper" not in groups


def hosts(topology: Topology) -> list[str]:
    """Their names. An inventory's topology includes the members of scaling groups."""
    return [node.name for node in topology.nodes if lacks_shipper(node.groups)]


def hosts_and_groups(topology: Topology) -> list[str]:
    """Their names, and those of the scaling groups whose future members are such collectors."""
    scaling = [group.name for group in topology.scaling_groups if lacks_shipper(inventory_groups(list(group.roles)))]
    return [*hosts(topology), *scaling]


def problem(subject: str) -> Problem:
    """The sentence for such a host, with its repair."""
    message = f"{subject} has a collector without a shipper, so nothing stores the events that it acknowledges"
    return Problem(message, "add shipper to the roles of its group, then run `up` and `converge`")


def warn(topology: Topology) -> None:
    """Name them in a command whose result lacks their events."""
    for node in hosts(topology):
        notices.send(f"warning: {problem(node)}")
