"""Identifies a cluster for code that acts later, when its topology file may describe another one."""

from __future__ import annotations

from contextlib import suppress
from typing import NamedTuple

from primetime.core.errors import PrimetimeError
from primetime.core.guards.refusals import OtherCluster
from primetime.inventory.providers import provider_of
from primetime.inventory.records import guard_record
from primetime.topology import Topology


class ClusterIdentity(NamedTuple):
    """`id` tells apart clusters of the same name. It is empty without a readable guard record."""

    name: str
    provider: str
    region: str
    id: str = ""

    @classmethod
    def of(cls, topology: Topology) -> ClusterIdentity:
        identity = cls(topology.name, provider_of(topology), topology.region)
        with suppress(PrimetimeError):
            return identity._replace(id=_recorded_id(topology))
        return identity

    @classmethod
    def decode(cls, text: str) -> ClusterIdentity:
        return cls(*text.split(","))

    def encode(self) -> str:
        return ",".join(self)

    def require(self, topology: Topology) -> None:
        """OtherCluster unless the topology leads to this cluster."""
        is_same_place = (topology.name, provider_of(topology), topology.region) == self[:3]
        if not is_same_place or (self.id and _recorded_id(topology) != self.id):
            problem = f"{topology.given} no longer leads to the cluster {self.name} on which this command began"
            raise OtherCluster(problem, hint="restore the file, or start the command again")


def _recorded_id(topology: Topology) -> str:
    record = guard_record.read(topology)
    return record.id if record else ""
