"""Runs a moto server on loopback as the AWS endpoint of tests, which can check signatures."""

import html
import json
import logging
import re
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any
from unittest import mock

import pytest
from moto import backends
from moto.autoscaling.models import FakeAutoScalingGroup
from moto.core import responses
from moto.core.responses import BaseResponse
from moto.ec2.exceptions import EC2ClientError
from moto.ec2.models import amis
from moto.ec2.models.instances import InstanceBackend
from moto.ec2.models.launch_templates import LaunchTemplate
from moto.ec2.models.subnets import Subnet
from moto.elbv2.models import ELBv2Backend
from moto.iam.exceptions import NotFoundException
from moto.iam.models import IAMBackend, Role
from moto.server import ThreadedMotoServer

from tests.support.aws import auto_scaling
from tests.support.aws.model import document_problems, request_problems, understands
from tests.support.aws.wire import query_error

REGION = "eu-central-1"
DEBIAN = "136693071363"
IMAGE, NEWER, ARM = "ami-0123456789abcdef0", "ami-0123456789abcdef2", "ami-0123456789abcdefa"
TRIXIE = "ami-0123456789abcde13"
OWN = "ami-0123456789abcdef1"  # of the account itself


def _image(id: str, name: str, made: str, architecture: str = "x86_64") -> dict[str, Any]:
    """A Debian image, in moto's format."""
    return {
        **{key: value for key, value in amis.AMIS[0].items() if key not in ("platform", "sriov")},
        **{"ami_id": id, "owner_id": DEBIAN, "name": name, "description": name, "architecture": architecture},
        **{"image_location": f"amazon/{name}", "creation_date": made},
        "root_device_name": "/dev/sda1" if id == OWN else "/dev/xvda",
    }


amis.AMIS += [
    _image(IMAGE, "debian-12-amd64-20261101-2281", "2026-11-01T00:00:00.000Z"),
    _image(TRIXIE, "debian-13-amd64-20261101-2281", "2026-11-01T00:00:00.000Z"),
    _image(OWN, "own-1", "2026-11-01T00:00:00.000Z"),
    _image(ARM, "debian-12-arm64-20261101-2281", "2026-11-01T00:00:00.000Z", "arm64"),
]


@dataclass(frozen=True)
class Moto:
    """A running moto server. `url` is the value for AWS_ENDPOINT_URL."""

    url: str

    def reset(self) -> None:
        """Forget everything."""
        self._post("reset", b"")

    def check_signatures(self, after: int) -> None:
        """From the call after so many on, each must be signed by a user that IAM knows, and allowed to it."""
        self._post("reset-auth", str(after).encode())

    def _post(self, what: str, body: bytes) -> None:
        request = urllib.request.Request(
            f"{self.url}/moto-api/{what}", data=body, headers={"Content-Type": "text/plain"}, method="POST"
        )
        with urllib.request.urlopen(request, timeout=60) as answer:
            assert json.load(answer)["status"] == "ok"

    def environment(self, key: str = "test", secret: str = "test") -> dict[str, str]:
        """The environment variables with which a command uses this server."""
        return {
            "AWS_ENDPOINT_URL": self.url,
            "AWS_ACCESS_KEY_ID": key,
            "AWS_SECRET_ACCESS_KEY": secret,
            "AWS_REGION": REGION,
            "AWS_EC2_METADATA_DISABLED": "true",
        }


def _remove_role(backend: IAMBackend, profile_name: str, role_name: str) -> None:
    """Return AWS's error if the role has already left the profile. moto fails with HTTP 500."""
    profile, role = backend.get_instance_profile(profile_name), backend.get_role(role_name)
    if role not in profile.roles:
        raise NotFoundException(f"Instance profile {profile_name} does not have role {role_name}")
    profile.roles.remove(role)


def _create_balancer(backend: ELBv2Backend, name: str, *given: Any, **named: Any) -> Any:
    """moto creates a second balancer of the same name. AWS returns the first, as its manual says: "if you attempt
    to create multiple load balancers with the same settings, each call succeeds". The same holds for listeners."""
    existing = [each for each in backend.load_balancers.values() if each.name == name]
    return existing[0] if existing else _new_balancer(backend, name, *given, **named)


def _create_listener(
    backend: ELBv2Backend, load_balancer_arn: str, protocol: str, port: Any, *given: Any, **named: Any
) -> Any:
    balancer = backend.load_balancers.get(load_balancer_arn)
    listeners = balancer.listeners.values() if balancer else []
    existing = [each for each in listeners if str(each.port) == str(port)]
    return existing[0] if existing else _new_listener(backend, load_balancer_arn, protocol, port, *given, **named)


class _WithoutSpot:
    """A view of a group that has no mixed instances policy."""

    mixed_instances_policy = None

    def __init__(self, group: FakeAutoScalingGroup) -> None:
        self.__dict__["group"] = group

    def __getattr__(self, name: str) -> Any:
        return getattr(self.group, name)

    def __setattr__(self, name: str, value: Any) -> None:
        setattr(self.group, name, value)


def _set_capacity(group: FakeAutoScalingGroup, capacity: int | None) -> None:
    """moto rounds down both the on-demand and the spot share, so it launches too few. AWS rounds the first one up."""
    _resize(_WithoutSpot(group), capacity)


def _request_address(subnet: Subnet, ip: str, instance: Any) -> None:
    """EC2 frees the address of a terminated instance, and refuses a taken one. moto fails with HTTP 500 for both."""
    if ip in subnet._subnet_ips:
        if getattr(getattr(subnet._subnet_ips[ip], "_state", None), "name", "") != "terminated":
            raise EC2ClientError("InvalidIPAddress.InUse", f"Address {ip} is in use.")
        subnet.del_subnet_ip(ip)
    _take_address(subnet, ip, instance)


def _launch(backend: Any, *given: Any, **named: Any) -> Any:
    """moto ignores the metadata options and the instance profile of a launch template."""
    data = backend._get_template_from_args(named["launch_template"]).data if named.get("launch_template") else {}
    named["metadata_options"] = named.get("metadata_options") or data.get("MetadataOptions", {})
    if profile := data.get("IamInstanceProfile"):
        arn = profile.get("Arn") or f"arn:aws:iam::{backend.account_id}:instance-profile/{profile['Name']}"
        named["iam_instance_profile"] = {"Arn": arn}
    return _run_instances(backend, *given, **named)


def _put_policy(role: Role, name: str, policy: Any) -> None:
    """moto would answer with Python's notation for a policy from a stack."""
    role.policies[name] = policy if isinstance(policy, str) else json.dumps(policy)


_run_instances = InstanceBackend.run_instances
_take_address = Subnet.request_ip
_resize = FakeAutoScalingGroup.set_desired_capacity
_new_balancer, _new_listener = ELBv2Backend.create_load_balancer, ELBv2Backend.create_listener


def public_access_options(mode: str) -> str:
    options = f"<internetGatewayBlockMode>{mode}</internetGatewayBlockMode>"
    return f"<R><vpcBlockPublicAccessOptions>{options}</vpcBlockPublicAccessOptions></R>"


def _understood(answering: BaseResponse) -> Any:
    """Reject calls as AWS would, because moto ignores unknown and missing parameters."""
    asked = {name: value[0] for name, value in answering.querystring.items()}
    service, target = answering.service_name, answering.headers.get("X-Amz-Target", "")
    if asked.get("Action") == "SimulatePrincipalPolicy":  # which moto has not: everything is allowed
        return 200, {}, "<R><SimulatePrincipalPolicyResult/></R>"
    if asked.get("Action") == "GetEbsDefaultKmsKeyId":  # nor this one
        return 200, {}, "<R><kmsKeyId>alias/aws/ebs</kmsKeyId></R>"
    if asked.get("Action") == "DescribeVpcBlockPublicAccessOptions":  # nor this one
        return 200, {}, public_access_options("off")
    problems: list[str] = []
    if target and understands(service):
        problems = document_problems(service, target.rpartition(".")[2], json.loads(answering.body))
    elif "Action" in asked and understands(service):
        problems = request_problems(service, asked)
    refusal = (400, {}, query_error("ValidationError", f"as AWS publishes it: {problems}"))
    answer = refusal if problems else _answered(answering)
    return _with_error_in_json(*answer) if target else answer


def _with_error_in_json(status: int, headers: dict, body: Any) -> tuple:
    """A service that speaks JSON also refuses in JSON. moto refuses a signature in XML."""
    error = status >= 400 and re.search(r"(?s)<Code>(.*?)</Code>\s*<Message>(.*?)</Message>", str(body))
    if not error:
        return status, headers, body
    return status, {}, json.dumps({"__type": error[1], "message": html.unescape(error[2])})


_answered = BaseResponse.call_action


@contextmanager
def running(address: str = "127.0.0.1", port: int = 0) -> Iterator[Moto]:
    logging.getLogger("werkzeug").setLevel(logging.ERROR)  # a line for each call otherwise
    server = ThreadedMotoServer(ip_address=address, port=port, verbose=False)
    server.start()
    host, port = server.get_host_and_port()
    try:
        with (
            auto_scaling.as_documented(),
            mock.patch.object(IAMBackend, "remove_role_from_instance_profile", _remove_role),
            mock.patch.object(ELBv2Backend, "create_load_balancer", _create_balancer),
            mock.patch.object(ELBv2Backend, "create_listener", _create_listener),
            mock.patch.object(FakeAutoScalingGroup, "set_desired_capacity", _set_capacity),
            mock.patch.object(InstanceBackend, "run_instances", _launch),
            mock.patch.object(Role, "put_policy", _put_policy),
            mock.patch.object(Subnet, "request_ip", _request_address),
            # moto would show the tags of a template's creation for ever.
            mock.patch.object(LaunchTemplate, "tags", property(LaunchTemplate.get_tags, lambda *_: None), create=True),
            mock.patch.object(BaseResponse, "call_action", _understood),
            # For speed: moto would list services and methods at each call, and create Amazon's images at each reset.
            mock.patch.object(backends, "list_of_moto_modules", list(backends.list_of_moto_modules()).copy),
            mock.patch.object(responses, "method_names_from_class", dir),
            mock.patch.object(amis, "load_resource", lambda path: []),
        ):
            yield Moto(f"http://{host}:{port}")
    finally:
        server.stop()


@pytest.fixture(scope="session")
def moto_server() -> Iterator[Moto]:
    with running() as server:
        yield server


@pytest.fixture
def moto(moto_server: Moto, monkeypatch: pytest.MonkeyPatch) -> Moto:
    """An empty moto server, with the environment variables that select it."""
    moto_server.reset()
    for name, value in moto_server.environment().items():
        monkeypatch.setenv(name, value)
    return moto_server
