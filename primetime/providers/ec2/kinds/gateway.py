"""The internet gateway of the topology's own VPC."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress

from primetime.drivers.aws.errors import NotFound
from primetime.drivers.aws.parameters import tagged
from primetime.providers.ec2.kinds.kind import Kind, Lookup, Wanted
from primetime.providers.ec2.policies.grant import of_service
from primetime.providers.ec2.resources.cloudformation_values import Json, entry, logical_id, ref, tag_list
from primetime.providers.ec2.resources.existing import Aws, ExistingResource
from primetime.providers.ec2.resources.resource import Resource, Step
from primetime.providers.ec2.resources.step_context import StepContext
from primetime.topology import Topology


class Gateway(Kind):
    name = "gateway"
    needs = ("network",)
    belongs_to = "cluster"
    is_changeable = True
    is_made_in_parts = True
    reads = ("ec2:DescribeInternetGateways",)
    creates = ("ec2:CreateInternetGateway",)
    changes = of_service("ec2", "AttachInternetGateway", "DetachInternetGateway", "DeleteInternetGateway")
    is_of_own_network = True
    ec2_lists = (("DescribeInternetGateways", "InternetGateways", "InternetGatewayId"),)

    def declared(self, wanted: Wanted) -> Iterator[Resource]:
        if wanted.has_own_network:
            yield Resource(self.name, wanted.topology.name, {"attached": True})

    def found(self, lookup: Lookup) -> Iterator[ExistingResource]:
        networks = [network.id for network in lookup.of_kind("network")]
        for each, name in lookup.describe("DescribeInternetGateways", "InternetGateways"):
            attached = [one["VpcId"] for one in each.get("Attachments") or []]
            within = attached[0] if attached else ""
            values = {"attached": within in (networks or attached)}  # a new network may not be listed yet
            yield ExistingResource(self.name, name, each["InternetGatewayId"], values, extra=attached, within=within)

    def apply(self, context: StepContext, step: Step) -> str:
        if step.resource.key not in context.ids:
            made = context.invoke(
                "CreateInternetGateway", **tagged("internet-gateway", context.tags(step.resource.name))
            )
            context.ids[step.resource.key] = made["InternetGateway"]["InternetGatewayId"]
        gateway_id = context.id_of("gateway")
        context.invoke("AttachInternetGateway", InternetGatewayId=gateway_id, VpcId=context.id_of("network"))
        return gateway_id

    def delete(self, services: Aws, thing: ExistingResource) -> None:
        for network in thing.extra:
            with suppress(NotFound):
                services.ec2.connection.invoke("DetachInternetGateway", InternetGatewayId=thing.id, VpcId=network)
        services.ec2.connection.invoke("DeleteInternetGateway", InternetGatewayId=thing.id)

    def export(self, topology: Topology, resource: Resource) -> dict[str, Json]:
        attachment = {
            "InternetGatewayId": ref("gateway", resource.name),
            "VpcId": ref("network", topology.name),
        }
        return {
            **entry(resource, "EC2::InternetGateway", {"Tags": tag_list(topology, resource.name)}),
            logical_id("attachment", resource.name): {
                "Type": "AWS::EC2::VPCGatewayAttachment",
                "Properties": attachment,
            },
        }
