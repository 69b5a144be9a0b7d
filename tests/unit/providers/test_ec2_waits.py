"""Waits, retries and refusals of the steps that create and remove resources, for answers that moto never gives."""

from types import SimpleNamespace
from typing import Any

import pytest

from primetime.core.errors import NotAsDeclared, PrimetimeError
from primetime.drivers.aws.errors import (
    InUse,
    NotFound,
    PermissionMissing,
    StartPassed,
    TokenSpent,
)
from primetime.providers.ec2 import cloudformation
from primetime.providers.ec2.boot import base_images, golden_images
from primetime.providers.ec2.boot.user_data import parse_settings
from primetime.providers.ec2.resources import apply, step_context
from primetime.providers.ec2.resources.deletion import delete_unless_gone
from primetime.providers.ec2.resources.desired_state import desired_resources
from primetime.providers.ec2.resources.destroy import DEADLINE_S, Remover
from primetime.providers.ec2.resources.existing import ExistingResource
from primetime.providers.ec2.resources.resource import Resource, Step
from tests.support.aws.answers import Answers, refusal, services
from tests.support.aws.topologies import NOW, topology, world

pytestmark = pytest.mark.usefixtures("pauses")

EVENING = topology()
NETWORK = ExistingResource("network", "evening", "vpc-1")
FIREWALL = ExistingResource("security-group", "cache", "sg-1")


def instances(*ids: str) -> dict[str, Any]:
    return {"Reservations": [{"Instances": [{"InstanceId": each}]} for each in ids]}


IN_USE = InUse(refusal("DependencyViolation", "it has dependencies"))


def test_down_tries_again_while_a_resource_is_in_use(pauses: list[float]) -> None:
    ask, progress_lines = Answers(IN_USE, IN_USE, {}), list[str]()
    Remover(services(ask), progress_lines.append).remove(FIREWALL)
    assert (ask.calls, len(pauses)) == ([("DeleteSecurityGroup", {"GroupId": "sg-1"})] * 3, 2)
    assert progress_lines == ["waiting: security-group cache is still in use (it has dependencies)"] * 2


def test_down_stops_at_its_deadline_and_names_what_is_in_use(pauses: list[float]) -> None:
    with pytest.raises(PrimetimeError, match="after its deadline: security-group cache is still in use"):
        Remover(services(Answers(IN_USE)), len).remove(FIREWALL)
    assert pauses


def test_each_removal_has_its_own_deadline(pauses: list[float]) -> None:
    slow_removal = [*[IN_USE] * 200, {}]
    remover = Remover(services(Answers(*slow_removal, *slow_removal)), len)
    remover.remove(FIREWALL)
    remover.remove(FIREWALL)
    assert sum(pauses) > DEADLINE_S


def test_down_removes_the_network_only_after_its_groups_and_instances_are_gone() -> None:
    ask, progress_lines = Answers(instances("i-1"), instances(), {}), list[str]()
    listed = Answers([SimpleNamespace(name="evening-collector")], [])
    scaling = SimpleNamespace(delete_auto_scale_group=Answers(None), list_auto_scale_groups=listed)
    things = (NETWORK, ExistingResource("group", "collector", "evening-collector"))
    Remover(services(ask, scaling=scaling), progress_lines.append).all({thing.key: thing for thing in things})
    assert progress_lines == [
        "remove group collector",
        "waiting: groups evening-collector still exist",
        "waiting: instances i-1 still exist",
        "remove network evening",
    ]


def test_a_resource_that_is_gone_counts_as_deleted() -> None:
    delete = Answers(NotFound(refusal("InvalidVpcID.NotFound")))
    delete_unless_gone(services().ec2, "vpc-1", delete)
    assert len(delete.calls) == 1


@pytest.mark.parametrize(("code", "resource"), [("AccessDenied", "vpc-1"), ("UnauthorizedOperation", "snap-1")])
def test_a_refused_deletion_that_no_list_can_explain_is_reported_at_once(code: str, resource: str) -> None:
    with pytest.raises(PermissionMissing):
        delete_unless_gone(services(Answers({})).ec2, resource, Answers(PermissionMissing(refusal(code))))


def test_a_snapshot_is_deleted_when_its_image_has_released_it(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(golden_images, "list_snapshots", lambda *_: ["snap-1", "snap-2"])
    ask = Answers(IN_USE, {})
    golden_images.remove_snapshots(
        services(ask), "evening", [ExistingResource("image", "collector", "ami-1", extra=["snap-2"])]
    )
    assert ask.calls == [("DeleteSnapshot", {"SnapshotId": "snap-1"})] * 2


def builder(aws: Any) -> apply.Builder:
    return apply.Builder(aws, EVENING, world())


SPENT = TokenSpent(refusal("IdempotentParameterMismatch"))


def test_a_launch_whose_token_is_spent_finds_the_running_machine() -> None:
    ask = Answers(SPENT, instances("i-1"))
    assert builder(services(ask)).run_instance("primetime:node", "cache-1", ("node",)) == "i-1"
    assert [call[0] for call in ask.calls] == ["RunInstances", "DescribeInstances"]


def test_a_launch_whose_token_belongs_to_a_terminated_machine_uses_the_next() -> None:
    ask = Answers(SPENT, instances(), {"Instances": [{"InstanceId": "i-2", "State": {"Name": "pending"}}]})
    assert builder(services(ask)).run_instance("primetime:node", "cache-1", ("node",)) == "i-2"
    assert ask.calls[0][1]["ClientToken"] != ask.calls[2][1]["ClientToken"]


def test_launches_of_one_name_end_after_a_hundred_tokens() -> None:
    ask = Answers({"Instances": [{"InstanceId": "i-1", "State": {"Name": "terminated"}}]})
    with pytest.raises(NotAsDeclared, match="cache-1 was launched 100 times"):
        builder(services(ask)).run_instance("primetime:node", "cache-1", ("node",))
    assert len({values["ClientToken"] for _, values in ask.calls}) == 100


def test_a_key_that_stays_missing_is_reported_after_growing_pauses(pauses: list[float]) -> None:
    with pytest.raises(NotAsDeclared, match="up/signing has just disappeared"):
        builder(services(parameters=SimpleNamespace(get_parameter=Answers(None)))).key("up/signing")
    assert pauses[:6] == [1, 2, 4, 8, 15, 15] and sum(pauses) <= step_context.PROPAGATION_S


def test_an_alarm_is_not_created_for_a_policy_that_is_gone() -> None:
    aws = services(scaling=SimpleNamespace(list_auto_scale_policies=Answers([])))
    with pytest.raises(NotAsDeclared, match="policy first of group worker has just disappeared"):
        apply.kinds.named("alarm").apply(
            builder(aws), Step("make", Resource("alarm", "worker/first", {"queue": "resize"}))
        )


def test_a_secret_that_must_be_given_is_not_generated() -> None:
    given = topology("partial: true", "partial: true\nsettings: {collector_certificate: given}")
    with pytest.raises(PrimetimeError, match="Secret collector_certificate of evening is not set"):
        apply.Builder(services(), given, {}).take(Step("make", Resource("parameter", "collector_certificate")))


def test_an_action_whose_time_passes_during_the_call_is_applied_at_once() -> None:
    update = Answers(None)
    late = Answers(StartPassed(refusal("ValidationError")))
    scaling = SimpleNamespace(ex_put_scheduled_action=late, update_auto_scale_group=update)
    values = {"start": NOW.replace(year=2999), "min": 5, "desired": 5}
    builder(services(scaling=scaling)).take(Step("make", Resource("action", "collector/show", values)))
    assert update.calls == [("evening-collector", {"MinSize": 5, "DesiredCapacity": 5})]


def test_a_region_without_debian_s_image_is_reported() -> None:
    aws = services(Answers({}))
    aws.ec2.region_name = "eu-central-1"
    with pytest.raises(PrimetimeError, match=r"has no image debian-12-amd64-\* in eu-central-1"):
        base_images.choose_base_images(aws, topology("ami-0123456789abcdef0", "bookworm"), {})


def test_groups_whose_names_cloudformation_cannot_tell_apart_are_refused() -> None:
    group = "{roles: [redis], size: m6i.large, cores: 2, memory_mb: 8192, count: 1}"
    alike = topology("partial:", f"  a-b: {group}\n  a--b: {group}\npartial:")
    with pytest.raises(PrimetimeError, match="two resources would have the name"):
        cloudformation.template(alike, desired_resources(alike, NOW))


@pytest.mark.parametrize("user_data", ["not base64", "IyEvYmluL3NoCmVjaG8gaGk="])
def test_user_data_of_another_tool_has_no_settings(user_data: str) -> None:
    assert parse_settings(user_data) == {}
