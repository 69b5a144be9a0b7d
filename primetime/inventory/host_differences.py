"""Compares local hosts with their declaration: size and, for nspawn, address. A converge changes neither."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from primetime.core import distributions
from primetime.core.errors import HostRefusal
from primetime.drivers.nspawn.state import Network, NodeRecord
from primetime.drivers.vagrant import project, sizes
from primetime.drivers.vagrant.declaration import Size
from primetime.topology import NodeSpec, Topology


def resized(topology: Topology) -> dict[str, str]:
    """Host → the difference of its size, such as `memory_mb 256 to 512`."""
    differences = {}
    for node, size in _read_sizes(topology):
        values = [(key, old, getattr(node, key)) for key, old in size._asdict().items()]
        changes = [f"{key} {old or 'none'} to {new or 'none'}" for key, old, new in values if old != new]
        if changes:
            differences[node.name] = ", ".join(changes)
    return differences


def outdated(topology: Topology) -> dict[str, str]:
    """Host → its release, if that is older than `image`."""
    images = {node.name: record.image for node, record in _pair_with_records(topology)}
    return {name: image for name, image in images.items() if not distributions.has_reached(image, topology.image)}


def unchangeable(topology: Topology, names: Collection[str] = ()) -> list[HostRefusal]:
    """The differences that need a new host. Without `names`, of all hosts."""
    refusals = []
    for node, record in _pair_with_records(topology, names):
        replace = f"declare that again, or replace the host: {topology.command('down', '--node', node.name)}, then up"
        if node.address not in (None, record.address):
            refusals.append(
                HostRefusal(node.name, f"it has the address {record.address}, not {node.address}: {replace}")
            )
    return refusals


def too_small(topology: Topology, names: Collection[str] = ()) -> list[HostRefusal]:
    """The hosts with less memory than declared: their services would outgrow them."""
    return [
        HostRefusal(
            node.name, f"it has {size.memory_mb} MiB, not {node.memory_mb}: resize it with {topology.command('up')}"
        )
        for node, size in _read_sizes(topology, names)
        if 0 < size.memory_mb < node.memory_mb
    ]


def _read_sizes(topology: Topology, names: Collection[str] = ()) -> list[tuple[NodeSpec, Size]]:
    if made := project.recorded(topology.name):
        known = sizes.current(made)
        return [
            (node, known[node.name]) for node in topology.nodes if node.name in known and node.name in (names or known)
        ]
    return [(node, Size(has.memory_mb, has.cpus, has.cpu_weight)) for node, has in _pair_with_records(topology, names)]


def _pair_with_records(topology: Topology, names: Collection[str] = ()) -> Iterator[tuple[NodeSpec, NodeRecord]]:
    records = {record.name: record for record in Network(topology.name).records()}
    for node in topology.nodes:
        if node.name in records and (not names or node.name in names):
            yield node, records[node.name]
