"""The route table of the topology's own VPC, which leads to its gateway."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from functools import partial

from primetime.core.errors import NotAsDeclared
from primetime.drivers.aws.errors import AlreadyExists, TokenSpent
from primetime.drivers.aws.parameters import tagged
from primetime.inventory.firewall import ANY
from primetime.providers.ec2.kinds.kind import Kind, Lookup, Wanted
from primetime.providers.ec2.policies.grant import of_service
from primetime.providers.ec2.resources.cloudformation_values import Json, entry, logical_id, ref, tag_list
from primetime.providers.ec2.resources.deletion import delete_unless_gone
from primetime.providers.ec2.resources.existing import Aws, ExistingResource
from primetime.providers.ec2.resources.resource import Resource, Step
from primetime.providers.ec2.resources.step_context import StepContext
from primetime.topology import Topology


class Routes(Kind):
    name = "routes"
    needs = ("network", "gateway", "subnet")
    belongs_to = "cluster"
    is_changeable = True
    is_made_in_parts = True
    reads = ("ec2:DescribeRouteTables",)
    creates = ("ec2:CreateRouteTable",)
    changes = of_service(
        "ec2", "CreateRoute", "ReplaceRoute", "AssociateRouteTable", "DisassociateRouteTable", "DeleteRouteTable"
    )
    is_of_own_network = True
    ec2_lists = (("DescribeRouteTables", "RouteTables", "RouteTableId"),)

    def declared(self, wanted: Wanted) -> Iterator[Resource]:
        if wanted.has_own_network:
            zones = tuple(sorted(wanted.cloud.zones))
            yield Resource(self.name, wanted.topology.name, {"default": True, "zones": zones})

    def found(self, lookup: Lookup) -> Iterator[ExistingResource]:
        for each, name in lookup.describe("DescribeRouteTables", "RouteTables"):
            gateways = {route.get("DestinationCidrBlock"): route.get("GatewayId") for route in each["Routes"]}
            associations = [one for one in each.get("Associations") or [] if one.get("SubnetId")]
            joined = {one["SubnetId"]: one["RouteTableAssociationId"] for one in associations}
            values = {"default": gateways.get(ANY), "subnets": tuple(joined)}
            within = each["VpcId"] if joined else ""
            yield ExistingResource(self.name, name, each["RouteTableId"], values, extra=joined, within=within)

    def apply(self, context: StepContext, step: Step) -> str:
        existing = context.found.get(step.resource.key)
        if step.resource.key not in context.ids:
            context.ids[step.resource.key] = _create_route_table(context, step.resource.name)
        table = context.id_of("routes")
        if not existing or not existing.values["default"]:
            route = {"RouteTableId": table, "DestinationCidrBlock": ANY, "GatewayId": context.id_of("gateway")}
            try:
                context.invoke("CreateRoute", **route)
            except AlreadyExists:  # it leads elsewhere, or to a deleted gateway
                context.invoke("ReplaceRoute", **route)
        joined = existing.extra if existing else {}
        for subnet_id in context.subnets():
            if subnet_id not in joined:
                context.invoke("AssociateRouteTable", RouteTableId=table, SubnetId=subnet_id)
        for subnet_id in sorted(joined.keys() - context.subnets()):  # another team's hosts may need the route
            context.progress(f"warning: {table} keeps {subnet_id}, which is not declared: disassociate it on AWS")
        return table

    def delete(self, services: Aws, thing: ExistingResource) -> None:
        for association in thing.extra.values():
            detach = partial(services.ec2.connection.invoke, "DisassociateRouteTable", AssociationId=association)
            delete_unless_gone(services.ec2, association, detach)
        services.ec2.connection.invoke("DeleteRouteTable", RouteTableId=thing.id)

    def export(self, topology: Topology, resource: Resource) -> dict[str, Json]:
        table = ref("routes", resource.name)
        every = entry(
            resource,
            "EC2::RouteTable",
            {"VpcId": ref("network", topology.name), "Tags": tag_list(topology, resource.name)},
        )
        every[logical_id("default-route", resource.name)] = {
            "Type": "AWS::EC2::Route",
            "DependsOn": logical_id("attachment", topology.name),
            "Properties": {
                "RouteTableId": table,
                "DestinationCidrBlock": ANY,
                "GatewayId": ref("gateway", topology.name),
            },
        }
        for zone in resource.values["zones"]:
            every[logical_id("association", zone)] = {
                "Type": "AWS::EC2::SubnetRouteTableAssociation",
                "Properties": {"RouteTableId": table, "SubnetId": ref("subnet", zone)},
            }
        return every


def _create_route_table(context: StepContext, name: str) -> str:
    marks = tagged("route-table", context.tags(name))
    for token in context.tokens("routes"):
        with suppress(TokenSpent):  # its table was deleted
            made = context.invoke("CreateRouteTable", VpcId=context.id_of("network"), ClientToken=token, **marks)
            return str(made["RouteTable"]["RouteTableId"])
    raise NotAsDeclared("EC2 refuses every client token for the route table", hint="try again tomorrow")
