"""The networks that `base_allow` adds to a service's sandbox, which filters packets besides the host's firewall."""

from __future__ import annotations

from collections.abc import Collection
from ipaddress import IPv4Address, IPv4Network
from typing import Any

from primetime.rolespec.settings import from_data, settings_classes


def for_service(data: Any, ports: Collection[int], outgoing: bool, cluster_network: str) -> list[str]:
    """The networks outside the cluster's that may reach these ports, and with `outgoing` those of all `out` rules."""
    networks = set()
    for rule in _rules(data):
        applies = rule.port in ports if rule.direction == "in" else outgoing
        network = IPv4Network(rule.network, strict=False)
        if applies and not network.subnet_of(IPv4Network(cluster_network, strict=False)):
            networks.add(network)
    return [str(network) for network in sorted(networks)]


def includes(data: Any, address: str) -> bool:
    """Whether the network of any rule has this address."""
    return any(IPv4Address(address) in IPv4Network(rule.network, strict=False) for rule in _rules(data))


def _rules(data: Any) -> list[Any]:
    base: Any = from_data(settings_classes()["base"], data)
    return list(base.allowed())
