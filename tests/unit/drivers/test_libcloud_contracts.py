"""The drivers keep libcloud's contracts for arguments, nodes and errors."""

import copy
import inspect
import os
import pickle
from datetime import timedelta

import pytest
from libcloud.common.types import InvalidCredsError, LibcloudError
from libcloud.compute.base import Node, NodeAuthPassword, NodeAuthSSHKey
from libcloud.compute.drivers.ec2 import EC2NodeDriver, EC2Response
from libcloud.compute.providers import get_driver

from primetime.core.errors import UsageError
from primetime.drivers.aws import errors
from primetime.drivers.aws.autoscaling import AutoScalingDriver
from primetime.drivers.aws.ec2 import Ec2Driver
from primetime.drivers.aws.load_balancer import BalancingDriver
from primetime.drivers.aws.s3 import StorageDriver
from primetime.drivers.errors import NodeNotFound
from primetime.drivers.nspawn import commands, state
from tests.support.aws.wire import Wire, ec2_error, query_error

PROVIDERS = ("nspawn", "vagrant", "ssh")


@pytest.fixture
def wire():
    return Wire()


@pytest.fixture
def aws(wire):
    return lambda kind, region="eu-central-1": wire.behind(kind("key", "secret", region=region))


@pytest.fixture(autouse=True)
def own_state(tmp_path, monkeypatch):
    monkeypatch.setattr(state, "STATE", tmp_path / "lib")
    monkeypatch.setattr(state, "RUN", tmp_path / "run")


def recorded_node():
    record = state.NodeRecord("redis-1", "10.137.9.10", 256, None, "bookworm", "/nowhere")
    state.Network("test-contracts").add(record, {"etc/systemd/network/a": ("", 0o644)})
    return get_driver("nspawn")("test-contracts").list_nodes()[0]


@pytest.mark.parametrize(
    ("status", "code", "released"),
    [
        (401, "AuthFailure", errors.CredentialsRefused),
        (403, "OptInRequired", errors.NotSubscribed),
        (403, "UnauthorizedOperation", errors.PermissionMissing),
        (400, "IdempotentParameterMismatch", errors.TokenSpent),
        (400, "InvalidKeyPair.NotFound", errors.NotFound),
        (400, "InvalidInstanceID.NotFound", errors.NotFound),
        (429, "RequestLimitExceeded", errors.Throttled),
    ],
)
def test_an_error_has_the_type_of_the_stock_driver_and_the_released_one(aws, wire, status, code, released):
    wire.first = [(status, ec2_error(code, "refused: 'ops'"))] * 2
    driver = aws(Ec2Driver)
    driver.connection.budget_s = 0
    with pytest.raises(released, match=r"^(ec2:|these credentials)") as ours:
        driver.list_key_pairs()
    with pytest.raises(Exception) as stock:
        EC2Response(wire.answer({}), driver.connection)
    assert isinstance(ours.value, stock.type)
    assert [name for name in vars(stock.value) if not hasattr(ours.value, name)] == []
    assert getattr(ours.value, "name", None) == getattr(stock.value, "name", None)
    assert (ours.value.code, ours.value.http_code, ours.value.driver) == (code, status, driver)


def test_a_forbidden_bucket_is_not_taken_for_an_existing_one(aws, wire, monkeypatch):
    monkeypatch.setattr("tests.support.aws.wire.request_problems", lambda *_: [])  # it knows no REST requests
    wire.first = [(403, query_error("AccessDenied"))]
    with pytest.raises(errors.PermissionMissing) as caught:
        aws(StorageDriver).get_container("theirs")
    assert isinstance(caught.value, InvalidCredsError)


def test_listed_objects_can_be_passed_back(aws, wire):
    scaling, balancing = aws(AutoScalingDriver), aws(BalancingDriver)
    group, balancer = scaling.list_auto_scale_groups()[0], balancing.list_balancers()[0]
    scaling.ex_protect_members(group, group.members, True)
    assert wire.sent[-1]["AutoScalingGroupName"] == group.name
    assert wire.sent[-1]["InstanceIds.member.1"] == group.members[0].id
    balancing.destroy_balancer(balancer)
    assert wire.sent[-1]["LoadBalancerArn"] == balancer.id


@pytest.mark.parametrize("names", ["web", [object()]])
def test_a_value_that_aws_would_misread_is_not_sent(aws, names):
    with pytest.raises(TypeError):
        aws(AutoScalingDriver).list_auto_scale_groups(names)


def test_a_template_without_tags_has_no_tag_specification(aws, wire):
    aws(Ec2Driver).ex_create_launch_template("web", {"ImageId": "ami-1"})
    assert [name for name in wire.sent[0] if "Tag" in name] == []


def test_a_region_that_libcloud_lacks_has_sizes(aws):
    [size] = aws(Ec2Driver, "eusc-de-east-1").list_sizes()
    assert (size.id, size.ram, size.disk, size.price) == ("c5d.large", 4096, 50, None)


def test_a_region_that_libcloud_knows_has_its_details(aws):
    ours, stock = aws(Ec2Driver), EC2NodeDriver("key", "secret", region="eu-central-1")
    assert (ours.country, ours.api_name) == (stock.country, stock.api_name)


def test_nodes_can_be_copied_and_pickled(aws):
    for node in (aws(Ec2Driver).list_nodes()[0], recorded_node()):
        for twin in (copy.deepcopy(node), pickle.loads(pickle.dumps(node))):
            assert (twin.uuid, twin.driver.key) == (node.uuid, node.driver.key)
            assert twin.driver.connection.host == node.driver.connection.host


@pytest.mark.parametrize("provider", PROVIDERS)
def test_every_method_refuses_a_node_of_another_topology(provider):
    driver, other = get_driver(provider)("test-a"), get_driver(provider)("test-b")
    node = Node("redis-1" if provider == "ssh" else "test-b/redis-1", "redis-1", "running", [], [], other)
    refused = set()
    for name, method in inspect.getmembers(type(driver), inspect.isfunction):
        for parameter, value in (("node", node), ("to", node), ("nodes", [node])):
            if not name.startswith("_") and parameter in inspect.signature(method).parameters:
                with pytest.raises(NodeNotFound, match="is not a node of test-a"):
                    method(driver, **{parameter: value})
                refused.add(name)
    assert refused >= {"destroy_node", "start_node"}


def test_an_old_node_does_not_destroy_a_newer_host_of_its_name():
    node = recorded_node()
    node.created_at -= timedelta(seconds=1)
    with pytest.raises(NodeNotFound, match="a newer host has its name"):
        node.destroy()
    assert node.driver.list_nodes()


def test_starting_a_destroyed_node_creates_no_network():
    node = recorded_node()
    state.Network(node.driver.key).drop(node.name)
    with pytest.raises(NodeNotFound):
        node.start()
    assert node.driver.ex_network() is None


@pytest.mark.parametrize(
    ("provider", "auth"), [*((name, NodeAuthPassword("p")) for name in PROVIDERS), ("ssh", NodeAuthSSHKey("k"))]
)
def test_a_login_that_cannot_be_installed_is_refused(provider, auth):
    with pytest.raises(UsageError, match="auth") as caught:
        get_driver(provider)("test-a").create_node("redis-1", None, None, auth=auth)
    assert isinstance(caught.value, LibcloudError)


@pytest.mark.parametrize("provider", PROVIDERS)
def test_waiting_for_a_public_address_is_refused_at_once(provider):
    with pytest.raises(LibcloudError, match="no public address"):
        get_driver(provider)("test-a").wait_until_running([], 5, 600, "public_ips")


def test_a_host_s_folders_do_not_depend_on_the_umask():
    before = os.umask(0o077)
    try:
        node = recorded_node()
        assert commands.run("sh", "-c", "umask").strip() == "0022"
    finally:
        os.umask(before)
    upper = state.Network(node.driver.key).node(node.name) / "upper"
    assert {(upper / name).stat().st_mode & 0o777 for name in ("", "etc", "etc/systemd")} == {0o755}
