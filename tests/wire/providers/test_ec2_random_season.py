"""At random times, operators edit the calendar, scale, freeze and park, members die, and somebody uses AWS's console.

Up to four shows overlap or repeat daily, and months pass without an `up`.
The model knows only the rules of the manual, and computes the shows' needs by itself.
"""

import random
from copy import deepcopy
from datetime import datetime
from itertools import count, takewhile
from unittest import mock

import pytest

from primetime.drivers.aws.autoscaling import ScheduledAction
from primetime.providers.ec2 import parking
from tests.support import seeds
from tests.support.aws.season import GROUP, MINUTE, Season
from tests.support.waiting import sleep_of_this_test

pytestmark = pytest.mark.release

STEPS = 40
SHOWS = ("quiz", "news", "talk", "final")
PROCESSES = ("Launch", "Terminate", "ScheduledActions", "HealthCheck", "ReplaceUnhealthy", "AddToLoadBalancer")


class Walk:
    """Shows begin and end at multiples of ten minutes, and operators act between these."""

    def __init__(self, cluster: Season, seed: str) -> None:
        self.cluster, self.random = cluster, random.Random(seed)
        self.shows, self.members, self.faults = {}, set[str](), list[str]()
        self.promised = 0  # by `scale`, until no show is on air
        self.allowed = 0  # the most that anybody has asked for by hand
        self.held: int | None = None  # the size that a freeze keeps
        self.has_drift = False  # since the last `up`
        self.up()

    def needed(self, at: datetime) -> int:
        return sum(show.collectors for show in self.shows.values() if show.is_on_air(at))

    @property
    def declared(self) -> int:
        """The largest need since the last time without a show."""
        needs = takewhile(bool, (self.needed(self.cluster.now - back * MINUTE) for back in count(0, 10)))
        return max(self.cluster.least, min(self.cluster.most, max(needs, default=0)))

    def check(self, event: str) -> None:
        cluster, before = self.cluster, self.members
        self.members = cluster.members()
        size, where = len(self.members), f"{cluster.now:%d %H:%M} {event}"
        print(f"{where}: {size} members, {self.declared} declared")
        drained = {member for member, hook, _ in cluster.hooks.completed if hook == "drain"}
        assert before - self.members <= drained, f"{where}: a member left without draining"
        if self.has_drift:
            self.held = None if self.held is None else cluster.group.desired_capacity
            return
        least = max(self.declared, self.promised, self.held or 0)
        if size < least:
            self.faults.append(f"{where}: lacks members, {size} of {least}")
        if size > max(least, self.allowed):
            self.faults.append(f"{where}: members lack a reason, {size} instead of {max(least, self.allowed)}")
        if len(before - self.members) > max(0, len(before) - size):
            self.faults.append(f"{where}: members were exchanged")
        self.held = None if self.held is None else size

    def up(self, reason: str = "") -> None:
        self.cluster.up()
        self.shows, self.has_drift = deepcopy(self.cluster.shows), False
        self.promised = min(self.promised, self.cluster.most)
        self.check(f"up {reason}")
        if left := [*self.cluster.plan(), *set(self.cluster.group._suspended_processes).intersection(PROCESSES)]:
            self.faults.append(f"up has left {left}")

    def wait(self, minutes: int = 0) -> None:
        cluster = self.cluster
        for _ in range((minutes or self.random.choice([10, 30, 60, 150])) // 10):
            before, members = cluster.now, self.members
            cluster.size_after(10)
            if self.needed(before) and not self.needed(cluster.now):
                self.promised, self.allowed = 0, self.allowed if self.has_drift else 0
            if self.has_drift:  # lost and foreign actions look like a size by hand
                self.promised = 0
                self.allow_surplus()
            self.check("time passes")
            if members - self.members and self.needed(cluster.now) and not self.has_drift:
                self.faults.append(f"{cluster.now:%d %H:%M}: members have left on air")

    def follow_show(self) -> None:
        """Each show's lead begins before the previous one ends."""
        for number, name in enumerate(SHOWS[: self.random.randint(2, 4)]):
            self.cluster.show_in(35 + 50 * number, self.random.choice([2, 4]), name)
        self.up("with shows that overlap")
        self.wait(140)

    def leave_for_months(self) -> None:
        """The operator runs `up` only if `status` warns, and reads that once a week."""
        cluster = self.cluster
        if self.held is not None:
            self.freeze()
        cluster.shows.clear()
        for number, name in enumerate(SHOWS[: self.random.randint(1, 4)]):
            cluster.show_in(number * self.random.choice([50, 240]) - 5, 4, name).more["repeat"] = "daily"
        self.up(f"with {len(cluster.shows)} daily shows")
        self.promised = self.allowed = 0
        for _ in range(9):
            cluster.skip_days(7)
            self.check("a week passes")
            if cluster.risks():
                self.up("after a warning")

    def allow_surplus(self) -> None:
        if (group := self.cluster.group).desired_capacity > group.min_size:
            self.allowed = max(self.allowed, group.desired_capacity)

    def edit_on_air(self) -> None:
        """Chance alone would rarely hit a show whose members a scheduled action has started."""
        self.cluster.show_in(45, self.random.choice([4, 6]))
        self.up("with quiz in 45 minutes")
        self.wait(self.random.choice([20, 90]))
        self.edit_show("quiz")

    def move_show(self) -> None:
        name, minutes = self.random.choice(SHOWS), self.random.choice([-15, 5, 25, 45, 95, 1445])
        self.cluster.show_in(minutes, self.random.choice([2, 4, 6]), name)
        self.up(f"with {name} in {minutes} minutes")

    def edit_show(self, name: str = "") -> None:
        if not (shows := self.cluster.shows):
            return
        name = name or self.random.choice(sorted(shows))
        edit = self.random.choice(["cancelled", "postponed", "extended", "enlarged"])
        shows[name].start += 1440 * MINUTE * (edit == "postponed")
        shows[name].minutes += 40 * (edit == "extended")
        shows[name].collectors += 2 * (edit == "enlarged")
        if edit == "cancelled":
            del shows[name]
        self.up(f"with {name} {edit}")

    def edit_limits(self) -> None:
        self.cluster.least, self.cluster.most = self.random.choice([1, 2, 5]), self.random.choice([5, 9, 12])
        self.up(f"with min {self.cluster.least} and max {self.cluster.most}")

    def scale(self) -> None:
        if self.has_drift:
            self.up()
        size = self.random.randint(self.cluster.least, self.cluster.most)
        self.cluster.scale(size)
        is_overrun = (self.held or 0) > max(self.declared, self.promised)
        self.promised, self.allowed = size if size > self.declared and not is_overrun else 0, size
        self.held, self.has_drift = None if self.held is None else size, size < self.declared
        self.check(f"scale {size}")

    def freeze(self) -> None:
        if self.held is not None and self.needed(self.cluster.now):  # its end takes no member on air
            self.allowed = max(self.allowed, self.held)
            self.promised = self.held if self.held > self.declared and not self.has_drift else self.promised
        self.held = self.cluster.group.desired_capacity if self.held is None else None
        self.cluster.freeze(self.held is not None)
        self.check("end of the freeze" if self.held is None else "freeze")

    def park(self) -> None:
        """No member starts while shows pass, and `up` wakes the group. The command refuses on air and when frozen."""
        cluster = self.cluster
        if self.held is not None or self.needed(cluster.now):
            return
        with (
            mock.patch("time.sleep", sleep_of_this_test(lambda _: cluster.members())),
            mock.patch.object(parking, "EMPTY_S", 60),
        ):
            parking.empty_groups(cluster.services, cluster.topology, lambda _: None)
        assert cluster.size_after(self.random.choice([10, 60, 1440])) == 0
        self.members, self.promised, self.allowed = set(), 0, 0
        self.up("after parking")

    def lose_member(self) -> None:
        if self.members:
            self.cluster.hooks.reclaim(GROUP, self.members.pop())
            self.check("a member dies")

    def use_console(self) -> None:
        console, group = self.cluster.console, self.cluster.group
        what = self.random.choice(["MinSize", "MaxSize", "DesiredCapacity", "process", "lost action", "new action"])
        size = self.random.randint(0 if what == "MinSize" else group.min_size, group.max_size)
        if what == "process":
            console.ex_suspend(GROUP, [what := self.random.choice(PROCESSES)])
        elif what == "lost action":
            for _, name in sorted(console.ex_list_scheduled_actions(GROUP))[:1]:
                console.ex_delete_scheduled_action(GROUP, name)
        elif what == "new action":
            start = self.cluster.now + 16 * MINUTE
            console.ex_put_scheduled_action(GROUP, ScheduledAction("foreign", desired=size, start=start))
        else:
            console.update_auto_scale_group(GROUP, **{what: size})
            self.promised = min(self.promised, group.desired_capacity)
            self.allow_surplus()
        self.has_drift = True
        self.check(f"console: {what} ({size})")


WEIGHTS = {
    **{Walk.wait: 6, Walk.move_show: 3, Walk.edit_on_air: 3, Walk.edit_show: 1, Walk.edit_limits: 1, Walk.up: 1},
    **{Walk.scale: 2, Walk.freeze: 2, Walk.lose_member: 1, Walk.use_console: 3, Walk.park: 2},
    **{Walk.follow_show: 2, Walk.leave_for_months: 0.5},
}


def test_no_show_lacks_a_member_and_no_member_lacks_a_reason(season: Season) -> None:
    walk = Walk(season, seeds.seed)
    chosen = walk.random.choices(list(WEIGHTS), list(WEIGHTS.values()), k=STEPS)
    for step in (Walk.follow_show, *chosen, Walk.leave_for_months):
        step(walk)
    walk.up()
    assert not walk.faults, "\n".join(walk.faults)
