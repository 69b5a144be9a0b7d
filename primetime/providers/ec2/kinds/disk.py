"""Volumes that outlive their machines: the data disks of nodes, and the spools that members leave."""

from __future__ import annotations

from collections.abc import Iterator

from primetime.core.errors import NotAsDeclared
from primetime.drivers.aws.errors import InUse, TokenSpent
from primetime.drivers.aws.parameters import tagged
from primetime.drivers.aws.tags import DATA_DEVICE, NEW, OWNER
from primetime.providers.ec2.kinds.kind import Kind, Lookup, Wanted
from primetime.providers.ec2.policies.grant import of_service
from primetime.providers.ec2.resources.apply import is_delay
from primetime.providers.ec2.resources.cloudformation_values import Json, entry, logical_id, ref, tag_list
from primetime.providers.ec2.resources.existing import DELETED, NODE, Aws, ExistingResource, is_orphan
from primetime.providers.ec2.resources.resource import Properties, Resource, Step
from primetime.providers.ec2.resources.step_context import StepContext, retry_until_visible
from primetime.topology import Topology, cloud_of

RUNS_S = 300.0  # from the launch until a disk can be attached


class Disk(Kind):
    name = "disk"
    needs = ("network", "security-group", "node")  # a disk would tie its node to a zone that has refused it
    deleted_after = "node"  # which holds it
    belongs_to = "node"
    lane = "volumes"
    is_only_reported = True
    is_counted = False
    reads = ("ec2:DescribeVolumes", "ec2:GetEbsDefaultKmsKeyId")
    creates = ("ec2:CreateVolume",)
    changes = of_service("ec2", "ModifyVolume", "AttachVolume", "DetachVolume", "DeleteVolume")
    ec2_lists = (("DescribeVolumes", "Volumes", "VolumeId"),)

    def declared(self, wanted: Wanted) -> Iterator[Resource]:
        for node, group, zone in wanted.placed_nodes():
            if group.disk_gb:
                yield Resource(self.name, node.name, {"gb": group.disk_gb}, {"zone": zone})
                yield Resource(Attachment.name, node.name, {"attached": True})

    def properties(self, topology: Topology, resource: Resource) -> Properties:
        return {"VolumeType": "gp3", "Encrypted": True, "AvailabilityZone": resource.details["zone"]}

    def found(self, lookup: Lookup) -> Iterator[ExistingResource]:
        for each in lookup.aws.volumes.list_volumes({OWNER: lookup.topology}):
            name = each.tags.get(NODE)
            if name and each.state not in DELETED:
                yield ExistingResource(self.name, name, each.id, {"gb": each.gb}, extra=each, properties=each.extra)
                if each.instance:
                    values = {"attached": True}
                    place = {"InstanceId": each.instance, "Device": each.device}
                    yield ExistingResource(Attachment.name, name, each.id, values, extra=each, properties=place)
            elif is_orphan(each):
                yield ExistingResource(Spool.name, each.id, each.id, extra=each)

    def can_change(self, resource: Resource, existing: ExistingResource) -> bool:
        return bool(resource.values["gb"] >= existing.values["gb"])

    def apply(self, context: StepContext, step: Step) -> str:
        """Create the data disk as a separate volume, so that it outlives its machine, or grow it in place."""
        name = step.resource.name
        size = step.resource.values["gb"]
        existing = context.found.get(step.resource.key)
        if existing is None:
            return _create_disk(context, name, step.resource.details["zone"], size)
        context.invoke("ModifyVolume", VolumeId=existing.id, Size=size)
        return existing.id

    def delete(self, services: Aws, thing: ExistingResource) -> None:
        services.ec2.connection.invoke("DeleteVolume", VolumeId=thing.id)

    def export(self, topology: Topology, resource: Resource) -> dict[str, Json]:
        """A data disk. It remains when the stack is deleted."""
        properties = {
            "AvailabilityZone": resource.details["zone"],
            "Size": resource.values["gb"],
            "VolumeType": "gp3",
            **cloud_of(topology).encryption,
            "Tags": tag_list(topology, resource.name, **{NODE: resource.name, NEW: "yes"}),
        }
        return entry(resource, "EC2::Volume", properties, DeletionPolicy="Retain", UpdateReplacePolicy="Retain")


class Attachment(Kind):
    name = "attachment"
    needs = ("node", "disk")
    belongs_to = "node"
    is_changeable = True
    is_counted = False

    def properties(self, topology: Topology, resource: Resource) -> Properties:
        return {"InstanceId": resource.name, "Device": DATA_DEVICE}

    def apply(self, context: StepContext, step: Step) -> None:
        """Attach the disk to the machine that has its name now; wait if that is still launching."""
        name = step.resource.name
        if step.verb == "change" and ("node", name) in context.found:  # else its last instance is still terminating
            volume = context.found[step.resource.key].extra
            raise NotAsDeclared(
                f"the disk of {name} ({volume.id}) is attached to {volume.instance} as {volume.device}",
                hint="unmount and detach it there, then run the command again",
            )
        retry_until_visible(
            lambda: context.aws.volumes.attach_volume(
                context.id_of("disk", name), context.id_of("node", name), DATA_DEVICE
            ),
            context.progress,
            f"disk of {name}",
            lambda error: is_delay(error) or isinstance(error, InUse),
            RUNS_S,
        )

    def export(self, topology: Topology, resource: Resource) -> dict[str, Json]:
        properties = {
            "Device": DATA_DEVICE,
            "InstanceId": ref("node", resource.name),
            "VolumeId": ref("disk", resource.name),
        }
        return {logical_id("disk-of", resource.name): {"Type": "AWS::EC2::VolumeAttachment", "Properties": properties}}


class Spool(Kind):
    """The volume of a terminated member. Only scaling/orphaned_spools.py deletes it, when its events are stored."""

    name = "spool"
    is_counted = False
    if_undeclared = "keep"


def _create_disk(context: StepContext, name: str, zone: str, gb: int) -> str:
    for token in context.tokens("disk", name):
        try:
            made = context.invoke(
                "CreateVolume",
                AvailabilityZone=zone,
                Size=gb,
                VolumeType="gp3",
                **context.cloud.encryption,
                ClientToken=token,
                **tagged("volume", {**context.tags(name), NODE: name, NEW: "yes"}),
            )
            if made.get("State") not in DELETED:
                return str(made["VolumeId"])
        except TokenSpent:  # its volume was deleted, or an interrupted run has created it with another size
            for volume in context.aws.volumes.list_volumes({OWNER: context.topology.name, NODE: name}):
                if volume.state not in DELETED:
                    return volume.id
    raise NotAsDeclared(f"EC2 refuses every client token for the disk of {name}", hint="try again tomorrow")
