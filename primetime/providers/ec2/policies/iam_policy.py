"""IAM policy of a group's machines: what their role may do on AWS."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from primetime.data.archive.places import bucket_of
from primetime.drivers.aws.iam import Account, trust
from primetime.drivers.aws.tags import FROZEN, KEPT, NAME, NEW, OWNER, SHIPPED
from primetime.inventory.records import guard_record, member_record
from primetime.providers.ec2.policies import key_policy, renewal_policy
from primetime.topology import Topology, app, cloud_of, inventory_groups
from primetime.topology.ec2 import app_role
from primetime.topology.ec2 import names as ec2_names
from primetime.topology.ec2.account import SSM
from primetime.topology.ec2.cluster import CloudGroup
from primetime.topology.flows import Flow, stream_of
from primetime.topology.notify import READY
from primetime.topology.secrets import earlier
from primetime.topology.secrets import topology as secrets

# AWS cannot restrict these to certain resources, so none of them may return user-data or another secret.
_DESCRIBE = ["ec2:DescribeInstances"]
_DESCRIBE_VOLUMES = ["ec2:DescribeVolumes"]
_DESCRIBE_SCHEDULE = ["autoscaling:DescribeAutoScalingGroups", "autoscaling:DescribeScheduledActions"]
_DESCRIBE_IMAGES = ["ec2:DescribeImages"]
_WITH_KEYS = {"Null": {"aws:TagKeys": "false"}}  # DeleteTags without keys would delete every tag
_DESCRIBE_GROUPS = [
    *("autoscaling:DescribeAutoScalingGroups", "autoscaling:DescribeAutoScalingInstances"),
    "elasticloadbalancing:DescribeTargetHealth",
]
# bootstrap completes the launch, the guard the termination
_COME_AND_GO = [
    *("autoscaling:CompleteLifecycleAction", "autoscaling:RecordLifecycleActionHeartbeat"),
    "autoscaling:SetInstanceProtection",
]
_SSM_AGENT = [
    "ssm:UpdateInstanceInformation",
    *("ssmmessages:CreateControlChannel", "ssmmessages:OpenControlChannel"),
    *("ssmmessages:CreateDataChannel", "ssmmessages:OpenDataChannel"),
]
_BACKUP_FOLDERS = ("backups", "drills", "erasures", "history", "locks", "unfinished")
_USE_QUEUES = (
    *("SendMessage", "ReceiveMessage", "DeleteMessage", "ChangeMessageVisibility"),
    *("GetQueueUrl", "GetQueueAttributes"),
)


def policy(topology: Topology, group: CloudGroup, account: Account) -> dict[str, Any]:
    """Allows: read the bundle and the roles' secrets, find peers, write its own objects, complete its own hooks."""
    arn = f"arn:{account.partition}"
    region = topology.region
    bucket = f"{arn}:s3:::{ec2_names.bucket(topology.name, region, account)}"
    parameters = f"{arn}:ssm:{region}:{account.number}:parameter{ec2_names.parameters(topology.name)}"
    scaling = f"{arn}:autoscaling:{region}:{account.number}:autoScalingGroup:*:autoScalingGroupName"
    targets = f"{arn}:elasticloadbalancing:{region}:{account.number}:targetgroup"
    statements = [
        _allow(["s3:GetObject"], [f"{bucket}/{ec2_names.BUNDLES}/*", f"{bucket}/{ec2_names.FILES}/*"]),
        _allow(["s3:PutObject"], [f"{bucket}/{ec2_names.HOSTS}/{group.name}/*"]),
        # Without this, S3 answers 403 for a missing object. No prefix can limit it: a GET of an object has none.
        _allow(["s3:ListBucket"], [bucket]),
        _allow_in_region(_DESCRIBE, region),
        _allow(["s3:GetObject"], [f"{bucket}/{ec2_names.record(member_record.NAME)}"]),
    ]
    if "monitoring" in group.roles:  # Prometheus asks for them each time it looks for members
        statements.append(_allow_in_region(["ec2:DescribeAvailabilityZones"], region))
    if READY in group.roles:
        statements.append(_allow_in_region([*_DESCRIBE_SCHEDULE, *_DESCRIBE_IMAGES], region))
    if cloud_of(topology).access.kind == SSM:
        statements.append(_allow(_SSM_AGENT, ["*"]))
    if topology.operators:  # its bundle may list a key that has been revoked since
        statements.append(_allow(["s3:GetObject"], [f"{bucket}/{ec2_names.record(guard_record.NAME)}"]))
    if {"hdfs/namenode", "hdfs/journalnode"} & set(group.roles):  # records whether HDFS was ever formatted
        statements.append(_allow(["s3:GetObject", "s3:PutObject"], [f"{bucket}/{ec2_names.RECORDS}/hdfs*"]))
    if "zookeeper" in group.roles and len(topology.in_group("zookeeper")) > 1:  # records that the ensemble has data
        statements.append(_allow(["s3:GetObject", "s3:PutObject"], [f"{bucket}/{ec2_names.record('zookeeper')}"]))
    if app.ROLE in inventory_groups(list(group.roles)):
        statements.append(_allow(["s3:GetObject"], [f"{bucket}/{ec2_names.APPS}/*"]))
        statements += _app_statements(topology, account)
    if group.name in app_role.limited_groups(topology):
        statements.append(_allow(["sts:AssumeRole"], [app_role.role_arn(topology, group.name, account)]))
    if "backup" in group.roles:
        statements += backup_statements(topology, account)
        statements.append(_allow(["s3:GetObject"], [f"{bucket}/{ec2_names.HISTORY}/*"]))
    if "logs/archive" in group.roles:
        statements += _log_archive_statements(topology, account)
    if group.scale_by:  # a member without work terminates itself
        own_group = [f"{scaling}/{topology.name}-{group.name}"]
        statements.append(_allow(["autoscaling:TerminateInstanceInAutoScalingGroup"], own_group))
    if group.scales:
        statements.append(_allow_in_region(_DESCRIBE_GROUPS, region))
        statements.append(_allow(_COME_AND_GO, [f"{scaling}/{topology.name}-{group.name}"]))
        statements.append(
            _allow(["elasticloadbalancing:DeregisterTargets"], [f"{targets}/*"], _behind(topology, group))
        )
    instances = f"{arn}:ec2:{region}:{account.number}:instance"
    if group.spool_gb:
        statements.append(_allow(["ec2:ModifyInstanceAttribute"], [f"{instances}/*"], _only_itself(instances)))
        statements.append(_keeping_spool(topology, group, f"{arn}:ec2:{region}:{account.number}"))
    if "guard" in group.roles and group.scales:
        own_group = [f"{scaling}/{topology.name}-{group.name}"]
        statements.append(_allow(["autoscaling:SuspendProcesses", "autoscaling:ResumeProcesses"], own_group))
        marks = {"ForAllValues:StringEquals": {"aws:TagKeys": [FROZEN]}}
        statements.append(_allow(["autoscaling:CreateOrUpdateTags"], own_group, marks))
    if group.spool_gb or group.disk_gb:
        statements += _formatting(topology, group, f"{arn}:ec2:{region}:{account.number}")
    if "guard" in group.roles and group.spool_gb:
        statements += _adopting(topology, group, f"{arn}:ec2:{region}:{account.number}")
        statements += key_policy.statements(cloud_of(topology))
    statements += renewal_policy.statements(topology, group, account.partition, parameters)
    if "shipper/kinesis" in group.roles:
        sink_flows = [flow for flow in topology.flows if stream_of(flow.sink)]
        statements.append(_allow(["kinesis:PutRecords"], _streams(sink_flows, account)))
        statements.append(key_policy.stream_statement("kms:GenerateDataKey", _streams(sink_flows, account)))
    source_flows = [flow for flow in topology.flows if stream_of(flow.source)]
    if "stream" in group.roles and source_flows:
        reading = ["kinesis:ListShards", "kinesis:GetShardIterator", "kinesis:GetRecords"]
        statements.append(_allow(reading, _streams(source_flows, account)))
        statements.append(key_policy.stream_statement("kms:Decrypt", _streams(source_flows, account)))
    readable = secrets.readable(topology, inventory_groups(list(group.roles)))
    if readable:
        readable += [name + earlier.SUFFIX for name in earlier.OF_BACKUPS if name in readable]
        statements.append(_allow(["ssm:GetParameter"], [f"{parameters}{name}" for name in readable]))
    return {"Version": "2012-10-17", "Statement": statements}


def trust_policy(topology: Topology, group: str, account: Account) -> dict[str, Any]:
    """EC2 may assume the role, and the role itself if the app gets a limited session."""
    document = trust(topology.region)
    if group in app_role.limited_groups(topology):  # by a condition: IAM refuses a principal that does not exist yet
        itself = {
            "Principal": {"AWS": f"arn:{account.partition}:iam::{account.number}:root"},
            "Condition": {"ArnEquals": {"aws:PrincipalArn": app_role.role_arn(topology, group, account)}},
        }
        document["Statement"].append({"Effect": "Allow", "Action": "sts:AssumeRole", **itself})
    return document


def _behind(topology: Topology, group: CloudGroup) -> dict[str, Any]:
    """A condition: any target group of this group. By tags, because AWS's limit on names shortens long ones."""
    return {
        "StringEquals": {f"aws:ResourceTag/{OWNER}": topology.name},
        "StringLike": {f"aws:ResourceTag/{NAME}": [group.name, f"{group.name}/*"]},
    }


def _keeping_spool(topology: Topology, group: CloudGroup, ec2: str) -> dict[str, Any]:
    """AWS lists the volume, beside the instance, as a resource of the call that makes a spool outlive its member."""
    own = {f"aws:ResourceTag/{OWNER}": topology.name, f"aws:ResourceTag/{NAME}": group.name}
    return _allow(["ec2:ModifyInstanceAttribute"], [f"{ec2}:volume/*"], {"StringEquals": own})


def backup_statements(topology: Topology, account: Account) -> list[dict[str, Any]]:
    """Access to the places of the scheduled backups. Other topologies may share them, so their files are only read."""
    settings = topology.settings
    present = {"to": settings.get("backup_to", ""), "kms_key": settings.get("backup_kms_key", "")}
    earlier_places = [place for place in settings.get("backup_earlier", ()) if not place["has_keys"]]
    declared = [present, *earlier_places]
    addresses = [bucket_of(place["to"]) for place in declared]
    places = [address for address in addresses if address]  # those in S3, as (bucket, folder)
    if not places:
        return []
    buckets = dict.fromkeys(f"arn:{account.partition}:s3:::{bucket}" for bucket, _ in places)
    folders = [f"arn:{account.partition}:s3:::{'/'.join(filter(None, place))}" for place in places]
    own = [f"pieces/{topology.name}.*", *(f"{name}/{topology.name}/*" for name in _BACKUP_FOLDERS)]
    if not topology.extends:
        own.append(f"pieces/{'?' * 64}")  # pieces of format 1 name no topology
    return [
        _allow(["s3:ListBucket", "s3:GetObject"], [*buckets, *(f"{folder}/*" for folder in folders)]),
        _allow(["s3:PutObject", "s3:DeleteObject"], [f"{folder}/{pattern}" for folder in folders for pattern in own]),
        *key_policy.backup_statements([place["kms_key"] for place in declared if place["kms_key"]]),
    ]


def _log_archive_statements(topology: Topology, account: Account) -> list[dict[str, Any]]:
    """Access to the logs in an archive, but not to the shows beside them."""
    place = bucket_of(topology.settings.get("logs_archive_to", ""))
    kms_key = topology.settings.get("logs_archive_kms_key", "")
    if not place or topology.settings.get("logs_archive_keys", "") == "given":
        return []
    s3 = f"arn:{account.partition}:s3:::"
    return [
        _allow(["s3:ListBucket"], [s3 + place[0]]),
        _allow(["s3:GetObject", "s3:PutObject"], [f"{s3}{'/'.join(filter(None, place))}/logs/*"]),
        *key_policy.backup_statements([kms_key] if kms_key else []),
    ]


def _streams(flows: list[Flow], account: Account) -> list[str]:
    return [f"arn:{account.partition}:kinesis:{flow.region}:{account.number}:stream/{flow.stream}" for flow in flows]


def _app_statements(topology: Topology, account: Account) -> Iterator[dict[str, Any]]:
    """Access to the app's queues (including dead letters) and buckets."""
    assert topology.app
    begin = f"arn:{account.partition}"
    region = topology.region
    if topology.app.queues:
        names = [ec2_names.group(topology.name, queue.name) for queue in topology.app.queues]
        queues = [f"{begin}:sqs:{region}:{account.number}:{name}" for name in names]  # tv-* would match tv-live's too
        yield _allow([f"sqs:{action}" for action in _USE_QUEUES], [*queues, *map(ec2_names.dead_letters, queues)])
    if topology.app.buckets:
        names = [ec2_names.app_bucket(topology.name, name, region, account) for name in topology.app.buckets]
        yield _allow(["s3:ListBucket"], [f"{begin}:s3:::{name}" for name in names])
        yield _allow(["s3:GetObject", "s3:PutObject", "s3:DeleteObject"], [f"{begin}:s3:::{name}/*" for name in names])


def _formatting(topology: Topology, group: CloudGroup, ec2: str) -> list[dict[str, Any]]:
    """See whether a volume is new, and remove that tag from the group's volumes. No instance may add it."""
    when = {
        "StringEquals": {f"aws:ResourceTag/{OWNER}": topology.name},
        "StringLike": {f"aws:ResourceTag/{NAME}": [group.name, f"{group.name}-*"]},  # a disk has its node's name
        "ForAllValues:StringEquals": {"aws:TagKeys": [NEW]},
        **_WITH_KEYS,
    }
    return [_allow_in_region(_DESCRIBE_VOLUMES, topology.region), _allow(["ec2:DeleteTags"], [f"{ec2}:volume/*"], when)]


def _adopting(topology: Topology, group: CloudGroup, ec2: str) -> list[dict[str, Any]]:
    """Take over spool volumes of dead members of the group: attach them to itself only, delete them once shipped."""
    volumes = [f"{ec2}:volume/*"]
    marks = {"aws:TagKeys": [SHIPPED, KEPT]}
    own = {f"aws:ResourceTag/{OWNER}": topology.name, f"aws:ResourceTag/{NAME}": group.name}
    hold = ["ec2:AttachVolume", "ec2:DetachVolume"]
    mark = ["ec2:CreateTags", "ec2:DeleteTags"]
    return [
        _allow(hold, [f"{ec2}:instance/*"], _only_itself(f"{ec2}:instance")),
        _allow(hold, volumes, {"StringEquals": own}),
        _allow(mark, volumes, {"StringEquals": own, "ForAllValues:StringEquals": marks, **_WITH_KEYS}),
        _allow(["ec2:DeleteVolume"], volumes, {"StringEquals": own, "Null": {f"aws:ResourceTag/{SHIPPED}": "false"}}),
    ]


def _only_itself(instances: str) -> dict[str, Any]:
    """A condition: the machine may call this only for itself."""
    return {"ArnEquals": {"ec2:SourceInstanceARN": f"{instances}/${{ec2:InstanceID}}"}}


def _allow_in_region(actions: list[str], region: str) -> dict[str, Any]:
    return _allow(actions, ["*"], {"StringEquals": {"aws:RequestedRegion": region}})


def _allow(actions: list[str], resources: list[str], when: dict[str, Any] | None = None) -> dict[str, Any]:
    return {"Effect": "Allow", "Action": actions, "Resource": resources, **({"Condition": when} if when else {})}
