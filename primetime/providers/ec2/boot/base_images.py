"""The base image of a group's machines: declared by its id, or by a Debian release, whose newest image is chosen.

The choice stays until a newer image is requested; otherwise each image that Debian publishes would change every group.
A tag of the launch template records it.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from primetime.core.architectures import AMD64
from primetime.core.architectures import of_size as architecture
from primetime.core.errors import PrimetimeError
from primetime.drivers.aws.ec2 import ec2_filters
from primetime.drivers.aws.errors import ImageNotFound
from primetime.inventory.group_architectures import of_group
from primetime.providers.ec2.resources.existing import IMAGE, Aws, ExistingResource, Key
from primetime.topology import Topology, cloud_of
from primetime.topology.ec2.cluster import CloudGroup

__all__ = ["DEBIAN", "RELEASES", "architecture", "baked", "choose_base_images", "newest", "tag_value"]

DEBIAN = "136693071363"  # the account of Debian's cloud team
RELEASES = {"bookworm": "12", "trixie": "13"}  # a bundle's wheels are built for its Python


def choose_base_images(
    services: Aws, topology: Topology, found: Mapping[Key, ExistingResource], pinned: Mapping[str, str] | None = None
) -> dict[str, str]:
    """Return {group: image id}. `pinned` has the choices of a saved plan; for others, the newest images are used."""
    latest: dict[str, str] = {}
    chosen = {}
    for group in cloud_of(topology).groups:
        if topology.image not in RELEASES:
            chosen[group.name] = topology.image.rpartition("/")[2]
            continue
        held = (pinned or {}).get(group.name) or (_recorded(found, topology, group) if pinned is None else "")
        if not held:
            kind = of_group(group)
            held = latest[kind] = latest.get(kind) or newest(services, topology.image, kind)
        chosen[group.name] = held
    return chosen


def describe(services: Aws, image: str) -> Any:
    """EC2's description of an image; None if it does not exist."""
    try:
        images = services.ec2.connection.invoke("DescribeImages", ImageIds=[image]).get("Images")
    except ImageNotFound:
        return None
    return images[0] if images else None


def with_root_of_image(services: Aws, topology: Topology, template: Mapping[str, Any]) -> dict[str, Any]:
    """A launch template whose root volume has the device of an own image, and at least its size.

    For any other device, EC2 adds an unused volume, and the real root keeps the image's size and encryption.
    """
    if topology.image in RELEASES or not (image := describe(services, template["ImageId"])):
        return dict(template)
    root, *others = template["BlockDeviceMappings"]
    device = image["RootDeviceName"]
    sizes = [
        disk["Ebs"]["VolumeSize"] for disk in image.get("BlockDeviceMappings") or [] if disk["DeviceName"] == device
    ]
    volume = root["Ebs"] | {"VolumeSize": max([root["Ebs"]["VolumeSize"], *map(int, sizes)])}
    return {**template, "BlockDeviceMappings": [{"DeviceName": device, "Ebs": volume}, *others]}


def tag_value(release: str, image: str, size: str) -> str:
    """The record of a choice in a launch template's tag: `bookworm ami-0123`, followed by `arm64` for Graviton."""
    return f"{release} {image} {architecture(size)}".removesuffix(f" {AMD64}")


def _recorded(found: Mapping[Key, ExistingResource], topology: Topology, group: CloudGroup) -> str:
    """The image recorded at a group's launch template, if it is of the same release and architecture."""
    template = found.get(("template", group.name))
    recorded: str = template.extra.tags.get(IMAGE, "") if template else ""
    image = recorded.partition(" ")[2].partition(" ")[0]
    return image if recorded == tag_value(topology.image, image, group.sizes[0]) else ""


def newest(services: Aws, release: str, kind: str) -> str:
    """The id of Debian's newest image of a release and an architecture."""
    name_pattern = f"debian-{RELEASES[release]}-{kind}-*"
    filters = ec2_filters({"name": name_pattern, "state": "available"})
    answer = services.ec2.connection.invoke("DescribeImages", Owners=[DEBIAN], Filters=filters)
    images = sorted(answer.get("Images") or [], key=lambda image: str(image.get("CreationDate")))
    if not images:
        raise PrimetimeError(
            f"Debian's account ({DEBIAN}) has no image {name_pattern} in {services.ec2.region_name}",
            hint="set an image id in the topology, image: ami-...",
        )
    return str(images[-1]["ImageId"])


def baked(found: Mapping[Key, ExistingResource], bases: Mapping[str, str]) -> dict[str, str]:
    """Group → its latest baked image that is based on its current base image."""
    images = [image for image in found.values() if image.kind == "image" and image.values["state"] == "available"]
    current = [image for image in images if image.values["base"] == bases.get(image.values["group"])]
    current.sort(key=lambda image: str(image.values["made"]))
    return {image.values["group"]: image.id for image in current}
