"""The keys for a company's account: their validation, and what they put into policies and exported templates."""

import json
from typing import Any

import pytest
from cfnlint.api import lint
from cfnlint.config import ManualArgs

from primetime.core.errors import UsageError
from primetime.drivers.aws.iam import Account
from primetime.providers.ec2.cloudformation import template
from primetime.providers.ec2.policies import iam_policy, operator_policy
from primetime.providers.ec2.preflight import company_account
from primetime.providers.ec2.resources.desired_state import desired_resources
from primetime.topology import parse
from tests.support.aws.policies import Need, allows
from tests.support.aws.topologies import NOW, TEXT
from tests.support.aws.valid_topology import COMPANY_KEYS
from tests.support.aws.worker_topologies import with_workers

pytestmark = pytest.mark.merge

COMPANY = with_workers().replace("count: 2,", "count: 2, addresses: [10.40.0.9, 10.40.2.9],") + COMPANY_KEYS
ACCOUNT = Account("123456789012", "aws")


@pytest.mark.parametrize(
    ("old", "new", "says"),
    [
        ("vpc-0000000a", "production", "vpc is 'production': write the id of a network"),
        ("vpc: vpc-0000000a\n", "", "subnets needs vpc"),
        ("subnets:", "#", "vpc needs subnets"),
        ("subnets: {", "subnets: []\n#", "subnets is "),
        ("private:", "privat:", "unknown key privat: did you mean private?"),
        ("[subnet-0000000a, subnet-0000000b]", "subnet-0000000a", "private of subnets is 'subnet-0000000a': list one"),
        (", subnet-0000000d]", "]", "public of subnets has 1, but zones has 2"),
        ("subnet-0000000d", "subnet-0000000a", "subnet-0000000a is listed twice"),
        ("subnet-0000000d", "[d]", "a subnet is a list: write its id"),
        ("10.40.0.0/20", "8.8.0.0/16", "write a private network that contains all subnets"),
        ("access: ssm", "access: vpn", "access is 'vpn': write direct, ssm or {jump: USER@HOST}"),
        ("access: ssm", "access: {jump: a, via: b}", "access is a mapping"),
        ("access: ssm", "access: {jump: -oProxyCommand=id}", "write USER@HOST"),
        ("access: ssm", "access: {jump: 'a@b; id'}", "write USER@HOST"),
        ("access: ssm", "access: {jump: 'a@b:70000'}", "write USER@HOST"),
        ("{team: tv}", "[tv]", "tags is a list"),
        ("team: tv", "team: 4711", "put numbers in quotes"),
        ("team: tv", "team: a&b", "write at most 256 letters"),
        ("team: tv", "a&b: c", "a tag's key is 'a&b'"),
        ("team: tv", "Name: tv", "tag Name is reserved"),
        ("team: tv", "'primetime:topology': other", "tag primetime:topology is reserved"),
        ("team: tv", "team: tv, Team: tv", "tag Team is listed twice"),
        ("team: tv", ", ".join(f"k{number}: v" for number in range(31)), "tags has 31 keys: write at most 30"),
        ("arn:aws:iam::123456789012:policy/", "", "permissions_boundary is 'workloads': write the ARN"),
        ("10.40.2.9", "10.40.0.9", "address 10.40.0.9 is listed twice"),
        (", 10.40.2.9", "", "group cache has 1 address for 2 hosts"),
        ("max: 12,", "max: 12, addresses: [10.40.0.8],", "only groups with count have fixed addresses"),
    ],
)
def test_a_bad_value_is_reported_with_its_line(old: str, new: str, says: str) -> None:
    assert old in COMPANY
    with pytest.raises(UsageError, match=r"t\.yml:\d+:\d+: ") as caught:
        parse(COMPANY.replace(old, new, 1), "t.yml")
    assert says in str(caught.value)


@pytest.mark.parametrize("jump", ["bastion", "ops@jump.example.org", "first.last@192.0.2.7:2222"])
def test_behind_a_jump_host_controllers_get_only_ssh(jump: str) -> None:
    text = f"{TEXT.replace('203.0.113.7', '10.9.0.7')}access: {{jump: '{jump}'}}\n"
    assert parse(text, "t.yml").cloud.ssh_only == ("10.9.0.7/32",)
    assert parse(f"{text}public_controllers: all\n", "t.yml").cloud.ssh_only == ()


def test_the_exported_template_borrows_the_network_and_has_tags_and_boundary() -> None:
    topology = parse(COMPANY, "t.yml")
    made = template(topology, desired_resources(topology, NOW, is_stack=True))
    assert lint(json.dumps(made), config=ManualArgs(regions=["eu-central-1"], ignore_checks=["W3010"])) == []
    kinds: dict[str, list[Any]] = {}
    for each in made["Resources"].values():
        kinds.setdefault(each["Type"].rpartition("::")[2], []).append(each["Properties"])
    assert not kinds.keys() & {"VPC", "Subnet", "RouteTable", "Route", "InternetGateway"}
    assert {each["VpcId"] for each in (*kinds["SecurityGroup"], *kinds["TargetGroup"])} == {"vpc-0000000a"}
    assert kinds["LoadBalancer"][0]["Subnets"] == ["subnet-0000000c", "subnet-0000000d"]
    assert kinds["AutoScalingGroup"][0]["VPCZoneIdentifier"] == ["subnet-0000000a", "subnet-0000000b"]
    nodes = [(each["SubnetId"], each["PrivateIpAddress"]) for each in kinds["Instance"]]
    assert nodes == [("subnet-0000000a", "10.40.0.9"), ("subnet-0000000b", "10.40.2.9")]
    assert {each["PermissionsBoundary"] for each in kinds["Role"]} == {topology.cloud.permissions_boundary}
    as_json = [(kind, json.dumps(each)) for kind, every in kinds.items() for each in every]
    untagged = {kind for kind, resource in as_json if '"Value": "tv"' not in resource}
    assert untagged == {
        "SecurityGroupIngress",
        "InstanceProfile",
        "ScheduledAction",
        "ScalingPolicy",
        "VolumeAttachment",
    }


def test_sessions_are_allowed_to_the_topologys_instances_and_for_ssh_only() -> None:
    topology = parse(COMPANY, "t.yml")
    policy, instance = operator_policy.policy(topology, ACCOUNT), "arn:aws:ec2:eu-central-1:123456789012:instance/i-1"
    for owner, is_allowed in (("evening", True), ("other", False)):
        need = Need("ssm:StartSession", instance, {"ssm:resourceTag/primetime:topology": [owner]})
        generator = Need("ssm:StartSession", instance, {"ssm:resourceTag/primetime:generator": [owner]})
        assert allows(policy, generator) == allows(policy, need)
        assert allows(policy, need) == is_allowed
    for document, is_allowed in (("AWS-StartSSHSession", True), ("SSM-SessionManagerRunShell", False)):
        assert allows(policy, Need("ssm:StartSession", f"arn:aws:ssm:eu-central-1::document/{document}")) == is_allowed
    agent = Need("ssmmessages:OpenControlChannel")
    for declared, is_allowed in ((topology, True), (parse(TEXT, "t.yml"), False)):
        assert allows(iam_policy.policy(declared, declared.cloud.groups[0], ACCOUNT), agent) == is_allowed


def test_plan_names_what_sessions_lack_and_hosts_that_phones_cannot_reach(monkeypatch: pytest.MonkeyPatch) -> None:
    debian = parse(f"{TEXT.replace('ami-0123456789abcdef0', 'bookworm')}access: ssm\n", "t.yml")
    [missing] = company_account.missing(None, debian, desired_resources(debian, NOW), {})
    assert "needs the SSM Agent, which Debian's image lacks" in missing
    monkeypatch.setenv("PATH", "")
    programs, phones = company_account.warnings(parse(COMPANY.replace("min: 2, max: 12", "count: 1"), "t.yml"))
    assert "needs aws and session-manager-plugin on this machine" in programs
    assert phones.startswith("phones cannot reach group collector")


def test_a_fixed_address_must_be_in_the_subnet_that_up_creates() -> None:
    topology = parse(TEXT.replace("count: 2,", "count: 2, addresses: [10.40.0.9, 10.40.0.10],"), "t.yml")
    assert list(company_account.missing(None, topology, desired_resources(topology, NOW), {})) == [
        "address 10.40.0.10 of cache-2 in eu-central-1b is outside of 10.40.2.0/23: choose 10.40.2.4 to 10.40.3.254"
    ]
