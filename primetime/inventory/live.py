"""The inventory of a topology, from its live hosts."""

from __future__ import annotations

from collections.abc import Mapping
from ipaddress import IPv4Network
from pathlib import Path
from typing import Any

from primetime.core.errors import UsageError
from primetime.drivers.nspawn import machine
from primetime.drivers.nspawn.state import Network
from primetime.inventory.model import Inventory, Located
from primetime.inventory.providers import driver_for, provider_of
from primetime.topology import Topology


def live(topology: Topology, here: bool = False) -> Inventory:
    """The inventory of a running topology. UsageError naming hosts that are not running, and the command that starts
    them.

    `here`: this machine is one of the hosts (on EC2), so SSH access to the others is not needed.
    """
    if topology.cloud:
        from primetime.inventory.ec2 import live as ec2_live  # imported late: other topologies need nothing of AWS

        return ec2_live.inventory(topology, here=here)
    recorded = provider_of(topology) == "nspawn"
    found = _recorded(topology) if recorded else _listed(topology)
    missing = [node.name for node in topology.nodes if node.name not in found]
    if missing:
        which = ", ".join(missing) if len(missing) < len(topology.nodes) else "no host"
        word = "not running" if len(missing) < len(topology.nodes) else "is up"
        raise UsageError(f"{topology.name}: {which} {word}: start them with {topology.command('up', '--yes')}")
    located = {node.name: found[node.name] for node in topology.nodes}
    network = (Network(topology.name).cidr() if recorded else None) or _network(topology)
    return Inventory(topology, located, str(network), (str(network[1]),))


def _recorded(topology: Topology) -> dict[str, Located]:
    """The running nspawn hosts, without libcloud, whose import takes longer than all of this."""
    network = Network(topology.name)
    key, known_hosts, config = map(str, (network.key, network.known_hosts, network.ssh_config))
    return {
        record.name: Located(
            record.address, key, known_hosts, config, image_root=str(Path(record.image_folder) / "root")
        )
        for record in network.records()
        if machine.leader(network.node(record.name)) is not None
    }


def _listed(topology: Topology) -> dict[str, Located]:
    """The running hosts of any local driver."""
    return {node.name: _located(node.extra) for node in driver_for(topology).list_nodes() if node.state == "running"}


def _network(topology: Topology) -> IPv4Network:
    """The network of any local driver."""
    driver = driver_for(topology)
    return IPv4Network((driver.ex_network() or driver.ex_create_network())["cidr"])


def _located(extra: Mapping[str, Any]) -> Located:
    address, key, known_hosts, config = (str(extra[key]) for key in ("address", "ssh_key", "known_hosts", "ssh_config"))
    return Located(address, key, known_hosts, config, image_root=str(extra.get("image_root", "")))
