"""Takes a host out of service for a time, and brings it back."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass

from primetime.core.errors import UsageError
from primetime.core.progress import Reporter
from primetime.inventory import maintenance
from primetime.inventory.availability import probed
from primetime.inventory.live import live
from primetime.inventory.maintenance import Window
from primetime.inventory.model import Inventory
from primetime.machines.maintenance import maintain
from primetime.topology import NodeSpec, Topology
from primetime.workflows.changing import changing


@dataclass(frozen=True)
class StartedMaintenance:
    """A host's maintenance, the roles that no other host can take over, and why its alerts are not silenced."""

    window: Window
    sole_roles: Sequence[str]
    problem: str


def begin(topology: Topology, host: str, seconds: float, reason: str, reporter: Reporter) -> StartedMaintenance:
    """Hand a host's work over, or set a new end. Without a `reason`, an earlier one stays."""
    with _maintaining(topology, host) as (inventory, node), reporter.stage("hand over"):
        earlier = maintenance.windows(topology).get(host)
        reason = " ".join(reason.split()) or (earlier.reason if earlier and not earlier.is_patch else "")
        window, problem = maintain.begin(inventory, node, seconds, reporter.progress, Window(0, reason))
        return StartedMaintenance(window, maintain.sole_roles(inventory, node), problem)


def end(topology: Topology, host: str, reporter: Reporter) -> tuple[bool, str]:
    """Give a host its work back. Returns whether it was in maintenance, and why its alerts may stay silenced."""
    with _maintaining(topology, host) as (inventory, node), reporter.stage("take back"):
        return host in maintenance.windows(topology), maintain.end(inventory, node, reporter.progress)


@contextmanager
def _maintaining(topology: Topology, host: str) -> Iterator[tuple[Inventory, NodeSpec]]:
    inventory = live(topology)
    inventory.topology.require_nodes([host])
    if host in inventory.members:
        hint = f"replace it with {topology.command('roll', '--yes')}"
        raise UsageError(f"{host} is a member of a scaling group", hint=hint)
    [node] = [node for node in inventory.fixed if node.name == host]
    with changing(topology, "maintain"):
        yield probed(inventory, inventory.fixed), node
