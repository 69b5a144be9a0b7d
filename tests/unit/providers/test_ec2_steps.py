"""Steps of `up`, `roll` and `spool adopt` after a lost answer, and the wait for nodes that start late or never."""

from contextlib import nullcontext
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from typing import Any

import pytest

from primetime.cli import spool
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.terminal.console import Console
from primetime.drivers.aws.ebs_volumes import Volume
from primetime.drivers.aws.errors import AlreadyExists, NotFound
from primetime.drivers.aws.tags import KEPT, LAUNCH_IMAGE, NAME, OWNER
from primetime.providers.ec2 import lock
from primetime.providers.ec2.hosts import health, live
from primetime.providers.ec2.hosts.node_checks import NodeChecks
from primetime.providers.ec2.planning import plan_text
from primetime.providers.ec2.planning.plan import plan
from primetime.providers.ec2.resources import apply
from primetime.providers.ec2.resources.desired_state import desired_resources
from primetime.providers.ec2.resources.existing import NODE, ExistingResource
from primetime.providers.ec2.resources.resource import Resource, Step
from primetime.providers.ec2.scaling import launch_failures, orphaned_spools, roll
from tests.support.aws.answers import Answers, refusal, services
from tests.support.aws.topologies import NOW, topology, world

pytestmark = pytest.mark.usefixtures("pauses")

EVENING = topology()
CACHE = ExistingResource("node", "cache-1", "i-1", extra="running")


def take(aws: Any, step: Step) -> None:
    apply.Builder(aws, EVENING, world()).take(step)


@pytest.mark.parametrize("holds", [False, True])
def test_a_duplicate_network_is_removed_only_if_it_is_empty(holds: bool) -> None:
    ask, spare = Answers({}), ExistingResource("spare-network", "vpc-2", "vpc-2", {"holds": holds})
    made = plan(desired_resources(EVENING, NOW), {**world(), spare.key: spare}, NOW)
    lines = list(plan_text.text_lines(services(), EVENING, {}, made.steps))
    for step in made.steps:
        take(services(ask), step)
    assert ask.calls == [("DeleteVpc", {"VpcId": "vpc-2"})] * (not holds)
    assert ([line.endswith("an empty duplicate") for line in lines], len(made.undeclared)) == (
        ([], 1) if holds else ([True], 0)
    )


@pytest.mark.parametrize(
    ("kind", "call", "arguments"),
    [
        ("action", "ex_delete_scheduled_action", ("evening-collector", "old")),
        ("policy", "delete_auto_scale_policy", ("evening-collector", "old")),
        ("alarm", "delete_alarm", ("evening-collector-old",)),
    ],
)
def test_a_removal_creates_nothing(kind: str, call: str, arguments: tuple[str, ...]) -> None:
    driver = SimpleNamespace(**{call: (delete := Answers(None))})
    take(services(scaling=driver, alarms=driver), Step("remove", Resource(kind, "collector/old")))
    assert delete.calls == [(*arguments, {})]


def test_a_changed_action_waits_until_aws_has_freed_its_time() -> None:
    put = Answers(AlreadyExists(refusal("AlreadyExists")), None)
    scaling = SimpleNamespace(ex_delete_scheduled_action=Answers(None), ex_put_scheduled_action=put)
    values = {"min": 4, "desired": None, "start": datetime.now(UTC) + timedelta(days=1)}
    take(services(scaling=scaling), Step("change", Resource("action", "collector/show", values)))
    assert len(put.calls) == 2


def test_the_record_of_tag_keys_is_replaced_after_a_lost_answer() -> None:
    put = Answers(AlreadyExists(refusal("ParameterAlreadyExists")), None)
    step = Step("make", Resource("tag-keys", "evening", {"keys": ("team",)}))
    take(services(parameters=SimpleNamespace(put_parameter=put)), step)
    assert [(call[1], call[-1]["replace"]) for call in put.calls] == [('["team"]', False), ('["team"]', True)]


def test_a_record_waits_for_a_balancer_that_is_not_listed_yet() -> None:
    listed = Answers([])
    step = Step("make", Resource("dns", "vote.example.org", {"balancer": "collector"}))
    with pytest.raises(NotFound, match="id-collector is not listed yet"):
        take(services(balancing=SimpleNamespace(list_balancers=listed)), step)
    assert len(listed.calls) > 1


@pytest.mark.parametrize("exists", [False, True], ids=["new", "interrupted"])
def test_the_plan_of_a_role_without_a_policy_adds_every_permission(exists: bool, monkeypatch: Any) -> None:
    policy = {"Statement": [{"Effect": "Allow", "Action": ["s3:GetObject"], "Resource": ["*"]}]}
    monkeypatch.setattr(plan_text, "_policy", lambda *_: policy)
    aws = services(iam=SimpleNamespace(machine_role_policy=Answers(NotFound(refusal("NoSuchEntity")))))
    step = Step("make", Resource("role", "cache", {"boundary": None}))
    _, line = plan_text.text_lines(aws, EVENING, world() if exists else {}, (step,))
    assert line.startswith("    + ") and "s3:GetObject" in line


def test_the_plan_of_a_new_template_shows_all_its_values() -> None:
    [template] = [each for each in desired_resources(EVENING, NOW) if each.key == ("template", "cache")]
    lines = list(plan_text.text_lines(services(Answers({})), EVENING, {}, (Step("make", template),)))
    assert "    size: m6i.large" in lines and not any("→" in line for line in lines)


def test_a_lock_of_the_other_kind_is_neither_respected_nor_removed() -> None:
    held = SimpleNamespace(id="lt-1", name="primetime-lock-evening", tags={lock.SINCE: "0", lock.UNTIL: str(2**32)})
    ec2: Any = SimpleNamespace(ex_list_launch_templates=Answers([held]))
    lock.require_free(ec2, "evening", "rehearse", lock.REHEARSAL)
    with pytest.raises(PrimetimeError, match="up cannot start"):
        lock.require_free(ec2, "evening", "up", lock.CHANGE)


def test_an_expired_lock_of_another_machine_is_removed() -> None:
    held = SimpleNamespace(id="lt-1", name="primetime-lock-evening", tags={lock.SINCE: "0", lock.UNTIL: "1000"})
    ec2: Any = SimpleNamespace(ex_list_launch_templates=Answers([held]), ex_delete_launch_template=Answers(None))
    with pytest.raises(PrimetimeError, match="up cannot start"):
        lock.require_free(ec2, "evening", "up", lock.CHANGE, lambda: 1000)
    lock.require_free(ec2, "evening", "up", lock.CHANGE, lambda: 1001)
    assert ec2.ex_delete_launch_template.calls == [(held, {})]


@pytest.mark.parametrize("tag", ["", "size=2 before=1 done"], ids=["never rolled", "restored before"])
def test_a_rollback_adds_no_version_if_there_is_nothing_to_restore(tag: str) -> None:
    group = SimpleNamespace(name="evening-collector", tags={roll.TAG: tag, LAUNCH_IMAGE: "ami-1"}, members=[])
    found = {("template", "collector"): ExistingResource("template", "", "lt-1", extra=SimpleNamespace(latest=3))}
    aws = services(scaling=SimpleNamespace(list_auto_scale_groups=Answers([group])))
    aws.ec2.ex_get_launch_template_data = Answers({"ImageId": "ami-1"})
    aws.ec2.ex_copy_launch_template_version = copy = Answers(4)
    rolling = roll.Roll(aws, EVENING, ExistingResource("group", "collector", "g", extra=group), found, len)
    assert (rolling.run(True, lambda: None), copy.calls) == ([], [])


def test_a_spool_that_stays_damaged_is_tried_again_and_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    volume = Volume("vol-1", "a", "available", {OWNER: "evening", NAME: "collector", KEPT: "1 segment is damaged"})
    volumes = SimpleNamespace(list_volumes=Answers([volume]), ex_unmark_volume=Answers(None))
    members = [SimpleNamespace(id=f"i-{zone}", name=f"collector-{zone}", group="collector", zone=zone) for zone in "ba"]
    located = {"collector-a": SimpleNamespace(ssh_config="")}
    monkeypatch.setattr(orphaned_spools, "volume_driver", lambda _: volumes)
    monkeypatch.setattr(live, "inventory", Answers(SimpleNamespace(located=located)))
    monkeypatch.setattr(live, "machines", Answers(members))
    monkeypatch.setattr(orphaned_spools.Adoption, "step", step := Answers(None))
    adopted = orphaned_spools.adopt(services(), EVENING, "vol-1", len)
    assert (adopted.sentence, adopted.is_stored) == ("vol-1: 1 segment is damaged", False)
    assert (volumes.ex_unmark_volume.calls, len(step.calls)) == ([("vol-1", [KEPT], {})], 1)
    with pytest.raises(UsageError, match=r"vol-2 is not a spool of a terminated instance .* Those are: vol-1"):
        orphaned_spools.adopt(services(), EVENING, "vol-2", len)


@pytest.mark.parametrize(("is_stored", "code"), [(True, 0), (False, 3)])
def test_spool_adopt_exits_3_unless_the_events_are_stored(monkeypatch, is_stored, code):
    monkeypatch.setattr(spool, "load", Answers(EVENING))
    monkeypatch.setattr(spool, "changing", Answers(nullcontext()))
    monkeypatch.setattr(spool.up_down, "services", Answers(services()))
    monkeypatch.setattr(orphaned_spools, "adopt", Answers(orphaned_spools.Adopted("vol-1: done", is_stored)))
    arguments = SimpleNamespace(topology="evening", action="adopt", volume="vol-1")
    assert spool.run(arguments, Console()) == code


@pytest.mark.parametrize(("keys", "looks"), [((b"key",), 0), ((None, None, b"key"), 1)])
def test_only_a_node_that_was_late_is_checked_again(
    keys: tuple[Any, ...], looks: int, monkeypatch: pytest.MonkeyPatch, pauses: list[float]
) -> None:
    monkeypatch.setattr(health, "find", lambda *_: {CACHE.key: CACHE})
    monkeypatch.setattr(health, "wait_until_healthy", checked := Answers(None))
    health.wait_for_silent_nodes(services(read=Answers(*keys)), EVENING, len)
    assert (len(pauses), len(checked.calls)) == (len(keys) - 1, looks)


def test_a_node_that_stays_silent_is_reported_at_the_deadline(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(health, "find", lambda *_: {CACHE.key: CACHE})
    aws = services(read=Answers(None))
    assert NodeChecks(aws, EVENING, 600).problem(CACHE) == ""
    with pytest.raises(PrimetimeError, match=r"cache-1 \(i-1\) has not uploaded its host key.*get-console-output"):
        health.wait_for_silent_nodes(aws, EVENING, len)


def test_the_log_of_a_node_that_has_passed_is_read_once() -> None:
    checks = NodeChecks(services(read=(read := Answers(b"launch: CONTINUE", None))), EVENING, 600)
    assert (checks.problem(CACHE), checks.problem(CACHE), len(read.calls)) == ("", "", 1)


def test_a_missing_node_is_waited_for_and_a_terminated_one_is_not(monkeypatch: pytest.MonkeyPatch) -> None:
    ended = {"InstanceId": "i-1", "State": {"Name": "terminated"}, "StateReason": {"Message": "no volume"}}
    ended |= {"Tags": [{"Key": NODE, "Value": "cache-1"}], "LaunchTime": datetime.now(UTC)}
    ask, progress_lines = Answers({}, {"Reservations": [{"Instances": [ended]}]}), list[str]()
    monkeypatch.setattr(health, "find", lambda *_: {})
    with pytest.raises(PrimetimeError, match=r"node cache-1 \(i-1\) was terminated: no volume"):
        health.wait_until_healthy(services(ask), EVENING, progress_lines.append)
    assert progress_lines == ["waiting: node cache-1 does not exist yet"]


@pytest.mark.parametrize("has_activity", [False, True])
def test_a_group_without_members_is_reported_with_its_last_activity(has_activity: bool, monkeypatch: Any) -> None:
    group = ExistingResource("group", "collector", "g", extra=SimpleNamespace(members=[], desired=2, extra={}))
    activity = {"Description": "Launching", "StatusCode": "Failed", "StatusMessage": "no capacity"}
    monkeypatch.setattr(health, "find", lambda *_: {group.key: group})
    monkeypatch.setattr(launch_failures, "list_activities", lambda *_: [activity] * has_activity)
    with pytest.raises(PrimetimeError) as late:
        health.wait_until_healthy(services(), EVENING, len, 10, groups_only=True)
    last = " (last activity: Launching: Failed no capacity)" * has_activity
    assert str(late.value).endswith(f"after 10 s: group collector has 0 of 2 healthy members{last}")
