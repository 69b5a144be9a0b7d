"""The inventory that a job gets: hosts and ports, without logins, settings or the project."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from primetime.core import connections
from primetime.core.processes.job_calls import on_controller
from primetime.core.waiting import stretch
from primetime.inventory.clients.answering import using
from primetime.inventory.model import HostAccess, Inventory
from primetime.rolespec.dependencies import label
from primetime.rolespec.file_settings import FileSettings
from primetime.topology import NodeSpec

CONNECT_S = 1.0
_ENDPOINTS = {"hbase_thrift": "thrift", "redis": "redis", "redis_sentinel": "sentinel", "warehouse": "postgresql"}


class UnfitHost(Exception):
    """The host lacks something that the control machine has. No handler of expected errors may hide that."""


class _NoSettings(Mapping[str, Any]):
    """Fails, because an empty mapping would give the defaults."""

    def __getitem__(self, name: str) -> Any:
        raise UnfitHost(f"a job cannot read the setting {name}")

    def __iter__(self) -> Iterator[str]:
        raise UnfitHost("a job cannot read settings")

    def __len__(self) -> int:
        return len(list(iter(self)))


@dataclass(frozen=True)
class HostInventory(Inventory):
    """`ports`: (node, group, endpoint) → port."""

    ports: Mapping[tuple[str, str, str], int] = field(default_factory=dict)

    @classmethod
    def from_inventory(cls, inventory: Inventory) -> HostInventory:
        topology = inventory.topology
        ports = {}
        for group, name in _ENDPOINTS.items():
            for node in topology.in_group(group):
                if node.name in inventory.located:
                    _, port = inventory.endpoints_on([node], group, name)[0]
                    ports[node.name, group, name] = port
        topology = replace(topology, file_settings=FileSettings(), text="", project=None, app=None, servers=None)
        object.__setattr__(topology, "settings", _NoSettings())  # the constructor would read them
        located = {name: HostAccess(access.address, "", "", "") for name, access in inventory.located.items()}
        return cls(topology, located, inventory.network, (), down=dict(inventory.down), ports=ports)

    def __post_init__(self) -> None:
        """Leave the routes of the control machine as they are."""

    def endpoints_on(self, nodes: Iterable[NodeSpec], group: str, name: str) -> list[tuple[str, int]]:
        return [(self.located[node.name].address, self.ports[node.name, group, name]) for node in nodes]

    def require_open_ports(self, groups: Iterable[str]) -> None:
        """Raise UnfitHost if a firewall keeps this host from a group. The job would report that as an outage."""
        for group in groups:
            nodes = [node for node in self.topology.in_group(group) if node.name not in self.down]
            is_blocked = nodes and all(map(_is_silent, self.endpoints_on(nodes, group, _ENDPOINTS[group])))
            if is_blocked and _answers_controller(self, group):
                raise UnfitHost(f"it does not reach {label(group)}, whose firewall `up` and `converge` open")


def _is_silent(address: tuple[str, int]) -> bool:
    try:
        connections.connect(address, stretch(CONNECT_S)).close()
    except OSError as error:
        return not isinstance(error, ConnectionRefusedError)
    return False


@on_controller
def _answers_controller(inventory: Inventory, group: str) -> bool:
    nodes = inventory.topology.in_group(group)
    return len(using(inventory, group).down_among(nodes)) < len(nodes)
