"""Chooses the hosts of a role that answer, for clients that would wait long for one that hangs."""

from __future__ import annotations

import threading
import time

from primetime.core.processes.job_calls import once_on_controller
from primetime.inventory.availability import mark_silent_hosts
from primetime.inventory.model import HostsDown, Inventory
from primetime.rolespec.dependencies import label
from primetime.topology import NodeSpec

REMEMBERED_S = 120.0  # a command creates many clients, and should wait for a host only once

_answered: dict[tuple[str, str], tuple[bool, float]] = {}  # (ssh configuration, host) → whether, and when
_lock = threading.Lock()


def using(inventory: Inventory, *groups: str) -> Inventory:
    """The inventory, in which the hosts of these groups are down too if they do not answer."""
    return _probe(inventory, [node for node in inventory.topology.nodes if set(groups) & set(node.groups)])


@once_on_controller
def answering(inventory: Inventory, group: str) -> list[NodeSpec]:
    """The hosts of a group that have answered lately. If there is none, all are asked again.

    Raises HostsDown if none answers, and UsageError if the topology has none.
    """
    nodes = inventory.running(group)
    with _lock:
        known = {node.name: _recent_answer(inventory, node) for node in nodes}
        asked = [node for node in nodes if known[node.name] is None or not any(known.values())]
        probed = _probe(inventory, asked)
    answers = known | {node.name: node.name not in probed.down for node in asked}
    reachable = [node for node in nodes if answers[node.name]]
    if reachable:
        return reachable
    raise HostsDown(
        inventory.topology, probed.down_among(inventory.topology.in_group(group)), f"no {label(group)} runs"
    )


def _probe(inventory: Inventory, nodes: list[NodeSpec]) -> Inventory:
    """A host that works on its own cluster has no ssh, so it probes nothing."""
    nodes = [node for node in nodes if node.name not in inventory.down and inventory.located[node.name].ssh_config]
    now = mark_silent_hosts(inventory, nodes) if nodes else inventory
    for node in nodes:
        _answered[_key(inventory, node)] = node.name not in now.down, time.monotonic()
    return now


def _recent_answer(inventory: Inventory, node: NodeSpec) -> bool | None:
    has_answered, at = _answered.get(_key(inventory, node), (None, 0.0))
    return has_answered if time.monotonic() - at < REMEMBERED_S else None


def _key(inventory: Inventory, node: NodeSpec) -> tuple[str, str]:
    return inventory.located[node.name].ssh_config, node.name
