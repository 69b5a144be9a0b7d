"""Both sides of the times and sizes at which machines are deleted, shrunk or left alone."""

from contextlib import nullcontext
from dataclasses import asdict, replace
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import pytest

from primetime.certificates import scheduled
from primetime.core.errors import NotAsDeclared, UsageError
from primetime.drivers.aws.autoscaling_types import AutoScaleGroup
from primetime.project.aws_trial import cleanup
from primetime.providers.ec2.demo.resources import Demo
from primetime.providers.local import hosts
from primetime.shows.erasure import retention
from primetime.topology import NodeSpec, load
from primetime.topology.shows import schedule
from primetime.topology.shows.declared_shows import Show
from primetime.workflows.data import delete_shows
from primetime.workflows.guards import air
from tests.support.aws.answers import Answers

BEGINS = datetime(2026, 11, 21, 20, tzinfo=UTC)
QUIZ = Show("quiz", BEGINS.replace(tzinfo=None), "UTC", 3600, 0, 1000, 5, repeat_days=7, lead_s=600)


@pytest.mark.parametrize(("after_s", "is_on_air"), [(-601, False), (-600, True), (3599, True), (3600, False)])
def test_all_guards_agree_on_the_first_and_last_second_of_a_show(monkeypatch, after_s, is_on_air):
    now, topology = BEGINS + timedelta(seconds=after_s), replace(load("demo"), shows=("quiz",), timed=(QUIZ,))
    for module in (air, scheduled):
        monkeypatch.setattr(module, "datetime", SimpleNamespace(now=lambda _: now))
    monkeypatch.setattr(scheduled, "AutoScalingDriver", Answers(SimpleNamespace(list_auto_scale_groups=Answers([]))))
    assert len(air.shows_within(topology, timedelta())) == is_on_air
    assert air.shows_within(topology, timedelta(days=8))[-1].name == "quiz-20261128"
    assert len(schedule.on_air(schedule.broadcasts([QUIZ], BEGINS, BEGINS + timedelta(1)), now)) == is_on_air
    config = SimpleNamespace(shows=[asdict(QUIZ) | {"start": QUIZ.start.isoformat()}], region="", topology="")
    assert bool(scheduled._obstacle(config)) == is_on_air
    assert retention.may_receive(topology, "quiz-20261121", now) == (after_s < 3600)
    monkeypatch.setattr(delete_shows, "datetime", air.datetime)
    with pytest.raises(UsageError, match="is not over until") if after_s < 3600 else nullcontext():
        delete_shows.require_old(topology, "quiz-20261121")


@pytest.mark.parametrize("hours", [-1, 1])
def test_a_colleagues_demo_or_trial_is_removed_only_after_its_end(monkeypatch, hours):
    def has_ended(*members, suspended=()):
        return Demo("demo", "ann", end, "", AutoScaleGroup("g", 0, 1, 1, members, suspended)).has_ended

    end = datetime.now(UTC) + timedelta(hours=hours)
    monkeypatch.setattr(cleanup.operator_role, "existing", lambda _: {"theirs": end})
    assert has_ended() == bool(cleanup.abandoned(None)) == (hours < 0)  # its instance may not be listed yet
    assert has_ended(suspended=["Launch"]) and not has_ended(SimpleNamespace(id="i-1"), suspended=["Launch"])


@pytest.mark.parametrize(("has_mb", "used_mb", "fits"), [(2000, 900, True), (2000, 901, False), (1000, 999, True)])
def test_a_host_shrinks_only_if_its_processes_fit(has_mb, used_mb, fits):
    host = SimpleNamespace(name="a-1", extra={"memory_mb": has_mb})
    driver = SimpleNamespace(list_nodes=Answers([host]), ex_used_mb=Answers(used_mb), ex_resize=Answers(None))
    with nullcontext() if fits else pytest.raises(NotAsDeclared, match="too much for 1000"):
        hosts._resize(load("demo"), driver, [SimpleNamespace(node=NodeSpec("a-1", (), 1000))], len)
    assert len(driver.ex_resize.calls) == fits
