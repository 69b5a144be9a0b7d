"""Freezes a topology's scaling groups, so that they keep their members.

Suspending ScheduledActions would prevent growth, and suspending Terminate the replacement of dead members. So a freeze
takes the desired size out of the actions instead. It changes those at AWS, because the checkout may be outdated.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import replace
from datetime import UTC, datetime
from functools import partial

from primetime.core import notices
from primetime.core.errors import PrimetimeError
from primetime.drivers.aws import tags
from primetime.drivers.aws.autoscaling import AutoScaleGroup, AutoScalingDriver, ScheduledAction
from primetime.drivers.aws.tags import (
    BY_CALENDAR,
    BY_HAND,
    ENDED,
    FROZEN,
    FROZEN_AT,
    NAME,
    OWNER,
    RESUMED,
    SUSPENDED,
    is_held,
)
from primetime.inventory.records import guard_record
from primetime.providers.ec2.kinds.action import delete_actions, is_distant, schedule_all, when_time_is_free
from primetime.providers.ec2.kinds.size import read_group, record_scaled
from primetime.providers.ec2.resources.existing import Aws
from primetime.providers.ec2.scaling.group_sizes import hold, release, scaled_tag, size_by_hand
from primetime.providers.ec2.state import BucketState
from primetime.topology import Topology, cloud_of
from primetime.topology.ec2 import names as ec2_names
from primetime.topology.ec2 import schedule as ec2_schedule
from primetime.topology.ec2.cluster import Cloud
from primetime.topology.ec2.schedule import TOLERANCE
from primetime.topology.shows.declared_shows import Show


def freeze(services: Aws, topology: Topology, frozen: bool) -> list[str]:
    """Begin or end a freeze, also after an interruption; returns the changed groups.

    The state is a tag of each group, so every operator sees it. Guards, which freeze groups during shows, respect it.
    """
    groups = _list_groups(services, topology)
    if not groups:
        raise PrimetimeError(f"{topology.name} is not up", hint=f"start it with {topology.command('up', '--yes')}")
    cloud = _applied_calendar(services, topology)
    guarded = {group.name for group in cloud.groups if "guard" in group.roles}
    for group in groups:
        if frozen:
            _begin(services.scaling, group, _calendar_size(cloud, group))
        else:
            _end(services.scaling, group, _calendar_size(cloud, group), group.tags.get(NAME) in guarded)
    if frozen:
        return [group.name for group in groups if not is_held(group.tags)]
    return [group.name for group in groups if is_frozen(group)]


def _applied_calendar(services: Aws, topology: Topology) -> Cloud:
    """The recorded shows, or else the file's."""
    with suppress(PrimetimeError):
        if record := guard_record.read(topology, BucketState(topology, services)):
            return with_shows(topology, record.imposed_on(topology).timed)
    return with_shows(topology, cloud_of(topology).shows)


def with_shows(topology: Topology, timed: Iterable[Show]) -> Cloud:
    """The file's groups with these shows. The file's `min` does not count."""
    cloud = cloud_of(topology)
    shows = {show.name: show for show in timed}  # a failed `up` adds a show's new times after its old
    arrivals = replace(cloud.arrivals, by_show={name: cloud.arrivals.by_show.get(name, 0) for name in shows})
    groups = tuple(replace(group, least=0) for group in topology.scaling_groups)
    return replace(cloud, shows=tuple(shows.values()), arrivals=arrivals, groups=groups)


def _calendar_size(cloud: Cloud, group: AutoScaleGroup) -> int | None:
    """0 between shows. None if the group follows a queue, or is not declared."""
    for declared in cloud.groups:
        if declared.name == group.tags.get(NAME) and not declared.scale_by:
            return ec2_schedule.size_at(cloud, declared, datetime.now(UTC))
    return None


def _begin(scaling: AutoScalingDriver, group: AutoScaleGroup, calendar_size: int | None) -> None:
    now = datetime.now(UTC)
    actions = list_actions(scaling, group)
    if not is_held(group.tags):
        if calendar_size is not None:
            record_scaled(scaling, group, scaled_tag(size_by_hand(group, calendar_size, now), actions, now))
        marks = {FROZEN: BY_HAND, FROZEN_AT: str(int(now.timestamp()))}
        scaling.ex_tag_auto_scale_group(group.name, marks, propagate=False)
    scaling.ex_suspend(group.name, SUSPENDED)
    _rewrite(scaling, group, actions, hold)
    if read_group(scaling, group.name).desired < group.desired:  # an action was faster
        scaling.ex_set_desired(group.name, group.desired)
    for action in map(hold, actions):
        if (action.desired, action.max_size) != (None, None) and action.name != ec2_names.EXPIRY_ACTION:
            problem = (
                f"the action {action.name} is not primetime's, and can shrink group {group.name} despite the freeze"
            )
            notices.send(f"warning: {problem}: delete it on AWS")


def _end(scaling: AutoScalingDriver, group: AutoScaleGroup, calendar_size: int | None, has_guards: bool) -> None:
    """The minimum has followed the calendar meanwhile. On air, all members stay, and the guards take over."""
    _rewrite(scaling, group, list_actions(scaling, group), release)
    if is_held(group.tags) and calendar_size is not None:
        group = read_group(scaling, group.name)
        least = max(group.min_size, min(calendar_size, group.desired))
        desired = None if calendar_size else max(least, size_by_hand(group, least, datetime.now(UTC)))
        scaling.update_auto_scale_group(group.name, MinSize=least, DesiredCapacity=desired)
    if is_held(group.tags) and calendar_size and has_guards:
        scaling.ex_tag_auto_scale_group(group.name, {FROZEN: BY_CALENDAR, FROZEN_AT: ""}, propagate=False)
    elif is_frozen(group):
        scaling.ex_tag_auto_scale_group(group.name, {FROZEN: ENDED, FROZEN_AT: ""}, propagate=False)
        scaling.ex_resume(group.name, RESUMED)


def list_actions(scaling: AutoScalingDriver, group: AutoScaleGroup) -> list[ScheduledAction]:
    """The actions that can still run, the next one first."""
    now = datetime.now(UTC)
    actions = sorted(scaling.ex_list_scheduled_actions(group.name).values(), key=lambda action: action.start or now)
    return [action for action in actions if (action.start or now) >= now - TOLERANCE]


def _rewrite(
    scaling: AutoScalingDriver,
    group: AutoScaleGroup,
    actions: list[ScheduledAction],
    change: Callable[[ScheduledAction], ScheduledAction],
) -> None:
    """AWS allows one action for each time, so the old one goes first."""
    changing = [action for action in actions if change(action) != action]
    distant = [action for action in changing if is_distant(action.start)]
    for batch in filter(None, [*([action] for action in changing if action not in distant), distant]):
        try:
            delete_actions(scaling, group.name, [action.name for action in batch])
            changed = [change(action) for action in batch]
            when_time_is_free(partial(schedule_all, scaling, group.name, changed))
        except BaseException:
            lacking = change(batch[0]).name + (" and later ones" if batch[1:] else "")
            notices.send(f"warning: group {group.name} may now lack the action {lacking}, which `up` creates again")
            raise


def is_frozen(group: AutoScaleGroup) -> bool:
    return tags.is_frozen(group.suspended, group.tags)


def frozen_groups(services: Aws, topology: Topology) -> list[str]:
    """AWS's names of the topology's frozen groups."""
    return [group.name for group in _list_groups(services, topology) if is_frozen(group)]


def _list_groups(services: Aws, topology: Topology) -> list[AutoScaleGroup]:
    return services.scaling.list_auto_scale_groups(ex_tags={OWNER: topology.name})
