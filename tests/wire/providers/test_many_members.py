"""The members of a large show start together while AWS throttles, and lost ones are replaced on air."""

import base64
import random
import subprocess
import sys

import pytest

from primetime.agents.guard.show_freeze import FreezeAction, Quiet
from primetime.core.paths import REPO
from primetime.drivers.aws.tags import RESUMED
from primetime.providers.ec2 import up_down
from primetime.providers.ec2.scaling import change_freeze, launch_failures
from primetime.topology import parse
from tests.support.aws.proxy import THROTTLED, proxy_before
from tests.support.aws.show_day import quiet
from tests.support.aws.topologies import QUIET
from tests.support.simulated_ec2.hooks import SERVING, acting

GROUP, TOPOLOGY = "evening-collector", parse(QUIET.replace("max: 12", "max: 75"), "t.yml")


@pytest.fixture
def cluster(moto, small_bundle, monkeypatch):
    with proxy_before(moto.url) as proxy, acting() as hooks:
        monkeypatch.setenv("AWS_ENDPOINT_URL", proxy.url)
        services = up_down.services(TOPOLOGY)
        up_down.up(services, TOPOLOGY, quiet, wait=False)
        yield services, proxy, hooks


def members(services):
    return {member.id: member.state for member in services.scaling.list_auto_scale_group_members(GROUP)}


@pytest.mark.release
def test_75_members_serve_although_a_third_of_their_calls_is_throttled(cluster, tmp_path):
    services, proxy, _ = cluster
    services.scaling.update_auto_scale_group(GROUP, MinSize=75, DesiredCapacity=75)
    ids, chance = list(members(services)), random.Random(1)
    answer = services.ec2.connection.invoke("DescribeInstanceAttribute", InstanceId=ids[0], Attribute="userData")
    (tmp_path / "user-data").write_bytes(base64.b64decode(answer["UserData"]["Value"]))
    proxy.faults = lambda action: THROTTLED if action not in ("GET", "PUT") and chance.random() < 1 / 3 else None
    command = [sys.executable, "-m", "tests.support.aws.members", tmp_path, tmp_path / "user-data", *ids]
    subprocess.run(command, cwd=REPO, check=True)
    assert ("CompleteLifecycleAction", THROTTLED) in proxy.seen
    assert list(members(services).values()) == [SERVING] * 75


def test_a_reclaimed_member_is_replaced_on_air(cluster):
    services, _, hooks = cluster
    services.scaling.update_auto_scale_group(GROUP, MinSize=3, DesiredCapacity=3)
    for instance in members(services):
        services.scaling.ex_complete_hook(GROUP, "configure", instance, proceed=True)
    assert Quiet(services.scaling, GROUP).step() is FreezeAction.SUSPEND
    assert change_freeze.frozen_groups(services, TOPOLOGY) == [GROUP]
    hooks.reclaim(GROUP, instance)
    assert "has 2 of 3 members" in launch_failures.lacking(services, TOPOLOGY)[0]
    hooks.refill()
    assert len(members(services).keys() - {instance}) == 3

    services.scaling.ex_suspend(GROUP, RESUMED)  # as an operator may
    hooks.reclaim(GROUP, lost := min(members(services)))
    hooks.refill()
    assert lost in members(services)
    change_freeze.freeze(services, TOPOLOGY, False)
    hooks.refill()
    assert lost not in members(services)
