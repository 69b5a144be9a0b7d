"""Refuses changes around a show, if the provider has a change freeze."""

from __future__ import annotations

from primetime.topology import Topology
from primetime.topology.abilities import Ability


def require_quiet(topology: Topology, during_show: bool, verb: str) -> None:
    """PrimetimeError if a show or a freeze forbids `verb` now. `during_show` allows it."""
    if topology.can(Ability.FREEZE):
        from primetime.machines.ec2 import change_freeze, up_down  # imported late: others need nothing of AWS

        change_freeze.require_quiet(up_down.services(topology), topology, during_show, verb)
