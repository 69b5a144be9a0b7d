"""The cluster's record of parking and waking, from which an interrupted `up` continues."""

from __future__ import annotations

from enum import StrEnum

from primetime.core.errors import UsageError
from primetime.core.guards.refusals import Refusal
from primetime.inventory.model import NoHostUp
from primetime.providers.ec2.resources.existing import Aws
from primetime.providers.ec2.state import BucketState
from primetime.topology import Topology, advice, cloud_of

RECORD = "parking"


class Phase(StrEnum):
    """Each phase is recorded before its first change."""

    AWAKE = ""
    DRAINING = "draining"  # the collectors refuse events
    EMPTYING = "emptying"  # the backup is taken, and the members leave
    STOPPING = "stopping"  # every event is stored
    PARKED = "parked"
    WAKING = "waking"


class ClusterParked(Refusal, NoHostUp):
    """No host runs, because the cluster is parked."""

    code = "parked"

    def __init__(self, topology: Topology) -> None:
        UsageError.__init__(self, f"{topology.name} is parked", hint=f"to wake it, {waking_advice(topology)}")


def read(services: Aws, topology: Topology) -> Phase:
    """An unknown phase counts as DRAINING, after which neither parking nor waking skips a step."""
    try:
        return Phase(BucketState(topology, services).read(RECORD))
    except ValueError:
        return Phase.DRAINING


def write(services: Aws, topology: Topology, phase: Phase) -> None:
    BucketState(topology, services).write(RECORD, phase)


def waking_advice(topology: Topology) -> str:
    edit = f"remove the key parked from {topology.given} and " if cloud_of(topology).is_parked else ""
    return f"{edit}run {topology.command('up', '--yes', *advice.on_air_options(topology))}"
