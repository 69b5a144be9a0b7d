"""Groups whose processes someone has suspended."""

from datetime import timedelta
from types import SimpleNamespace

import pytest

from primetime.drivers.aws.autoscaling_types import AutoScaleGroup
from primetime.providers.ec2.scaling import emptying
from primetime.topology.ec2 import schedule as ec2_schedule
from primetime.topology.ec2 import show_risks
from primetime.topology.shows.schedule import broadcasts
from tests.support.aws.topologies import NOW, topology

EVENING = topology()


def collectors(*suspended: str) -> AutoScaleGroup:
    return AutoScaleGroup("evening-collector", 2, 12, 2, suspended=suspended)


def calls_that_empty(group: AutoScaleGroup) -> list[str]:
    calls: list[str] = []
    scaling = SimpleNamespace(
        ex_resume=lambda _, processes: calls.append(f"resume {' '.join(processes)}"),
        update_auto_scale_group=lambda _, **sizes: calls.append(f"desire {sizes['DesiredCapacity']}"),
    )
    emptying.empty(scaling, group)
    return calls


def risks_of(group: AutoScaleGroup) -> list[str]:
    """The risks on the day before a show that needs six members, and whose actions exist."""
    cloud = EVENING.cloud
    show = broadcasts(cloud.shows, NOW, NOW + timedelta(days=365))[0]
    now = show.since - timedelta(days=1)
    actions = ec2_schedule.actions(cloud, EVENING.scaling_collectors, now)
    problems = show_risks.check_actions(group, actions, cloud.shows, lambda _: 6, now, EVENING.command)
    return [problem.message for problem in problems]


def test_a_group_that_may_not_terminate_is_resumed_so_that_its_members_can_leave() -> None:
    assert calls_that_empty(collectors("AZRebalance", "Terminate")) == ["resume Terminate", "desire 0"]


def test_emptying_leaves_other_processes_suspended() -> None:
    assert calls_that_empty(collectors("AZRebalance")) == ["desire 0"]


@pytest.mark.parametrize("process", ["Launch", "ScheduledActions", "AddToLoadBalancer"])
def test_a_group_that_may_not_grow_is_a_risk_although_its_actions_exist(process: str) -> None:
    [risk] = risks_of(collectors(process))
    assert "will have 2 of 6 members" in risk
    assert risk.endswith(f"has suspended {process}")


def test_a_group_that_only_may_not_rebalance_is_no_risk() -> None:
    assert risks_of(collectors("AZRebalance")) == []
