"""The inventory of a topology, from its live hosts."""

from __future__ import annotations

from primetime.core import ssh
from primetime.core.hosts import host_knowledge
from primetime.inventory import availability
from primetime.inventory.locator import locator_of
from primetime.inventory.model import Inventory
from primetime.topology import Topology


def live(topology: Topology, here: bool = False) -> Inventory:
    """The inventory of a topology. UsageError if none of its hosts runs.

    Hosts that are stopped or missing are in `down`, and the operator is told about them. Using one raises HostsDown.
    `here`: this machine is one of the hosts (on EC2), so SSH access to the others is not needed.
    """
    inventory = locator_of(topology).inventory(here)
    availability.announce(dict(inventory.down))
    _start_logins(inventory)
    return inventory


def _start_logins(inventory: Inventory) -> None:
    """Log in side by side to the hosts whose ports the command will use. Its clients would do so one by one."""
    needs = host_knowledge.needs()
    for group in (*needs.groups, *needs.optional) if needs else ():
        for node in inventory.topology.in_group(group):
            if node.name not in inventory.down and inventory.located[node.name].is_forwarded:
                ssh.start_login(inventory.located[node.name].ssh_config, node.name)
