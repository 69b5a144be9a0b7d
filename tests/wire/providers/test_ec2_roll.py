"""Replaces a group's members one by one, with moto and working hooks, and stops at problems."""

from collections.abc import Iterator
from datetime import timedelta

import boto3
import pytest

from primetime.core.errors import NotAsDeclared, PrimetimeError, UsageError
from primetime.inventory.only_copies import OnlyCopy, OnlyCopyAtRisk
from primetime.providers.ec2 import lock, up_down
from primetime.providers.ec2.scaling import change_freeze, roll
from primetime.providers.ec2.scaling.roll_plan import Move
from primetime.topology import parse
from primetime.workflows.guards import air
from tests.support.aws.moto_server import REGION, Moto
from tests.support.aws.rolling import CHANGED, GROUP, NEWER, SimulatedGroup
from tests.support.aws.show_day import (
    EVENING,
    count_writes,
    die_after_write,
    each_write,
    on_air,
    quiet,
)
from tests.support.simulated_ec2.hooks import acting
from tests.support.waiting import sleep_of_this_test

pytestmark = pytest.mark.release

WRITES = 14  # at most
SAMPLE = (6,)


@pytest.fixture
def world(moto: Moto, small_bundle: None, monkeypatch: pytest.MonkeyPatch) -> Iterator[SimulatedGroup]:
    """Two members that serve, made of the first version; the template has a second one."""
    with acting():
        world = SimulatedGroup(
            up_down.services(EVENING), boto3.client("autoscaling", region_name=REGION, endpoint_url=moto.url)
        )
        monkeypatch.setattr("primetime.providers.ec2.scaling.roll.SOAK_S", 0.0)
        monkeypatch.setattr("time.sleep", sleep_of_this_test(world.turn))
        up_down.up(world.services, EVENING, quiet, wait=False)
        world.turn()
        up_down.up(world.services, NEWER, quiet, wait=False)
        world.least = 99
        yield world


def test_every_member_is_replaced_without_reducing_their_number(world: SimulatedGroup) -> None:
    before = set(world.serving())
    assert roll.describe(world.services, NEWER) == [f"group collector: would replace {', '.join(sorted(before))}"]
    came = world.roll()
    assert "would restore version 1 " in roll.describe(world.services, NEWER, back=True)[0]
    assert (set(came), set(world.serving().values())) == (set(world.serving()), {"2"})
    assert not before & set(came) and (world.least, world.desired()) == (2, 2)
    assert up_down.make_plan(world.services, NEWER).clear  # what it keeps in the group is no drift
    assert world.roll() == []
    assert "every member matches its launch template" in world.progress_lines[-1]


def test_a_member_with_unsent_log_lines_is_replaced_only_with_purge(world: SimulatedGroup, monkeypatch) -> None:
    before = set(world.serving())
    monkeypatch.setattr(roll.member_logs, "send", lambda *_: [OnlyCopy("the unsent log lines", is_protected=False)])
    with pytest.raises(OnlyCopyAtRisk, match=r"roll would delete the only copy of the unsent log lines.*--purge"):
        world.roll()
    assert before < set(world.serving())
    world.roll(purge=True)
    assert (before & set(world.serving()), world.least, world.desired()) == (set(), 2, 2)


def test_it_stops_at_the_first_bad_member_and_the_others_still_serve(world: SimulatedGroup) -> None:
    before, world.fails = world.serving(), True
    with pytest.raises(PrimetimeError, match=r"roll stopped: (i-\S+) of group collector failed its checks"):
        world.roll()
    assert (world.serving(), world.desired()) == (before, 2)
    with pytest.raises(NotAsDeclared, match=r"the last roll stopped \(group collector at i-\S+\): .* roll .*--resume"):
        world.roll()


def test_a_stopped_roll_can_be_resumed(world: SimulatedGroup) -> None:
    world.fails = True
    with pytest.raises(PrimetimeError, match="roll stopped"):
        world.roll()
    world.fails = False
    world.roll(resume=True)
    assert set(world.serving().values()) == {"2"} and world.desired() == 2


def test_a_stopped_roll_can_be_reverted(world: SimulatedGroup) -> None:
    untouched = set(world.serving())
    turn = world.turn

    def second_fails(seconds: float) -> None:
        world.fails = "2" in world.serving().values()
        turn(seconds)

    with pytest.MonkeyPatch.context() as patched:
        patched.setattr("time.sleep", sleep_of_this_test(second_fails))
        with pytest.raises(PrimetimeError, match="roll stopped"):
            world.roll()
    assert sorted(world.serving().values()) == ["1", "2"]
    world.fails = False
    world.roll(back=True)
    assert sorted(world.serving().values()) == ["1", "3"]  # the third version has what the first one had
    assert len(untouched & set(world.serving())) == 1  # which is not replaced again
    [template] = [each for each in world.services.ec2.ex_list_launch_templates() if each.name == GROUP]
    images = {world.services.ec2.ex_get_launch_template_data(template, version)["ImageId"] for version in ("1", "3")}
    assert images == {EVENING.image}


def test_a_finished_roll_can_be_reverted(world: SimulatedGroup) -> None:
    world.roll()
    world.roll(back=True)
    assert set(world.serving().values()) == {"3"}


def test_without_a_roll_there_is_nothing_to_revert(world: SimulatedGroup) -> None:
    with pytest.raises(UsageError, match="no earlier roll"):
        world.roll(back=True)


def test_the_declaration_is_applied_first(world: SimulatedGroup) -> None:
    edited = parse(CHANGED.replace("def1", "def2"), "evening.yml")
    with pytest.raises(NotAsDeclared, match="the launch templates of evening are outdated"):
        world.roll(edited)


def test_a_member_that_does_not_drain_stops_the_roll(world: SimulatedGroup, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("primetime.providers.ec2.scaling.roll.GOES_S", -1.0)
    world.drains = False
    with pytest.raises(PrimetimeError, match=r"roll stopped: i-\S+ of group collector has not emptied its spool"):
        world.roll()
    assert len(world.serving()) == 2


def test_a_group_at_its_maximum_is_replaced_too(world: SimulatedGroup) -> None:
    small = parse(CHANGED.replace("max: 12", "max: 2"), "evening.yml")
    up_down.up(world.services, small, quiet, wait=False)
    world.roll(small)
    assert set(world.serving().values()) == {"2"} and (world.least, world.desired()) == (1, 2)
    assert any(Move.REPLACE.value in each for each in world.progress_lines)


def test_a_roll_is_refused_during_a_show_or_a_freeze(world: SimulatedGroup, monkeypatch: pytest.MonkeyPatch) -> None:
    shows = air.shows_within(parse(on_air(), "evening.yml"), timedelta())
    with monkeypatch.context() as patched:
        patched.setattr(air, "shows_within", lambda *_: shows)
        with pytest.raises(PrimetimeError, match=r"quiz.* is on air until .*, and roll would take a host"):
            world.roll()
    change_freeze.freeze(world.services, NEWER, True)
    with pytest.raises(PrimetimeError, match=r"evening is frozen .*, and roll would take a host"):
        world.roll()
    world.roll(during_show=True)
    assert set(world.serving().values()) == {"2"}
    assert world.roll() == []  # nothing is left to replace


def test_a_roll_pauses_when_a_show_begins_and_can_be_resumed(
    world: SimulatedGroup, monkeypatch: pytest.MonkeyPatch
) -> None:
    shows_within, asked = air.shows_within, []

    def begins(topology, period):
        asked.append(period)
        return shows_within(parse(on_air(), "evening.yml") if len(asked) == 3 else topology, period)

    with monkeypatch.context() as patched:
        patched.setattr(air, "shows_within", begins)
        with pytest.raises(PrimetimeError, match="is on air until"):
            world.roll()
    assert world.desired() == 3  # one was added, none was ended
    world.roll()
    assert set(world.serving().values()) == {"2"} and world.desired() == 2


def test_it_holds_the_lock_until_its_end(world: SimulatedGroup) -> None:
    now = [1000.0]
    with lock.locked(world.services.ec2, "evening", "roll", lambda: now[0]) as renew:
        now[0] += lock.LASTS_S
        renew()
        [held] = world.services.ec2.ex_list_launch_templates({f"tag:{lock.TAG}": "evening"})
        assert float(held.tags[lock.UNTIL]) == now[0] + lock.LASTS_S


@pytest.mark.parametrize("write", each_write(WRITES, SAMPLE))
def test_a_roll_that_dies_at_any_call_is_finished_by_the_next(write: int, world: SimulatedGroup) -> None:
    die_after_write(write, world.roll)
    world.roll()
    assert set(world.serving().values()) == {"2"} and world.desired() == 2
    assert roll.read(world.services.scaling.list_auto_scale_groups([GROUP])[0].tags[roll.TAG]) == roll.Record(
        2, "1", False
    )


def test_the_walk_over_crashes_covers_every_call_of_a_roll(world: SimulatedGroup) -> None:
    fresh = up_down.services(NEWER)
    roll.roll(fresh, NEWER, quiet)
    assert count_writes(fresh.calls) <= WRITES
