"""Calls to AWS end with an answer or one clear error: signatures, retries, pages and refusals."""

import time
import traceback
from email.utils import formatdate
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
import requests

from bench.ports import free_port
from primetime.core import notices
from primetime.core.errors import UsageError
from primetime.drivers.aws import client, errors
from primetime.drivers.aws.autoscaling import AutoScalingDriver
from primetime.drivers.aws.ec2 import Ec2Driver
from primetime.drivers.aws.regions import endpoint
from primetime.drivers.aws.ssm_parameters import ParametersDriver
from tests.support.aws.pauses import pause_with
from tests.support.aws.wire import Wire, ec2_error, query_error

BROKEN = requests.ConnectionError("reset by peer")


@pytest.fixture
def wire() -> Wire:
    return Wire()


@pytest.fixture(autouse=True)
def slept(monkeypatch: pytest.MonkeyPatch) -> list[float]:
    """The pauses between attempts, which only move the clock."""
    pauses = list[float]()
    pause_with(monkeypatch, pauses.append)
    monkeypatch.setattr(client, "time", SimpleNamespace(monotonic=lambda: sum(pauses)))
    return pauses


@pytest.fixture
def ec2(wire: Wire) -> Any:
    return wire.behind(Ec2Driver("key", "secret", region="eu-central-1", token="session"))


@pytest.fixture
def scaling(wire: Wire) -> Any:
    return wire.behind(AutoScalingDriver("key", "secret", region="eu-central-1"))


def test_only_headers_that_proxies_do_not_change_are_signed(ec2: Any, wire: Wire) -> None:
    ec2.list_nodes()
    signed = wire.headers[0]["Authorization"].partition("SignedHeaders=")[2].partition(",")[0]
    assert signed == "content-type;host;x-amz-date;x-amz-security-token"


def test_a_call_is_a_post_that_carries_its_version(ec2: Any, wire: Wire) -> None:
    ec2.list_nodes()
    assert wire.sent[0] == {"Action": "DescribeInstances", "Version": "2016-11-15"}


def test_libcloud_s_list_method_reads_every_page(ec2: Any) -> None:
    assert [node.name for node in ec2.list_nodes()] == ["store-1", "store-2"]


def test_a_throttled_call_waits_and_gets_its_answer(ec2: Any, wire: Wire, slept: list[float]) -> None:
    wire.first = [(503, ec2_error("RequestLimitExceeded"))] * 3
    assert len(ec2.list_nodes()) == 2
    assert len(slept) == 3


def test_a_storm_of_throttling_ends_at_the_deadline(ec2: Any, wire: Wire, slept: list[float]) -> None:
    wire.first = [(503, ec2_error("RequestLimitExceeded"))] * 1000
    with pytest.raises(errors.Throttled, match="run the command again in a minute"):
        ec2.list_nodes()
    assert sum(slept[:-1]) < 60 <= sum(slept)


def test_a_read_is_repeated_when_the_connection_breaks(ec2: Any, wire: Wire) -> None:
    wire.first = [BROKEN, requests.ReadTimeout("half-open")]
    assert len(ec2.list_nodes()) == 2


@pytest.mark.parametrize(("failures", "is_announced"), [(1, False), (3, True)])
def test_the_wait_for_a_silent_endpoint_is_announced_once(failures, is_announced, ec2, wire):
    wire.first = [BROKEN] * failures
    said = []
    with notices.diverted_to(said.append):
        ec2.list_nodes()
    assert said == ["waiting for an answer from ec2.eu-central-1.amazonaws.com"] * is_announced


@pytest.mark.parametrize("token", ["hidden\r", "hidden\n", "hid\nden-hidden", " hidden"])
def test_a_token_that_cannot_be_sent_is_neither_printed_nor_logged(token):
    driver = Ec2Driver("key", "secret", secure=False, host="127.0.0.1", port=free_port(), token=token)
    with pytest.raises(UsageError, match="has a line break") as raised:
        driver.list_nodes()
    assert "hidden" not in "".join(traceback.format_exception(raised.value))


def test_a_call_that_could_create_something_twice_is_not_retried(ec2: Any, wire: Wire) -> None:
    wire.first = [BROKEN]
    with pytest.raises(errors.Unanswered, match=r"ec2:CreateVpc: .* run the command again: it first looks"):
        ec2.connection.invoke("CreateVpc", CidrBlock="10.40.0.0/16")
    assert len(wire.sent) == 1


def test_a_client_token_makes_repeating_safe(ec2: Any, wire: Wire) -> None:
    wire.first = [BROKEN]
    assert (
        ec2.ex_create_launch_template("production-collector", {"ImageId": "ami-1"}, client_token="once").id
        == "lt-01238c059e3466abc"
    )
    assert [sent["ClientToken"] for sent in wire.sent] == ["once", "once"]


@pytest.mark.parametrize("fault", [BROKEN, (500, ec2_error("InternalError"))], ids=["broken", "internal"])
@pytest.mark.parametrize(
    ("call", "is_retried"),
    [
        (lambda ec2: ec2.invoke("CreateVpc", CidrBlock="10.40.0.0/16"), False),
        (lambda ec2: ec2.request("/", {"Action": "RunInstances", "MinCount": 1, "MaxCount": 1}), False),
        (lambda ec2: ec2.request("/", {"Action": "CreateRouteTable", "VpcId": "vpc-1", "ClientToken": "t"}), True),
        (lambda ec2: ec2.invoke("RunInstances", MinCount=1, MaxCount=1), True),  # botocore adds a token
        (lambda ec2: ec2.invoke("DeleteVpc", VpcId="vpc-1"), True),
    ],
)
def test_only_a_creation_without_a_token_is_not_retried(
    call: Any, is_retried: bool, fault: Any, ec2: Any, wire: Wire
) -> None:
    wire.first = [fault, (400, ec2_error("Second"))]
    with pytest.raises(errors.AwsError) as caught:
        call(ec2.connection)
    assert (caught.value.code == "Second") is is_retried
    assert wire.sent == [wire.sent[0]] * (1 + is_retried)


@pytest.mark.parametrize("code", ["RequestLimitExceeded", "ConcurrentModification"])
def test_a_creation_that_aws_has_put_off_is_retried(code: str, ec2: Any, wire: Wire) -> None:
    wire.first = [(400, ec2_error(code)), (200, "<R><vpc><vpcId>vpc-1</vpcId></vpc></R>")]
    assert ec2.connection.invoke("CreateVpc", CidrBlock="10.40.0.0/16") == {"Vpc": {"VpcId": "vpc-1"}}


def test_a_parameter_that_aws_does_not_know_is_not_sent(ec2: Any, wire: Wire) -> None:
    with pytest.raises(UsageError, match=r'ec2:DescribeVpcs: .*Unknown parameter in input: "Filter"'):
        ec2.connection.invoke("DescribeVpcs", Filter=[{"Name": "n"}])
    assert wire.sent == []


@pytest.mark.parametrize("page", ["<!DOCTYPE html><html><p>Log in</p></html>", "Log in"])
def test_a_login_page_is_not_taken_for_an_empty_list(page: str, wire: Wire, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("tests.support.aws.wire.request_problems", lambda *_: [])  # it knows no JSON
    wire.first = [(200, page)]
    with pytest.raises(errors.NotAws, match="Log in"):
        wire.behind(ParametersDriver("key", "secret", region="eu-central-1")).list_parameters("/a")


def test_each_attempt_is_logged(ec2: Any, wire: Wire, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PRIMETIME_AWS_CALLS", str(tmp_path / "calls"))
    wire.first = [(503, ec2_error("RequestLimitExceeded"))]
    ec2.ex_list_launch_templates()
    action = "ec2:DescribeLaunchTemplates"
    assert (tmp_path / "calls").read_text() == f"{action}\t0\tRequestLimitExceeded\n{action}\t1\t\n"


@pytest.mark.parametrize(
    ("status", "code", "message", "kind", "sentence"),
    [
        (401, "AuthFailure", "", errors.CredentialsRefused, "check AWS_ACCESS_KEY_ID"),
        (403, "SignatureDoesNotMatch", "", errors.CredentialsRefused, "check AWS_ACCESS_KEY_ID"),
        (400, "RequestExpired", "", errors.CredentialsExpired, "log in again"),
        (
            403,
            "UnauthorizedOperation",
            "You are not authorized",
            errors.PermissionMissing,
            "lack the permission ec2:DescribeInstances",
        ),
        (
            403,
            "UnauthorizedOperation",
            "User: arn:x is not authorized to perform: ec2:RunInstances on y",
            errors.PermissionMissing,
            "lack the permission ec2:RunInstances: request it",
        ),
        (400, "PendingVerification", "", errors.AccountUnverified, "wait for AWS's email"),
        (400, "Blocked", "", errors.AccountBlocked, "AWS Support"),
        (
            400,
            "OperationNotPermitted",
            "It does not support creating load balancers.",
            errors.BalancersBlocked,
            "Support",
        ),
        (400, "InvalidParameterCombination", "The type is not eligible for Free Tier.", errors.FreePlan, "paid plan"),
        (400, "VcpuLimitExceeded", "", errors.LimitReached, "Service Quotas"),
        (400, "VpcLimitExceeded", "", errors.LimitReached, "Service Quotas"),
        (500, "InsufficientInstanceCapacity", "", errors.NoCapacity, "add instance types"),
        (400, "InvalidAMIID.NotFound", "", errors.ImageNotFound, "set an image of this region"),
        (400, "InvalidAMIID.Unavailable", "", errors.ImageNotFound, "set an image of this region"),
        (400, "InvalidVolume.NotFound", "", errors.NotFound, "InvalidVolume.NotFound"),
        (400, "InvalidGroup.Duplicate", "", errors.AlreadyExists, "InvalidGroup.Duplicate"),
        (400, "DependencyViolation", "", errors.InUse, "DependencyViolation"),
    ],
)
def test_a_refusal_has_its_exception_and_a_next_step(
    status: int, code: str, message: str, kind: type[errors.AwsError], sentence: str, ec2: Any, wire: Wire
) -> None:
    wire.first = [(status, ec2_error(code, message))]
    with pytest.raises(kind) as caught:
        ec2.list_nodes()
    assert sentence in str(caught.value) and "\n" not in str(caught.value)
    assert type(caught.value) is kind


@pytest.mark.parametrize(
    ("message", "kind"),
    [
        ("AutoScalingGroup name not found - null", errors.NotFound),
        ("AutoScalingGroup by this name already exists", errors.AlreadyExists),
        ("You must use a valid launch template. The image id '[ami-1]' does not exist", errors.ImageNotFound),
        ("MinSize is above MaxSize", errors.AwsError),
    ],
)
def test_errors_of_auto_scaling_with_the_same_code_are_distinguished(
    message: str, kind: type[errors.AwsError], scaling: Any, wire: Wire
) -> None:
    wire.first = [(400, query_error("ValidationError", message))]
    with pytest.raises(errors.AwsError) as caught:
        scaling.list_auto_scale_groups()
    assert type(caught.value) is kind


def test_an_html_page_of_a_proxy_is_a_clear_error(scaling: Any, wire: Wire) -> None:
    wire.first = [(502, "<html>Bad Gateway")] * 100
    with pytest.raises(errors.Faulty, match="HTTP 502"):
        scaling.list_auto_scale_groups()


def test_a_wrong_clock_is_reported_instead_of_the_credentials(ec2: Any, wire: Wire) -> None:
    wire.date = formatdate(time.time() - 600, usegmt=True)
    wire.first = [(403, ec2_error("AuthFailure"))]
    with pytest.raises(errors.ClockWrong, match="10 minutes ahead of AWS's: set this machine's clock"):
        ec2.list_nodes()


@pytest.mark.parametrize(
    ("region", "host"),
    [
        ("eu-central-1", "ec2.eu-central-1.amazonaws.com"),
        ("mx-central-1", "ec2.mx-central-1.amazonaws.com"),  # not in libcloud's table
        ("eu-east-7", "ec2.eu-east-7.amazonaws.com"),  # nor in botocore's
        ("cn-north-1", "ec2.cn-north-1.amazonaws.com.cn"),
        ("us-gov-west-1", "ec2.us-gov-west-1.amazonaws.com"),
        ("us-isob-east-1", "ec2.us-isob-east-1.sc2s.sgov.gov"),
    ],
)
def test_every_region_has_an_endpoint_by_rule(region: str, host: str) -> None:
    assert endpoint("ec2", region, {}).host == host


def test_an_endpoint_in_the_environment_has_priority() -> None:
    found = endpoint("ec2", "eu-central-1", {"AWS_ENDPOINT_URL": "http://127.0.0.1:5000"})
    assert (found.host, found.port, found.secure) == ("127.0.0.1", 5000, False)


@pytest.mark.parametrize("given", ["127.0.0.1:5000", "http://h:port", "ftp://h"])
def test_an_invalid_endpoint_is_reported(given: str) -> None:
    with pytest.raises(UsageError, match=r"AWS_ENDPOINT_URL is .*: set it to http"):
        endpoint("ec2", "eu-central-1", {"AWS_ENDPOINT_URL": given})
