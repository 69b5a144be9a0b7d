"""Permissions for formatting new volumes and for starting stopped nodes."""

import pytest

from primetime.drivers.aws.errors import PermissionMissing
from primetime.drivers.aws.parameters import tagged
from primetime.drivers.aws.tags import NAME, NEW, OWNER
from primetime.providers.ec2.hosts import live
from tests.support.aws.account import ADMINISTRATOR, OPERATOR, StrictAccount
from tests.support.aws.moto_server import REGION

pytestmark = pytest.mark.release


@pytest.mark.parametrize(("group", "name"), [("collector", "collector"), ("master", "master-1")])
def test_an_instance_may_remove_the_tag_of_a_new_volume_but_not_add_it(
    group: str,
    name: str,
    account: StrictAccount,
) -> None:
    topology = account.up()
    ask, marks = account.as_user(ADMINISTRATOR).ec2.connection.invoke, {OWNER: "evening", NAME: name, NEW: "yes"}
    volume = ask("CreateVolume", AvailabilityZone=f"{REGION}a", Size=1, **tagged("volume", marks))["VolumeId"]
    volumes = account.as_instance(topology, group)[0].volumes
    assert volumes.get_volume(volume).is_new
    volumes.ex_unmark_volume(volume, [NEW])
    assert not volumes.get_volume(volume).is_new
    with pytest.raises(PermissionMissing):
        volumes.ex_mark_volume(volume, {NEW: "yes"})
    with pytest.raises(PermissionMissing):
        volumes.ex_unmark_volume(volume, [OWNER])


def test_the_operator_may_start_a_stopped_node(account: StrictAccount) -> None:
    topology = account.up()
    _, instance = account.as_instance(topology, "master")
    account.as_user(ADMINISTRATOR).ec2.connection.invoke("StopInstances", InstanceIds=[instance])
    account.up()
    assert (live.stopped_nodes(account.as_user(OPERATOR), topology), account.authority.refused) == ([], [])
