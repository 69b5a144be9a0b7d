"""A subnet for each zone of the topology's own VPC."""

from __future__ import annotations

from collections.abc import Iterator

from primetime.drivers.aws.parameters import tagged
from primetime.providers.ec2.kinds.kind import Kind, Lookup, Wanted
from primetime.providers.ec2.resources import guard_duty
from primetime.providers.ec2.resources.cloudformation_values import Json, entry, ref, tag_list
from primetime.providers.ec2.resources.existing import Aws, ExistingResource
from primetime.providers.ec2.resources.resource import Resource, Step
from primetime.providers.ec2.resources.step_context import StepContext
from primetime.topology import Topology


class Subnet(Kind):
    name = "subnet"
    needs = ("network",)
    deleted_after = "gateway"  # which is detached only when no public address is left
    belongs_to = "cluster"
    reads = ("ec2:DescribeSubnets",)
    creates = ("ec2:CreateSubnet",)
    changes = ("ec2:ModifySubnetAttribute", "ec2:DeleteSubnet")
    is_of_own_network = True
    ec2_lists = (("DescribeSubnets", "Subnets", "SubnetId"),)

    def declared(self, wanted: Wanted) -> Iterator[Resource]:
        for zone, cidr in wanted.cloud.subnets().items() if wanted.has_own_network else ():
            yield Resource(self.name, zone, {"cidr": cidr})
            yield Resource(Addresses.name, zone, {"public": True})

    def found(self, lookup: Lookup) -> Iterator[ExistingResource]:
        for each, name in lookup.describe("DescribeSubnets", "Subnets"):
            yield ExistingResource(self.name, name, each["SubnetId"], {"cidr": each["CidrBlock"]}, within=each["VpcId"])
            if each.get("MapPublicIpOnLaunch"):
                yield ExistingResource(Addresses.name, name, each["SubnetId"], {"public": True})

    def apply(self, context: StepContext, step: Step) -> str:
        made = context.invoke(
            "CreateSubnet",
            VpcId=context.id_of("network"),
            CidrBlock=step.resource.values["cidr"],
            AvailabilityZone=step.resource.name,
            **tagged("subnet", context.tags(step.resource.name)),
        )
        return str(made["Subnet"]["SubnetId"])

    def delete(self, services: Aws, thing: ExistingResource) -> None:
        with guard_duty.clearing_if_in_use(services.ec2, thing.within):
            services.ec2.connection.invoke("DeleteSubnet", SubnetId=thing.id)

    def export(self, topology: Topology, resource: Resource) -> dict[str, Json]:
        properties = {
            "VpcId": ref("network", topology.name),
            "CidrBlock": resource.values["cidr"],
            "AvailabilityZone": resource.name,
            "MapPublicIpOnLaunch": True,
            "Tags": tag_list(topology, resource.name),
        }
        return entry(resource, "EC2::Subnet", properties)


class Addresses(Kind):
    """Public addresses for a subnet's instances: their only way to reach AWS and package mirrors."""

    name = "addresses"
    needs = ("subnet",)
    belongs_to = "cluster"
    is_counted = False

    def apply(self, context: StepContext, step: Step) -> None:
        subnet_id = context.id_of("subnet", step.resource.name)
        context.invoke("ModifySubnetAttribute", SubnetId=subnet_id, MapPublicIpOnLaunch={"Value": True})
