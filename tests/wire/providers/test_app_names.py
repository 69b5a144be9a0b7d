"""An app's names on moto, with exactly the permissions of `export iam-policy`."""

from datetime import UTC, datetime

import boto3
import pytest
import yaml

from primetime.core.errors import PrimetimeError, UsageError
from primetime.providers.ec2 import cloudformation, entrances, up_down
from primetime.providers.ec2.hosts.entrance import tls_entrance
from primetime.providers.ec2.kinds import certificate as make_certificate
from primetime.providers.ec2.kinds.role import ANYBODY
from primetime.providers.ec2.planning import preview
from primetime.providers.ec2.planning.plan import plan
from primetime.providers.ec2.policies import iam_policy
from primetime.providers.ec2.resources.desired_state import desired_resources
from primetime.providers.ec2.resources.existing import ExistingResource
from primetime.topology import app_entrance, parse
from tests.support.aws.account import OPERATOR
from tests.support.aws.acm import be_strict
from tests.support.aws.moto_server import REGION
from tests.support.aws.show_day import quiet
from tests.support.docs.ec2_page import write_certificate
from tests.support.small_cluster import TEXT

VOTE, NAMES = "vote.example.org", ["play.example.org", "www.example.org"]
WEB = {"roles": ["app/web"], "size": "c6i.large", "memory_mb": 2048, "cores": 2, "min": 1, "max": 4}


def text(names=NAMES, groups=None, app=None, **keys):
    document = yaml.safe_load(TEXT)
    document["groups"] |= {"web": WEB, **(groups or {})}
    document["app"] = {"name": "page", "source": "page", "names": names, **(app or {})}
    return yaml.safe_dump({**document, "dns": VOTE, "settings": {"collector_certificate": "given"}, **keys})


@pytest.fixture
def aliases(moto, monkeypatch):
    be_strict(monkeypatch)
    monkeypatch.setattr(make_certificate, "POLL_S", 0.01)
    route53 = boto3.client("route53", region_name=REGION, endpoint_url=moto.url)
    zone = route53.create_hosted_zone(Name="example.org", CallerReference="1")["HostedZone"]["Id"]

    def read():
        records = route53.list_resource_record_sets(HostedZoneId=zone)["ResourceRecordSets"]
        return {each["Name"].rstrip("."): each["AliasTarget"]["DNSName"] for each in records if each["Type"] == "A"}

    return read


def settled_resources(declared):
    """The resources, and the web group's listeners as port → the members' port."""
    planned = preview.make_plan(up_down.services(declared), declared)
    assert planned.clear, planned.text_lines()
    found = planned.found
    listeners = [each for each in found.values() if each.kind == "listener" and each.name.startswith("web")]
    return found, {each.values["port"]: found["target-group", each.extra].values["port"] for each in listeners}


@pytest.mark.release
def test_the_web_group_has_its_listeners_and_records_until_down(account, aliases):
    found, listeners = settled_resources(declared := account.up(text()))
    assert listeners == {80: 8100, 8100: 8100, 443: 8144, 8143: 8144}
    ways = {each.group: each for each in entrances.entrances(declared, found.values())}
    assert aliases() == {VOTE: ways["collector"].address, **dict.fromkeys(NAMES, ways["web"].address)}
    assert ways["web"].urls[0] == f"https://{NAMES[0]}"
    up_down.down(account.as_user(OPERATOR), declared.name, quiet)
    assert (aliases(), account.authority.refused) == ({}, [])


@pytest.mark.release
def test_a_running_app_moves_to_acm_and_loses_its_names(account, aliases, moto, tmp_path):
    account.up(text())
    found, listeners = settled_resources(declared := account.up(text(acm_certificate="request")))
    assert listeners == {80: 8100, 8100: 8100, 443: 8144}
    assert found["client-ip", "web/https"].values == {"preserved": "no", "header": "PROXY"}
    assert [source for _, port, source in found["rules", "web"].values["rules"] if port == 8144] == [declared.network]
    assert tls_entrance(declared)[0][0] == aliases()[VOTE]
    acm = boto3.client("acm", region_name=REGION, endpoint_url=moto.url)
    certificate = acm.describe_certificate(CertificateArn=found["certificate", f"web/{'+'.join(NAMES)}"].id)
    assert sorted(certificate["Certificate"]["SubjectAlternativeNames"]) == NAMES

    def up(names, certificate="request"):  # with the policy that it has now
        changed = parse(text(names, acm_certificate=certificate), "t.yml")
        up_down.up(account.as_user(OPERATOR), changed, quiet, wait=False)
        return settled_resources(changed)[1], set(aliases()), len(acm.list_certificates()["CertificateSummaryList"])

    assert up(NAMES[:1]) == (listeners, {VOTE, NAMES[0]}, 2)
    assert up([]) == ({8100: 8100}, {VOTE}, 1)
    write_certificate(tmp_path, VOTE)
    chain, key = ((tmp_path / name).read_bytes() for name in ("chain.pem", "key.pem"))
    with pytest.raises(PrimetimeError, match=f"lacks the app's {NAMES[0]}"):
        up(NAMES, acm.import_certificate(Certificate=chain, PrivateKey=key)["CertificateArn"])
    assert account.authority.refused == []


def test_a_move_to_acm_closes_the_listener_that_passed_tls_through():
    now, found = datetime.now(UTC), {}
    for each in desired_resources(parse(text(), "t.yml"), now):
        found[each.key] = ExistingResource(*each.key, "id", each.values, extra=each.details.get("target"))
    made = plan(desired_resources(parse(text(acm_certificate="request"), "t.yml"), now), found, now)
    assert not made.undeclared and "- listener web/https:8143" in map(str, made.steps)


@pytest.mark.parametrize("keys", [{}, {"acm_certificate": "request"}], ids=["given", "ACM"])
def test_the_template_has_the_records_and_the_proxy_protocol(keys):
    declared = parse(text(**keys), "t.yml")
    resources = cloudformation.template(declared, desired_resources(declared, datetime.now(UTC)))["Resources"]
    records = [each["Properties"]["Name"] for each in resources.values() if each["Type"].endswith("RecordSet")]
    assert records == [VOTE, *NAMES]
    attributes = resources["TargetGroupWebHttps"]["Properties"]["TargetGroupAttributes"]
    assert {"Key": "proxy_protocol_v2.enabled", "Value": "true"} in attributes


def test_the_scheduled_renewal_includes_the_web_group_and_its_names():
    settings = {"certificate": "given", "renewal": "scheduled", "names": [VOTE], "acme_dns": "route53"}
    watch = {"watch": {"roles": ["monitoring"], "size": "c6i.large", "memory_mb": 2048, "cores": 2, "count": 1}}
    declared = parse(text(groups=watch, settings={f"collector_{key}": settings[key] for key in settings}), "t.yml")
    policies = {group.name: str(iam_policy.policy(declared, group, ANYBODY)) for group in declared.instance_groups}
    assert "collector/installer" in app_entrance.scaling_group(declared).roles
    assert "collector_certificate" in policies["web"] and "collector_tickets" not in policies["web"]
    assert f"_acme-challenge.{NAMES[1]}" in policies["watch"]


@pytest.mark.release
def test_with_a_given_certificate_the_proxy_protocol_replaces_preserved_addresses(account, aliases):
    without = text(settings={"collector_certificate": "given", "app_web_proxy_protocol": False})
    assert ("client-ip", "web/https") not in settled_resources(account.up(without))[0]
    found, listeners = settled_resources(declared := account.up(text()))
    assert listeners == {80: 8100, 8100: 8100, 443: 8144, 8143: 8144}
    assert found["client-ip", "web/https"].values == {"preserved": "no", "header": "PROXY"}
    assert found["target-group", "web/https"].values["health_port"] == "8103"  # health checks carry the header too
    assert [source for _, port, source in found["rules", "web"].values["rules"] if port in (8103, 8144)] == [
        declared.network
    ] * 2


@pytest.mark.parametrize(
    ("keys", "message"),
    [
        ({"groups": {"other": dict(WEB, roles=["app/web"])}}, "a load balancer of their own"),
        ({"names": [f"{letter * 60}.example.org" for letter in "abcd"]}, "more than 256 characters"),
        ({"names": [f"{'a' * 60}.example.org"], "acm_certificate": "request"}, "at most 64 characters"),
    ],
)
def test_names_that_aws_cannot_serve_are_refused(keys, message):
    with pytest.raises(UsageError, match=message):
        parse(text(**keys), "t.yml")
