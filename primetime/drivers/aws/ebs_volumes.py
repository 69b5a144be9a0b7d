"""EBS volumes with tags: find, attach, tag, detach, delete.

Separate from the driver in ec2.py, so that hosts need not install and import libcloud's EC2 driver for a few calls.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from libcloud.common.base import BaseDriver

from primetime.core.errors import PrimetimeError
from primetime.drivers.aws import parameters
from primetime.drivers.aws.connection import AwsDriver
from primetime.drivers.aws.tags import NEW


@dataclass(frozen=True)
class Volume:
    """A volume and its attachment. `attached_at`: when it was attached, in epoch seconds."""

    id: str
    zone: str
    state: str  # creating, available, in-use, deleting
    tags: Mapping[str, str] = field(default_factory=dict)
    instance: str = ""
    device: str = ""
    attached_at: int = 0
    attachment: str = ""  # attaching, attached, detaching
    gb: int = 0
    snapshot: str = ""  # the snapshot that it was created from
    extra: Mapping[str, Any] = field(default_factory=dict, compare=False, repr=False)  # AWS's whole answer

    @property
    def is_new(self) -> bool:
        """Whether it was created empty and never mounted. A restored volume can have the tags of its original."""
        return NEW in self.tags and not self.snapshot


class Volumes:
    """Volume operations over any connection to EC2."""

    def __init__(self, connection: Any) -> None:
        self._connection = connection

    def list_volumes(self, tags: Mapping[str, str], zone: str = "") -> list[Volume]:
        """Volumes with every one of `tags`, in a zone or in all."""
        filters = {f"tag:{key}": value for key, value in tags.items()}
        if zone:
            filters["availability-zone"] = zone
        answer = self._connection.invoke(
            "DescribeVolumes", Filters=[{"Name": name, "Values": [value]} for name, value in filters.items()]
        )
        return [_volume(each) for each in answer.get("Volumes") or []]

    def get_volume(self, volume: str) -> Volume:
        """The volume with this id. PrimetimeError if AWS does not list it."""
        volumes = self._connection.invoke("DescribeVolumes", VolumeIds=[volume]).get("Volumes")
        if not volumes:
            raise PrimetimeError(f"AWS does not list the volume {volume}", hint="run the command again in a minute")
        return _volume(volumes[0])

    def attach_volume(self, volume: str, instance: str, device: str) -> None:
        """Attach a volume. InUse if it is attached to another instance."""
        self._connection.invoke("AttachVolume", VolumeId=volume, InstanceId=instance, Device=device)

    def detach_volume(self, volume: str, instance: str) -> None:
        """Detach a volume, which must be unmounted."""
        self._connection.invoke("DetachVolume", VolumeId=volume, InstanceId=instance)

    def ex_mark_volume(self, volume: str, tags: Mapping[str, str]) -> None:
        self._connection.invoke("CreateTags", Resources=[volume], Tags=parameters.tags(tags))

    def ex_unmark_volume(self, volume: str, names: list[str]) -> None:
        self._connection.invoke("DeleteTags", Resources=[volume], Tags=[{"Key": name} for name in names])

    def destroy_volume(self, volume: str) -> None:
        """Delete a volume. InUse while it is attached."""
        self._connection.invoke("DeleteVolume", VolumeId=volume)


class VolumesDriver(AwsDriver, BaseDriver):  # type: ignore[misc]
    """Volumes of one region. Without a key, credentials come from the environment, a profile or a role."""

    name = "Amazon EBS"
    service = "ec2"

    @property
    def volumes(self) -> Volumes:
        return Volumes(self.connection)


def _volume(plain: Mapping[str, Any]) -> Volume:
    attached = (plain.get("Attachments") or [{}])[0]
    return Volume(
        id=plain["VolumeId"],
        zone=plain["AvailabilityZone"],
        state=plain["State"],
        tags=parameters.untagged(plain.get("Tags")),
        instance=attached.get("InstanceId") or "",
        device=attached.get("Device") or "",
        attached_at=int(attached["AttachTime"].timestamp()) if "AttachTime" in attached else 0,
        attachment=attached.get("State") or "",
        gb=int(plain.get("Size") or 0),
        snapshot=plain.get("SnapshotId") or "",
        extra=plain,
    )
