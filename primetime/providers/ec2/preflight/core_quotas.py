"""Counts the vCPUs that an account's quotas for standard instances limit. On-demand and spot have separate quotas."""

from __future__ import annotations

import math
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from primetime.drivers.aws.parameters import untagged
from primetime.drivers.aws.tags import OWNER
from primetime.topology.ec2.cluster import CloudGroup

if TYPE_CHECKING:
    from primetime.drivers.aws.ec2 import Ec2Driver

ON_DEMAND = "on-demand"
SPOT = "spot"
CODES = {ON_DEMAND: "L-1216C47A", SPOT: "L-34B43A08"}
_STANDARD = re.compile(r"(?!dl|hpc|inf|mac|trn)[acdhimrtz]")  # other families have quotas of their own
_FILTER_VALUES = 200  # EC2's limit for one call


@dataclass(frozen=True)
class Used:
    """vCPUs of running instances: those of a topology, and all others of the account in this region."""

    own: int
    others: int


@dataclass(frozen=True)
class Quota:
    """The vCPUs of one quota: at the calendar's `peak`, and with every group at its `max`."""

    name: str
    peak: int
    most: int

    def __str__(self) -> str:
        code = f" (quota {CODES[self.name]})" if self.name in CODES else ""
        more = f"; {self.most:,} let every group reach its max" if self.most > self.peak else ""
        return f"vCPUs to request, {self.name}: {self.peak:,} at the peak{code}{more}"


def to_request(groups: Sequence[CloudGroup], members: Mapping[str, int]) -> list[Quota]:
    """The quotas that these groups count against. `members` has the peak of each group that scales."""
    at_peak = [replace(group, most=members[group.name]) if group.scales else group for group in groups]
    standard = [Quota(market, needed(at_peak, market)[1], needed(groups, market)[1]) for market in CODES]
    return [quota for quota in (*standard, *_of_other_families(groups, members)) if quota.most]


def _of_other_families(groups: Sequence[CloudGroup], members: Mapping[str, int]) -> Iterator[Quota]:
    for group in (group for group in groups if not _STANDARD.match(group.sizes[0])):
        peak, most = group.count or members[group.name], group.count or group.most or 0
        yield Quota(f"{group.sizes[0]} of group {group.name}", peak * group.cores, most * group.cores)


def needed(groups: Iterable[CloudGroup], market: str) -> tuple[int, int]:
    """vCPUs with all groups at their minimum, and at their maximum."""
    least = most = 0
    for group in (group for group in groups if _STANDARD.match(group.sizes[0])):
        base = group.count or group.least or 0
        above = (group.count or group.most or 0) - base
        on_demand = math.ceil(above * round(100 * (1 - group.spot_share)) / 100)  # Auto Scaling rounds these up
        least += group.cores * (base if market == ON_DEMAND else 0)
        most += group.cores * (base + on_demand if market == ON_DEMAND else above - on_demand)
    return least, most


def used(ec2: Ec2Driver, topology: str, market: str) -> Used:
    """The vCPUs that count against a market's quota now."""
    from primetime.drivers.aws.ec2 import ec2_filters  # imported late: a budget needs no driver

    answer = ec2.connection.invoke(
        "DescribeInstances", Filters=ec2_filters({"instance-state-name": ["pending", "running"]})
    )
    running = []  # (size, whether it belongs to the topology)
    for reservation in answer.get("Reservations") or []:
        for instance in reservation["Instances"]:
            is_in_market = (instance.get("InstanceLifecycle") == SPOT) == (market == SPOT)
            if _STANDARD.match(instance["InstanceType"]) and is_in_market:
                owner = untagged(instance.get("Tags")).get(OWNER)
                running.append((instance["InstanceType"], owner == topology))
    cores = _cores(ec2, sorted({size for size, _ in running}))
    own = sum(cores.get(size, 0) for size, is_own in running if is_own)
    others = sum(cores.get(size, 0) for size, is_own in running if not is_own)
    return Used(own, others)


def _cores(ec2: Ec2Driver, sizes: list[str]) -> dict[str, int]:
    from primetime.drivers.aws.ec2 import ec2_filters

    cores_by_size = {}
    for first in range(0, len(sizes), _FILTER_VALUES):
        filters = ec2_filters({"instance-type": sizes[first : first + _FILTER_VALUES]})
        answer = ec2.connection.invoke("DescribeInstanceTypes", Filters=filters)
        for instance_type in answer.get("InstanceTypes") or []:
            cores_by_size[instance_type["InstanceType"]] = int(instance_type["VCpuInfo"]["DefaultVCpus"])
    return cores_by_size
