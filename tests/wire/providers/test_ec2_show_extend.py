"""`show extend` keeps a group's members until the new end, and `up` then agrees with it."""

import pytest

from primetime.inventory.records import guard_record
from primetime.providers.ec2 import up_down
from primetime.providers.ec2.scaling import show_extension
from primetime.providers.ec2.state import BucketState
from primetime.workflows.guards.changing import to_apply
from primetime.workflows.guards.policy import NO_OVERRIDES
from primetime.workflows.shows import show_extend
from tests.support.aws.guarded import without_history


@pytest.fixture
def evening(season, monkeypatch):
    """A show for six collectors began an hour ago. Its overrun ends in 30 minutes."""
    for module in ("workflows.shows.show_extend", "inventory.records.extensions"):
        monkeypatch.setattr(f"primetime.{module}.datetime", show_extension.datetime)
    season.show_in(-60)
    return season


def apply(season):
    size = season.up()
    guard_record.write(BucketState(season.topology), guard_record.GuardRecord.declared_by(season.topology))
    return size


@without_history()
def extend(season, minutes):
    return show_extend.extend(season.topology, "quiz", minutes * 60).groups


def steps_of_up(season):
    topology = to_apply(season.topology, NO_OVERRIDES)
    return [str(step) for step in up_down.make_plan(season.services, topology).plan.steps]


def test_the_collectors_stay_also_from_a_checkout_that_lacks_the_show(evening):
    assert apply(evening) == 6
    members, shows = evening.members(), evening.shows
    evening.shows, evening.least = {}, 3
    assert extend(evening, 45) == ["collector"]
    evening.shows, evening.least = shows, 2
    assert steps_of_up(evening) == []
    assert (evening.size_after(74), evening.members(), steps_of_up(evening)) == (6, members, [])
    assert (evening.size_after(2), steps_of_up(evening)) == (2, [])


def test_the_collectors_come_back_after_the_old_end(evening):
    assert (apply(evening), evening.size_after(40)) == (6, 2)
    extend(evening, 20)
    assert (evening.size_after(19), steps_of_up(evening), evening.size_after(2)) == (6, [], 2)


@pytest.mark.release
def test_the_next_show_gets_its_collectors_on_top(evening):
    evening.show_in(70, 4, "news")
    apply(evening)
    extend(evening, 45)
    assert steps_of_up(evening) == []
    assert [evening.size_after(minutes) for minutes in (35, 10, 100, 20)] == [6, 10, 10, 2]


@pytest.mark.release
def test_a_freeze_holds_the_new_end_and_its_own_end_keeps_the_extension(evening):
    apply(evening)
    evening.freeze()
    extend(evening, 45)
    assert (evening.size_after(40), evening.freeze(False), steps_of_up(evening)) == (6, 6, [])
    assert evening.size_after(40) == 2
