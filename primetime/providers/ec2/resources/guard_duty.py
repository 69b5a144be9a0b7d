"""Removes what GuardDuty has put into a topology's own network, because it blocks the network's deletion.

Where GuardDuty manages agents, it adds an endpoint and a security group to each VPC with instances. The operator's
policy lacks the permissions to delete them, since IAM could not confine these to the topology.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager, suppress

from primetime.core.errors import PrimetimeError
from primetime.drivers.aws.ec2 import Ec2Driver, ec2_filters
from primetime.drivers.aws.errors import InUse, NotFound, PermissionMissing

TAG = "GuardDutyManaged"
PERMISSIONS = "ec2:DescribeVpcEndpoints, ec2:DeleteVpcEndpoints and ec2:DeleteSecurityGroup"


@contextmanager
def clearing_if_in_use(ec2: Ec2Driver, vpc: str) -> Iterator[None]:
    """For a deletion in this network. InUse is raised all the same, so that the caller tries again."""
    try:
        yield
    except InUse:
        _clear(ec2, vpc)
        raise


def _clear(ec2: Ec2Driver, vpc: str) -> None:
    invoke = ec2.connection.invoke
    filters = ec2_filters({"vpc-id": vpc, f"tag:{TAG}": "true"})
    groups = invoke("DescribeSecurityGroups", Filters=filters).get("SecurityGroups") or []
    if not groups:
        return
    try:
        for endpoint in invoke("DescribeVpcEndpoints", Filters=filters).get("VpcEndpoints") or []:
            if endpoint["State"].lower() not in ("deleting", "deleted"):
                invoke("DeleteVpcEndpoints", VpcEndpointIds=[endpoint["VpcEndpointId"]])
        for group in groups:
            with suppress(InUse, NotFound):  # the endpoint needs minutes to release it
                invoke("DeleteSecurityGroup", GroupId=group["GroupId"])
    except PermissionMissing as error:
        raise PrimetimeError(
            f"GuardDuty's endpoint and security group block the removal of {vpc}, and you lack {error.permission}",
            hint=f"have both deleted, which have the tag {TAG}, or get {PERMISSIONS}. Then run the command again",
        ) from error
