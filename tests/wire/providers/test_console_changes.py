"""`plan` reports what an administrator has changed on AWS, and `up` corrects it under the exported policy."""

import json

import pytest

from primetime.core.errors import NotAsDeclared
from primetime.drivers.aws.errors import PermissionMissing
from primetime.providers.base import PlanOptions
from primetime.providers.ec2 import up_down
from primetime.providers.ec2.kinds.listener import TLS_POLICIES
from primetime.providers.ec2.planning import preview
from primetime.providers.ec2.provider import Ec2Provider
from primetime.topology import parse
from tests.support.aws.account import OPERATOR, TEXT
from tests.support.aws.every_kind import clients, prepare_every_kind
from tests.support.aws.moto_server import REGION
from tests.support.aws.show_day import quiet

pytestmark = pytest.mark.release

THREE_ZONES = TEXT.replace(f"{REGION}b]", f"{REGION}b, {REGION}c]")
NOT_IN_0_7_0 = (
    *("DescribeInstanceAttribute", "DescribeInstanceStatus", "ReplaceRoute"),
    *("SetSubnets", "ModifyTargetGroup", "UpdateAssumeRolePolicy"),
)


def plan_of(topology):
    return preview.make_plan(up_down.services(topology), topology)


def up(topology):
    return up_down.up(up_down.services(topology), topology, quiet, wait=False)


def document(**statement):
    return json.dumps({"Version": "2012-10-17", "Statement": {"Effect": "Allow", **statement}})


def test_up_corrects_each_change(account, moto, monkeypatch):
    text = prepare_every_kind(moto, monkeypatch, settings={"collector_plain": True})
    topology, client = account.up(text), clients(moto)
    ec2, iam, balancing, scaling = map(client, ("ec2", "iam", "elbv2", "autoscaling"))
    found, changed = plan_of(topology).found, set()

    def id_of(*key):
        changed.add(key)
        return found[key].id

    def set_attribute(kind, key):
        attributes = [{"Key": key, "Value": "true"}]
        balancing.modify_target_group_attributes(TargetGroupArn=id_of(kind, "collector"), Attributes=attributes)

    iam.put_role_policy(
        RoleName=id_of("role", "cache"), PolicyName="own", PolicyDocument=document(Action="*", Resource="*")
    )
    trust = document(Action="sts:AssumeRole", Principal={"Service": "lambda.amazonaws.com"})
    iam.update_assume_role_policy(RoleName=id_of("role", "worker"), PolicyDocument=trust)
    iam.remove_role_from_instance_profile(RoleName=(role := id_of("role", "collector")), InstanceProfileName=role)
    gateway = ec2.create_internet_gateway()["InternetGateway"]["InternetGatewayId"]
    ec2.replace_route(RouteTableId=id_of("routes", "evening"), DestinationCidrBlock="0.0.0.0/0", GatewayId=gateway)
    ec2.modify_instance_attribute(InstanceId=id_of("protection", "cache-1"), DisableApiTermination={"Value": False})
    ec2.delete_launch_template(LaunchTemplateId=id_of("template", "cache"))
    balancing.modify_target_group(TargetGroupArn=id_of("target-group", "collector"), UnhealthyThresholdCount=9)
    set_attribute("client-ip", "proxy_protocol_v2.enabled")
    set_attribute("drain-delay", "target_health_state.unhealthy.connection_termination.enabled")
    certificates = [{"CertificateArn": found["certificate", "collector/vote.example.org"].id}]
    balancing.modify_listener(
        ListenerArn=id_of("listener", "collector"),
        Protocol="TLS",
        Certificates=certificates,
        SslPolicy=TLS_POLICIES[True],
    )
    scaling.update_auto_scaling_group(
        AutoScalingGroupName=id_of("group", "collector"),
        HealthCheckType="ELB",
        NewInstancesProtectedFromScaleIn=True,
        LaunchTemplate={"LaunchTemplateId": found["template", "collector"].id, "Version": "1"},
    )
    client("sqs").delete_queue(QueueUrl=id_of("queue", "resize") + "-dead")

    assert {step.resource.key for step in plan_of(topology).plan.steps} == changed
    lines = Ec2Provider(topology).plan(PlanOptions()).lines
    assert {"    - * on *", "    trust policy without ec2.amazonaws.com"} <= set(lines)
    assert (up(topology), plan_of(topology).clear, account.authority.refused) == (
        len(changed),
        True,
        [],
    )


def test_changes_of_a_running_host_are_reported_and_left(account, moto):
    topology, ec2 = account.up(), clients(moto)("ec2")
    found = plan_of(topology).found
    node, disk = found["node", "master-1"].id, found["disk", "master-1"].id
    ec2.modify_instance_metadata_options(InstanceId=node, HttpTokens="optional")
    ec2.modify_volume(VolumeId=disk, VolumeType="io2", Iops=5000)
    assert up(topology) == 0
    assert plan_of(topology).plan.warnings == (
        f"node master-1 ({node}) has MetadataOptions.HttpTokens optional, not required: correct that on AWS",
        f"disk master-1 ({disk}) has VolumeType io2, not gp3: correct that on AWS",
    )
    other = found["group", "collector"].extra.members[0].id
    ec2.detach_volume(VolumeId=disk, InstanceId=node, Device="/dev/sde")
    ec2.attach_volume(VolumeId=disk, InstanceId=other, Device="/dev/sde")
    with pytest.raises(NotAsDeclared, match=f"is attached to {other}"):
        up(topology)


def test_the_policy_of_0_7_0_still_works_and_an_added_zone_needs_the_new_one(account):
    topology = account.declare()
    for statement in account.authority.users[OPERATOR]["Statement"]:
        statement["Action"] = [action for action in statement["Action"] if not action.endswith(NOT_IN_0_7_0)]
    assert up(topology) > 0 == up(topology)
    provider, warnings = Ec2Provider(topology), []
    assert provider.account.differences_before(None, warnings.append) == []
    assert ["lack ec2:DescribeInstanceAttribute" in warning for warning in warnings] == [True]
    assert "lack ec2:DescribeInstanceStatus" in provider.account.announced_outages(None)[0].message

    def count_zones():
        found = plan_of(topology).found
        return len(found["balancer", "collector"].extra.subnets), len(found["group", "collector"].values["zones"])

    with pytest.raises(PermissionMissing, match="SetSubnets"):
        up(parse(THREE_ZONES, "t.yml"))
    assert count_zones() == (2, 2)  # no member starts where phones cannot reach it
    assert plan_of(account.up(THREE_ZONES)).clear
    assert count_zones() == (3, 3)
