"""Refuses new ports for a store that runs.

Its services restart one host at a time, but with a new port they could not reach those that still have the old one.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import fields

from primetime.converge.removal.record import Record
from primetime.core.errors import HostRefusal
from primetime.inventory.model import Inventory
from primetime.rolespec.dependencies import role
from primetime.rolespec.settings import settings_classes, value
from primetime.topology import NodeSpec

# Role → its units, in the order in which they stop.
UNITS = {"hbase": "primetime-hbase-*.service", "hdfs": "primetime-hdfs-*.service", "zookeeper": "primetime-zookeeper"}
NAMENODE_PORT = "hdfs_namenode_rpc_port"


def declared(inventory: Inventory, node: NodeSpec) -> dict[str, int]:
    """The port of each setting, for the JVMs of the store on a host."""
    ports = {}
    for group in daemons(node.groups):
        for field in fields(settings_classes()[group]):
            if field.name.endswith("port"):
                ports[f"{group}_{field.name}"] = int(value(group, field.name, inventory.settings(node)))
    return ports


def refusals(
    inventory: Inventory, records: Mapping[str, Record], query: Callable[[str, str], str]
) -> Iterator[HostRefusal]:
    """Yield one refusal if a port of the store changes when it must not. `query` runs a command on a host."""
    topology = inventory.topology
    nodes = [node for node in topology.nodes if node.name in records and daemons(node.groups)]
    changed = {}  # setting → a host on which it changes, and its recorded port
    for node in nodes:
        for setting, port in declared(inventory, node).items():
            recorded_port = records[node.name].ports.get(setting, port)
            if recorded_port != port:
                changed[setting] = (node.name, recorded_port)
    if not changed:
        return
    if NAMENODE_PORT in changed and topology.in_group("hdfs_zkfc"):
        host, recorded_port = changed[NAMENODE_PORT]
        yield HostRefusal(
            host,
            f"{NAMENODE_PORT} cannot change, because ZooKeeper has recorded the address of the active "
            f"NameNode: declare {recorded_port} again; to change it, restore a backup in a new cluster",
        )
        return
    running_host = next((node.name for node in nodes if _is_running(node, query)), "")
    if running_host:
        stop_commands = [
            topology.command("exec", "--role", name) + f" -- systemctl stop '{units}'"
            for name, units in UNITS.items()
            if topology.in_group(name)
        ]
        yield HostRefusal(
            running_host,
            f"{', '.join(changed)} cannot change while the store runs: stop it with {', then '.join(stop_commands)}; "
            "the spools keep the events until a converge starts it again",
        )


def daemons(groups: Iterable[str]) -> list[str]:
    """The JVMs of the store among these inventory groups."""
    return [group for group in groups if role(group) in UNITS and settings_classes()[group].heap_weight]


def _is_running(node: NodeSpec, query: Callable[[str, str], str]) -> bool:
    units = " ".join(unit for group in daemons(node.groups) for unit in settings_classes()[group].services)
    states = query(node.name, f"systemctl is-active {units} || true").split()
    return any(state not in ("inactive", "failed") for state in states)
