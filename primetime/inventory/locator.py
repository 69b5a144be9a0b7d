"""The interface through which a provider's hosts are found and reached."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Mapping
from typing import TYPE_CHECKING, Any

from primetime.core.errors import UsageError
from primetime.inventory.availability import mark_silent_hosts
from primetime.inventory.clients.answering import answering
from primetime.inventory.model import MISSING, STOPPED, HostAccess, Inventory
from primetime.inventory.providers import existing_hosts
from primetime.topology import Topology, advice
from primetime.topology.providers import create_part

if TYPE_CHECKING:
    from primetime.certificates.trust import Trust


class Locator(ABC):
    """The defaults are those of fixed hosts that are reached at their own addresses."""

    keeps_disks = False  # a removed host is only released, and keeps its data unless that is purged

    def __init__(self, topology: Topology) -> None:
        self.topology = topology

    @abstractmethod
    def inventory(self, here: bool) -> Inventory:
        """Look up the hosts. `here`: this machine is one of them."""

    def list_existing(self) -> list[str]:
        """The fixed hosts that exist in any state, declared or not."""
        return list(existing_hosts(self.topology))

    def start_lookup(self) -> None:  # noqa: B027
        """Begin in the background what `inventory` will wait for, in a command that asks all hosts."""

    def mark_silent_hosts(self, inventory: Inventory) -> Inventory:
        """The inventory in which silent hosts count as down, where a quick probe can tell."""
        return mark_silent_hosts(inventory, self.topology.nodes)

    def ssh_config(self, name: str) -> str:
        """The ssh configuration of a host, declared or not, also while others are down. UsageError unless it runs."""
        topology = self.topology
        nodes = existing_hosts(topology)
        if name not in nodes:
            topology.require_nodes([name])
        if name not in nodes or nodes[name].state != "running":
            raise UsageError(f"{topology.name}: {name} is not running", self.advice_for_stopped([name]))
        return nodes[name].ssh_config

    def advice_for_stopped(self, names: Collection[str]) -> str:
        """The next step for declared hosts that the driver does not list as running."""
        return advice.start_hosts(self.topology, names)

    def lost_among(self, undeclared: Collection[str]) -> list[str]:
        """The hosts that cannot be drained, because they do not answer and the provider cannot start them."""
        return []

    def host_data(self, inventory: Inventory) -> dict[str, Any]:
        """The part of each host's data that depends on the provider."""
        return {
            "is_guest": False,
            "is_network_shared": False,
            "shared_key": "",
            "is_on_ec2": False,
            "controllers": list(inventory.controllers),
        }

    def app_data(self) -> dict[str, Any]:
        """The same for the data that only the app's hosts get."""
        return {}

    def service_discovery(self, inventory: Inventory, source: str) -> dict[str, Any]:
        """The settings with which Prometheus at the address `source` finds members of scaling groups."""
        return {"scrapes": [], "probes": [], "now": []}

    def tls_entrance(self) -> tuple[tuple[str, int], Trust]:
        """The address and the certificate of the provider's own load balancer, if TLS ends there."""
        raise UsageError(f"{self.topology.name} has no load balancer of its provider")

    def probing_address(self, inventory: Inventory) -> str | None:
        """This machine's address as the hosts see it; None if it cannot probe their firewalls."""
        return None

    def entrance(self, inventory: Inventory, endpoint: str) -> list[tuple[str, int]]:
        """The addresses and ports to which phones connect."""
        group = "balancer" if inventory.topology.in_group("balancer") else "collector"
        return inventory.endpoints_on(answering(inventory, group), group, endpoint)

    def dns_targets(
        self, inventory: Callable[[], Inventory], entrance: Callable[[], list[tuple[str, int]]]
    ) -> set[str]:
        """The addresses to which the name for phones must lead; empty if unknown. `entrance` returns no names."""
        nodes = self.topology.in_group("balancer") or self.topology.in_group("collector")
        return {inventory().located[node.name].address for node in nodes if node.name in inventory().located}

    def visitor_address(self, access: HostAccess) -> str:
        """The address at which a browser on this machine reaches a host."""
        return access.address

    def launching_members(self) -> set[str]:
        """The hosts that exist, but that no phone can have reached yet."""
        return set()

    def unshipped_volumes(self) -> list[str]:
        """The spools that have outlived their hosts, and whose events another host will store."""
        return []

    def managed_balancer(self, role: str) -> str:
        """The host name of the provider's own load balancer for a role; empty if there is none."""
        return ""


def locator_of(topology: Topology) -> Locator:
    """The locator of a topology's hosts."""
    hosts: Locator = create_part(topology, "locator")
    return hosts


def hosts_down(topology: Topology, is_running: Mapping[str, bool]) -> dict[str, str]:
    """Declared host → why it is down. `is_running` has the existing hosts."""
    names = [node.name for node in topology.nodes if not is_running.get(node.name)]
    return {name: STOPPED if name in is_running else MISSING for name in names}
