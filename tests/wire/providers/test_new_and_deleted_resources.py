"""EC2 refuses calls for resources whose tags it does not know yet or any more, and SQS lists deleted queues."""

import json

import pytest

from primetime.drivers.aws.errors import PermissionMissing
from primetime.providers.ec2 import up_down
from primetime.providers.ec2.resources import deletion, step_context
from primetime.providers.ec2.resources.destroy import Remover
from primetime.providers.ec2.resources.lookup import find
from primetime.workflows.guards.changing import changing
from tests.support.aws.account import ADMINISTRATOR, OPERATOR, TEXT, StrictAccount
from tests.support.aws.behaviours import Behaviours, Rule

pytestmark = pytest.mark.release

BY_TAG = ("AttachInternetGateway", "ModifySubnetAttribute", "CreateRoute", "AuthorizeSecurityGroupIngress")
WORKER = "  worker: {roles: [app/worker], size: c6i.large, cores: 2, memory_mb: 4096, count: 1}\n"


def quiet(text: str) -> None:
    pass


def refusing(*actions: str, times: int = 1) -> Behaviours:
    return Behaviours([Rule("no tags", actions, "UnauthorizedOperation", "You are not authorized", 403, times=times)])


@pytest.fixture(autouse=True)
def short_waits(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(deletion, "RETRY_S", 0.01)


def test_up_waits_until_ec2_knows_the_tags_of_new_resources(account: StrictAccount) -> None:
    actions = (*BY_TAG, "AttachVolume", "ModifyInstanceAttribute", "DeleteLaunchTemplate")
    account.proxy.behaviours = refusing(*actions)
    topology = account.up()
    with changing(topology, "up"):  # its lock is a launch template
        pass
    assert len(account.proxy.behaviours.rules[0].seen) == len(actions)
    services = account.as_user(OPERATOR)
    assert up_down.make_plan(services, topology).clear
    assert [each.name for each in services.ec2.ex_list_launch_templates() if "lock" in each.name] == []


def test_up_reports_a_permission_that_stays_missing(account: StrictAccount, monkeypatch: pytest.MonkeyPatch) -> None:
    topology = account.declare()
    account.proxy.behaviours, waits = refusing("CreateVpc"), list[str]()
    with pytest.raises(PermissionMissing, match="ec2:CreateVpc"):  # at once: it depends on no tag
        up_down.up(account.as_user(OPERATOR), topology, waits.append, wait=False)
    assert [each for each in waits if each.startswith("waiting: network")] == []
    monkeypatch.setattr(step_context, "PROPAGATION_S", 0.1)
    account.proxy.behaviours = refusing("CreateRoute", times=1000)
    with pytest.raises(PermissionMissing, match="ec2:CreateRoute"):
        up_down.up(account.as_user(OPERATOR), topology, quiet, wait=False)


def test_only_resources_that_are_gone_count_as_removed(account: StrictAccount, monkeypatch: pytest.MonkeyPatch) -> None:
    topology, services = account.up(), account.as_user(OPERATOR)
    found = find(services, topology.name)
    with monkeypatch.context() as patch:
        patch.setattr(deletion, "AGREED_S", 0.0)
        account.proxy.behaviours = refusing("DeleteVolume", "DeleteLaunchTemplate", "DisassociateRouteTable", times=9)
        for key in (("disk", "master-1"), ("template", "master"), ("routes", "evening")):
            with pytest.raises(PermissionMissing):
                Remover(services, quiet).remove(found[key])
    account.proxy.behaviours = Behaviours([])
    up_down.down(services, topology.name, quiet)
    for thing in found.values():  # as after lost answers
        if thing.kind in ("disk", "template", "rules", "security-group", "routes", "gateway", "subnet", "network"):
            Remover(services, quiet).remove(thing)
    deletions = ("DeleteVpc", "DeleteSubnet", "DeleteVolume", "DeleteLaunchTemplate", "DisassociateRouteTable")
    assert {f"ec2:{each}" for each in deletions} <= {each.action for each in account.authority.refused}


def test_a_deleted_queue_that_is_still_listed_is_not_found(account: StrictAccount) -> None:
    topology = account.up(f"{TEXT}{WORKER}app: {{name: film, source: film, queues: {{resize: {{tries: 3}}}}}}\n")
    services = account.as_user(OPERATOR)
    listed = services.queues.list_queues("evening-")
    Remover(services, quiet).remove(find(services, topology.name)["queue", "resize"])
    account.proxy.answers["ListQueues"] = lambda _: (200, json.dumps({"QueueUrls": listed}).encode())
    assert len(listed) == 2
    assert ("queue", "resize") not in find(services, topology.name)


def test_a_deleted_target_group_is_replaced_and_that_of_others_stays(account: StrictAccount) -> None:
    topology, console = account.up(), account.as_user(ADMINISTRATOR)
    before, lines = find(console, "evening"), []
    other = console.balancing.ex_create_target_group("other", before["network", "evening"].id, 81, "/", {}, None).id
    console.scaling.ex_attach_target_groups("evening-collector", [other])
    for listener in (thing for thing in before.values() if thing.kind == "listener"):
        console.balancing.ex_delete_listener(listener.id)
    console.balancing.ex_delete_target_group(before["target-group", "collector"].id)
    up_down.up(services := account.as_user(OPERATOR), topology, lines.append, wait=False)
    assert find(services, "evening")["group", "collector"].values["targets"] == (other, "collector")
    assert any(line.startswith(f"warning: group collector keeps {other}") for line in lines)
