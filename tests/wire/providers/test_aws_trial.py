"""`test --aws` creates nothing without --yes, and leaves nothing. tests/machine/test_trial_on_ec2.py runs all steps."""

import json
import os
import re
import subprocess
import sys
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from functools import partial

import boto3
import pytest

from primetime.certificates import dns
from primetime.cli import _run
from primetime.core.paths import REPO
from primetime.core.terminal.console import Console
from primetime.drivers.aws.errors import CredentialsExpired
from primetime.drivers.aws.parameters import tagged
from primetime.drivers.aws.tags import OWNER
from primetime.project.aws_trial import cleanup, operator_role
from primetime.providers.ec2 import up_down
from primetime.providers.ec2.planning import preview
from primetime.providers.ec2.resources.resource import owner_tags
from primetime.topology import parse
from tests.support.aws.account import ADMINISTRATOR, TEXT
from tests.support.aws.moto_server import REGION
from tests.support.aws.retrying import all_resources
from tests.support.aws.wire import ec2_error
from tests.support.servers.pebble import acme_server, route53_zone

CONFIRMED = ("--controllers", "203.0.113.7", "--yes")


@pytest.fixture
def services(account, tmp_path, monkeypatch):
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path))
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", ADMINISTRATOR)
    account.proxy.answers["GetProducts"] = lambda _: (200, b'{"PriceList": []}')
    account.proxy.answers["GetServiceQuota"] = lambda _: (200, b'{"Quota": {"Value": 30}}')
    return account.as_user(ADMINISTRATOR)


def trial(*words, ending="error"):
    command = [sys.executable, "-m", "tests.support.aws.hostless_trial", "test", "--aws", REGION, *words]
    done = subprocess.run(command, cwd=REPO, env=os.environ | {"ENDING": ending}, capture_output=True, text=True)
    print(done.stderr[-3000:], done.stdout)
    return done.returncode, done.stdout + done.stderr


def changes(account):
    return [action for action, _ in account.proxy.seen if not re.match("Describe|List|Get|Simulate|GET|HEAD", action)]


def assert_nothing_is_left(services, folder):
    assert up_down.remaining(services, folder.name)[0] == []
    assert services.iam.list_machine_roles("/") == services.ec2.ex_list_launch_templates({}) == []
    assert not (folder / "work").exists()


@pytest.mark.parametrize(
    ("words", "refusal"),
    [
        (["--aws", ""], "is not a region"),
        (["--aws", REGION, "--release"], "not allowed with"),
        (["--aws", REGION, "--shard", "ec2"], "runs no other tests"),
        (["--aws", REGION, "--yes"], "add --controllers"),
        (["--clean", "--list-groups"], "--clean needs --aws"),
    ],
)
def test_wrong_options_are_refused_before_any_call(services, account, capsys, words, refusal):
    assert _run(["test", *words], Console()) == 2
    assert refusal in capsys.readouterr().err and account.proxy.seen == []


@pytest.mark.parametrize(("code", "is_repeated"), [("DependencyViolation", True), ("ExpiredToken", False)])
def test_the_cleanup_repeats_after_an_error_that_may_pass(services, account, code, is_repeated):
    name, policy = "aws-test-1", {"Statement": [{"Effect": "Allow", "Action": "ec2:*", "Resource": "*"}]}
    operator_role.create(services, name, policy | {"Version": "2012-10-17"}, datetime.now(UTC), print)
    account.proxy.answers["DescribeVpcs"] = lambda _: (400, ec2_error(code).encode())
    with suppress(CredentialsExpired):
        cleanup.remove(services, name, lambda _: account.proxy.answers.clear())
    assert (name not in operator_role.existing(services)) == is_repeated


def test_the_cleanup_deletes_a_protected_member_and_the_unshipped_spool_of_a_lost_one(services, moto):
    """Ctrl-C in the step `member` leaves both."""
    empty = all_resources(moto.url)
    topology = parse(TEXT.partition("  master:")[0], "t.yml")
    up_down.up(services, topology, print, wait=False)
    group = f"{topology.name}-collector"
    member = services.scaling.list_auto_scale_group_members(group)[0].id
    services.scaling.ex_complete_hook(group, "configure", member, proceed=True)
    services.scaling.ex_protect_members(group, [member], True)
    tags = tagged("volume", owner_tags(topology, "collector"))
    services.ec2.connection.invoke("CreateVolume", AvailabilityZone=f"{REGION}a", Size=20, **tags)

    assert cleanup._delete_resources(services, topology.name, print) == []
    assert services.volumes.list_volumes({OWNER: topology.name}) == []
    assert all_resources(moto.url) == empty


def test_without_yes_it_prints_the_cost(services, account):
    code, text = trial()
    assert re.search(r"up to 12 instances .* cost \$1\.\d\d an hour", text) and "add --yes" in text
    assert (code, changes(account)) == (2, [])


@pytest.mark.release
def test_a_quota_below_the_peak_is_refused(services, account):
    code, text = trial("--full", *CONFIRMED)
    assert "up to 100 instances" in text and "quota is 30 on-demand vCPUs" in text and "needs 206" in text
    assert (code, changes(account)) == (1, [])


@pytest.mark.release
@pytest.mark.parametrize(
    ("ending", "code"),
    [
        ("error", 3),
        ("SIGINT", 130),
        ("SIGTERM", 130),
        ("SIGHUP", 130),
    ],
)
def test_any_ending_leaves_only_a_report_without_private_data(services, account, tmp_path, ending, code):
    throttled = iter(["throttled"])
    account.proxy.faults = lambda action: next(throttled, None) if action == "CreateSubnet" else None
    assert trial(*CONFIRMED, ending=ending)[0] == code
    [folder] = (tmp_path / "aws-tests").iterdir()
    assert_nothing_is_left(services, folder)
    report = json.loads((folder / "report.json").read_text())
    third = "failed" if ending == "error" else "not_proved"
    assert [step["outcome"] for step in report["steps"]] == ["proved", "proved", third, *["not_proved"] * 6]
    assert report["calls"]["ec2:CreateSubnet"] == {"calls": 3, "retries": 1, "errors": {"RequestLimitExceeded": 1}}
    for file in ("report.json", "report.html"):
        assert not re.search(r"123456789012|(\d+\.){3}\d+|BEGIN", (folder / file).read_text())
    assert account.authority.refused == []


@pytest.mark.release
def test_a_killed_trial_expires_and_clean_spares_a_colleague_s(services, tmp_path):
    assert trial(*CONFIRMED, ending="SIGKILL")[0] == -9
    [(name, expires)] = operator_role.existing(services).items()
    folder = tmp_path / "aws-tests" / name
    action = services.scaling.ex_list_scheduled_actions()[f"{name}-collector", "primetime-expiry"]
    assert (action.max_size, action.start) == (0, expires)
    topology = parse((folder / f"work/project/inventories/{name}.yml").read_text(), "t.yml")
    assert "remove" not in {step.verb for step in preview.make_plan(services, topology).plan.steps}
    policy = services.iam.machine_role_policy(name)
    for other, hours in (("aws-test-running", 1), ("aws-test-expired", -1)):
        operator_role.create(services, other, policy, datetime.now(UTC) + timedelta(hours=hours), print)

    assert (trial("--clean")[0], len(operator_role.existing(services))) == (3, 3)
    assert (trial("--clean", "--yes")[0], list(operator_role.existing(services))) == (0, ["aws-test-running"])
    operator_role.delete(services, "aws-test-running")
    assert_nothing_is_left(services, folder)


@pytest.mark.release
def test_a_name_gets_an_issued_certificate_and_no_record_stays(services, account, moto, tmp_path, monkeypatch):
    route53, name = boto3.client("route53", region_name=REGION, endpoint_url=moto.url), "vote.internal"
    with acme_server(tmp_path / "issuer") as issuer:
        issuer.trust(monkeypatch)
        issuer.lookup = route53_zone(route53, name)
        [zone] = route53.list_hosted_zones()["HostedZones"]
        records = partial(route53.list_resource_record_sets, HostedZoneId=zone["Id"])
        before = records()["ResourceRecordSets"]
        monkeypatch.setenv("ISSUER", issuer.directory)
        assert (trial("--name", name, *CONFIRMED, ending="SIGKILL")[0], issuer.issued) == (-9, 1)
    assert "A" in {record["Type"] for record in records()["ResourceRecordSets"]}
    [keys] = tmp_path.glob("aws-tests/*/work/home/acme")
    (keys / f"_acme-challenge.{name}").write_text("left")  # as if it had been killed during the challenge
    never_ended = dns.records("route53").having(f"_acme-challenge.{name}", "left")
    never_ended.__enter__()
    assert trial("--clean", "--yes")[0] == 0
    assert (records()["ResourceRecordSets"], account.authority.refused) == (before, [])
