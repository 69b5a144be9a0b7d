"""The machines that the Vagrantfile defines, as primetime has resolved them from a topology."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from ipaddress import IPv4Network
from typing import Any, NamedTuple

from primetime.drivers.nspawn.state import Network


class Size(NamedTuple):
    """The keys of a group that the Vagrantfile turns into limits."""

    memory_mb: int
    cpus: float | None
    cpu_weight: int


@dataclass(frozen=True)
class Machine:
    memory_mb: int
    cpus: float | None
    cpu_weight: int
    roles: Sequence[str]  # they select a box of `up --bake`
    address: str | None
    is_declared: bool = True  # otherwise it only still exists, and plain `vagrant up` does not start it

    @property
    def size(self) -> Size:
        return Size(self.memory_mb, self.cpus, self.cpu_weight)


@dataclass(frozen=True)
class Declaration:
    image: str = ""
    machines: Mapping[str, Machine] = field(default_factory=dict)
    project: str | None = None  # its folder may have boxes

    @classmethod
    def from_json(cls, data: Mapping[str, Any]) -> Declaration:
        return cls(data["image"], {name: Machine(**each) for name, each in data["machines"].items()}, data["project"])

    def placed(self, network: Network, cidr: IPv4Network, existing: Mapping[str, Machine]) -> Declaration:
        """Give each machine an address. Existing ones keep theirs, and stay even if they are no longer declared."""
        machines = dict(self.machines)
        taken = {str(machine.address): name for name, machine in existing.items()}
        for name, machine in existing.items():
            machines[name] = replace(machines.get(name, machine), address=machine.address, is_declared=name in machines)
        for name in sorted(machines, key=lambda name: not machines[name].address):
            if name not in existing:
                address = network.choose_address(name, machines[name].address, cidr, taken)
                machines[name], taken[address] = replace(machines[name], address=address), name
        return replace(self, machines=machines)
