"""A topology's lock: only one command at a time may change its hosts."""

from __future__ import annotations

from contextlib import AbstractContextManager

from primetime.inventory.providers import driver_for
from primetime.topology import Topology
from primetime.topology.abilities import Ability


def locked(topology: Topology, verb: str) -> AbstractContextManager[object]:
    """Hold a topology's lock while `verb` runs. PrimetimeError if another command holds it."""
    if topology.can(Ability.KEEP_STATE):
        from primetime.machines.ec2 import lock, up_down  # imported late: other topologies need nothing of AWS

        return lock.locked(up_down.services(topology).ec2, topology.name, verb)
    local_lock: AbstractContextManager[object] = driver_for(topology).ex_lock(verb)
    return local_lock
