"""IAM policy for operators of a topology: the permissions that the commands need, and no others.

Actions that AWS cannot restrict to certain resources are allowed for all of them in this region. Changing or deleting
EC2 resources is only allowed if they have the topology's tag.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from primetime.drivers.aws.iam import Account
from primetime.drivers.aws.tags import OWNER
from primetime.machines.ec2.desired_state import balanced, exposed
from primetime.machines.ec2.lock import TAG as LOCK
from primetime.topology import Topology, cloud_of, ec2_names

Statement = dict[str, Any]

_LOOK = {
    "ec2": (
        *("DescribeVpcs", "DescribeInternetGateways", "DescribeSubnets", "DescribeRouteTables"),
        *("DescribeSecurityGroups", "DescribeLaunchTemplates", "DescribeLaunchTemplateVersions", "DescribeInstances"),
        *("DescribeVolumes", "DescribeImages", "DescribeSnapshots"),
        *("DescribeInstanceTypes", "DescribeInstanceTypeOfferings"),
    ),
    "autoscaling": (
        *("DescribeAutoScalingGroups", "DescribeLifecycleHooks", "DescribeScheduledActions"),
        "DescribeScalingActivities",
    ),
    "elasticloadbalancing": (
        *("DescribeLoadBalancers", "DescribeTargetGroups", "DescribeTags", "DescribeListeners"),
        *("DescribeLoadBalancerAttributes", "DescribeTargetHealth"),
    ),
    "ssm": ("DescribeParameters",),
    "servicequotas": ("GetServiceQuota",),
}
_LOOK_EVERYWHERE = (
    "iam:ListRoles",
    "iam:ListInstanceProfiles",
    "pricing:GetProducts",
)  # these services have no regions
_MAKE = (
    *("CreateVpc", "CreateInternetGateway", "CreateSubnet", "CreateRouteTable", "CreateSecurityGroup"),
    *("CreateLaunchTemplate", "RunInstances", "CreateVolume", "CreateImage", "CreateTags"),
)
_CHANGE = (
    *("AttachInternetGateway", "DetachInternetGateway", "DeleteInternetGateway"),
    *("ModifySubnetAttribute", "DeleteSubnet", "DeleteVpc"),
    *("CreateRoute", "AssociateRouteTable", "DisassociateRouteTable", "DeleteRouteTable"),
    *("AuthorizeSecurityGroupIngress", "RevokeSecurityGroupIngress", "DeleteSecurityGroup"),
    *("CreateLaunchTemplateVersion", "DeleteLaunchTemplate"),
    *("ModifyInstanceAttribute", "TerminateInstances"),
    *("ModifyVolume", "AttachVolume", "DetachVolume", "DeleteVolume", "DeleteTags"),
    *("DeregisterImage", "DeleteSnapshot"),
)
_SCALE = (
    *("CreateAutoScalingGroup", "UpdateAutoScalingGroup", "DeleteAutoScalingGroup", "CreateOrUpdateTags"),
    *("AttachLoadBalancerTargetGroups", "PutLifecycleHook", "PutScheduledUpdateGroupAction", "DeleteScheduledAction"),
    *("SetDesiredCapacity", "SetInstanceProtection", "SuspendProcesses", "ResumeProcesses"),
    "TerminateInstanceInAutoScalingGroup",
)
_QUEUES = (
    *("CreateQueue", "DeleteQueue", "SetQueueAttributes", "GetQueueAttributes", "GetQueueUrl"),
    *("TagQueue", "ListQueueTags"),
)
_FOLLOW = ("PutScalingPolicy", "DeletePolicy", "EnableMetricsCollection")
_ALARMS = ("PutMetricAlarm", "DeleteAlarms", "TagResource")
_BALANCE = (
    *("CreateLoadBalancer", "CreateTargetGroup", "CreateListener", "AddTags", "ModifyLoadBalancerAttributes"),
    *("DeleteLoadBalancer", "DeleteTargetGroup", "DeleteListener"),
)
_ROLES = (
    *("CreateRole", "UpdateRole", "DeleteRole", "TagRole", "PutRolePolicy", "GetRolePolicy", "DeleteRolePolicy"),
    *("CreateInstanceProfile", "TagInstanceProfile", "DeleteInstanceProfile"),
    *("AddRoleToInstanceProfile", "RemoveRoleFromInstanceProfile"),
)
_SECRETS = ("GetParameter", "PutParameter", "DeleteParameters", "AddTagsToResource")
_LINKED = ("autoscaling", "elasticloadbalancing", "spot")  # services whose roles AWS creates at an account's first use


def policy(topology: Topology, account: Account) -> dict[str, Any]:
    """The permissions for plan, up, scale, roll, freeze, spool, status and down."""
    cloud = cloud_of(topology)
    region, name = cloud.region, topology.name
    here = {"StringEquals": {"aws:RequestedRegion": region}}
    begin, whose = f"arn:{account.partition}", f"{region}:{account.number}"
    bucket = f"{begin}:s3:::{ec2_names.bucket(name, region, account)}"
    roles = ec2_names.roles(region, name)
    looks = [f"{service}:{action}" for service, actions in _LOOK.items() for action in actions]
    mine = {"StringEquals": {"aws:RequestedRegion": region, f"aws:ResourceTag/{OWNER}": name}}
    balancing = _balancing(topology, f"{begin}:elasticloadbalancing:{whose}")
    groups = f"{begin}:autoscaling:{whose}:autoScalingGroup:*:autoScalingGroupName/{name}-*"
    machines = [f"{begin}:iam::{account.number}:{kind}{roles}*" for kind in ("role", "instance-profile")]
    return {
        "Version": "2012-10-17",
        "Statement": [
            _allow("Look", looks, ["*"], here),
            _allow("LookEverywhere", list(_LOOK_EVERYWHERE), ["*"]),
            _allow("Make", _actions("ec2", _MAKE), ["*"], here),
            _allow("ChangeItsOwn", _actions("ec2", _CHANGE), ["*"], mine),
            _allow("Unlock", ["ec2:DeleteLaunchTemplate"], ["*"], {"StringEquals": {f"aws:ResourceTag/{LOCK}": name}}),
            _allow("Scale", _actions("autoscaling", _SCALE), [groups]),
            _allow("Balance", _actions("elasticloadbalancing", _BALANCE), balancing),
            _allow("Roles", _actions("iam", _ROLES), machines),
            _allow("GiveRoles", ["iam:PassRole"], machines[:1], {"StringLike": {"iam:PassedToService": "ec2.*"}}),
            _allow("FirstUse", ["iam:CreateServiceLinkedRole"], ["*"], _linked()),
            _allow(
                "Secrets", _actions("ssm", _SECRETS), [f"{begin}:ssm:{whose}:parameter{ec2_names.parameters(name)}*"]
            ),
            _allow("Bucket", _actions("s3", ("CreateBucket", "DeleteBucket", "ListBucket")), [bucket]),
            _allow("Objects", _actions("s3", ("GetObject", "PutObject", "DeleteObject")), [f"{bucket}/*"]),
            *_app_statements(topology, account),
        ],
    }


def _app_statements(topology: Topology, account: Account) -> Iterator[Statement]:
    """The app's queues and buckets, and policies that scale groups by a queue."""
    region, app = cloud_of(topology).region, topology.app
    begin, whose = f"arn:{account.partition}", f"{region}:{account.number}"
    if app and app.queues:
        yield _allow("FindQueues", ["sqs:ListQueues"], ["*"], {"StringEquals": {"aws:RequestedRegion": region}})
        yield _allow("Queues", _actions("sqs", _QUEUES), [f"{begin}:sqs:{whose}:{ec2_names.group(topology.name, '*')}"])
    if app and app.buckets:
        names = [ec2_names.app_bucket(topology.name, name, region, account) for name in app.buckets]
        on = [f"{begin}:s3:::{name}" for name in names]
        yield _allow("AppBuckets", _actions("s3", ("CreateBucket", "DeleteBucket", "ListBucket")), on)
        yield _allow("AppObjects", ["s3:DeleteObject"], [f"{each}/*" for each in on])
    if any(group.scale_by for group in cloud_of(topology).groups):
        here = {"StringEquals": {"aws:RequestedRegion": region}}
        yield _allow("LookAtPolicies", ["autoscaling:DescribePolicies", "cloudwatch:DescribeAlarms"], ["*"], here)
        groups = f"{begin}:autoscaling:{whose}:autoScalingGroup:*:autoScalingGroupName/{topology.name}-*"
        yield _allow("Follow", _actions("autoscaling", _FOLLOW), [groups])
        yield _allow("Alarms", _actions("cloudwatch", _ALARMS), [f"{begin}:cloudwatch:{whose}:alarm:{topology.name}-*"])


def _balancing(topology: Topology, begin: str) -> list[str]:
    """ARNs of load balancers, listeners and target groups, by their names on AWS."""
    found = []
    for group in cloud_of(topology).groups:
        if targets := balanced(group, exposed(topology, group)) if group.scales else {}:
            called = ec2_names.balancer(topology.name, group.name)
            found += [f"{begin}:loadbalancer/net/{called}/*", f"{begin}:listener/net/{called}/*"]
            names = [ec2_names.balancer(topology.name, each.replace("/", "-")) for each in targets]
            found += [f"{begin}:targetgroup/{each}/*" for each in names]
    return found or [f"{begin}:targetgroup/{topology.name}-*/*"]


def _linked() -> dict[str, Any]:
    return {"StringLike": {"iam:AWSServiceName": [f"{each}.*" for each in _LINKED]}}


def _actions(service: str, actions: tuple[str, ...]) -> list[str]:
    return [f"{service}:{action}" for action in actions]


def _allow(sid: str, actions: list[str], resources: list[str], when: Mapping[str, Any] | None = None) -> Statement:
    condition = {"Condition": dict(when)} if when else {}
    return {"Sid": sid, "Effect": "Allow", "Action": actions, "Resource": resources, **condition}


def context(statement: Statement) -> list[dict[str, Any]]:
    """Context keys that fulfil a statement's condition, in the format of IAM's policy simulator."""
    conditions = [pair for each in statement.get("Condition", {}).values() for pair in each.items()]
    return [
        {
            "ContextKeyName": key,
            "ContextKeyType": "string",
            "ContextKeyValues": [str(value if isinstance(value, str) else value[0]).replace("*", "amazonaws.com")],
        }
        for key, value in conditions
    ]
