"""Deletes EC2 resources that may be gone already, with a policy that allows this only by their tags.

A resource that is gone, or seconds old, has no tags for EC2's check, so the answer may be UnauthorizedOperation instead
of NotFound. The refusal alone proves nothing: only EC2's list of the resource decides.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import Any

from primetime.core.waiting import deadline, pause
from primetime.drivers.aws.ec2 import Ec2Driver, ec2_filters
from primetime.drivers.aws.errors import NotFound, PermissionMissing

AGREED_S = 30.0  # until EC2's lists and its check of permissions agree
RETRY_S = 2.0
_LISTS = {  # prefix of an id → the call that lists it, and its parameter
    "vpc": ("DescribeVpcs", "VpcIds"),
    "subnet": ("DescribeSubnets", "SubnetIds"),
    "igw": ("DescribeInternetGateways", "InternetGatewayIds"),
    "rtb": ("DescribeRouteTables", "RouteTableIds"),
    "rtbassoc": ("DescribeRouteTables", "Filters"),
    "sg": ("DescribeSecurityGroups", "GroupIds"),
    "lt": ("DescribeLaunchTemplates", "LaunchTemplateIds"),
    "i": ("DescribeInstances", "InstanceIds"),
    "vol": ("DescribeVolumes", "VolumeIds"),
    "ami": ("DescribeImages", "ImageIds"),
}


def delete_unless_gone(ec2: Ec2Driver, resource: str, delete: Callable[[], object]) -> None:
    """Call `delete` for the resource with this id. PermissionMissing if it is refused and the resource stays listed."""
    until = deadline(AGREED_S)
    while True:
        try:
            delete()
            return
        except NotFound:
            return
        except PermissionMissing as error:
            if error.code != "UnauthorizedOperation" or resource.partition("-")[0] not in _LISTS:
                raise
            if not _is_listed(ec2, resource):
                return
            if time.monotonic() > until:
                raise
        pause(RETRY_S)


def _is_listed(ec2: Ec2Driver, resource: str) -> bool:
    action, name = _LISTS[resource.partition("-")[0]]
    value: Any = ec2_filters({"association.route-table-association-id": resource}) if name == "Filters" else [resource]
    try:
        answer = ec2.connection.invoke(action, **{name: value})
    except NotFound:
        return False
    return any(isinstance(value, list) and value for value in answer.values())
