"""Finds what a company's account lacks for a topology: in its network, on the way to the hosts, and in IAM."""

from __future__ import annotations

import shutil
from collections.abc import Iterator, Mapping, Sequence

from primetime.core.ssh.proxy import SSM_PROGRAMS
from primetime.drivers.aws.ec2 import ec2_filters
from primetime.providers.ec2.boot.base_images import RELEASES
from primetime.providers.ec2.preflight.borrowed_network import BorrowedNetwork
from primetime.providers.ec2.resources.existing import Aws, ExistingResource, Key
from primetime.providers.ec2.resources.resource import Resource
from primetime.providers.ec2.resources.traffic import balanced_endpoints, exposed_endpoints
from primetime.topology import Topology, cloud_of
from primetime.topology.ec2.account import JUMP, SSM
from primetime.topology.ec2.cluster import address_problem


def missing(
    services: Aws, topology: Topology, declared: Sequence[Resource], existing: Mapping[Key, ExistingResource]
) -> Iterator[str]:
    """A sentence with a next step for each problem. Without the keys for such an account, AWS gets no call."""
    cloud = cloud_of(topology)
    new = [resource for resource in declared if resource.key not in existing]
    if cloud.vpc:
        network = BorrowedNetwork(services, cloud, cloud.vpc, declared, new)
        yield from network.missing()
        yield from _fixed_addresses(services, new, cloud.vpc.id, network.cidrs())
    else:
        own = existing.get(("network", topology.name))
        yield from _fixed_addresses(services, new, own.id if own else "", cloud.subnets())
    yield from _check_access(topology)
    if cloud.permissions_boundary and not services.iam.has_policy(cloud.permissions_boundary):
        yield f"the policy {cloud.permissions_boundary} does not exist in this account: correct permissions_boundary"


def _fixed_addresses(services: Aws, new: Sequence[Resource], vpc: str, cidrs: Mapping[str, str]) -> Iterator[str]:
    """Addresses that new nodes cannot get. `cidrs` are the subnets by zone; `vpc` is empty if it does not exist yet."""
    for node in (resource for resource in new if resource.kind == "node" and "address" in resource.values):
        address = node.values["address"]
        zone = node.values["zone"]
        problem = address_problem(address, cidrs[zone]) if zone in cidrs else ""
        if problem:
            yield f"address {address} of {node.name} in {zone} {problem}"
        elif vpc:
            filters = ec2_filters({"vpc-id": vpc, "addresses.private-ip-address": address})  # also secondary ones
            answer = services.ec2.connection.invoke("DescribeNetworkInterfaces", Filters=filters)
            for user in answer.get("NetworkInterfaces") or []:
                yield f"address {address} of {node.name} is taken by {user['NetworkInterfaceId']}: choose a free one"


def _check_access(topology: Topology) -> Iterator[str]:
    cloud = cloud_of(topology)
    if cloud.access.kind == SSM:
        if topology.image in RELEASES:
            yield "access: ssm needs the SSM Agent, which Debian's image lacks: set image to the id of one that has it"
    elif cloud.vpc and not cloud.private_controllers:
        source = "the jump host's private address" if cloud.access.kind == JUMP else "your VPN's network, or set access"
        yield f"hosts have no public addresses, and controllers has no private network: add {source}"


def no_way_in(topology: Topology) -> str:
    """Why this machine certainly cannot log in to the hosts, with a next step; empty if it may."""
    cloud = cloud_of(topology)
    if cloud.access.kind == SSM:
        lacking = " and ".join(name for name in SSM_PROGRAMS if not shutil.which(name))
        return lacking and f"access: ssm needs {lacking} on this machine: install AWS's CLI and Session Manager plugin"
    if cloud.controllers or cloud.vpc:  # `missing` covers an existing network
        return ""
    return (
        "controllers is empty, so no machine accepts SSH: converge, ssh and spool adopt cannot work. Set it to "
        "your own network, for example [203.0.113.7/32]"
    )


def warnings(topology: Topology) -> Iterator[str]:
    """Drawbacks that do not prevent `up`."""
    cloud = cloud_of(topology)
    yield from filter(None, [no_way_in(topology)])
    for group in cloud.groups:
        if cloud.vpc and not group.scales and balanced_endpoints(group, exposed_endpoints(topology, group)):
            yield (
                f"phones cannot reach group {group.name}, whose hosts have no public addresses: write min and max "
                "instead of count, so that it gets a load balancer"
            )
