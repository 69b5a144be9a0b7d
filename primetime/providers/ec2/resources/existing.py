"""An existing resource of a topology, and the tags by which several kinds are read."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from primetime.drivers.aws.ebs_volumes import Volume
from primetime.drivers.aws.tags import ADOPTED_DEVICES
from primetime.providers.ec2.services import Aws as Aws
from primetime.providers.ec2.services import aws as aws

NODE = "primetime:node"
IMAGE = "primetime:image"  # on a launch template: the declared release, and the image chosen for it
RELEASE = "primetime:release"  # on a machine whose launch template has got another release: the machine's own
REPLACING = "primetime:replacing"  # on a launch template: name, zone and address of the node that is being replaced
# on images and machines that become one: the version, and the base image
BAKE, BASE = "primetime:bake", "primetime:base"
STOPPED = ["stopping", "stopped"]
DELETED = ("deleting", "deleted")  # states of a volume that lists still show
ALIVE = ["pending", "running", *STOPPED]
Key = tuple[str, str]  # kind and name
_SPARE = "spare-"


@dataclass(frozen=True)
class Origin:
    """The image of a node, its tagged release, and whether CloudFormation has created it or its security group."""

    image: str = ""
    release: str = ""
    is_of_stack: bool = False


@dataclass(frozen=True)
class ExistingResource:
    """An existing resource: its AWS id, and its values in the same format as `wanted`."""

    kind: str
    name: str
    id: str
    values: Mapping[str, Any] = field(default_factory=dict)
    sizes: tuple[str, ...] = ()
    extra: Any = None
    within: str = ""  # id of its network
    origin: Origin = field(default_factory=Origin)
    properties: Mapping[str, Any] | None = None  # in AWS's own terms; None if they were not read

    @property
    def key(self) -> Key:
        return self.kind, self.name

    @property
    def is_stopped_node(self) -> bool:
        return self.kind == "node" and self.extra in STOPPED


def is_orphan(volume: Volume) -> bool:
    """Whether the volume is a spool whose own machine no longer exists."""
    return NODE not in volume.tags and (volume.state == "available" or volume.device in ADOPTED_DEVICES)


def spare(kind: str) -> str:
    """The kind of a duplicate that should be removed. It equals no other kind."""
    return f"{_SPARE}{kind}"


def original(kind: str) -> str:
    """The kind of a resource, whether it is a spare or not."""
    return kind.removeprefix(_SPARE)
