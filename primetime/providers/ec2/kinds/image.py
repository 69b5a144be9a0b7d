"""Golden images, and the machines that become one. No topology declares them: `up --bake` creates them."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from primetime.drivers.aws.ec2 import ec2_filters
from primetime.drivers.aws.parameters import tagged, untagged
from primetime.drivers.aws.tags import NAME, OWNER
from primetime.providers.ec2.kinds.kind import Kind, Lookup
from primetime.providers.ec2.kinds.node import list_instances, read_instance
from primetime.providers.ec2.kinds.template import template, user_data_for
from primetime.providers.ec2.resources.existing import BAKE, BASE, NODE, Aws, ExistingResource
from primetime.providers.ec2.resources.step_context import StepContext
from primetime.topology.ec2.cluster import CloudGroup


class Baking(Kind):
    name = "baking"
    deleted_after = "group"  # all instances end together, so `down` waits for them only once
    if_undeclared = "keep"

    def found(self, lookup: Lookup) -> Iterator[ExistingResource]:
        for instance, marks in lookup.once(list_instances):
            if NODE not in marks:
                yield read_instance(self.name, marks[NAME], instance, marks, version=marks[BAKE])

    def delete(self, services: Aws, thing: ExistingResource) -> None:
        services.ec2.connection.invoke("TerminateInstances", InstanceIds=[thing.id])


class Image(Kind):
    name = "image"
    deleted_after = "template"  # which may name it
    if_undeclared = "keep"
    reads = ("ec2:DescribeImages", "ec2:DescribeSnapshots")
    creates = ("ec2:CreateImage",)
    changes = ("ec2:DeregisterImage", "ec2:DeleteSnapshot")
    ec2_lists = (("DescribeImages", "Images", "ImageId"), ("DescribeSnapshots", "Snapshots", "SnapshotId"))

    def found(self, lookup: Lookup) -> Iterator[ExistingResource]:
        filters = ec2_filters({f"tag:{OWNER}": lookup.topology})
        answer = lookup.aws.ec2.connection.invoke("DescribeImages", Owners=["self"], Filters=filters)
        for each in answer.get("Images") or []:
            marks = untagged(each.get("Tags"))
            values = {"group": marks[NAME], "base": marks.get(BASE, ""), "state": each["State"]}
            values["made"] = each.get("CreationDate") or ""
            volumes = [mapping.get("Ebs", {}) for mapping in each.get("BlockDeviceMappings") or []]
            disks = [volume["SnapshotId"] for volume in volumes if "SnapshotId" in volume]  # the key is optional
            name = f"{marks[NAME]}/{marks.get(BAKE, '')}"
            yield ExistingResource(self.name, name, each["ImageId"], values, extra=disks)

    def delete(self, services: Aws, thing: ExistingResource) -> None:
        services.ec2.connection.invoke("DeregisterImage", ImageId=thing.id)


def run_baking(
    context: StepContext, group: CloudGroup, image: str, marks: Mapping[str, str], without: Mapping[str, str]
) -> str:
    """Launch a machine from a group's template and `image`, to bake a new image. `without` is an omitted device."""
    boot = template(context.topology, context.cloud, group, image)["boot"]
    boot |= {"scaling_group": "", "hook": "", "spool_device": "", "bake": True}
    return context.run_instance(
        BAKE,
        marks[BAKE],
        ("bake", *marks.values()),
        ImageId=image,
        LaunchTemplate={"LaunchTemplateId": context.id_of("template", group.name), "Version": "$Latest"},
        SubnetId=context.subnets()[0],
        BlockDeviceMappings=[without] if group.spool_gb else None,
        UserData=user_data_for(context, boot),
        **tagged("instance", marks),
    )
