"""Takes a host out of service for a time, and brings it back."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass

from primetime.core import notices
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.messages.progress import Reporter
from primetime.core.paths import page
from primetime.inventory import host_releases
from primetime.inventory.availability import mark_silent_hosts
from primetime.inventory.live import live
from primetime.inventory.model import Inventory
from primetime.inventory.records import maintenance
from primetime.inventory.records.maintenance import Window
from primetime.maintenance import fitness, maintain, pause
from primetime.topology import NodeSpec, Topology
from primetime.workflows.guards.changing import Terms, changing
from primetime.workflows.guards.policy import NO_OVERRIDES, Overrides


@dataclass(frozen=True)
class StartedMaintenance:
    """A host's maintenance, the roles that no other host can take over, and why its alerts are not silenced."""

    window: Window
    sole_roles: Sequence[str]
    problem: str


def begin(
    topology: Topology, host: str, seconds: float, reason: str, reporter: Reporter, overrides: Overrides = NO_OVERRIDES
) -> StartedMaintenance:
    """Hand a host's work over, or set a new end. Without a `reason`, an earlier one stays."""
    with _maintaining(topology, host, overrides) as (inventory, node), reporter.stage("hand over"):
        earlier = maintenance.windows(topology).get(host)
        reason = " ".join(reason.split()) or (earlier.reason if earlier and not earlier.is_patch else "")
        window, problem = maintain.begin(inventory, node, seconds, reporter.progress, Window(0, reason))
        if maintain.PAUSED["redis"] in window.paused:
            _warn_of_older_replicas(inventory, node)
        return StartedMaintenance(window, maintain.sole_roles(inventory, node), problem)


def end(topology: Topology, host: str, reporter: Reporter) -> tuple[bool, str]:
    """Give a host its work back. Returns whether it was in maintenance, and why its alerts may stay silenced.

    NotAsDeclared if it cannot work. Then it stays in maintenance.
    """
    with _maintaining(topology, host, Overrides(during_show=True)) as (inventory, node), reporter.stage("take back"):
        window = maintenance.windows(topology).get(host)
        is_checked = window is not None and host not in inventory.down
        if host not in inventory.down:
            check = fitness.script(node, window.paused) if window else pause.CHECK
            fitness.require_fit(inventory, node, check, reporter.progress)
        problem = maintain.end(inventory, node, reporter.progress)
        if is_checked:
            from primetime.verify import readiness  # imported late: it loads testinfra

            readiness.wait_for_hosts(topology, reporter.progress, [host])
        return window is not None, problem


def pause_after_converge(topology: Topology, names: Collection[str], reporter: Reporter) -> None:
    """Keep those of these hosts out of service that are in maintenance. The caller holds the topology's lock."""
    windows = maintenance.windows(topology)
    for node in topology.nodes:
        if node.name in names and (window := windows.get(node.name)) and window.paused:
            end_it = topology.command("maintain", node.name, "--end")
            try:
                maintain.pause_again(mark_silent_hosts(live(topology), topology.nodes), node, window, reporter.progress)
            except PrimetimeError as error:
                notices.send(f"warning: {node.name} is in maintenance, but its services may run: {error}")
            else:
                reporter.print(f"{node.name} stays out of service until {end_it}")


def _warn_of_older_replicas(inventory: Inventory, node: NodeSpec) -> None:
    """Redis cannot copy from a primary of a newer release, and the Sentinels may choose any of the other hosts."""
    others = [other.name for other in inventory.topology.in_group("redis") if other != node]
    if len(others) < 2:
        return
    located = host_releases.observed(inventory, others).located
    if len({located[name].release for name in others if name in located} - {""}) > 1:
        notices.send(
            f"warning: {', '.join(others)} have different versions of Redis, and an older one cannot copy from a newer "
            f"primary: see the order in {page(host_releases.PAGE)}"
        )


@contextmanager
def _maintaining(topology: Topology, host: str, overrides: Overrides) -> Iterator[tuple[Inventory, NodeSpec]]:
    inventory = live(topology)
    inventory.topology.require_nodes([host])
    if host in inventory.members:
        hint = f"replace it with {topology.command('roll', '--yes')}"
        raise UsageError(f"{host} is a member of a scaling group", hint=hint)
    [node] = [node for node in inventory.fixed if node.name == host]
    leaving = [] if host in maintenance.windows(topology) else [host]
    with changing(topology, "maintain", overrides, Terms(hosts=leaving)):
        yield mark_silent_hosts(inventory, inventory.fixed), node
