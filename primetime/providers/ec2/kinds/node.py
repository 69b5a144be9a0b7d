"""The instance of a fixed node."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from primetime.core import architectures
from primetime.drivers.aws.ec2 import ec2_filters
from primetime.drivers.aws.parameters import tagged, untagged
from primetime.drivers.aws.tags import OWNER, STACK
from primetime.providers.ec2.kinds.kind import Kind, Lookup, Wanted
from primetime.providers.ec2.kinds.template import METADATA_OPTIONS
from primetime.providers.ec2.policies.grant import Grant, Statement, allow, of_service
from primetime.providers.ec2.resources.cloudformation_values import Json, entry, ref, tag_list, when_attached
from primetime.providers.ec2.resources.existing import ALIVE, BAKE, NODE, RELEASE, Aws, ExistingResource, Origin
from primetime.providers.ec2.resources.resize import resize, start
from primetime.providers.ec2.resources.resource import Properties, Resource, Step
from primetime.providers.ec2.resources.step_context import StepContext
from primetime.topology import Topology
from primetime.topology.ec2 import names as ec2_names


class Node(Kind):
    name = "node"
    deleted_after = "baking"  # all instances end together, so `down` waits for them only once
    belongs_to = "node"
    is_only_reported = True
    reads = of_service("ec2", "DescribeInstances", "DescribeInstanceAttribute", "DescribeInstanceStatus")
    creates = ("ec2:RunInstances",)
    changes = (
        *of_service("ec2", "ModifyInstanceAttribute", "StopInstances", "StartInstances", "TerminateInstances"),
        *of_service("ec2", "GetConsoleOutput", "RebootInstances"),  # by hand, for a silent host
    )
    ec2_lists = (
        ("DescribeInstances", "Reservations", "InstanceId"),
        ("DescribeNetworkInterfaces", "NetworkInterfaces", "NetworkInterfaceId"),
    )

    def declared(self, wanted: Wanted) -> Iterator[Resource]:
        cloud = wanted.cloud
        for node, group, zone in wanted.placed_nodes():
            values = {"size": group.sizes[0], "zone": zone}
            values |= {"subnet": cloud.vpc.private[cloud.zones.index(zone)]} if cloud.vpc else {}
            values |= {"address": node.address} if node.address else {}
            yield Resource(self.name, node.name, values, {"group": group.name}, sizes=(group.sizes[0],))

    def properties(self, topology: Topology, resource: Resource) -> Properties:
        group = resource.details["group"]
        return {
            "SecurityGroups": frozenset({group}),
            "MetadataOptions": METADATA_OPTIONS,
            "IamInstanceProfile": ec2_names.role(topology.region, topology.name, group),
        }

    def created_with(self, resource: Resource) -> str:
        """A node with a fixed address comes before the groups, whose members could take that address."""
        return "template" if "address" in resource.values else self.name

    def found(self, lookup: Lookup) -> Iterator[ExistingResource]:
        for instance, marks in lookup.once(list_instances):
            if NODE in marks:
                yield read_instance(self.name, marks[NODE], instance, marks)

    def can_change(self, resource: Resource, existing: ExistingResource) -> bool:
        """Only its size can change, and its disk has programs for one architecture."""
        before = architectures.of_size(existing.values["size"])
        after = architectures.of_size(resource.values["size"])
        fixed_keys = resource.values.keys() - {"size"}
        return before == after and all(existing.values.get(key) == resource.values[key] for key in fixed_keys)

    def apply(self, context: StepContext, step: Step) -> str:
        """Launch the node, resize it, or start it if it is stopped."""
        name = step.resource.name
        group = step.resource.details["group"]
        if step.verb == "change":
            existing = context.found[step.resource.key]
            if existing.values["size"] != step.resource.values["size"]:
                resize(context, name, step.resource.values["size"])
            else:
                start(context, name)
            return existing.id
        return context.run_instance(
            NODE,
            name,
            ("node", name, *step.resource.details.get("token", ())),
            LaunchTemplate={"LaunchTemplateId": context.id_of("template", group), "Version": "$Latest"},
            SubnetId=context.id_of("subnet", step.resource.values["zone"]),
            PrivateIpAddress=step.resource.values.get("address"),
            **tagged("instance", {**context.tags(name), NODE: name}),
        )

    def delete(self, services: Aws, thing: ExistingResource) -> None:
        """Remove the termination protection, which guards against mistakes, then terminate."""
        invoke = services.ec2.connection.invoke
        invoke("ModifyInstanceAttribute", InstanceId=thing.id, DisableApiTermination={"Value": False})
        invoke("TerminateInstances", InstanceIds=[thing.id])

    def export(self, topology: Topology, resource: Resource) -> dict[str, Json]:
        group = resource.details["group"]
        properties = {
            "InstanceType": resource.values["size"],
            "DisableApiTermination": True,
            "LaunchTemplate": {
                "LaunchTemplateId": ref("template", group),
                # CloudFormation replaces an instance whose version changes. So a host that an update adds would start
                # with the first bundle. It could also move other hosts to another zone, and needs a new stack instead.
                "Version": "1",
            },
            "SubnetId": resource.values.get("subnet") or ref("subnet", resource.values["zone"]),
            **({"PrivateIpAddress": resource.values["address"]} if "address" in resource.values else {}),
            "Tags": tag_list(topology, resource.name, **{NODE: resource.name}),
        }
        return entry(resource, "EC2::Instance", properties, **when_attached(topology))

    def statements(self, grant: Grant) -> Iterator[Statement]:
        if grant.cloud.tags or any(node.address for node in grant.topology.nodes):
            yield allow("LookAtInterfaces", ["ec2:DescribeNetworkInterfaces"], ["*"], grant.in_region)


class Release(Kind):
    """A node's replacement by one of another release. Its steps come from hosts/outdated_nodes.py."""

    name = "release"


def list_instances(lookup: Lookup) -> list[tuple[Any, dict[str, str]]]:
    """The descriptions of the nodes, and of the machines that become images, each with its tags."""
    filters = ec2_filters({f"tag:{OWNER}": lookup.topology, "tag-key": [NODE, BAKE], "instance-state-name": ALIVE})
    answer = lookup.aws.ec2.connection.invoke("DescribeInstances", Filters=filters)
    instances = []
    for reservation in answer.get("Reservations") or []:
        instances += [(each, untagged(each["Tags"])) for each in reservation["Instances"]]
    return instances


def read_instance(kind: str, name: str, each: Any, marks: Mapping[str, str], **more: str) -> ExistingResource:
    size = each["InstanceType"]
    values = {"size": size, "zone": each["Placement"]["AvailabilityZone"]}
    values |= {"subnet": each.get("SubnetId"), "address": each.get("PrivateIpAddress"), **more}
    origin = Origin(each.get("ImageId", ""), marks.get(RELEASE, ""), STACK in marks)
    properties = {
        "SecurityGroups": [group["GroupId"] for group in each.get("SecurityGroups") or []],
        "MetadataOptions": each.get("MetadataOptions"),
        "IamInstanceProfile": (each.get("IamInstanceProfile") or {}).get("Arn", "").rpartition("/")[2] or None,
    }
    state = each["State"]["Name"]
    return ExistingResource(kind, name, each["InstanceId"], values, (size,), state, "", origin, properties)
