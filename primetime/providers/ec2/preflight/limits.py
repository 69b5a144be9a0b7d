"""Compares the values that grow with a topology with AWS's fixed limits."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from datetime import UTC, datetime
from ipaddress import IPv4Network

from primetime.core.errors import Problem
from primetime.core.plurals import plural
from primetime.drivers.aws import regions
from primetime.drivers.aws.ec2 import ec2_filters
from primetime.drivers.aws.iam import Account
from primetime.providers.ec2.boot.user_data import aws_settings, user_data
from primetime.providers.ec2.hosts.live import machines
from primetime.providers.ec2.policies import iam_policy
from primetime.providers.ec2.policies.documents import INLINE_CHARACTERS, characters
from primetime.providers.ec2.preflight.borrowed_network import BALANCER_ADDRESSES
from primetime.providers.ec2.resources.existing import Aws
from primetime.providers.ec2.resources.resource import Resource
from primetime.providers.ec2.resources.traffic import balanced_endpoints, exposed_endpoints
from primetime.topology import Topology, cloud_of
from primetime.topology.ec2 import schedule as ec2_schedule

USER_DATA_BYTES = 16_384
KEYS_BYTES = 450  # in user-data: the bucket's name and two public keys, which do not exist before `up`
BALANCER_TARGETS = 500  # with cross-zone balancing; a member counts once for each target group
RESERVED_ADDRESSES = 5  # of each subnet


def too_large(topology: Topology, resources: Sequence[Resource]) -> Iterator[str]:
    """A sentence with a next step for each value that AWS would refuse."""
    cloud = cloud_of(topology)
    account = Account("0" * 12, regions.partition(cloud.region))
    for group in cloud.groups:
        if (size := characters(iam_policy.policy(topology, group, account))) > INLINE_CHARACTERS:
            yield (
                f"the policy of group {group.name} has {size:,} of {INLINE_CHARACTERS:,} characters: give it fewer "
                "roles, secrets, streams or buckets"
            )
    shared = aws_settings(topology)
    for template in (resource for resource in resources if "boot" in resource.details):
        if (size := len(user_data(template.details["boot"] | shared).encode()) + KEYS_BYTES) > USER_DATA_BYTES:
            yield (
                f"the user-data of group {template.name} has {size:,} of {USER_DATA_BYTES:,} bytes: give it fewer "
                "roles, or set fewer variables AWS_ENDPOINT_URL_*"
            )


def crowded_balancers(topology: Topology) -> Iterator[Problem]:
    """A problem for each group that may grow beyond the targets of its load balancer."""
    for group in topology.scaling_groups:
        if (ports := len(balanced_endpoints(group, exposed_endpoints(topology, group)))) * (
            group.most or 0
        ) > BALANCER_TARGETS:
            yield Problem(
                f"with {plural(ports, 'public port')}, a load balancer takes {BALANCER_TARGETS // ports} members by "
                f"default, but group {group.name} may have {group.most}",
                "choose a larger size and a lower max, or ask AWS for more targets",
            )


def lacking_addresses(services: Aws, topology: Topology) -> Iterator[Problem]:
    """A problem if the subnets cannot hold the hosts of the largest scheduled show."""
    cloud, needed = cloud_of(topology), len(topology.nodes)
    for group in topology.scaling_groups:
        scheduled = (action.min_size or 0 for action in ec2_schedule.actions(cloud, group, datetime.now(UTC)))
        needed += max([ec2_schedule.size_at(cloud, group, datetime.now(UTC)), *scheduled])
    if cloud.vpc:
        answer = services.ec2.connection.invoke("DescribeSubnets", Filters=ec2_filters({"vpc-id": cloud.vpc.id}))
        ours = [subnet for subnet in answer.get("Subnets") or [] if subnet["SubnetId"] in cloud.vpc.private]
        room = sum(int(subnet["AvailableIpAddressCount"]) for subnet in ours) + len(machines(services, topology))
    else:
        taken = RESERVED_ADDRESSES + (BALANCER_ADDRESSES if topology.scaling_groups else 0)
        room = sum(IPv4Network(cidr).num_addresses - taken for cidr in cloud.subnets().values())
    if needed > room:
        yield Problem(
            f"the subnets have room for {plural(room, 'host')}, but the largest show needs {needed}",
            "choose larger networks",
        )
