"""States of instances, members, volumes and images that last for minutes on EC2, and that moto skips."""

from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from primetime.core.errors import PrimetimeError
from primetime.drivers.aws.autoscaling_types import AutoScaleGroup, AutoScaleMember
from primetime.drivers.aws.ebs_volumes import Volume
from primetime.drivers.aws.tags import ADOPTED_DEVICES, KEPT, NAME, OWNER, SHIPPED, SPOOL_DEVICE
from primetime.providers.ec2 import up_down
from primetime.providers.ec2.boot import base_images
from primetime.providers.ec2.hosts import health
from primetime.providers.ec2.kinds.kind import Lookup
from primetime.providers.ec2.kinds.node import Node
from primetime.providers.ec2.resources.destroy import Remover
from primetime.providers.ec2.resources.existing import NODE, ExistingResource
from primetime.providers.ec2.scaling import launch_failures, orphaned_spools, roll
from primetime.providers.ec2.scaling.roll_plan import Move, Next, Part, decide
from tests.support.aws.answers import Answers, services
from tests.support.aws.topologies import topology

pytestmark = pytest.mark.usefixtures("pauses")

EVENING = topology()


def instance_in(state):
    """EC2 with one instance. Unlike scripted answers, it applies the filter of states."""

    def invoke(_, **values):
        states = {each["Name"]: each["Values"] for each in values.get("Filters", ())}.get(
            "instance-state-name", [state]
        )
        plain = {"InstanceId": "i-1", "InstanceType": "", "Placement": {"AvailabilityZone": "a"}}
        plain |= {"State": {"Name": state}, "Tags": [{"Key": NODE, "Value": "cache-1"}]}
        return {"Reservations": [{"Instances": [plain]}] * (state in states)}

    return services(invoke)


@pytest.mark.parametrize(
    ("state", "is_stopped"),
    [("pending", [False]), ("stopping", [True]), ("stopped", [True]), ("shutting-down", []), ("terminated", [])],
)
def test_a_node_exists_until_it_shuts_down_and_down_waits_until_it_is_terminated(state, is_stopped):
    aws, node = instance_in(state), ExistingResource("node", "cache-1", "i-1")
    assert [thing.is_stopped_node for thing in Node().found(Lookup(aws, "evening"))] == is_stopped
    with nullcontext() if state == "terminated" else pytest.raises(PrimetimeError, match="i-1 still exist"):
        Remover(aws, len).all({node.key: node})


def roll_of(aws, group):
    template = ExistingResource("template", "collector", "lt-1", extra=SimpleNamespace(latest=2))
    return roll.Roll(aws, EVENING, group, {template.key: template}, len)


def group_with(state="InService", ec2_health="Healthy", target="healthy"):
    """An old member that serves, and a new one. `target` is its state on the second of two ports."""
    old = AutoScaleMember("i-old", "InService", "Healthy", "a", False, version="1")
    new = AutoScaleMember("i-new", state, ec2_health, "a", False, version="2")
    group = AutoScaleGroup("g", 1, 3, 2, (old, new), tags={NAME: "collector"}, extra={"TargetGroupARNs": [80, 443]})
    balancing = SimpleNamespace(
        ex_target_health=lambda port: {old.id: "healthy", new.id: target if port == 443 else "healthy"}
    )
    aws = services(balancing=balancing, scaling=SimpleNamespace(list_auto_scale_groups=Answers([group])))
    aws.ec2.ex_get_launch_template_data = lambda _, version: version
    return aws, ExistingResource("group", "collector", "g", extra=group)


@pytest.mark.parametrize(
    ("member", "move"),
    [
        ({}, Move.END),
        *(({"state": f"Pending{step}"}, Move.AWAIT) for step in ("", ":Wait", ":Proceed")),
        *(({"state": f"Terminating{step}"}, Move.DRAIN) for step in ("", ":Wait", ":Proceed")),
        *(({"target": state}, Move.AWAIT) for state in ("initial", "draining", "unhealthy")),
        ({"ec2_health": "Unhealthy"}, Move.AWAIT),
    ],
)
def test_up_status_and_roll_count_only_a_member_that_serves(monkeypatch, pauses, member, move):
    aws, group = group_with(**member)
    monkeypatch.setattr(health, "find", lambda *_: {group.key: group})
    for explanation in ("list_activities", "member_problems", "list_newcomers"):
        monkeypatch.setattr(launch_failures, explanation, lambda *_: [])
    with pytest.raises(PrimetimeError, match="has 1 of 2") if member else nullcontext():
        health.wait_until_healthy(aws, EVENING, len, 1, groups_only=True)
    assert bool(launch_failures.lacking(aws, EVENING)) == bool(member.keys() - {"target"})
    rolling = roll_of(aws, group)
    assert [part.good for part in rolling._parts(group.extra)] == [True, False]
    pauses.append(roll.SOAK_S)
    assert decide(rolling._parts(group.extra), 1, 2, 3).move is move


@pytest.mark.parametrize(
    ("is_current", "desired", "most", "following"),
    [
        (False, 1, 2, Next(Move.GROW)),
        (False, 1, 1, Next(Move.REPLACE, "i-1")),
        (False, 2, 2, Next(Move.AWAIT)),  # the new member is not listed yet
        (True, 2, 2, Next(Move.SHRINK)),
        (True, 1, 2, Next(Move.DONE)),
    ],
)
def test_a_roll_ends_the_only_member_first_only_at_the_maximum(is_current, desired, most, following):
    assert decide([Part("i-1", is_current, True)], 1, desired, most) == following


def test_only_a_shipped_spool_that_is_free_is_deleted(monkeypatch):
    volumes = [
        Volume("shipped", "a", "available", {SHIPPED: ""}),
        Volume("detaching", "a", "in-use", {SHIPPED: ""}, "i-1", ADOPTED_DEVICES[0], 1, "detaching"),
        Volume("with events", "a", "available"),
        Volume("damaged", "a", "available", {KEPT: ""}),
        Volume("of a member", "a", "in-use", {SHIPPED: ""}, "i-1", SPOOL_DEVICE, 1, "attached"),
        Volume("of a node", "a", "available", {NODE: "store-1"}),
        *(Volume(state, "a", state, {SHIPPED: ""}) for state in ("creating", "deleting")),
    ]
    ebs = SimpleNamespace(list_volumes=Answers(volumes), destroy_volume=(deleted := []).append)
    monkeypatch.setattr(orphaned_spools, "volume_driver", lambda _: ebs)
    assert orphaned_spools.list_orphans(None, "evening") == volumes[:4]
    orphaned_spools.delete_shipped(None, "evening", len)
    orphaned_spools.delete(None, "evening", "damaged")
    assert deleted == ["shipped", "damaged"]
    assert ebs.list_volumes.calls[0] == ({OWNER: "evening"}, {})


def test_members_start_from_the_newest_image_that_is_complete():
    images = {
        made: ExistingResource("image", "", f"ami-{made}", {"state": state, "base": "ami", "group": "g", "made": made})
        for made, state in enumerate(("available", "available", "failed", "pending"))
    }
    assert base_images.baked(images, {"g": "ami"}) == {"g": "ami-1"}


@pytest.mark.parametrize("members", [3, 4, 5])
def test_only_scaling_below_the_desired_size_asks_the_guard_also_before_members_are_listed(monkeypatch, members):
    group = ExistingResource("group", "collector", "g", extra=AutoScaleGroup("g", 4, 9, 4))
    scaling = SimpleNamespace(update_auto_scale_group=Answers(None), ex_set_desired=Answers(None))
    scaling.ex_list_scheduled_actions, scaling.ex_tag_auto_scale_group = Answers({}), Answers(None)
    monkeypatch.setattr(up_down, "find", lambda *_: {group.key: group})
    up_down.scale(services(scaling=scaling), EVENING, "collector", members, len, False, guard := Answers(None))
    assert len(guard.calls) == len(scaling.update_auto_scale_group.calls) == (members == 3)
    assert scaling.ex_set_desired.calls == [("g", members, {})]


@pytest.mark.parametrize(
    ("state", "move", "call"),
    [("Pending:Wait", Move.AWAIT, ("i-new", {"shrink": True})), ("Terminating:Wait", Move.DRAIN, ("g", 1, {}))],
)
def test_a_roll_stops_after_its_deadline_and_takes_back_only_the_extra_member(monkeypatch, state, move, call):
    (aws, group), shrink = group_with(state), Answers(None)
    vars(aws.scaling).update(dict.fromkeys(("ex_suspend", "ex_resume", "ex_tag_auto_scale_group"), Answers(None)))
    aws.scaling.ex_terminate_member = aws.scaling.ex_set_desired = shrink
    monkeypatch.setattr(launch_failures, "explained", lambda *words: words[-1])
    rolling, limit_s = roll_of(aws, group), roll.GOES_S if move is Move.DRAIN else health.healthy_s(EVENING)
    rolling.record = roll.Record(1, "1")
    rolling._require_in_time(Next(move, "i-new"), limit_s)
    with pytest.raises(PrimetimeError, match="roll stopped: i-new"):
        rolling._require_in_time(Next(move, "i-new"), limit_s + 1)
    assert shrink.calls == [call]
