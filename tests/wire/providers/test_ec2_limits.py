"""Values of realistic size against AWS's limits, and changes that `up` must refuse before it begins."""

import json
from datetime import UTC, datetime
from types import SimpleNamespace

import boto3
import pytest

from primetime.certificates import pem, renewal
from primetime.cli import export
from primetime.core import distributions
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.terminal.console import Console
from primetime.drivers.aws.errors import AwsError
from primetime.drivers.aws.ssm_parameters import ParametersDriver
from primetime.providers.base import UpOptions
from primetime.providers.ec2 import up_down
from primetime.providers.ec2.boot import base_images
from primetime.providers.ec2.planning import preview
from primetime.providers.ec2.policies.documents import MANAGED_CHARACTERS, characters, split_to_fit
from primetime.providers.ec2.preflight import limits, refusals
from primetime.providers.ec2.provider import Ec2Provider
from primetime.providers.ec2.resources.desired_state import desired_resources
from primetime.topology import load, parse
from tests.support.aws.answers import services as answering
from tests.support.aws.moto_server import IMAGE, OWN, REGION, TRIXIE
from tests.support.aws.show_day import quiet
from tests.support.aws.topologies import QUIET
from tests.support.docs.ec2_page import write_certificate
from tests.support.production import PRODUCTION

KEY = f"arn:aws:kms:{REGION}:123456789012:key/1234abcd-12ab-34cd-56ef-1234567890ab"
NAME = "vote.example.org"
ALL_PORTS = "public_controllers: all\n"


def test_a_long_chain_is_stored_and_not_issued_again_after_a_failure(moto, tmp_path):
    write_certificate(tmp_path, NAME)
    issuable = [pem.read((tmp_path / "chain.pem").read_text() + (tmp_path / "key.pem").read_text())]
    driver, folder = ParametersDriver(region=REGION), tmp_path / "acme"

    def renew(store):
        return renewal.issue_and_store(folder, [NAME], "issuer", issuable.pop, store)

    with pytest.raises(AwsError, match="4096"):
        renew(lambda text: driver.connection.invoke("PutParameter", Name="/a", Value=text, Type="SecureString"))
    assert [file.stat().st_mode & 0o777 for file in folder.iterdir()] == [0o600]
    assert renew(lambda text: driver.put_parameter("/a", text, {})) == pem.read(driver.get_parameter("/a"))
    assert list(folder.iterdir()) == []
    driver.put_parameter("/b", "x" * 8192, {})
    with pytest.raises(UsageError, match="8,193 bytes"):
        driver.put_parameter("/c", "x" * 8193, {})


def test_iam_accepts_each_written_policy(moto, tmp_path, capsys):
    file, iam = tmp_path / "t.yml", boto3.client("iam", region_name=REGION, endpoint_url=moto.url)
    file.write_text(f"{PRODUCTION}dns: {NAME}\ntags: {{team: tv}}\nebs_key: {KEY}\n")
    options = dict(topology=str(file), action="iam-policy", account="123456789012", demo=False)
    export.run(SimpleNamespace(**options, output=None), Console(False))
    whole, remarks = capsys.readouterr()
    assert KEY in whole and "AWSServiceRoleForAutoScaling" in remarks
    with pytest.raises(iam.exceptions.ClientError, match="6144"):
        iam.create_policy(PolicyName="whole", PolicyDocument=whole)
    export.run(SimpleNamespace(**options, output=str(tmp_path)), Console(False))
    statements = []
    for part in sorted(tmp_path.glob("*.json")):
        iam.create_policy(PolicyName=part.stem, PolicyDocument=part.read_text())
        statements += json.loads(part.read_text())["Statement"]
    assert statements == json.loads(whole)["Statement"]


def test_a_statement_with_many_resources_is_divided():
    resources = [f"arn:aws:s3:::bucket-{number}" for number in range(900)]
    parts = split_to_fit({"Statement": [{"Sid": "Buckets", "Resource": resources}]})
    assert max(map(characters, parts)) <= MANAGED_CHARACTERS
    statements = [statement for part in parts for statement in part["Statement"]]
    assert [arn for statement in statements for arn in statement["Resource"]] == resources


def test_production_and_three_daily_shows_fit():
    def problems(topology):
        return list(limits.too_large(topology, desired_resources(topology, datetime.now(UTC))))

    assert problems(parse(PRODUCTION.replace("name: production", f"name: {'p' * 20}"), "t.yml")) == []
    show = '  - {{name: s{0}, start: "2026-11-28 {0}:00", time_zone: UTC, lasts: 1h, updates: 1e5, within: 5s, '
    shows = "".join(show.format(hour) + "repeat: daily}\n" for hour in ("04", "09", "14"))
    assert not problems(parse(QUIET.replace("shows:\n", f"shows:\n{shows}"), "t.yml"))


def test_a_network_needs_addresses_for_the_largest_show():
    assert list(limits.lacking_addresses(None, load("production"))) == []
    crowded = PRODUCTION.replace("0.0/20", "0.0/24").replace(": 1e6", ": 2e6")
    [problem] = limits.lacking_addresses(None, parse(crowded, "t.yml"))
    assert "room for 57 hosts, but the largest show needs 92" in problem.message


def test_many_controllers_with_all_ports_exceed_the_rules_of_a_security_group(monkeypatch):
    monkeypatch.setattr(refusals, "_read_quota", lambda *_: 60)
    networks = [f"10.{number}.0.0/24" for number in range(6)]
    topology = parse(PRODUCTION.replace("controllers: []", f"controllers: {networks}") + ALL_PORTS, "t.yml")
    [(is_refused, sentence), *_] = refusals._check_limits(
        None, topology, desired_resources(topology, datetime.now(UTC))
    )
    assert is_refused and "of 60 rules" in sentence


@pytest.mark.parametrize(
    ("region", "quota", "warnings"),
    [(REGION, 0, ["0 of 8,250 units"]), (REGION, 8250, []), ("eu-west-2", 8250, ["takes no reservation"])],
)
def test_a_reservation_needs_a_quota_and_a_region(monkeypatch, region, quota, warnings):
    monkeypatch.setattr(refusals, "_read_quota", lambda *_: quota)
    lines = refusals.reservation_warnings(None, parse(PRODUCTION.replace(REGION, region), "t.yml"))
    assert all(part in line for part, line in zip(warnings, lines, strict=True))


def test_the_account_s_own_ebs_key_gets_a_warning():
    [(_, warning)] = refusals._check_ebs_key(answering(lambda *_: {"KmsKeyId": KEY}), load("production"))
    assert KEY in warning


def test_up_refuses_to_wait_for_a_probe_that_it_cannot_read():
    provider = Ec2Provider(load("production"))
    with pytest.raises(PrimetimeError, match="nothing was changed: controllers is empty"):
        provider.check_up(UpOptions(yes=True))
    provider.check_up(UpOptions(yes=True, wait=False))


def test_a_cluster_of_debian_13_gets_its_image_and_key_and_keeps_its_release(moto, small_bundle):
    text = QUIET.replace(IMAGE, "trixie") + f"ebs_key: {KEY}\n"
    services = up_down.services(topology := parse(text, "t.yml"))
    up_down.up(services, topology, quiet, wait=False)
    planned = preview.make_plan(services, topology)
    assert planned.clear and set(planned.images.values()) == {TRIXIE}
    disk = services.ec2.connection.invoke("DescribeVolumes", VolumeIds=[planned.found["disk", "cache-1"].id])
    assert disk["Volumes"][0]["KmsKeyId"] == KEY
    with pytest.raises(PrimetimeError, match="the fixed nodes run trixie"):
        up_down.up(services, parse(text.replace("trixie", "bookworm"), "t.yml"), quiet, wait=False)


def test_an_own_image_can_name_its_release(moto, small_bundle):
    services = up_down.services(topology := parse(QUIET.replace(IMAGE, f"trixie/{OWN}"), "t.yml"))
    up_down.up(services, topology, quiet, wait=False)
    planned = preview.make_plan(services, topology)
    assert planned.clear and (set(planned.images.values()), distributions.python(topology.image)) == ({OWN}, "3.13")
    [root] = services.ec2.ex_get_launch_template_data(planned.found["template", "cache"].extra)["BlockDeviceMappings"]
    assert (root["DeviceName"], root["Ebs"]["Encrypted"], root["Ebs"]["VolumeSize"]) == ("/dev/sda1", True, 20)
    with pytest.raises(PrimetimeError, match="the fixed nodes run trixie"):
        up_down.up(services, parse(QUIET.replace(IMAGE, OWN), "t.yml"), quiet, wait=False)


def test_a_root_volume_is_no_smaller_than_its_image():
    topology = parse(QUIET, "t.yml")
    image = {"RootDeviceName": "a", "BlockDeviceMappings": [{"DeviceName": "a", "Ebs": {"VolumeSize": 30}}]}
    template = next(item for item in desired_resources(topology, datetime.now(UTC)) if item.kind == "template")
    fitted = base_images.with_root_of_image(answering(lambda *_, **__: {"Images": [image]}), topology, template.details)
    assert fitted["BlockDeviceMappings"][0]["Ebs"]["VolumeSize"] == 30


@pytest.mark.parametrize(
    ("name", "refusals_of_it"),
    [("ubuntu/images/ubuntu-noble-24.04", [True]), ("al2023-ami", [True]), ("debian-13-ssm", [False]), ("base", [])],
)
def test_an_own_image_of_another_system_is_named(moto, monkeypatch, name, refusals_of_it):
    services = up_down.services(topology := parse(QUIET, "t.yml"))
    monkeypatch.setattr(base_images, "describe", lambda *_: {"Name": name, "Architecture": "x86_64"})
    findings = refusals._check_sizes(services, topology, {group.name: IMAGE for group in topology.cloud.groups})
    assert [is_refused for is_refused, text in findings if name in text] == refusals_of_it
