"""`certificate renew` and the timers decide by the topology and by what is served, and survive a kill."""

import json
import signal
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import asdict, replace
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import boto3
import pytest
from libcloud.dns.drivers.dummy import DummyDNSDriver
from libcloud.dns.types import RecordType

from primetime.certificates import acme, dns, own_authority, pem, renewal, scheduled, serving
from primetime.core.errors import PrimetimeError, UsageError
from primetime.drivers.aws.ssm_parameters import ParametersDriver
from primetime.drivers.aws.tags import OWNER, RESUMED
from primetime.providers.ec2.policies import renewal_policy
from primetime.topology import cloud_of, parse
from primetime.topology.secrets import topology as secrets
from tests.support.aws.authority import Authority
from tests.support.aws.moto_server import REGION, Moto
from tests.support.aws.proxy import proxy_before
from tests.support.servers.pebble import SCHEDULED_RENEWAL, Issuer, acme_server, route53_zone

pytestmark = pytest.mark.release

NAMES, DIRECTORY = ["vote.internal"], "https://acme.test/directory"
PARAMETER = "/primetime/evening/collector_certificate"
TOPOLOGY = """\
name: test-nowhere-up
provider: nspawn
image: bookworm
partial: true
shows: [quiz]
groups:
  way-in: {{roles: [collector], count: 1, memory_mb: 256}}
settings:
  collector_certificate: given
  collector_names: [vote.internal]
  collector_acme_directory: {directory}
  collector_acme_dns: {program}
  collector_acme_wait_s: 0
"""


@pytest.fixture
def server(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Issuer]:
    with acme_server(tmp_path / "acme") as issuer:
        issuer.trust(monkeypatch)
        yield issuer


def test_a_certificate_is_due_when_it_differs_from_the_topology_or_ends_soon(tmp_path: Path) -> None:
    authority = own_authority.authority(tmp_path)
    bundle = pem.read(authority.issue(NAMES, 90))
    text = renewal.secret_text(bundle, DIRECTORY)
    assert pem.read(text) == bundle
    assert renewal.reason(text, NAMES, DIRECTORY, bundle.ends - timedelta(days=30, seconds=1)) is None
    assert renewal.reason(bundle.line, NAMES, DIRECTORY) is None  # from `certificate set`
    assert renewal.reason(pem.read(authority.issue(NAMES, 6)).line, NAMES, DIRECTORY) is None
    assert "expires" in str(renewal.reason(text, NAMES, DIRECTORY, bundle.ends - timedelta(days=30)))
    assert "is for vote.internal" in str(renewal.reason(text, [*NAMES, "tv.internal"], DIRECTORY))
    assert "another issuer" in str(renewal.reason(text, NAMES, "https://other.test/directory"))
    assert "cannot be used" in str(renewal.reason(text[:-100], NAMES, DIRECTORY))
    assert "no certificate" in str(renewal.reason(None, NAMES, DIRECTORY))


@pytest.mark.parametrize("step", ["set", "remove"])
def test_a_killed_renewal_is_repeated_and_leaves_no_record(
    server: Issuer, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, step: str
) -> None:
    """The DNS program refuses a record that exists, and kills the command once while the record is there."""
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    program, once = tmp_path / "dns", tmp_path / "killed"
    program.write_text(
        f'#!/bin/sh\n[ "$1" = remove ] || [ ! -e "{server.records}/$2" ] || exit 1\n'
        f'[ "$1" = remove ] || {server.program} "$@"\n'
        f'if [ "$1" = {step} ] && mkdir {once}; then kill -9 $PPID; exit; fi\n'
        f'[ "$1" = set ] || {server.program} "$@"\n'
    )
    program.chmod(0o755)
    (tmp_path / "t.yml").write_text(TOPOLOGY.format(directory=server.directory, program=program))
    command = [sys.executable, "-m", "primetime", "certificate", "renew", "-t", str(tmp_path / "t.yml")]
    assert subprocess.run(command, capture_output=True).returncode == -signal.SIGKILL
    assert len(list(server.records.iterdir())) == 1
    repeated = subprocess.run(command, capture_output=True, text=True)
    assert (repeated.returncode, server.issued, list(server.records.iterdir())) == (0, 1, []), repeated.stderr


def test_only_the_left_record_is_removed_at_a_provider() -> None:
    driver: Any = DummyDNSDriver("key", "secret")
    driver.iterate_zones = driver.list_zones
    zone = driver.create_zone("vote.internal")
    for name, value in (("_acme-challenge", "left"), ("www", "of others")):
        zone.create_record(name, RecordType.TXT, value)
    dns.AtProvider(driver).remove("_acme-challenge.vote.internal", "left")
    assert [record.data for record in zone.list_records()] == ["of others"]


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [("[monitoring]", "[redis]", "runs on the monitoring host"), ("collector_names", "# ", "has nothing to renew")],
)
def test_a_schedule_that_cannot_work_is_refused(old: str, new: str, message: str) -> None:
    assert "collector_renewer" in parse(SCHEDULED_RENEWAL, "t.yml").all_groups()
    with pytest.raises(UsageError, match=message):
        parse(SCHEDULED_RENEWAL.replace(old, new), "t.yml")


def test_only_the_renewer_may_write_the_secret_and_only_the_records_of_challenges() -> None:
    topology = parse(SCHEDULED_RENEWAL, "t.yml")
    renewer, collector = (
        {one["Action"][0]: one for one in renewal_policy.statements(topology, group, "aws", "secrets/")}
        for group in cloud_of(topology).groups
    )
    assert list(collector) == ["autoscaling:DescribeAutoScalingGroups"]
    assert renewer["ssm:PutParameter"]["Resource"] == ["secrets/collector_certificate"]
    condition = renewer["route53:ChangeResourceRecordSets"]["Condition"]["ForAllValues:StringEquals"]
    assert list(condition.values()) == [["_acme-challenge.vote.internal"]]


def test_a_schedule_is_refused_on_local_hosts() -> None:
    with pytest.raises(UsageError, match="scheduled is for EC2"):
        parse(TOPOLOGY.format(directory=DIRECTORY, program="route53") + "  collector_renewal: scheduled", "t.yml")


@pytest.fixture
def config(server: Issuer, moto: Moto, tmp_path: Path) -> scheduled.Config:
    """Of the renewer, whose secret is for another name."""
    server.lookup = route53_zone(boto3.client("route53", region_name=REGION, endpoint_url=moto.url), NAMES[0])
    old = pem.read(server.signer.issue(["old.internal"], 90))
    ParametersDriver(region=REGION).put_parameter(PARAMETER, old.line, {"a": "b"})
    settings = scheduled.Acme(NAMES, server.directory, "route53", "", 0)
    return scheduled.Config("evening", REGION, PARAMETER, [], asdict(settings))


def stored() -> pem.Bundle:
    return pem.read(ParametersDriver(region=REGION).get_parameter(PARAMETER) or "")


def test_the_renewer_replaces_the_secret_once_and_after_a_revocation(
    server: Issuer, config: scheduled.Config, tmp_path: Path
) -> None:
    assert scheduled.renew(config, tmp_path, tmp_path).startswith("renewed until")
    assert scheduled.renew(config, tmp_path, tmp_path) == "the certificate is up to date"
    assert (stored().names, server.issued) == (NAMES, 1)
    server.revoke(revoked := stored())
    assert scheduled.renew(config, tmp_path, tmp_path).endswith(renewal.REQUESTED)
    assert stored().key != revoked.key
    invoke = ParametersDriver(region=REGION).connection.invoke
    history = invoke("GetParameterHistory", Name=PARAMETER, WithDecryption=True)
    assert {pem.read(version["Value"]).line for version in history["Parameters"]} == {stored().line}


def test_the_renewer_binds_its_account_with_a_secret_that_no_collector_reads(
    config: scheduled.Config, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    topology = parse(SCHEDULED_RENEWAL + "  collector_acme_eab: true", "t.yml")
    readers = [
        group
        for group in ("collector", "collector_installer", "collector_renewer")
        if "collector_acme_eab" in secrets.readable(topology, [group])
    ]
    assert readers == ["collector_renewer"]
    with acme_server(tmp_path / "commercial", bindings={"customer": "k" * 44}) as issuer:
        issuer.trust(monkeypatch)
        (tmp_path / scheduled.BINDING_SECRET).write_text(f"customer {'k' * 44}\n")
        settings = scheduled.Acme(NAMES, issuer.directory, issuer.program, "", 0, has_binding=True)
        assert scheduled.renew(replace(config, acme=asdict(settings)), tmp_path, tmp_path).startswith("renewed until")


def test_the_renewer_s_policy_allows_a_renewal_and_no_other_record(
    config: scheduled.Config, moto: Moto, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    topology, parameters = (
        parse(SCHEDULED_RENEWAL, "t.yml"),
        f"arn:aws:ssm:*:*:parameter{PARAMETER.rpartition('/')[0]}/",
    )
    reading = {"Effect": "Allow", "Action": "ssm:GetParameter*", "Resource": "*"}  # as for the secrets of every role
    statements = [reading, *renewal_policy.statements(topology, cloud_of(topology).groups[0], "aws", parameters)]
    with proxy_before(moto.url) as proxy:
        proxy.authority = Authority({"renewer": {"Statement": statements}})
        for name, value in Moto(proxy.url).environment("renewer").items():
            monkeypatch.setenv(name, value)
        assert scheduled.renew(config, tmp_path, tmp_path).startswith("renewed until")
        with pytest.raises(PrimetimeError), dns.records("route53").having(NAMES[0], "other"):
            pass
        assert [need.action for need in proxy.authority.refused] == ["route53:ChangeResourceRecordSets"]


def test_a_record_left_in_route_53_is_removed(server: Issuer, config: scheduled.Config, tmp_path: Path) -> None:
    record, records = f"_acme-challenge.{NAMES[0]}", dns.records("route53")
    never_ended = records.having(record, "left")
    never_ended.__enter__()
    (tmp_path / record).write_text("left")
    assert server.lookup and server.lookup(record) == ["left"]
    acme.Issuer(server.directory, tmp_path).remove_leftovers(NAMES, records, print)
    assert server.lookup(record) == []


def test_a_collector_fetches_the_secret_only_if_it_serves_another(
    config: scheduled.Config, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(serving, "served", lambda *_: None)
    scheduled.fetch(config, tmp_path)
    assert (tmp_path / scheduled.PENDING).read_text() == stored().text
    monkeypatch.setattr(serving, "served", lambda *_: stored().certificates[0])
    scheduled.fetch(config, tmp_path)
    assert not (tmp_path / scheduled.PENDING).exists()


def test_the_timers_wait_for_the_end_of_a_show_and_of_a_freeze(
    server: Issuer,
    config: scheduled.Config,
    moto: Moto,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(serving, "served", lambda *_: None)
    start = datetime.now(UTC).replace(tzinfo=None) - timedelta(days=14, minutes=-10)
    show = {"name": "quiz", "start": start.isoformat(), "time_zone": "UTC", "repeat_days": 7, "lasts_s": 3600}
    on_air = replace(config, shows=[{**show, "lead_s": 1800}])
    assert scheduled.renew(on_air, tmp_path, tmp_path).endswith("but quiz is on air")
    assert scheduled.fetch(on_air, tmp_path).endswith("but quiz is on air")
    assert scheduled.fetch(replace(config, shows=[{**show, "lead_s": 0}]), tmp_path).startswith("installing")

    scaling = boto3.client("autoscaling", region_name=REGION, endpoint_url=moto.url)
    scaling.create_launch_configuration(LaunchConfigurationName="c", ImageId="ami-12c6146b", InstanceType="c6i.large")
    scaling.create_auto_scaling_group(
        AutoScalingGroupName="evening-collector",
        LaunchConfigurationName="c",
        MinSize=0,
        MaxSize=1,
        AvailabilityZones=[f"{REGION}a"],
        Tags=[{"Key": OWNER, "Value": "evening"}],
    )
    scaling.suspend_processes(AutoScalingGroupName="evening-collector", ScalingProcesses=list(RESUMED))
    assert scheduled.renew(config, tmp_path, tmp_path).endswith("but evening is frozen")
    assert scheduled.fetch(config, tmp_path).endswith("but evening is frozen")
    assert (server.issued, (tmp_path / scheduled.PENDING).exists()) == (0, False)


def test_a_missing_secret_fails_the_collector_s_job(
    config: scheduled.Config, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    (tmp_path / "config.json").write_text(json.dumps(asdict(replace(config, acme={}, parameter="/other"))))
    assert scheduled.main(tmp_path) == 1
    assert "/other does not exist" in capsys.readouterr().err
