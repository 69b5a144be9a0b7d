"""The operator's commands work with exactly the policy that `export iam-policy` prints."""

import pytest

from primetime.drivers.aws.errors import PermissionMissing
from primetime.drivers.aws.parameters import tagged, tags
from primetime.drivers.aws.tags import OWNER
from primetime.providers.ec2 import lock, up_down
from primetime.providers.ec2.planning import preview
from primetime.providers.ec2.scaling import change_freeze
from primetime.topology.ec2 import names as ec2_names
from tests.support.aws.account import ADMINISTRATOR, OPERATOR, TEXT, StrictAccount
from tests.support.aws.moto_server import IMAGE, OWN, REGION

pytestmark = pytest.mark.release

EVERYTHING = (
    TEXT.replace("evening", "the-saturday-evening-quiz")
    + """\
  worker:
    {roles: [app/worker], size: c6i.large, cores: 2, memory_mb: 4096, min: 0, max: 8,
     scale_by: {queue: resize, each: 20}}
app: {name: film, source: film, buckets: [pictures], queues: {resize: {tries: 3}}}
settings: {collector_certificate: given}
"""
)


def quiet(text: str) -> None:
    pass


def test_a_topology_is_planned_created_changed_and_removed(account: StrictAccount) -> None:
    topology, services = account.declare(EVERYTHING), account.as_user(OPERATOR)
    preview.check_preflight(services, topology, preview.make_plan(services, topology))
    assert "SimulatePrincipalPolicy" in services.calls
    up_down.up(services, topology, quiet, wait=False)
    assert up_down.up(services, topology, quiet, wait=False) == 0
    changed = EVERYTHING.replace("disk_gb: 20", "disk_gb: 30").replace("113.7", "113.8").replace(IMAGE, OWN)
    topology = account.up(changed.replace("max: 4", "max: 5"))
    up_down.scale(services, topology, "collector", 3, quiet, wait=False)
    for frozen in (True, False):
        change_freeze.freeze(services, topology, frozen)
    with lock.locked(services.ec2, topology.name, "up") as renew:
        renew()
    up_down.down(services, topology.name, quiet)
    assert up_down.remaining(services, topology.name)[0] == []
    assert account.authority.refused == []


def test_the_operator_cannot_give_the_topology_s_tag_to_others_resources(account: StrictAccount) -> None:
    account.declare()
    others, ask = (account.as_user(key).ec2.connection.invoke for key in (ADMINISTRATOR, OPERATOR))
    for marks in ({"team": "news"}, {OWNER: "other"}):
        volume = others("CreateVolume", AvailabilityZone=f"{REGION}a", Size=1, **tagged("volume", marks))["VolumeId"]
        with pytest.raises(PermissionMissing, match="ec2:CreateTags"):
            ask("CreateTags", Resources=[volume], Tags=tags({OWNER: "evening"}))
        with pytest.raises(PermissionMissing, match="ec2:DeleteVolume"):
            ask("DeleteVolume", VolumeId=volume)


def test_a_role_whose_creation_was_interrupted_can_be_removed(account: StrictAccount) -> None:
    account.declare()
    iam, name, path = (
        account.as_user(OPERATOR).iam,
        ec2_names.role(REGION, "evening", "a"),
        ec2_names.roles(REGION, "evening"),
    )
    iam.connection.invoke("CreateRole", RoleName=name, Path=path, AssumeRolePolicyDocument="{}")
    for _ in range(2):
        iam.delete_machine_role(name)
    assert iam.list_machine_roles(path) == []
