"""Checks that the scheduled actions at AWS give a show its collectors and web hosts."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from datetime import datetime

from primetime.core.errors import PrimetimeError, Problem
from primetime.core.plurals import plural
from primetime.drivers.aws.autoscaling import AutoScalingDriver
from primetime.drivers.aws.autoscaling_types import NEEDED_PROCESSES, AutoScaleGroup
from primetime.drivers.aws.ec2 import Ec2Driver
from primetime.shows.ready.declared import Occasion, Scaling
from primetime.shows.ready.result import NotApplicable, NotChecked, Warned
from primetime.topology.ec2 import show_risks
from primetime.topology.ec2.schedule import due_until, scheduled_size


def check(occasion: Occasion) -> str:
    if occasion.declared.scaling is None:
        raise NotApplicable("the collectors do not scale, so they need no scheduled actions")
    return check_group(occasion, occasion.declared.scaling, occasion.collectors_at, "collector")


def check_group(occasion: Occasion, scaling: Scaling, needed_at: Callable[[datetime], int], noun: str) -> str:
    """Follow the existing actions from the group's present size, through the lead time and the longest overrun."""
    broadcast, now = occasion.broadcast, occasion.now
    if broadcast is None:
        raise NotChecked("the show has no start")
    if broadcast.since >= (due := due_until(occasion.declared.shows, now)):
        raise NotChecked(f"actions must exist only {plural((due - now).days, 'day')} before a show")
    driver, up = AutoScalingDriver(region=scaling.region), f"run {occasion.command('up', '--yes')}"
    groups = driver.list_auto_scale_groups([scaling.group])
    if not groups:
        raise PrimetimeError(f"group {scaling.group} does not exist", up)
    suspended = [name for name in NEEDED_PROCESSES if name in groups[0].suspended]
    problem = f"group {scaling.group} has suspended {', '.join(suspended)}"
    resume = (
        f"run aws autoscaling resume-processes --region {scaling.region} --auto-scaling-group-name {scaling.group} "
        f"--scaling-processes {' '.join(suspended)}"
    )
    if show_risks.GROWING_PROCESSES.intersection(suspended):
        raise PrimetimeError(problem, resume)
    for withdrawn in _check_image(occasion, scaling, groups[0]):
        raise PrimetimeError(withdrawn)
    actions = driver.ex_list_scheduled_actions(scaling.group).values()
    starts = [action.start for action in actions if action.start]

    def size_at(at: datetime) -> int:
        return scheduled_size(groups[0], actions, now, at, scaling.has_queue)

    first = occasion.instants()[0]
    for at in sorted({*occasion.instants(), *(start for start in starts if first < start < broadcast.until)}):
        if size_at(at) < (needed := min(needed_at(at), scaling.most)):
            group = scaling.group.removeprefix(f"{occasion.declared.topology}-")
            raise PrimetimeError(
                f"from {at:%Y-%m-%d %H:%M} UTC, AWS keeps {plural(size_at(at), noun)} instead of {needed}",
                f"run {occasion.command('scale', group, str(needed))}" if at == now else up,
            )
    evidence = f"AWS keeps {plural(size_at(first), noun)} from {first:%Y-%m-%d %H:%M} UTC, and enough until the end"
    if suspended:
        raise Warned(evidence, f"{problem}, so a failed {noun} is not replaced", resume)
    return evidence


def find_risks(occasion: Occasion) -> Iterator[Problem]:
    """The reasons why any show of the next days will lack its collectors or web hosts."""
    if scaling := occasion.declared.scaling:
        yield from _risks_of_group(occasion, scaling, occasion.collectors_at)
    if (web := occasion.declared.web) and web.scaling:
        yield from _risks_of_group(
            occasion, web.scaling, lambda at: web.hosts.needed([each.show.name for each in occasion.on_air(at)])
        )


def _risks_of_group(occasion: Occasion, scaling: Scaling, needed_at: Callable[[datetime], int]) -> Iterator[Problem]:
    driver, shows, command = AutoScalingDriver(region=scaling.region), occasion.declared.shows, occasion.command
    for group in driver.list_auto_scale_groups([scaling.group]):
        actions = list(driver.ex_list_scheduled_actions(group.name).values())
        yield from _check_image(occasion, scaling, group)
        yield from show_risks.check_actions(
            group, actions, shows, lambda at: min(needed_at(at), scaling.most), occasion.now, command
        )


def _check_image(occasion: Occasion, scaling: Scaling, group: AutoScaleGroup) -> Iterator[Problem]:
    return show_risks.check_images(Ec2Driver(region=scaling.region), [group], occasion.command, occasion.is_on_host)
