"""`tags` are on every resource, also after they change. boto3 reads them from moto."""

from collections.abc import Iterator
from functools import partial
from typing import Any

import pytest

from primetime.providers.ec2 import lock, up_down
from primetime.providers.ec2.boot import golden_images
from primetime.providers.ec2.kinds import company_tags
from primetime.providers.ec2.planning import preview
from primetime.topology import Topology
from primetime.topology.secrets import topology as secrets
from tests.support.aws.account import OPERATOR, TEXT, StrictAccount
from tests.support.aws.company import client
from tests.support.aws.moto_server import Moto
from tests.support.aws.show_day import quiet
from tests.support.aws.worker_topologies import APP, WORKERS
from tests.support.simulated_ec2.hooks import imaging

FIRST, SECOND = {"team": "tv", "cost centre": "4711"}, {"team": "télé", "stage": ""}
WITH_WORKERS = TEXT.replace("groups:\n", APP.replace(", render: {group: cache}", "") + f"groups:\n{WORKERS}")
KINDS = {
    *("vpc", "igw", "subnet", "rtb", "sg", "sgr", "lt", "i", "vol", "group", "loadbalancer", "targetgroup", "listener"),
    *("role", "profile", "parameter", "bucket", "queue", "alarm"),
}


def pairs(tags: list[dict[str, Any]] | None) -> dict[str, str]:
    return {each["Key"]: each.get("Value", "") for each in tags or []}


def on_ec2(ec2: Any) -> Iterator[tuple[str, dict[str, str]]]:
    own = [{"Name": "tag:primetime:topology", "Values": ["evening"]}]
    for call, key in (
        *(("vpcs", "VpcId"), ("internet_gateways", "InternetGatewayId"), ("subnets", "SubnetId")),
        *(("route_tables", "RouteTableId"), ("security_groups", "GroupId"), ("volumes", "VolumeId")),
        *(("launch_templates", "LaunchTemplateId"), ("security_group_rules", "SecurityGroupRuleId")),
        *(("images", "ImageId"), ("snapshots", "SnapshotId")),
    ):
        [every] = [each for each in getattr(ec2, f"describe_{call}")(Filters=own).values() if isinstance(each, list)]
        yield from ((each[key].partition("-")[0], pairs(each["Tags"])) for each in every)
    for reservation in ec2.describe_instances()["Reservations"]:
        yield from (("i", pairs(each["Tags"])) for each in reservation["Instances"])


def everything(url: str) -> Iterator[tuple[str, dict[str, str]]]:
    """(kind, tags) of each resource."""
    ec2, scaling, elbv2, iam, ssm, s3, sqs, watch = map(
        partial(client, url), ("ec2", "autoscaling", "elbv2", "iam", "ssm", "s3", "sqs", "cloudwatch")
    )
    yield from on_ec2(ec2)
    for group in scaling.describe_auto_scaling_groups()["AutoScalingGroups"]:
        yield "group", pairs([each for each in group["Tags"] if each["PropagateAtLaunch"]])
    [balancer] = [each["LoadBalancerArn"] for each in elbv2.describe_load_balancers()["LoadBalancers"]]
    arns = [("targetgroup", each["TargetGroupArn"]) for each in elbv2.describe_target_groups()["TargetGroups"]]
    arns += [("listener", x["ListenerArn"]) for x in elbv2.describe_listeners(LoadBalancerArn=balancer)["Listeners"]]
    for kind, arn in [("loadbalancer", balancer), *arns]:
        yield kind, pairs(elbv2.describe_tags(ResourceArns=[arn])["TagDescriptions"][0]["Tags"])
    for name in (each["RoleName"] for each in iam.list_roles(PathPrefix="/primetime/")["Roles"]):
        yield "role", pairs(iam.list_role_tags(RoleName=name)["Tags"])
        yield "profile", pairs(iam.get_instance_profile(InstanceProfileName=name)["InstanceProfile"].get("Tags"))
    for name in (each["Name"] for each in ssm.describe_parameters()["Parameters"]):
        yield "parameter", pairs(ssm.list_tags_for_resource(ResourceType="Parameter", ResourceId=name)["TagList"])
    for name in (each["Name"] for each in s3.list_buckets()["Buckets"]):
        try:
            yield "bucket", pairs(s3.get_bucket_tagging(Bucket=name)["TagSet"])
        except s3.exceptions.ClientError:
            yield "bucket", {}
    yield from (("queue", sqs.list_queue_tags(QueueUrl=url)["Tags"]) for url in sqs.list_queues().get("QueueUrls", []))
    for alarm in watch.describe_alarms()["MetricAlarms"]:
        yield "alarm", pairs(watch.list_tags_for_resource(ResourceARN=alarm["AlarmArn"])["Tags"])


def declared_tags(url: str) -> dict[str, list[dict[str, str]]]:
    """Kind → the different sets of tags that its resources have, without those of AWS and primetime."""
    found: dict[str, list[dict[str, str]]] = {}
    for kind, tags in everything(url):
        rest = {key: value for key, value in tags.items() if not key.startswith(("primetime:", "aws:", "Name"))}
        found[kind] = [*(each for each in found.get(kind, []) if each != rest), rest]
    return found


def tagged(text: str, tags: dict[str, str]) -> str:
    return f"{text}tags: {tags}\n"


def template_tags(url: str) -> dict[str, dict[str, str]]:
    """The tags that EC2 gives to the volumes and interfaces of a new member. moto does not apply them."""
    versions = client(url, "ec2").describe_launch_template_versions(LaunchTemplateName="evening-collector")
    data = max(versions["LaunchTemplateVersions"], key=lambda each: each["VersionNumber"])["LaunchTemplateData"]
    return {each["ResourceType"]: pairs(each["Tags"]) for each in data["TagSpecifications"]}


def with_image(account: StrictAccount, topology: Topology) -> None:
    """Take an image of a node, as `up --bake` does of its own machine."""
    services = account.as_user(OPERATOR)
    node = preview.make_plan(services, topology).found["node", "master-1"]
    golden_images._Baker(services, topology, topology.cloud.groups[1], "ami-0", quiet, lambda: None)._create_image(node)


@pytest.mark.release
def test_tags_are_set_at_creation_then_changed_and_removed(account: StrictAccount, moto: Moto) -> None:
    topology = account.declare(tagged(WITH_WORKERS, FIRST))
    services = account.as_user(OPERATOR)
    for name in secrets.store(topology).entries():
        services.parameters.delete_parameters([f"/primetime/evening/{name}"])
        secrets.store(topology).set({name: "given"})
    assert company_tags.APPLY not in [step.resource.kind for step in preview.make_plan(services, topology).plan.steps]
    up_down.up(services, topology, quiet, wait=False)
    with imaging():
        with_image(account, topology)
    found = declared_tags(moto.url)
    assert found.keys() >= {*KINDS, "ami", "snap"} and found == {kind: [FIRST] for kind in found}
    assert all(FIRST.items() <= template_tags(moto.url)[kind].items() for kind in ("volume", "network-interface"))
    assert preview.make_plan(services, topology).clear

    [bucket, _] = sorted(each["Name"] for each in client(moto.url, "s3").list_buckets()["Buckets"])
    services.storage.ex_tag_container(bucket, {"audited": "yes"})
    changed = account.declare(tagged(WITH_WORKERS, SECOND))
    step = preview.make_plan(services, changed).plan.steps[-1]
    assert str(step) == "~ tags evening: set stage=, team=télé; remove cost centre"
    up_down.up(services, changed, quiet, wait=False)
    found = declared_tags(moto.url)
    assert found.pop("bucket") == [{**SECOND, "audited": "yes"}, SECOND]
    assert found == {kind: [SECOND] for kind in found}
    assert template_tags(moto.url)["volume"]["team"] == "télé"
    assert preview.make_plan(services, changed).clear

    policy, plain = account.authority.users[OPERATOR], account.declare(WITH_WORKERS)
    account.authority.users[OPERATOR] = policy
    up_down.up(services, plain, quiet, wait=False)
    found = declared_tags(moto.url)
    assert found.pop("bucket") == [{"audited": "yes"}, {}] and found == {kind: [{}] for kind in found}
    assert preview.make_plan(services, account.declare(WITH_WORKERS)).clear
    assert account.authority.refused == []


@pytest.mark.release
def test_a_running_cluster_gets_tags_and_loses_those_of_an_interrupted_run(
    account: StrictAccount,
    moto: Moto,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    account.up()
    with monkeypatch.context() as patch, pytest.raises(KeyboardInterrupt):
        patch.setattr("primetime.drivers.aws.s3.StorageDriver.ex_tag_container", interrupt)
        account.up(tagged(TEXT, FIRST))
    assert declared_tags(moto.url)["i"] == [FIRST]
    account.up(tagged(TEXT, SECOND))
    found = declared_tags(moto.url)
    assert found == {kind: [SECOND] for kind in found}


def interrupt(*_: Any) -> None:
    raise KeyboardInterrupt


def test_the_lock_has_the_tags(account: StrictAccount, moto: Moto) -> None:
    with lock.locked(preview.services(account.declare(tagged(TEXT, FIRST))).ec2, "evening", "up"):
        [template] = client(moto.url, "ec2").describe_launch_templates()["LaunchTemplates"]
    assert FIRST.items() <= pairs(template["Tags"]).items()
