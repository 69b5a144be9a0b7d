"""A cluster in a company's network: it is only read, and `plan` names what it lacks."""

from collections.abc import Callable
from datetime import UTC, datetime
from typing import Any

import pytest

from primetime.core.errors import NotAsDeclared
from primetime.providers.ec2 import up_down
from primetime.providers.ec2.hosts import live
from primetime.providers.ec2.planning import preview
from primetime.providers.ec2.policies import operator_policy
from primetime.providers.ec2.resources.desired_state import desired_resources
from primetime.providers.ec2.resources.step_context import StepContext
from primetime.topology import parse
from tests.support.aws.account import ADMINISTRATOR, OPERATOR, TEXT, StrictAccount
from tests.support.aws.company import ANY, JUMP_ADDRESS, NETWORK, ZONES, Company, client, company
from tests.support.aws.moto_server import Moto
from tests.support.aws.show_day import quiet

pytestmark = pytest.mark.release

JUMP = "access: {jump: ops@jump.example.test}\n"


@pytest.fixture
def theirs(moto: Moto) -> Company:
    return company(moto.url)


def text(theirs: Company, old: str = "", new: str = "") -> str:
    whole = TEXT.replace("10.40.0.0/20", NETWORK).replace("203.0.113.7", JUMP_ADDRESS) + theirs.keys() + JUMP
    assert old in whole
    return whole.replace(old, new, 1)


def missing(declared: str) -> list[str]:
    topology = parse(declared, "t.yml")
    lines = preview.make_plan(preview.services(topology), topology).text_lines()
    return [line.removeprefix("missing: ") for line in lines if line.startswith("missing: ")]


def changing_calls(strict: StrictAccount, since: int) -> set[str]:
    reads = ("Describe", "List", "Get", "GET", "HEAD")
    lock = {"CreateLaunchTemplate", "DeleteLaunchTemplate"}
    return {action for action, _ in strict.proxy.seen[since:] if not action.startswith(reads)} - lock


def test_the_network_is_the_same_before_up_and_after_down(account: StrictAccount, theirs: Company, moto: Moto) -> None:
    theirs.launch(theirs.public[0], JUMP_ADDRESS, **{"primetime:node": "master-1"})
    before = theirs.described()
    topology = account.up(
        text(theirs, "[hdfs/namenode],", "[redis], addresses: [10.40.0.20, 10.40.1.20],").replace(
            "count: 1", "count: 2"
        )
    )
    services = account.as_user(OPERATOR)
    assert preview.make_plan(services, topology).clear

    machines = live.machines(services, topology)
    assert [each.address for each in machines if each.group == "master"] == ["10.40.0.20", "10.40.1.20"]
    assert len(machines) == 4 and not any(each.public for each in machines)
    [group] = client(moto.url, "autoscaling").describe_auto_scaling_groups()["AutoScalingGroups"]
    assert group["VPCZoneIdentifier"].split(",") == theirs.private
    [balancer] = client(moto.url, "elbv2").describe_load_balancers()["LoadBalancers"]
    assert sorted(each["SubnetId"] for each in balancer["AvailabilityZones"]) == sorted(theirs.public)
    rules = preview.make_plan(services, topology).found["rules", "master"].values["rules"]
    assert [port for _, port, source in rules if source == f"{JUMP_ADDRESS}/32"] == [22]
    during = theirs.described()
    assert {name for name in before if during[name] != before[name]} == {"security_groups", "instances"}

    up_down.down(services, topology.name, quiet, leave_spools=True)
    assert [each for each in up_down.remaining(services, topology.name)[0] if not each.startswith("spool")] == []
    assert theirs.described() == before
    assert account.authority.refused == []


def test_the_operator_may_not_create_or_change_a_network(account: StrictAccount, theirs: Company) -> None:
    policy = operator_policy.policy(parse(text(theirs), "t.yml"), account.as_user(ADMINISTRATOR).account)
    actions = [action for each in policy["Statement"] for action in each["Action"] if ":Describe" not in action]
    actions.remove("elasticloadbalancing:SetSubnets")  # changes the balancer, and no subnet
    actions.remove("ec2:GetSecurityGroupsForVpc")  # only reads
    assert [each for each in actions if any(word in each for word in ("Vpc", "Subnet", "Route", "Gateway"))] == []


def test_a_cluster_that_is_created_again_has_other_client_tokens(theirs: Company) -> None:
    topology = parse(text(theirs), "t.yml")
    contexts = [StepContext(preview.services(topology), topology, {}) for _ in range(2)]
    for context, security_group in zip(contexts, ("sg-1", "sg-2"), strict=True):
        context.ids["security-group", "master"] = security_group
    assert contexts[0].token("disk", "master-1") != contexts[1].token("disk", "master-1")


def test_a_node_with_a_fixed_address_starts_before_anything_that_could_take_it(theirs: Company) -> None:
    topology = parse(text(theirs, "count: 1,", "count: 1, addresses: [10.40.0.20],"), "t.yml")
    kinds = [each.kind for each in desired_resources(topology, datetime.now(UTC))]
    assert kinds[kinds.index("node") - 1 : kinds.index("node") + 2] == ["template", "node", "target-group"]


def reroute(theirs: Company, table: str, **target: str) -> None:
    theirs.ec2.delete_route(RouteTableId=table, DestinationCidrBlock=ANY)
    if target:
        theirs.ec2.create_route(RouteTableId=table, DestinationCidrBlock=ANY, **target)


def deny(theirs: Company, is_outbound: bool, first: int, last: int) -> None:
    [acl] = theirs.ec2.describe_network_acls(Filters=[{"Name": "vpc-id", "Values": [theirs.vpc]}])["NetworkAcls"]
    rule = {"RuleNumber": 10, "Protocol": "6", "RuleAction": "deny", "CidrBlock": ANY, "Egress": is_outbound}
    theirs.ec2.create_network_acl_entry(NetworkAclId=acl["NetworkAclId"], PortRange={"From": first, "To": last}, **rule)


def without_resolver(theirs: Company) -> None:
    theirs.ec2.modify_vpc_attribute(VpcId=theirs.vpc, EnableDnsSupport={"Value": False})


def with_own_resolver(theirs: Company) -> None:
    without_resolver(theirs)
    servers = [{"Key": "domain-name-servers", "Values": ["10.40.8.53"]}]
    options = theirs.ec2.create_dhcp_options(DhcpConfigurations=servers)["DhcpOptions"]["DhcpOptionsId"]
    theirs.ec2.associate_dhcp_options(DhcpOptionsId=options, VpcId=theirs.vpc)


def with_transit_gateway(theirs: Company) -> None:
    gateway = theirs.ec2.create_transit_gateway()["TransitGateway"]["TransitGatewayId"]
    reroute(theirs, theirs.main_routes, TransitGatewayId=gateway)


def with_public_addresses(theirs: Company) -> None:
    theirs.ec2.modify_subnet_attribute(SubnetId=theirs.private[1], MapPublicIpOnLaunch={"Value": True})


def with_small_public_subnet(theirs: Company) -> None:
    subnet = theirs.ec2.create_subnet(VpcId=theirs.vpc, CidrBlock="10.40.10.0/28", AvailabilityZone=ZONES[1])
    theirs.public[1] = subnet["Subnet"]["SubnetId"]
    theirs.ec2.associate_route_table(RouteTableId=theirs.public_routes, SubnetId=theirs.public[1])


NETWORKS: dict[str, tuple[Callable[[Company], Any], list[str]]] = {
    "no route": (lambda c: reroute(c, c.main_routes), ["has no way out (no route for 0.0.0.0/0)"] * 2),
    "only a gateway": (lambda c: reroute(c, c.main_routes, GatewayId=c.gateway), ["only hosts with public addr"] * 2),
    "deleted NAT": (lambda c: c.ec2.delete_nat_gateway(NatGatewayId=c.nat), ["is deleted)"] * 2),
    "no gateway": (lambda c: reroute(c, c.public_routes), ["no way out (nat-"] * 2 + ["no internet gateway, so"] * 2),
    "transit gateway": (with_transit_gateway, []),
    "zones": (lambda c: c.private.reverse(), [f"is in {ZONES[1]}, not in {ZONES[0]}", f"not in {ZONES[1]}"]),
    "no resolver": (without_resolver, ["resolves no names: turn on enableDnsSupport"]),
    "own resolver": (with_own_resolver, []),
    "public addresses": (with_public_addresses, ["gives hosts public addresses"]),
    "small subnet": (with_small_public_subnet, ["is too small for a load balancer (/28, 11 free)"]),
    "ACL out": (lambda c: deny(c, True, 443, 443), ["blocks outbound TCP 443"] * 2),
    "ACL in": (lambda c: deny(c, False, 80, 65535), ["blocks inbound responses"] * 2 + ["blocks inbound TCP 80"] * 2),
    "ACL of another port": (lambda c: deny(c, False, 3389, 3389), []),
}


@pytest.mark.parametrize(("change", "expected"), NETWORKS.values(), ids=NETWORKS)
def test_plan_names_what_the_network_lacks(theirs: Company, change: Callable[..., Any], expected: list[str]) -> None:
    change(theirs)
    found = missing(text(theirs))
    assert len(found) == len(expected) and all(map(str.__contains__, found, expected, strict=True)), found


def test_plan_names_what_the_topology_gets_wrong(theirs: Company) -> None:
    theirs.launch(theirs.private[0], "10.40.0.20")
    for old, new, expected in (
        (theirs.vpc, "vpc-00000000", "vpc-00000000 does not exist in eu-central-1"),
        (theirs.private[1], "subnet-00000000", f"private subnet-00000000 is not part of {theirs.vpc}: choose one of"),
        (f', "public": {theirs.public}'.replace("'", '"'), "", "the load balancer has no subnets"),
        (NETWORK, "10.40.0.0/20", None),
        (NETWORK, "10.40.0.0/21", "(10.40.8.0/24) is outside of network 10.40.0.0/21"),
        ("min: 2, max: 4", "min: 600, max: 600", "but the plan adds 301"),
        ("count: 1,", "count: 1, addresses: [10.40.0.20],", "10.40.0.20 of master-1 is taken by eni-"),
        ("count: 1,", "count: 1, addresses: [10.40.1.20],", "outside of 10.40.0.0/24: choose 10.40.0.4 to 10.40.0.254"),
        ("count: 1,", "count: 1, addresses: [10.40.0.3],", "is reserved by AWS"),
        (JUMP_ADDRESS, "203.0.113.7", "controllers has no private network: add the jump host's private address"),
    ):
        found = missing(text(theirs, old, new))
        assert (expected in found[0]) if expected else not found, (new, found)


def test_up_changes_nothing_while_something_is_missing(account: StrictAccount, theirs: Company) -> None:
    without_resolver(theirs)
    topology, since = account.declare(text(theirs)), len(account.proxy.seen)
    with pytest.raises(NotAsDeclared, match=r"nothing was changed:\n\S+ resolves no names"):
        up_down.up(account.as_user(OPERATOR), topology, quiet, wait=False)
    assert changing_calls(account, since) == set() and account.authority.refused == []


def test_a_running_cluster_keeps_its_network(account: StrictAccount, theirs: Company, moto: Moto) -> None:
    account.up(text(theirs))
    other, services, since = company(moto.url), account.as_user(ADMINISTRATOR), len(account.proxy.seen)

    def subnet(cidr: str) -> str:
        made = theirs.ec2.create_subnet(VpcId=theirs.vpc, CidrBlock=cidr, AvailabilityZone=ZONES[0])
        return str(made["Subnet"]["SubnetId"])

    public = subnet("10.40.21.0/24")
    theirs.ec2.associate_route_table(RouteTableId=theirs.public_routes, SubnetId=public)
    for declared, expected in (
        (text(other), f'security-group master has vpc "{theirs.vpc}", not "{other.vpc}"'),
        (TEXT, f'security-group master has vpc "{theirs.vpc}", not null'),
        (text(theirs, theirs.private[0], subnet("10.40.20.0/24")), f'node master-1 has subnet "{theirs.private[0]}"'),
        (text(theirs, theirs.public[0], public), "balancer collector has public"),
        (text(theirs, "count: 1,", "count: 1, addresses: [10.40.0.254],"), "node master-1 has address"),
    ):
        with pytest.raises(NotAsDeclared) as refusal:
            up_down.up(services, parse(declared, "t.yml"), quiet, wait=False)
        assert expected in str(refusal.value)
    assert changing_calls(account, since) == set()


def test_a_cluster_with_its_own_network_does_not_move(account: StrictAccount, theirs: Company) -> None:
    account.up(TEXT.replace("203.0.113.7", JUMP_ADDRESS))
    since = len(account.proxy.seen)
    with pytest.raises(NotAsDeclared, match="not declared: network evening"):
        up_down.up(account.as_user(ADMINISTRATOR), parse(text(theirs), "t.yml"), quiet, wait=False)
    assert changing_calls(account, since) == set()
