"""`acm_certificate` on moto, with exactly the permissions of `export iam-policy`."""

import subprocess
from datetime import UTC, datetime
from types import SimpleNamespace

import boto3
import pytest

from primetime.certificates import pem
from primetime.core.errors import PrimetimeError, UsageError
from primetime.inventory import phones
from primetime.inventory.needed_collectors import check_stored_key
from primetime.providers.base import PlanOptions, provider_for
from primetime.providers.ec2 import cloudformation, entrances, up_down
from primetime.providers.ec2.kinds import certificate as make_certificate
from primetime.providers.ec2.planning import preview
from primetime.providers.ec2.resources.desired_state import desired_resources
from primetime.shows.ready.declared import declared_by
from primetime.topology import parse
from primetime.topology.secrets import topology as secrets
from tests.support.aws.account import OPERATOR
from tests.support.aws.acm import be_strict
from tests.support.aws.moto_server import REGION
from tests.support.aws.show_day import quiet
from tests.support.docs.ec2_page import write_certificate
from tests.support.production import PRODUCTION
from tests.support.small_cluster import TEXT, topology

NAME = "vote.example.org"
REQUESTED = f"dns: {NAME}\nacm_certificate: request\n"


@pytest.fixture
def acm(moto, monkeypatch):
    be_strict(monkeypatch)
    monkeypatch.setattr(make_certificate, "POLL_S", 0.01)
    route53 = boto3.client("route53", region_name=REGION, endpoint_url=moto.url)
    route53.create_hosted_zone(Name="example.org", CallerReference="1")
    return boto3.client("acm", region_name=REGION, endpoint_url=moto.url)


def arns(acm):
    return {row["CertificateArn"] for row in acm.list_certificates()["CertificateSummaryList"]}


def settled_resources(declared):
    """The existing resources, for which a plan has no step."""
    planned = preview.make_plan(up_down.services(declared), declared)
    assert planned.clear, planned.text_lines()
    return planned.found


def listeners(declared):
    values = [thing.values for thing in settled_resources(declared).values() if thing.kind == "listener"]
    return {listener["port"]: listener.get("certificate") for listener in values}


def test_a_requested_certificate_survives_an_interruption_and_goes_with_down(account, acm, monkeypatch):
    foreign = acm.request_certificate(DomainName=NAME)["CertificateArn"]
    declared = account.declare(TEXT + REQUESTED)
    with monkeypatch.context() as patch, pytest.raises(PrimetimeError, match="has not issued"):
        patch.setattr(make_certificate, "wait_for", lambda *_: None)
        up_down.up(account.as_user(OPERATOR), declared, quiet, wait=False)
    up_down.up(services := account.as_user(OPERATOR), declared, quiet, wait=False)
    existing = settled_resources(declared)
    assert len(arns(acm)) == 2 and listeners(declared) == {443: f"collector/{NAME}"}
    assert "0.0.0.0/0" not in str(existing["rules", "collector"].values)
    [entrance] = entrances.entrances(declared, existing.values())
    addresses, trust = phones.way_in(SimpleNamespace(topology=declared))
    assert (entrance.urls, addresses) == ((f"https://{NAME}",), [(entrance.address, 443)])
    assert pem.Bundle((trust.pem,), "").names == [NAME] and trust.context() and declared_by(declared).has_https
    up_down.down(services, declared.name, quiet, dns=NAME)
    assert (arns(acm), account.authority.refused) == ({foreign}, [])


@pytest.mark.release
def test_a_running_cluster_changes_from_its_own_certificate_to_acm_and_back(account, acm, tmp_path):
    own = f"{TEXT}dns: {NAME}\nsettings: {{collector_certificate: given, collector_plain: on}}\n"
    before = listeners(account.up(own))
    assert listeners(account.up(f"{own}acm_certificate: request")) == before | {443: f"collector/{NAME}"}

    def up(more):  # with the policy that it has now
        declared = topology(own.removeprefix(TEXT) + more)
        up_down.up(account.as_user(OPERATOR), declared, quiet, wait=False)
        return listeners(declared)

    write_certificate(tmp_path, NAME)
    chain, key = ((tmp_path / name).read_bytes() for name in ("chain.pem", "key.pem"))
    imported = acm.import_certificate(Certificate=chain, PrivateKey=key)["CertificateArn"]
    with pytest.raises(PrimetimeError, match="nothing was changed: acm_certificate does not exist"):
        up(f"acm_certificate: {imported}0")
    assert up(f"acm_certificate: {imported}") == before | {443: imported}
    assert listeners(account.up(own)) == before
    assert (arns(acm), account.authority.refused) == ({imported}, [])


def test_the_template_has_the_certificate_and_only_its_listener():
    declared = topology(REQUESTED)
    resources = cloudformation.template(declared, desired_resources(declared, datetime.now(UTC)))["Resources"]
    [listener] = [entry["Properties"] for entry in resources.values() if entry["Type"].endswith("::Listener")]
    certificate = listener["Certificates"][0]["CertificateArn"]["Ref"]
    assert certificate.isalnum() and resources[certificate]["Properties"]["DomainName"] == NAME


def test_a_request_needs_a_name():
    with pytest.raises(UsageError, match="set dns"):
        topology("acm_certificate: request")


@pytest.mark.needs("openssl")
def test_a_plan_counts_the_collectors_key_only_where_phones_see_it(moto):
    command = f"openssl req -x509 -nodes -newkey rsa:2048 -keyout - -subj /CN={NAME}"
    issued = subprocess.check_output(command.split(), text=True)
    given = PRODUCTION + "settings: {collector_certificate: given}\n"
    declared = parse(given, "t.yml")
    secrets.store(declared).set({"collector_certificate": pem.read(issued).line})
    plan = provider_for(declared).plan(PlanOptions())
    cold = plan.details["crowds"]["quiz"]["cold"]["collectors"]
    assert any("key (RSA" in line and f"a cold crowd needs {cold:,} collectors instead" in line for line in plan.lines)
    assert check_stored_key(parse(f"{given}dns: {NAME}\nacm_certificate: request\n", "t.yml"))[1] == []
