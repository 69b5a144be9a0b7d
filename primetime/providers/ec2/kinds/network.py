"""The topology's own VPC."""

from __future__ import annotations

from collections.abc import Iterator

from primetime.drivers.aws.parameters import tagged
from primetime.providers.ec2.kinds.kind import Kind, Lookup, Wanted
from primetime.providers.ec2.policies.grant import Grant, Statement, allow, of_service
from primetime.providers.ec2.resources import guard_duty
from primetime.providers.ec2.resources.cloudformation_values import Json, entry, tag_list
from primetime.providers.ec2.resources.existing import Aws, ExistingResource
from primetime.providers.ec2.resources.resource import Resource, Step
from primetime.providers.ec2.resources.step_context import StepContext
from primetime.topology import Topology


class Network(Kind):
    name = "network"
    belongs_to = "cluster"
    reads = ("ec2:DescribeVpcs",)
    creates = ("ec2:CreateVpc",)
    changes = ("ec2:DeleteVpc",)
    is_of_own_network = True
    ec2_lists = (("DescribeVpcs", "Vpcs", "VpcId"),)

    def declared(self, wanted: Wanted) -> Iterator[Resource]:
        if wanted.has_own_network:
            yield Resource(self.name, wanted.topology.name, {"cidr": wanted.cloud.network})

    def found(self, lookup: Lookup) -> Iterator[ExistingResource]:
        for each, name in lookup.describe("DescribeVpcs", "Vpcs"):
            yield ExistingResource(self.name, name, each["VpcId"], {"cidr": each["CidrBlock"]})

    def apply(self, context: StepContext, step: Step) -> str:
        marks = tagged("vpc", context.tags(step.resource.name))
        return str(context.invoke("CreateVpc", CidrBlock=step.resource.values["cidr"], **marks)["Vpc"]["VpcId"])

    def delete(self, services: Aws, thing: ExistingResource) -> None:
        with guard_duty.clearing_if_in_use(services.ec2, thing.id):
            services.ec2.connection.invoke("DeleteVpc", VpcId=thing.id)

    def export(self, topology: Topology, resource: Resource) -> dict[str, Json]:
        return entry(
            resource, "EC2::VPC", {"CidrBlock": resource.values["cidr"], "Tags": tag_list(topology, resource.name)}
        )

    def statements(self, grant: Grant) -> Iterator[Statement]:
        if grant.cloud.vpc:
            looks = ("DescribeVpcAttribute", "DescribeDhcpOptions", "DescribeNatGateways", "DescribeNetworkAcls")
            yield allow("LookAtVpc", of_service("ec2", *looks), ["*"], grant.in_region)
