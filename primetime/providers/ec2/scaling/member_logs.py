"""Lets members without a guard send their last log lines before primetime ends them. A guard waits by itself."""

from __future__ import annotations

from collections.abc import Collection

from primetime.core import notices
from primetime.core.errors import PrimetimeError
from primetime.core.messages.progress import Progress
from primetime.inventory.only_copies import OnlyCopy
from primetime.maintenance import last_lines
from primetime.providers.ec2.hosts import live
from primetime.providers.ec2.resources.existing import Aws, ExistingResource
from primetime.topology import NodeSpec, Topology


def send_all(services: Aws, topology: Topology, group: ExistingResource, progress: Progress) -> list[OnlyCopy]:
    """`send` for the members in service."""
    serving = [member.id for member in group.extra.members if member.state == "InService"]
    return send(services, topology, group.name, serving, progress)


def send(services: Aws, topology: Topology, group: str, ids: Collection[str], progress: Progress) -> list[OnlyCopy]:
    """Wait for the senders of these instances of a group, declared or not. Returns the lines that were not sent."""
    has_guard = any(declared.name == group and "guard" in declared.roles for declared in topology.scaling_groups)
    if has_guard or not ids or not topology.in_group("logs_store"):
        return []
    try:
        inventory = live.inventory(topology, services, with_stopped=True, needs_disks=False)
    except PrimetimeError as error:
        notices.send(f"warning: the members of {group} cannot be asked: {error.message}")
        return [OnlyCopy(f"the unsent log lines of the group {group}", is_protected=False)]
    names = [f"{group}-{instance}" for instance in ids]
    members = [NodeSpec(name, ("logs_sender",), 0) for name in names if name in inventory.located]
    return last_lines.send(inventory, members, progress)
