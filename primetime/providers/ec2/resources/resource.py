"""A resource as a topology declares it, and a step towards it."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from primetime.drivers.aws.tags import NAME, OWNER
from primetime.providers.ec2.resources.existing import ExistingResource, Key
from primetime.topology import Topology, cloud_of
from primetime.topology.ec2.cluster import CloudGroup

Properties = Mapping[str, Any]
_SIGNS = {"make": "+", "change": "~", "remove": "-"}


@dataclass(frozen=True)
class Resource:
    """One resource on EC2.

    `values` and `properties` are compared with the existing resource. The former appear in every plan, and the latter,
    which are in AWS's own terms, only if they differ. `details` are only needed to create it.
    """

    kind: str
    name: str
    values: Mapping[str, Any] = field(default_factory=dict)
    details: Mapping[str, Any] = field(default_factory=dict)
    sizes: tuple[str, ...] = ()  # instance types of the machines that it creates
    properties: Mapping[str, Any] = field(default_factory=dict)

    @property
    def key(self) -> Key:
        return self.kind, self.name

    def __str__(self) -> str:
        shown = ", ".join(f"{key} {_short(value)}" for key, value in self.values.items() if value not in (None, (), ""))
        return f"{self.kind} {self.name}" + (f" ({shown})" if shown else "")


@dataclass(frozen=True)
class Step:
    """One change. `resource` is the wanted state; for a removal, the state before."""

    verb: str  # make, change, remove
    resource: Resource
    why: str = ""
    spare: ExistingResource | None = None  # an empty duplicate or a listener to remove
    restarts_host: bool = False

    @property
    def sign(self) -> str:
        return _SIGNS[self.verb]

    def __str__(self) -> str:
        return f"{self.sign} {self.resource}" + (f": {self.why}" if self.why else "")


def group_named(topology: Topology, name: str) -> CloudGroup:
    return next(group for group in cloud_of(topology).groups if group.name == name)


def owner_tags(topology: Topology, name: str) -> dict[str, str]:
    """Tags that are part of every create call: the declared ones, the owning topology, and the resource's name."""
    return {**cloud_of(topology).tags, OWNER: topology.name, NAME: name, "Name": f"{topology.name}-{name}"}


def digest(data: Mapping[str, Any]) -> str:
    return hashlib.sha256(json.dumps(data, sort_keys=True).encode()).hexdigest()[:16]


def _short(value: Any) -> str:
    if isinstance(value, tuple):
        return " ".join(_short(item) for item in value)
    return str(value)
