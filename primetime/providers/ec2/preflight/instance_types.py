"""Reads EC2's descriptions of a topology's instance types, and finds those that do not encrypt their traffic."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from primetime.drivers.aws.ec2 import ec2_filters
from primetime.providers.ec2.resources.existing import Aws
from primetime.topology import Topology, cloud_of


def describe(services: Aws, topology: Topology) -> dict[str, Any]:
    """Size → its description, for the declared sizes that exist in the region."""
    sizes = sorted({size for group in cloud_of(topology).groups for size in group.sizes})
    answer = services.ec2.connection.invoke("DescribeInstanceTypes", Filters=ec2_filters({"instance-type": sizes}))
    return {size["InstanceType"]: size for size in answer.get("InstanceTypes") or []}


def unencrypted(topology: Topology, known: Mapping[str, Any]) -> Iterator[str]:
    """A sentence for each size whose traffic to other instances AWS does not encrypt."""
    rule = ", which hardened requires" if topology.hardened else ""
    for group in cloud_of(topology).groups:
        for size in group.sizes:
            if size in known and not known[size].get("NetworkInfo", {}).get("EncryptionInTransitSupported"):
                yield (
                    f"size {size} of group {group.name} lacks encryption between instances{rule}: choose a family "
                    "such as c6i, c6a, m6i or c7g"
                )
