"""Converts each kind of resource to CloudFormation."""

from __future__ import annotations

import json
import re
from typing import Any

from primetime.drivers.aws.autoscaling import made_of
from primetime.drivers.aws.cloudwatch import AT_ONCE
from primetime.drivers.aws.iam import POLICY, Account, trust
from primetime.drivers.aws.load_balancer import PRESERVE_CLIENT_IP
from primetime.drivers.aws.sqs import KEPT_S
from primetime.drivers.aws.tags import DATA_DEVICE, LEAST, NEW, QUEUE
from primetime.inventory.ec2 import queue_policies as policies
from primetime.inventory.ec2.queues import NONE, of_app
from primetime.inventory.ec2.resources import NODE
from primetime.machines.ec2 import iam_policy
from primetime.machines.ec2.cloudformation_values import image_id, substituted
from primetime.machines.ec2.desired_state import ANY, Resource, hooks, owned
from primetime.machines.ec2.user_data import packed_user_data
from primetime.topology import Topology, cloud_of, ec2_names
from primetime.topology.ec2_cluster import CloudGroup

Json = dict[str, Any]
SCHEDULED = "Scheduled"  # the condition of resources with a fixed time
# machine settings that `up --prepare` creates, as parameters of the template
PARAMETERS_OF_MACHINES = {
    "bucket": "${Bucket}",
    "public_key": "-----BEGIN PUBLIC KEY-----\n${SigningKey}\n-----END PUBLIC KEY-----\n",
    "ssh_key": "${OperatorKey}",
}


def _logical(kind: str, name: str) -> str:
    """A logical id: CloudFormation allows letters and digits only. Separators between numbers become an x."""
    text = re.sub(r"(?<=[0-9])[^a-z0-9A-Z]+(?=[0-9])", "x", f"{kind}-{name}")
    return "".join(part.capitalize() for part in re.split(r"[^a-z0-9A-Z]+", text))


def _ref(kind: str, name: str) -> Json:
    return {"Ref": _logical(kind, name)}


def _attribute(kind: str, name: str, attribute: str) -> Json:
    return {"Fn::GetAtt": [_logical(kind, name), attribute]}


def _tags(topology: Topology, name: str, **more: str) -> list[Json]:
    return [{"Key": key, "Value": value} for key, value in {**owned(topology, name), **more}.items()]


def _when_attached(topology: Topology) -> Json:
    """For resources that need the internet gateway without referring to it; else the order would be undefined."""
    return {"DependsOn": _logical("attachment", topology.name)}


def _one(resource: Resource, kind: str, properties: Json, **more: Any) -> dict[str, Json]:
    return {_logical(resource.kind, resource.name): {"Type": f"AWS::{kind}", "Properties": properties, **more}}


def _network(topology: Topology, resource: Resource) -> dict[str, Json]:
    return _one(resource, "EC2::VPC", {"CidrBlock": resource.values["cidr"], "Tags": _tags(topology, resource.name)})


def _gateway(topology: Topology, resource: Resource) -> dict[str, Json]:
    attachment = {
        "InternetGatewayId": _ref("gateway", resource.name),
        "VpcId": _ref("network", topology.name),
    }
    return {
        **_one(resource, "EC2::InternetGateway", {"Tags": _tags(topology, resource.name)}),
        _logical("attachment", resource.name): {"Type": "AWS::EC2::VPCGatewayAttachment", "Properties": attachment},
    }


def _subnet(topology: Topology, resource: Resource) -> dict[str, Json]:
    properties = {
        "VpcId": _ref("network", topology.name),
        "CidrBlock": resource.values["cidr"],
        "AvailabilityZone": resource.name,
        "MapPublicIpOnLaunch": True,
        "Tags": _tags(topology, resource.name),
    }
    return _one(resource, "EC2::Subnet", properties)


def _routes(topology: Topology, resource: Resource) -> dict[str, Json]:
    table = _ref("routes", resource.name)
    every = _one(
        resource,
        "EC2::RouteTable",
        {"VpcId": _ref("network", topology.name), "Tags": _tags(topology, resource.name)},
    )
    every[_logical("default-route", resource.name)] = {
        "Type": "AWS::EC2::Route",
        "DependsOn": _logical("attachment", topology.name),
        "Properties": {
            "RouteTableId": table,
            "DestinationCidrBlock": ANY,
            "GatewayId": _ref("gateway", topology.name),
        },
    }
    for zone in resource.values["zones"]:
        every[_logical("association", zone)] = {
            "Type": "AWS::EC2::SubnetRouteTableAssociation",
            "Properties": {"RouteTableId": table, "SubnetId": _ref("subnet", zone)},
        }
    return every


def _security_group(topology: Topology, resource: Resource) -> dict[str, Json]:
    properties = {
        "GroupName": f"{topology.name}-{resource.name}",
        "GroupDescription": f"primetime {topology.name} {resource.name}",
        "VpcId": _ref("network", topology.name),
        "Tags": _tags(topology, resource.name),
    }
    return _one(resource, "EC2::SecurityGroup", properties)


def _rules(topology: Topology, resource: Resource) -> dict[str, Json]:
    """Rules are separate resources, because groups refer to each other."""
    groups = {group.name for group in cloud_of(topology).groups}
    every: dict[str, Json] = {}
    for transport, port, source in resource.values["rules"]:
        whom: Json = (
            {"SourceSecurityGroupId": _attribute("security-group", source, "GroupId")}
            if source in groups
            else {"CidrIp": source}
        )
        every[_logical("rule", f"{resource.name}-{transport}-{port}-{source}")] = {
            "Type": "AWS::EC2::SecurityGroupIngress",
            "Properties": {
                "GroupId": _attribute("security-group", resource.name, "GroupId"),
                "IpProtocol": transport,
                "FromPort": port,
                "ToPort": port,
                **whom,
            },
        }
    return every


def _template(topology: Topology, resource: Resource) -> dict[str, Json]:
    """EC2's API names lists in the singular, CloudFormation in the plural."""
    details = resource.details
    volumes = [{"ResourceType": each["ResourceType"], "Tags": each["Tag"]} for each in details["TagSpecification"]]
    settings = {**PARAMETERS_OF_MACHINES, **details["boot"], "region": cloud_of(topology).region}
    data = {
        "ImageId": image_id(details["ImageId"], details["InstanceType"]),
        "InstanceType": details["InstanceType"],
        "MetadataOptions": details["MetadataOptions"],
        "BlockDeviceMappings": details["BlockDeviceMapping"],
        "TagSpecifications": volumes,
        "SecurityGroupIds": [_attribute("security-group", resource.name, "GroupId")],
        "IamInstanceProfile": {"Arn": _attribute("profile", resource.name, "Arn")},
        "UserData": {"Fn::Base64": {"Fn::Sub": packed_user_data(settings)}},
    }
    marks = [{"ResourceType": "launch-template", "Tags": _tags(topology, resource.name, **of_app(topology))}]
    properties = {
        "LaunchTemplateName": f"{topology.name}-{resource.name}",
        "LaunchTemplateData": data,
        "TagSpecifications": marks,
    }
    return _one(resource, "EC2::LaunchTemplate", properties)


def _target_group(topology: Topology, resource: Resource) -> dict[str, Json]:
    properties = {
        "Name": ec2_names.balancer(topology.name, resource.name.replace("/", "-")),
        "VpcId": _ref("network", topology.name),
        "Protocol": "TCP",
        "Port": resource.values["port"],
        "TargetType": "instance",
        "HealthCheckProtocol": "HTTP",
        "HealthCheckPort": str(resource.details["health_port"] or "traffic-port"),
        "HealthCheckPath": resource.values["health"],
        "HealthCheckIntervalSeconds": 10,
        "HealthyThresholdCount": 2,
        "UnhealthyThresholdCount": 2,
        "Tags": _tags(topology, resource.name),
    }
    if not resource.details["preserves_client_ip"]:
        properties["TargetGroupAttributes"] = [{"Key": PRESERVE_CLIENT_IP, "Value": "false"}]
    return _one(resource, "ElasticLoadBalancingV2::TargetGroup", properties)


def _balancer(topology: Topology, resource: Resource) -> dict[str, Json]:
    properties = {
        "Name": ec2_names.balancer(topology.name, resource.name),
        "Type": "network",
        "Scheme": "internet-facing",
        "Subnets": [_ref("subnet", zone) for zone in cloud_of(topology).zones],
        "LoadBalancerAttributes": [{"Key": "load_balancing.cross_zone.enabled", "Value": "true"}],
        "Tags": _tags(topology, resource.name),
    }
    return _one(resource, "ElasticLoadBalancingV2::LoadBalancer", properties, **_when_attached(topology))


def _listener(topology: Topology, resource: Resource) -> dict[str, Json]:
    target = resource.details["target"]
    properties = {
        "LoadBalancerArn": _ref("balancer", target.partition("/")[0]),
        "Protocol": "TCP",
        "Port": resource.values["port"],
        "DefaultActions": [{"Type": "forward", "TargetGroupArn": _ref("target-group", target)}],
    }
    return _one(resource, "ElasticLoadBalancingV2::Listener", properties)


def dns_alias(topology: Topology) -> dict[str, Json]:
    """The record of `dns`, in the zone that the parameter HostedZone names."""
    cloud = cloud_of(topology)
    group = next(each.name for each in cloud.groups if each.scales and "collector" in each.roles)
    name, zone = (_attribute("balancer", group, each) for each in ("DNSName", "CanonicalHostedZoneID"))
    record = {"Name": cloud.dns, "Type": "A", "AliasTarget": {"DNSName": name, "HostedZoneId": zone}}
    return _one(Resource("dns", group), "Route53::RecordSet", {"HostedZoneId": {"Ref": "HostedZone"}, **record})


def _group(topology: Topology, resource: Resource) -> dict[str, Json]:
    values = resource.values
    made = made_of("TEMPLATE", values["sizes"], resource.details["spot_share"], values["min"])
    marks = [
        {**tag, "PropagateAtLaunch": True} for tag in _tags(topology, resource.name, **{LEAST: str(values["min"])})
    ]
    properties = {
        "AutoScalingGroupName": f"{topology.name}-{resource.name}",
        "MinSize": str(values["min"]),
        "MaxSize": str(values["max"]),
        "VPCZoneIdentifier": [_ref("subnet", zone) for zone in cloud_of(topology).zones],
        "HealthCheckType": "EC2",
        "Tags": marks,
        **_with_template(made, resource.name),
    }
    if (queue := resource.details["queue"]) not in ("", NONE):
        properties["MetricsCollection"] = [{"Granularity": "1Minute", "Metrics": list(policies.TOLD)}]
    if queue:
        marks.append({"Key": QUEUE, "Value": queue, "PropagateAtLaunch": True})
    if values["targets"]:
        properties["TargetGroupARNs"] = [_ref("target-group", each) for each in values["targets"]]
    hooks_of = {each.name: each for each in hooks(_group_of(topology, resource.name))}
    properties["LifecycleHookSpecificationList"] = [each.wire for each in hooks_of.values()]
    return _one(resource, "AutoScaling::AutoScalingGroup", properties, **_when_attached(topology))


def _group_of(topology: Topology, name: str) -> CloudGroup:
    return next(each for each in cloud_of(topology).groups if each.name == name)


def _with_template(made: Any, name: str) -> Any:
    """The result of `made_of`, with references instead of ids. `$Latest` becomes an attribute."""
    if isinstance(made, list):
        return [_with_template(each, name) for each in made]
    if not isinstance(made, dict):
        return made
    if "LaunchTemplateId" in made:
        return {
            "LaunchTemplateId": _ref("template", name),
            "Version": _attribute("template", name, "LatestVersionNumber"),
        }
    return {key: _with_template(value, name) for key, value in made.items()}


def _action(topology: Topology, resource: Resource) -> dict[str, Json]:
    values = resource.values
    properties = {
        "AutoScalingGroupName": _ref("group", resource.name.partition("/")[0]),
        "MinSize": values["min"],
        "DesiredCapacity": values["desired"],
        "StartTime": f"{values['start']:%Y-%m-%dT%H:%M:%SZ}",
    }
    return _one(resource, "AutoScaling::ScheduledAction", properties, Condition=SCHEDULED)


def _queue(topology: Topology, resource: Resource) -> dict[str, Json]:
    """The queue and its dead-letter queue."""
    called, dead = ec2_names.group(topology.name, resource.name), _logical("dead-letters", resource.name)
    own = {"MessageRetentionPeriod": KEPT_S, "Tags": _tags(topology, resource.name)}
    redrive = {"deadLetterTargetArn": {"Fn::GetAtt": [dead, "Arn"]}, "maxReceiveCount": resource.values["tries"]}
    properties = {"VisibilityTimeout": resource.values["visible_after_s"], "RedrivePolicy": redrive}
    return {
        dead: {"Type": "AWS::SQS::Queue", "Properties": {"QueueName": ec2_names.dead_letters(called), **own}},
        **_one(resource, "SQS::Queue", {"QueueName": called, **properties, **own}),
    }


def _app_bucket(topology: Topology, resource: Resource) -> dict[str, Json]:
    """An app's bucket. It remains when the stack is deleted."""
    account = Account("${AWS::AccountId}", "${AWS::Partition}")
    name = ec2_names.app_bucket(topology.name, resource.name, cloud_of(topology).region, account)
    kept = {"DeletionPolicy": "Retain", "UpdateReplacePolicy": "Retain"}
    return _one(
        resource, "S3::Bucket", {"BucketName": {"Fn::Sub": name}, "Tags": _tags(topology, resource.name)}, **kept
    )


def _policy(topology: Topology, resource: Resource) -> dict[str, Json]:
    group, _, name = resource.name.partition("/")
    called, values = ec2_names.group(topology.name, group), resource.values
    wanted = policies.follow(values["queue"], called, values["each"]) if name == policies.FOLLOW else policies.begin()
    return _one(resource, "AutoScaling::ScalingPolicy", {"AutoScalingGroupName": _ref("group", group), **wanted})


def _alarm(topology: Topology, resource: Resource) -> dict[str, Json]:
    group, _, name = resource.name.partition("/")
    called = ec2_names.group(topology.name, group)
    properties = {
        "AlarmName": ec2_names.alarm(called, name),
        "Metrics": policies.first_message(resource.values["queue"], called),
        "AlarmActions": [_ref("policy", resource.name)],
        **AT_ONCE,
        "Threshold": 1,
    }
    return _one(resource, "CloudWatch::Alarm", properties)


def _node(topology: Topology, resource: Resource) -> dict[str, Json]:
    group = resource.details["group"]
    properties = {
        "InstanceType": resource.values["size"],
        "DisableApiTermination": True,
        "LaunchTemplate": {
            "LaunchTemplateId": _ref("template", group),
            "Version": _attribute("template", group, "LatestVersionNumber"),
        },
        "SubnetId": _ref("subnet", resource.values["zone"]),
        "Tags": _tags(topology, resource.name, **{NODE: resource.name}),
    }
    return _one(resource, "EC2::Instance", properties, **_when_attached(topology))


def _disk(topology: Topology, resource: Resource) -> dict[str, Json]:
    """A data disk. It remains when the stack is deleted."""
    properties = {
        "AvailabilityZone": resource.details["zone"],
        "Size": resource.values["gb"],
        "VolumeType": "gp3",
        "Encrypted": True,
        "Tags": _tags(topology, resource.name, **{NODE: resource.name, NEW: "yes"}),
    }
    return _one(resource, "EC2::Volume", properties, DeletionPolicy="Retain", UpdateReplacePolicy="Retain")


def _disk_of(topology: Topology, resource: Resource) -> dict[str, Json]:
    properties = {
        "Device": DATA_DEVICE,
        "InstanceId": _ref("node", resource.name),
        "VolumeId": _ref("disk", resource.name),
    }
    return {_logical("disk-of", resource.name): {"Type": "AWS::EC2::VolumeAttachment", "Properties": properties}}


def _role(topology: Topology, resource: Resource) -> dict[str, Json]:
    """The role, with the same policy as `up` gives it, and its instance profile."""
    group, region = _group_of(topology, resource.name), cloud_of(topology).region
    account = Account("${AWS::AccountId}", "${AWS::Partition}")
    bucket = ec2_names.bucket(topology.name, region, account)
    policy = json.dumps(iam_policy.policy(topology, group, account)).replace("${ec2:", "${!ec2:")
    path = ec2_names.roles(region, topology.name)
    document = substituted(json.loads(policy.replace(bucket, "${Bucket}")))
    properties = {
        "RoleName": ec2_names.role(region, topology.name, resource.name),
        "Path": path,
        "AssumeRolePolicyDocument": trust(region),
        "Policies": [{"PolicyName": POLICY, "PolicyDocument": document}],
        "Tags": _tags(topology, resource.name),
    }
    profile = {"Path": path, "Roles": [_ref("role", resource.name)]}
    return {
        **_one(resource, "IAM::Role", properties),
        _logical("profile", resource.name): {"Type": "AWS::IAM::InstanceProfile", "Properties": profile},
    }


MAKERS = {
    "network": _network,
    "gateway": _gateway,
    "subnet": _subnet,
    "routes": _routes,
    "security-group": _security_group,
    "rules": _rules,
    "template": _template,
    "target-group": _target_group,
    "balancer": _balancer,
    "listener": _listener,
    "group": _group,
    "action": _action,
    "queue": _queue,
    "app-bucket": _app_bucket,
    "policy": _policy,
    "alarm": _alarm,
    "node": _node,
    "disk": _disk,
    "attachment": _disk_of,
    "role": _role,
}
