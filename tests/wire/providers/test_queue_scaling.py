"""A group of workers follows its queue.

moto stores policies and alarms but does not execute them, so the test does. That AWS does the same is not tested here.
"""

import math
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any
from zoneinfo import ZoneInfo

import pytest

from primetime.providers.ec2 import up_down
from primetime.providers.ec2.kinds import queue as queues
from primetime.providers.ec2.resources.existing import Aws
from primetime.topology import parse
from tests.support.aws.moto_server import Moto
from tests.support.aws.show_day import quiet
from tests.support.aws.topologies import QUIET
from tests.support.aws.worker_topologies import EVENING_FILM, GROUP, QUEUE, SCALE_BY, with_workers
from tests.support.simulated_ec2.hooks import acting

pytestmark = pytest.mark.release


@dataclass
class CloudWatch:
    """Metrics of queues and groups as AWS would have them, and its arithmetic."""

    services: Aws

    def result(self, queries: list[dict[str, Any]]) -> float:
        """The query that returns data."""
        known = {each["Id"]: self._metric(each["MetricStat"]["Metric"]) for each in queries if each.get("MetricStat")}
        [wanted] = [each for each in queries if str(each.get("ReturnData")).lower() != "false"]
        functions = {"FILL": lambda value, other: value, "IF": lambda so, value, other: value if so else other}
        return float(eval(wanted["Expression"], {"__builtins__": {}}, {**functions, **known}))

    def _metric(self, metric: Mapping[str, Any]) -> int:
        name = metric["Dimensions"][0]["Value"]
        if metric["Namespace"] == "AWS/SQS":
            url = self.services.queues.find_queue(name)
            assert url
            attributes = self.services.queues.attributes(url)
            return int(attributes[metric["MetricName"].replace("MessagesVisible", "Messages")])
        [group] = self.services.scaling.list_auto_scale_groups([name])
        assert {each["Metric"] for each in group.extra["EnabledMetrics"]} >= {metric["MetricName"]}
        return group.desired if metric["MetricName"] == "GroupDesiredCapacity" else len(group.members)


@dataclass
class Film:
    """The topology that is up, and a minute's work of AWS."""

    services: Aws
    watch: CloudWatch

    @property
    def members(self) -> int:
        return len(self.services.scaling.list_auto_scale_group_members(GROUP))

    def send(self, number: int) -> None:
        url = self.services.queues.find_queue(QUEUE)
        assert url
        for _ in range(number):
            self.services.queues.send(url, "{}")

    def minute(self) -> int:
        """What its policies and alarms say is done; how many members there are then."""
        [group] = self.services.scaling.list_auto_scale_groups([GROUP])
        policies = self.services.scaling.list_auto_scale_policies(GROUP)
        wanted = group.desired
        alarm = self.services.alarms.find_alarm(f"{GROUP}-begin")
        assert alarm
        for policy in policies:
            if policy.kind == "StepScaling":
                assert alarm["AlarmActions"] == [policy.arn]
                if self.watch.result(alarm["Metrics"]) >= float(alarm["Threshold"]):
                    wanted += int(policy.extra["StepAdjustments"][0]["ScalingAdjustment"])
            else:
                tracking = policy.extra["TargetTrackingConfiguration"]
                value = self.watch.result(tracking["CustomizedMetricSpecification"]["Metrics"])
                tracked = math.ceil(group.desired * value / float(tracking["TargetValue"]))
                assert tracking["DisableScaleIn"] is True
                wanted = max(wanted, tracked)
        self.services.scaling.ex_set_desired(GROUP, min(wanted, group.max_size))
        return self.members


@pytest.fixture
def film(moto: Moto, small_bundle: None) -> Iterator[Film]:
    services = up_down.services(EVENING_FILM)
    up_down.up(services, EVENING_FILM, quiet, wait=False)
    yield Film(services, CloudWatch(services))


def test_a_second_up_changes_nothing(film: Film) -> None:
    planned = up_down.make_plan(film.services, EVENING_FILM)
    assert [str(step) for step in planned.plan.steps] == []
    assert planned.clear


def test_the_first_message_starts_a_member_and_many_messages_start_the_maximum(film: Film) -> None:
    assert film.minute() == 0
    film.send(1)
    assert film.minute() == 1
    assert film.minute() == 1
    film.send(60)
    assert film.minute() == 4
    film.send(200)
    assert film.minute() == 8


def test_messages_in_progress_count(film: Film) -> None:
    film.send(40)
    film.minute()
    url = film.services.queues.find_queue(QUEUE)
    assert url
    for _ in range(40):
        assert film.services.queues.receive(url, 0, 60)
    assert queues.status(film.services, EVENING_FILM)["resize"] == {
        "waiting": 0,
        "worked_on": 40,
        "dead_letters": 0,
    }
    assert film.minute() == 2


def test_another_target_changes_the_policy_and_the_messages_stay(film: Film) -> None:
    film.send(3)
    text = (
        with_workers(QUIET).replace(SCALE_BY, SCALE_BY.replace("each: 20", "each: 5")).replace("tries: 3", "tries: 9")
    )
    changed = parse(text, "t.yml")
    planned = up_down.make_plan(film.services, changed)
    step_lines = [f"{step.verb} {step.resource.kind} {step.resource.name}" for step in planned.plan.steps]
    assert {"change queue resize", "change policy worker/follow"} <= set(step_lines)
    up_down.up(film.services, changed, quiet, wait=False)
    assert up_down.make_plan(film.services, changed).clear
    assert queues.status(film.services, changed)["resize"]["waiting"] == 3


def test_the_plan_says_what_full_queues_cost(film: Film) -> None:
    planned = up_down.make_plan(film.services, EVENING_FILM)
    assert len(planned.costs.peak.sizes) - len(planned.costs.idle.sizes) >= 8


def test_down_leaves_nothing_behind(film: Film) -> None:
    film.send(1)
    up_down.down(film.services, EVENING_FILM.name, quiet)
    assert up_down.remaining(film.services, EVENING_FILM.name)[0] == []
    assert film.services.queues.list_queues("evening-") == []
    assert film.services.alarms.find_alarm(f"{GROUP}-begin") is None


def test_a_working_member_does_not_block_down(film: Film) -> None:
    """What protects it is a message, and no spool."""
    film.send(1)
    film.minute()
    [member] = film.services.scaling.list_auto_scale_group_members(GROUP)
    film.services.scaling.ex_protect_members(GROUP, [member.id], True)
    up_down.down(film.services, EVENING_FILM.name, quiet)
    assert up_down.remaining(film.services, EVENING_FILM.name)[0] == []


def test_the_calendar_raises_the_group_too(moto: Moto, small_bundle: None) -> None:
    """While a show is on there are two members without a message; a full queue calls more."""
    with acting() as hooks:
        services = up_down.services(EVENING_FILM)
        up_down.up(services, EVENING_FILM, quiet, wait=False)
        film = Film(services, CloudWatch(services))
        assert film.members == 0
        assert EVENING_FILM.cloud
        start = EVENING_FILM.cloud.shows[0].start.replace(tzinfo=ZoneInfo("Europe/Berlin"))
        hooks.time_is(start)
        assert film.minute() == 2
        film.send(100)
        assert film.minute() == 5
