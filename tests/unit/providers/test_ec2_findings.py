"""Findings of `plan` and `down` about an account, for states that are hard to create in moto."""

from collections.abc import Callable
from dataclasses import replace
from types import SimpleNamespace
from typing import Any

import pytest

from primetime.core.errors import NotAsDeclared
from primetime.drivers.aws.ebs_volumes import Volume
from primetime.drivers.aws.iam import Account, IamDriver
from primetime.drivers.aws.tags import KEPT, SHIPPED
from primetime.providers.ec2.losses import find_losses
from primetime.providers.ec2.planning.plan import Plan, plan
from primetime.providers.ec2.preflight import company_account, refusals
from primetime.providers.ec2.preflight.network_acls import blocked
from primetime.providers.ec2.resources.existing import ExistingResource
from primetime.providers.ec2.resources.resource import Resource
from primetime.providers.ec2.scaling import orphaned_spools
from primetime.topology import Topology
from tests.support.aws.answers import Answers, services
from tests.support.aws.topologies import NOW, topology
from tests.support.aws.wire import Wire
from tests.support.edited_topologies import REMOVED, with_value

EVENING = topology()
ANY = "0.0.0.0/0"
PRIVATE, PUBLIC = ["subnet-0000000a", "subnet-0000000b"], ["subnet-0000000c", "subnet-0000000d"]
BORROWED = topology(
    "[203.0.113.7/32]", f"[10.9.0.0/24]\nvpc: vpc-00000001\nsubnets: {{private: {PRIVATE}, public: {PUBLIC}}}"
)


def has_line(lines: list[str], *parts: str) -> bool:
    return any(all(part in line for part in parts) for line in lines)


def by_action(**answers: Any) -> Callable[..., Any]:
    return lambda action, **_: answers.get(action, {})


NAT = {"NatGatewayId": "nat-1", "State": "available", "ConnectivityType": "private"}
NETWORK = {
    "DescribeVpcs": {"Vpcs": [{}]},
    "DescribeVpcAttribute": {"EnableDnsSupport": {"Value": True}},
    "DescribeSubnets": {
        "Subnets": [
            {"SubnetId": name, "AvailabilityZone": zone, "CidrBlock": "10.40.0.0/24", "AvailableIpAddressCount": 8}
            for name, zone in zip((*PRIVATE, *PUBLIC), EVENING.cloud.zones * 2, strict=True)
        ]
    },
    "DescribeRouteTables": {
        "RouteTables": [
            {"Associations": users, "Routes": [{"DestinationCidrBlock": ANY, **target}]}
            for users, target in (
                ([{"SubnetId": PRIVATE[0]}], {"NatGatewayId": "nat-1"}),
                ([{"SubnetId": PRIVATE[1]}], {"TransitGatewayId": "tgw-1"}),
                ([{"Main": True}], {"GatewayId": "igw-1"}),
            )
        ]
    },
    "DescribeNatGateways": {"NatGateways": [NAT]},
}
FIRST, FIRST_PUBLIC = "DescribeSubnets.Subnets.0", "DescribeSubnets.Subnets.2"
ROUTE, GATEWAY = "DescribeRouteTables.RouteTables.0.Routes.0", "DescribeNatGateways.NatGateways.0"
CLOSED = {"NetworkAclId": "acl-1", "Associations": [{"SubnetId": PRIVATE[0]}], "Entries": []}
NEW = [
    Resource("group", "collector", {"min": 14}),
    Resource("node", "cache-1", {"zone": "eu-central-1a", "address": "10.40.0.20"}),
    Resource("balancer", "collector"),
    Resource("listener", "collector:443", {"port": 443}),
]


def missing(answers: dict[str, Any], declared: Topology = BORROWED, **more: Any) -> list[str]:
    return list(company_account.missing(services(by_action(**answers), **more), declared, NEW, {}))


@pytest.mark.parametrize(
    ("path", "value", "problem"),
    [
        ("DescribeVpcAttribute.EnableDnsSupport.Value", False, "resolves no names"),
        (f"{FIRST}.SubnetId", "subnet-other", "is not part of vpc-00000001"),
        (f"{FIRST}.AvailabilityZone", "eu-central-1b", "is in eu-central-1b, not in eu-central-1a"),
        (f"{FIRST}.CidrBlock", REMOVED, "has no IPv4 addresses"),
        (f"{FIRST}.CidrBlock", "10.40.0.0/19", "is outside of network 10.40.0.0/20"),
        (f"{FIRST}.MapPublicIpOnLaunch", True, "gives hosts public addresses"),
        (f"{FIRST}.AvailableIpAddressCount", 7, "has room for 7 hosts, but the plan adds 8"),
        (f"{FIRST_PUBLIC}.AvailableIpAddressCount", 7, "is too small for a load balancer (/24, 7 free)"),
        (f"{FIRST_PUBLIC}.CidrBlock", "10.40.0.0/28", "is too small for a load balancer (/28, 8 free)"),
        ("DescribeRouteTables.RouteTables.2.Routes", [], "has no internet gateway, so phones"),
        (ROUTE, REMOVED, f"no route for {ANY}"),
        (f"{ROUTE}.State", "blackhole", f"the target of its route for {ANY} is gone"),
        (f"{ROUTE}.GatewayId", "igw-1", "igw-1 serves only hosts with public addresses"),
        (f"{ROUTE}.NatGatewayId", REMOVED, f"its route for {ANY} ends in another VPC"),
        (f"{GATEWAY}.State", "failed", "nat-1 is failed"),
        (GATEWAY, {**NAT, "ConnectivityType": "public", "SubnetId": PRIVATE[1]}, "which has no internet gateway"),
        ("DescribeNetworkAcls", {"NetworkAcls": [CLOSED]}, "has the network ACL acl-1, which blocks"),
        ("DescribeNetworkInterfaces", {"NetworkInterfaces": [{"NetworkInterfaceId": "eni-1"}]}, "is taken by eni-1"),
        ("DescribeVpcs", {}, "vpc-00000001 does not exist in eu-central-1"),
    ],
)
def test_each_defect_of_an_existing_network_is_named_alone(path: str, value: Any, problem: str) -> None:
    assert missing(NETWORK) == []
    assert {problem in line for line in missing(with_value(NETWORK, path, value))} == {True}


@pytest.mark.parametrize(
    ("change", "problem"),
    [
        ({"vpc": replace(BORROWED.cloud.vpc, public=())}, "the load balancer has no subnets"),
        ({"controllers": ("8.8.8.8/32",)}, "controllers has no private network"),
        ({"permissions_boundary": "arn:none"}, "the policy arn:none does not exist"),
    ],
)
def test_a_declaration_that_does_not_fit_the_account_stops_up(change: dict[str, Any], problem: str) -> None:
    declared = replace(BORROWED, cloud=replace(BORROWED.cloud, **change))
    [line] = missing(NETWORK, declared, iam=SimpleNamespace(has_policy=Answers(False)))
    with pytest.raises(NotAsDeclared, match=f"so nothing was changed:\n.*{problem}"):
        Plan((), missing=(line,)).require_clear("t.yml")


def rule(number: int, action: str, **more: Any) -> dict[str, Any]:
    return {
        "RuleNumber": number,
        "RuleAction": action,
        "Egress": True,
        "Protocol": "-1",
        "CidrBlock": ANY,
    } | more


@pytest.mark.parametrize(
    ("entries", "is_blocked"),
    [
        ([], True),
        ([rule(1, "allow")], False),
        ([rule(10, "allow"), rule(9, "deny")], True),
        ([rule(1, "allow", CidrBlock="10.0.0.0/8")], True),
        ([rule(1, "deny", Protocol="17"), rule(2, "allow")], False),
        ([rule(1, "deny", Protocol="6", PortRange={"From": 1, "To": 442}), rule(2, "allow")], False),
        ([rule(1, "deny", Protocol="6", PortRange={"From": 443, "To": 443}), rule(2, "allow")], True),
    ],
)
def test_the_first_matching_rule_of_an_acl_decides(entries: list[Any], is_blocked: bool) -> None:
    assert ("outbound TCP 443" in blocked(entries, None)) == is_blocked


def test_a_permissions_boundary_is_never_removed() -> None:
    role = ExistingResource("role", "cache", "evening-cache", {"boundary": "arn:boundary"})
    made = plan([Resource("role", "cache", {"boundary": None})], {role.key: role}, NOW)
    assert not made.steps and has_line(made.conflicts, "role cache", "arn:boundary")


def test_undeclared_nodes_stop_up_with_the_command_that_removes_only_them() -> None:
    with pytest.raises(NotAsDeclared, match=r"not declared: node old-1.* down .*--node old"):
        Plan((), ("node old-1",), removable=("old",)).require_clear("t.yml")


def test_a_plan_tells_certain_refusals_from_warnings(monkeypatch: pytest.MonkeyPatch) -> None:
    """The root user needs no simulation of permissions: `iam` has none here."""
    small = {
        "ProcessorInfo": {"SupportedArchitectures": ["x86_64"]},
        "NetworkInfo": {"EncryptionInTransitSupported": True},
        "VCpuInfo": {"DefaultVCpus": "2"},
    }
    types = [
        {**small, "InstanceType": size, "MemoryInfo": {"SizeInMiB": "4096"}} for size in ("c6i.large", "m6i.large")
    ]
    ask = by_action(
        DescribeInstanceTypes={"InstanceTypes": types},
        DescribeImages={"Images": [{"Architecture": "x86_64"}]},
        DescribeInstanceTypeOfferings={
            "InstanceTypeOfferings": [{"InstanceType": "c6i.large", "Location": "eu-central-1a"}]
        },
        DescribeVpcs={"Vpcs": [{}] * 5},
        DescribeVpcBlockPublicAccessOptions={"VpcBlockPublicAccessOptions": {"InternetGatewayBlockMode": "off"}},
    )
    sts = SimpleNamespace(connection=SimpleNamespace(), caller=Answers("arn:aws:iam::123456789012:root"))
    aws = services(ask, sts=sts, iam=SimpleNamespace(connection=SimpleNamespace()))
    aws.ec2.region_name = "eu-central-1"
    monkeypatch.setattr(refusals, "_read_quota", lambda _, service, code: 5 if service == "vpc" else 1000)
    made = [Resource("network", "evening"), Resource("template", "cache")]
    lines = refusals.check_plan(aws, EVENING, made, {"collector": "ami-1", "cache": "ami-1"}).text_lines()
    assert len(lines) == 3
    assert has_line(lines, "will refuse", "5 of 5 networks")
    assert has_line(lines, "warning", "m6i.large", "4096", "cache", "8192")
    assert has_line(lines, "warning", "eu-central-1b", "c6i.large", "collector")


def test_the_permissions_of_a_topology_that_extends_a_longer_name_are_simulated() -> None:
    """Its policy denies the action `*` on the other's resources, and botocore refuses to simulate that name."""
    result = "<member><EvalActionName>ec2:CreateVpc</EvalActionName><EvalDecision>implicitDeny</EvalDecision></member>"
    results = f"<EvaluationResults>{result}</EvaluationResults>"
    answer = f"<R><SimulatePrincipalPolicyResult>{results}</SimulatePrincipalPolicyResult></R>"
    iam = Wire(first=[(200, answer)] * 100).behind(IamDriver("key", "secret", region="eu-central-1"))
    sts = SimpleNamespace(caller=Answers("arn:aws:iam::123456789012:user/ops"))
    aws = services(iam=iam, sts=sts, account=Account("123456789012", "aws"))
    [(_, warning)] = refusals._check_permissions(aws, replace(EVENING, extends=("evening-live",)))
    assert "lack permissions (ec2:CreateVpc)" in warning


FREE = Volume("vol-1", "a", "available", gb=20)


@pytest.mark.parametrize(
    ("volume", "fate"),
    [
        (FREE, "it may hold events"),
        (replace(FREE, instance="i-1"), "i-1 has taken it over"),
        (replace(FREE, tags={KEPT: "1 segment is damaged"}), "1 segment is damaged: see"),
        (replace(FREE, tags={SHIPPED: "yes"}), "all events are stored"),
    ],
)
def test_the_state_of_a_spool_without_its_instance_is_explained(volume: Volume, fate: str) -> None:
    [line] = orphaned_spools.text_lines([volume])
    assert fate in line


def test_down_names_each_place_with_data_before_the_other_resources() -> None:
    things = [
        ExistingResource("app-bucket", "pictures", "b-1"),
        ExistingResource("node", "cache-1", "i-1"),
        ExistingResource("disk", "cache-1", "vol-3", {"gb": 20}),
        ExistingResource("node", "cache-2", "i-2"),
        ExistingResource("routes", "public", "rtb-1"),
        ExistingResource("spool", "vol-1", "vol-1", extra=FREE),
        ExistingResource("spool", "vol-2", "vol-2", extra=replace(FREE, tags={SHIPPED: "yes"})),
    ]
    *places, others = find_losses(EVENING, {thing.key: thing for thing in things}).text_lines()
    assert len(places) == 4 and others == "removes 1 app-bucket, 2 nodes, 1 route-table"
    for parts in (("b-1", "pictures"), ("vol-3", "cache-1", "redis"), ("i-2", "redis"), ("vol-1", "--leave-spools")):
        assert has_line(places, "destroys", *parts)
