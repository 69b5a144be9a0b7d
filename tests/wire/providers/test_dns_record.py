"""Records in Route 53: the one that `dns` declares, and those of ACME. boto3 prepares and reads the zones in moto."""

import uuid
from typing import Any

import boto3
import pytest
import requests

from primetime.certificates import dns
from primetime.core.errors import NotAsDeclared, PrimetimeError, UsageError
from primetime.drivers.aws.errors import PermissionMissing, Refusal
from primetime.drivers.aws.iam import Account
from primetime.drivers.aws.route53 import Route53Connection, Route53Driver, text_record
from primetime.providers.ec2 import entrances, up_down
from primetime.providers.ec2.policies import operator_policy
from primetime.topology import parse
from tests.support.aws.moto_server import REGION, Moto
from tests.support.aws.pauses import shorten_pauses
from tests.support.small_cluster import TEXT, topology, up

pytestmark = pytest.mark.release

NAME = "vote.example.org"
MARKER = f"_primetime.{NAME}"
NAMED = topology(f"dns: {NAME}")


class Zones:
    """The account's zones."""

    def __init__(self, url: str) -> None:
        self.client = boto3.client("route53", region_name=REGION, endpoint_url=url)

    def create(self, name: str, private: bool = False) -> str:
        more = (
            {"HostedZoneConfig": {"PrivateZone": True}, "VPC": {"VPCRegion": REGION, "VPCId": "vpc-1"}}
            if private
            else {}
        )
        return str(
            self.client.create_hosted_zone(Name=name, CallerReference=uuid.uuid4().hex, **more)["HostedZone"]["Id"]
        )

    def put(self, zone: str, name: str, type: str, value: str) -> None:
        record = {"Name": name, "Type": type, "TTL": 300, "ResourceRecords": [{"Value": value}]}
        batch = {"Changes": [{"Action": "UPSERT", "ResourceRecordSet": record}]}
        self.client.change_resource_record_sets(HostedZoneId=zone, ChangeBatch=batch)

    def records(self, zone: str) -> dict[tuple[str, str], str]:
        """(name, type) → value or alias, without the zone's own SOA and NS."""
        return {
            (each["Name"].rstrip("."), each["Type"]): (
                each["AliasTarget"]["DNSName"] if "AliasTarget" in each else each["ResourceRecords"][0]["Value"]
            )
            for each in self.client.list_resource_record_sets(HostedZoneId=zone)["ResourceRecordSets"]
            if each["Type"] not in ("SOA", "NS")
        }


@pytest.fixture
def zones(moto: Moto) -> Zones:
    return Zones(moto.url)


def address() -> str:
    return up_down.addresses(up_down.services(NAMED), NAMED.name)["collector"]


def plan_lines(more: str = f"dns: {NAME}") -> list[str]:
    return up_down.make_plan(up_down.services(NAMED), topology(more)).text_lines()


def down(declared: str = "") -> list[str]:
    services = up_down.services(NAMED)
    up_down.down(services, NAMED.name, lambda text: None, dns=declared)
    return up_down.remaining(services, NAMED.name, declared)[0]


def test_up_keeps_the_record_and_down_removes_only_that(zones: Zones) -> None:
    others = [zones.create("example.org", private=True), zones.create("org"), zones.create("ote.example.org")]
    zone = zones.create("example.org")
    zones.put(zone, NAME, "MX", "10 mail.example.org")
    zones.put(zone, "www.example.org", "A", "192.0.2.1")
    before = zones.records(zone)
    assert f"+ dns {NAME} (balancer collector)" in plan_lines()
    up(NAMED)
    assert zones.records(zone)[NAME, "A"] == address()
    assert [zones.records(each) for each in others] == [{}, {}, {}]
    assert plan_lines()[-1] == "no changes" and up(NAMED) == 0
    [entrance] = entrances.entrances(NAMED, up_down.make_plan(up_down.services(NAMED), NAMED).found.values())
    assert (entrance.urls, entrance.names) == ((f"http://{NAME}",), ())
    assert f"dns {NAME}" in up_down.remaining(up_down.services(NAMED), NAMED.name)[0]
    assert down() == []
    assert zones.records(zone) == before


@pytest.mark.parametrize(
    "record",
    [
        (NAME, "A", "192.0.2.1"),
        (NAME, "AAAA", "2001:db8::1"),
        (NAME, "CNAME", "shop.example.net"),
        (NAME, "NS", "ns.example.net"),
        (MARKER, "TXT", '"primetime 123456789012/eu-central-1/evening-2 other.example.net"'),
    ],
    ids=lambda record: record[1],
)
def test_a_foreign_record_is_refused_before_anything_is_created(zones: Zones, record: tuple[str, str, str]) -> None:
    zone = zones.create("example.org")
    zones.put(zone, *record)
    before = zones.records(zone)
    assert any(line.startswith(f"cannot be changed: dns {NAME}") for line in plan_lines())
    with pytest.raises(NotAsDeclared, match=rf"records that are not of evening \({record[0]} {record[1]} "):
        up(NAMED)
    assert up_down.remaining(up_down.services(NAMED), NAMED.name)[0] == []
    assert down(NAME) == [] and zones.records(zone) == before


def test_a_name_needs_exactly_one_public_zone(zones: Zones) -> None:
    zones.create("example.org", private=True)
    with pytest.raises(NotAsDeclared, match="no public zone"):
        up(NAMED)
    zones.create("example.org")
    zones.create("example.org")
    with pytest.raises(NotAsDeclared, match=r"several public zones example\.org"):
        up(NAMED)


def test_a_record_that_was_pointed_elsewhere_is_no_longer_ours(zones: Zones) -> None:
    zone = zones.create("example.org")
    up(NAMED)
    zones.put(zone, NAME, "A", "192.0.2.1")
    with pytest.raises(NotAsDeclared, match="not of evening"):
        up(NAMED)
    assert down(NAME) == []
    assert zones.records(zone) == {(NAME, "A"): "192.0.2.1"}


def test_the_record_follows_the_key_from_a_manual_record_to_its_removal(zones: Zones) -> None:
    zone = zones.create("example.org")
    up(topology())
    zones.put(zone, NAME, "CNAME", address())
    up(NAMED)
    assert zones.records(zone).keys() == {(NAME, "A"), (MARKER, "TXT")}
    up(topology("dns: example.org"))
    assert zones.records(zone).keys() == {("example.org", "A"), ("_primetime.example.org", "TXT")}
    assert "- dns example.org" in plan_lines("")
    up(topology())
    assert zones.records(zone) == {} and plan_lines("")[-1] == "no changes"


@pytest.mark.parametrize("verb", ["up", "down"])
def test_the_record_of_a_deleted_balancer_is_still_ours(zones: Zones, verb: str) -> None:
    zone, services = zones.create("example.org"), up_down.services(NAMED)
    up(NAMED)
    services.balancing.destroy_balancer(services.balancing.list_balancers()[0].id)
    if verb == "up":
        assert any(line.startswith(f"~ dns {NAME}") for line in plan_lines())
        up(NAMED)
        assert zones.records(zone)[NAME, "A"] == address() and plan_lines()[-1] == "no changes"
    else:
        assert down(NAME) == [] and zones.records(zone) == {}


def test_down_removes_nothing_if_it_may_not_read_the_records(zones: Zones, monkeypatch: pytest.MonkeyPatch) -> None:
    zones.create("example.org")
    up(NAMED)

    def refuse(self: Any, action: str, *_: Any, **__: Any) -> None:
        raise PermissionMissing(Refusal("AccessDenied", "no", f"route53:{action}", 403))

    monkeypatch.setattr(Route53Connection, "_perform", refuse)
    with pytest.raises(PermissionMissing, match="route53:ListHostedZones"):
        down()
    assert address()


@pytest.mark.parametrize(
    "value", ["Vote.example.org", "vote", "https://vote.example.org", "'*.example.org'", "192.0.2.1", "[a.org]", ""]
)
def test_dns_must_be_a_host_name(value: str) -> None:
    with pytest.raises(UsageError, match="write a host name in lower case"):
        topology(f"dns: {value}")


def test_dns_needs_a_load_balancer() -> None:
    with pytest.raises(UsageError, match="dns needs a load balancer"):
        parse(f"{TEXT.replace('min: 1, max: 2', 'count: 1')}dns: {NAME}\n", "t.yml")


def test_the_operator_may_change_only_the_topology_s_names() -> None:
    declared = topology(f"dns: {NAME}\nsettings: {{collector_acme_dns: route53, collector_names: [{NAME}]}}")
    statements = operator_policy.policy(declared, Account("123456789012", "aws"))["Statement"]
    allowed = {action: each for each in statements for action in each["Action"] if action.startswith("route53:")}
    assert allowed.keys() == {
        f"route53:{each}" for each in ("ListHostedZones", "ListResourceRecordSets", "ChangeResourceRecordSets")
    }
    [names] = allowed["route53:ChangeResourceRecordSets"]["Condition"]["ForAllValues:StringEquals"].values()
    assert names == [NAME, MARKER, f"_acme-challenge.{NAME}"]


def test_a_challenge_replaces_a_leftover_in_the_public_zone(zones: Zones) -> None:
    public, private = zones.create("example.org"), zones.create("example.org", private=True)
    name = f"_acme-challenge.{NAME}"
    zones.put(public, name, "TXT", '"of a killed run"')
    with dns.records("route53").having(name, "proof"):
        assert (zones.records(public), zones.records(private)) == ({(name, "TXT"): '"proof"'}, {})
    assert zones.records(public) == {}
    with pytest.raises(PrimetimeError, match="no public zone"), dns.records("route53").having("a.example.net", "proof"):
        pass


def test_a_zone_on_a_later_page_is_found(zones: Zones) -> None:
    for number in range(100):
        zones.create(f"example-{number}.org")
    zones.create("example.org")
    driver = Route53Driver()
    assert [each.name for each in driver.zones_of(NAME)] == ["example.org"]
    assert driver.calls == ["ListHostedZones"] * 2


def test_a_deletion_whose_answer_was_lost_succeeds(zones: Zones, monkeypatch: pytest.MonkeyPatch) -> None:
    """moto accepts a second deletion, so the retry gets AWS's answer here."""
    zones.create("example.org")
    driver, record, posts = Route53Driver(), text_record(NAME, "a"), list[Any]()
    [zone] = driver.zones_of(NAME)
    driver.change(zone, upsert=[record])
    send = requests.Session.send

    def losing(self: Any, request: Any, **more: Any) -> Any:
        answer = send(self, request, **more)
        if request.method == "POST":
            posts.append(request)
            if len(posts) == 1:
                raise requests.ConnectionError("half-open")
            answer.status_code = 400
            answer._content = (
                b"<InvalidChangeBatch><Messages><Message>not found</Message></Messages></InvalidChangeBatch>"
            )
        return answer

    monkeypatch.setattr(requests.Session, "send", losing)
    shorten_pauses(monkeypatch)
    driver.change(zone, delete=[record])
    assert len(posts) == 2 and driver.records(zone, NAME) == []
    with pytest.raises(PrimetimeError, match="InvalidChangeBatch: not found"):
        driver.change(zone, upsert=[record])
