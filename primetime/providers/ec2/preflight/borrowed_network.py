"""Finds what an existing network (`vpc`) lacks for a topology. It only reads."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property
from ipaddress import IPv4Network
from typing import Any

from primetime.core.plurals import plural
from primetime.drivers.aws.ec2 import ec2_filters
from primetime.inventory.firewall import ANY
from primetime.providers.ec2.preflight.network_acls import blocked
from primetime.providers.ec2.resources.existing import Aws
from primetime.providers.ec2.resources.resource import Resource
from primetime.topology.ec2.account import Vpc
from primetime.topology.ec2.cluster import Cloud

# AWS's minimum for each subnet of a load balancer.
BALANCER_ADDRESSES = 8
BALANCER_PREFIX = 27
# Targets of a default route that can serve hosts without public addresses. Only a NAT gateway is followed further.
_WAYS_OUT = ("NatGatewayId", "TransitGatewayId", "NetworkInterfaceId", "InstanceId", "CoreNetworkArn")
Plain = Mapping[str, Any]


class BorrowedNetwork:
    """A declared network as EC2 describes it. `new` are the resources that a plan creates."""

    def __init__(self, services: Aws, cloud: Cloud, vpc: Vpc, declared: Sequence[Resource], new: Sequence[Resource]):
        self._invoke = services.ec2.connection.invoke
        self._cloud = cloud
        self._vpc = vpc
        self._new = new
        self._ports = sorted({resource.values["port"] for resource in declared if resource.kind == "listener"})

    def missing(self) -> Iterator[str]:
        """A sentence with a next step for each problem."""
        cloud = self._cloud
        vpc = self._vpc
        if not self._list("DescribeVpcs", "Vpcs"):
            yield f"{vpc.id} does not exist in {cloud.region} of this account: check vpc, region and your credentials"
            return
        yield from self._names()
        if self._ports and not vpc.public:
            yield "the load balancer has no subnets: list one for each zone under subnets, as public"
        for kind, subnets in (("private", vpc.private), ("public", vpc.public)):
            for zone, subnet in zip(cloud.zones, subnets, strict=False):
                yield from (f"{kind} {subnet} {problem}" for problem in self._subnet(kind, zone, subnet))

    def cidrs(self) -> dict[str, str]:
        """Zone → the addresses of its private subnet, if that exists."""
        subnets = zip(
            self._cloud.zones, (self._subnets.get(subnet_id, {}) for subnet_id in self._vpc.private), strict=True
        )
        return {zone: subnet["CidrBlock"] for zone, subnet in subnets if subnet.get("CidrBlock")}

    def _list(self, action: str, into: str) -> list[Plain]:
        parameter = "Filter" if action == "DescribeNatGateways" else "Filters"
        return self._invoke(action, **{parameter: ec2_filters({"vpc-id": self._vpc.id})}).get(into) or []

    @cached_property
    def _subnets(self) -> dict[str, Plain]:
        return {subnet["SubnetId"]: subnet for subnet in self._list("DescribeSubnets", "Subnets")}

    @cached_property
    def _tables(self) -> list[Plain]:
        return self._list("DescribeRouteTables", "RouteTables")

    @cached_property
    def _acls(self) -> list[Plain]:
        return self._list("DescribeNetworkAcls", "NetworkAcls")

    @cached_property
    def _nat_gateways(self) -> dict[str, Plain]:
        return {gateway["NatGatewayId"]: gateway for gateway in self._list("DescribeNatGateways", "NatGateways")}

    def _names(self) -> Iterator[str]:
        """Hosts need AWS's resolver, or the company's own."""
        answer = self._invoke("DescribeVpcAttribute", VpcId=self._vpc.id, Attribute="enableDnsSupport")
        if answer["EnableDnsSupport"]["Value"]:
            return
        if not self._dns_servers() - {"AmazonProvidedDNS"}:
            yield f"{self._vpc.id} resolves no names: turn on enableDnsSupport, or name DNS servers in its DHCP options"

    def _dns_servers(self) -> set[str]:
        """Return the DNS servers in the VPC's DHCP options."""
        options_id = self._list("DescribeVpcs", "Vpcs")[0].get("DhcpOptionsId") or "default"
        if options_id == "default":
            return set()
        servers: set[str] = set()
        for options in self._invoke("DescribeDhcpOptions", DhcpOptionsIds=[options_id])["DhcpOptions"]:
            for option in options.get("DhcpConfigurations") or []:
                if option["Key"] == "domain-name-servers":
                    servers.update(server["Value"] for server in option["Values"])
        return servers

    def _subnet(self, kind: str, zone: str, name: str) -> Iterator[str]:
        subnet = self._subnets.get(name)
        if subnet is None:
            yield f"is not part of {self._vpc.id}: choose one of {', '.join(sorted(self._subnets)) or 'another VPC'}"
            return
        if subnet["AvailabilityZone"] != zone:
            yield f"is in {subnet['AvailabilityZone']}, not in {zone}: list one for each zone, in the order of zones"
        if not subnet.get("CidrBlock"):
            yield "has no IPv4 addresses: choose another subnet"
            return
        cidr = IPv4Network(subnet["CidrBlock"])
        if not cidr.subnet_of(IPv4Network(self._cloud.network)):
            yield (
                f"({cidr}) is outside of network {self._cloud.network}, so the hosts' firewalls would drop its "
                "packets: write a network that contains all subnets"
            )
        free = int(subnet["AvailableIpAddressCount"])
        if kind == "private":
            yield from self._private(subnet, zone, free)
        else:
            yield from self._public(subnet, cidr, free)
        for acl in self._acls:
            if name in [association.get("SubnetId") for association in acl.get("Associations") or []]:
                for traffic in blocked(acl["Entries"] or [], self._ports if kind == "public" else None):
                    yield f"has the network ACL {acl['NetworkAclId']}, which blocks {traffic}: allow that"

    def _private(self, subnet: Plain, zone: str, free: int) -> Iterator[str]:
        if subnet.get("MapPublicIpOnLaunch"):
            yield "gives hosts public addresses (MapPublicIpOnLaunch): turn that off, or choose another subnet"
        if reason := self._no_way_out(subnet["SubnetId"]):
            yield (
                f"has no way out ({reason}), but hosts need AWS's APIs and Debian's packages: route {ANY} to a NAT "
                "gateway in a public subnet, or to a transit gateway"
            )
        needed = sum(resource.kind == "node" and resource.values["zone"] == zone for resource in self._new)
        needed += sum(
            -(-resource.values["min"] // len(self._cloud.zones)) for resource in self._new if resource.kind == "group"
        )
        if free < needed:
            yield f"has room for {plural(free, 'host')}, but the plan adds {needed}: choose a larger subnet"

    def _public(self, subnet: Plain, cidr: IPv4Network, free: int) -> Iterator[str]:
        if self._ports and not self._has_gateway(subnet["SubnetId"]):
            yield f"has no internet gateway, so phones cannot reach the load balancer: route {ANY} to one"
        is_small = cidr.prefixlen > BALANCER_PREFIX or free < BALANCER_ADDRESSES
        if is_small and any(resource.kind == "balancer" for resource in self._new):
            yield (
                f"is too small for a load balancer (/{cidr.prefixlen}, {free} free): choose one of at least "
                f"/{BALANCER_PREFIX} with {BALANCER_ADDRESSES} free addresses"
            )

    def _default_route(self, subnet: str) -> Plain:
        """The route to the internet in the subnet's own table, or else in the main one; empty if there is none."""
        for key, value in (("SubnetId", subnet), ("Main", True)):
            for table in self._tables:
                if any(association.get(key) == value for association in table.get("Associations") or []):
                    return next((route for route in table["Routes"] if route.get("DestinationCidrBlock") == ANY), {})
        return {}

    def _has_gateway(self, subnet: str) -> bool:
        """Whether it leads to an internet gateway, or to the endpoint of a firewall in front of one."""
        route = self._default_route(subnet)
        return route.get("State") != "blackhole" and (route.get("GatewayId") or "").startswith(("igw-", "vpce-"))

    def _no_way_out(self, subnet: str) -> str:
        """Why hosts without public addresses cannot reach the internet from this subnet; empty if they may."""
        route = self._default_route(subnet)
        gateway = route.get("GatewayId") or ""
        if not route:
            return f"no route for {ANY}"
        if route.get("State") == "blackhole":
            return f"the target of its route for {ANY} is gone"
        if gateway.startswith("igw-"):
            return f"{gateway} serves only hosts with public addresses"
        if not gateway and not any(route.get(key) for key in _WAYS_OUT):
            return f"its route for {ANY} ends in another VPC"
        nat = self._nat_gateways.get(route["NatGatewayId"]) if route.get("NatGatewayId") else None
        if nat and nat["State"] not in ("available", "pending"):
            return f"{nat['NatGatewayId']} is {nat['State']}"
        # a private NAT gateway leads to other networks of the company, and a regional one has no subnet
        is_in_public_subnet = nat and nat.get("ConnectivityType") != "private" and nat.get("SubnetId")
        if nat and is_in_public_subnet and not self._has_gateway(nat["SubnetId"]):
            return f"{nat['NatGatewayId']} is in {nat['SubnetId']}, which has no internet gateway"
        return ""
