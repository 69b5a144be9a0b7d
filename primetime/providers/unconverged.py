"""Finds the hosts that `up` has created, and that no converge has reached yet."""

from __future__ import annotations

from collections.abc import Callable, Collection
from functools import cache

from primetime.core.errors import PrimetimeError
from primetime.core.hosts import urgency
from primetime.core.parallel import in_parallel
from primetime.core.processes import job_calls
from primetime.inventory.live import live
from primetime.inventory.model import Inventory
from primetime.providers.base import provider_for
from primetime.topology import Topology

AT_ONCE = 64
_ASK = "test -e /etc/primetime/version || echo never"  # the first file that a converge writes


def find(topology: Topology, names: Collection[str] | None = None) -> list[str]:
    """Ask these hosts, or all. This explains a failure, so it waits only briefly, and raises nothing."""
    if not provider_for(topology).needs_first_converge():
        return []
    with urgency.urgent():
        try:
            inventory = live(topology)
        except (PrimetimeError, OSError):
            return []
        running = [node.name for node in topology.nodes if node.name not in inventory.down]
        asked = [name for name in running if names is None or name in names]
        answers = in_parallel(lambda name: _is_unconverged(inventory, name), asked, AT_ONCE)
    return [name for name, is_unconverged in zip(asked, answers, strict=True) if is_unconverged]


def describe(names: Collection[str]) -> str:
    return f"{', '.join(names)} {'was' if len(names) == 1 else 'were'} never converged"


def advise(topology: Topology, names: Collection[str]) -> str:
    return f"{describe(names)}: run {topology.command('converge')}"


def of_gateways(topology: Topology) -> Callable[[], str]:
    """A function that advises a converge if no gateway of HBase was ever set up. It asks the hosts once."""

    @cache
    def explain() -> str:
        if job_calls.command:  # a job runs on a converged host, and cannot log in to others
            return ""
        gateways = [node.name for node in topology.in_group("hbase_thrift")]
        names = find(topology, gateways)
        return advise(topology, names) if names and names == gateways else ""

    return explain


def _is_unconverged(inventory: Inventory, name: str) -> bool:
    try:
        return "never" in inventory.host(name).run(_ASK, urgency.LOGIN_S).splitlines()
    except PrimetimeError:
        return False
