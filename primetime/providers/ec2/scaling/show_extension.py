"""Keeps the members of scaling groups until a broadcast's new end.

It moves the actions that exist at AWS, because the checkout may be outdated. The file's sizes can only add members.
"""

from __future__ import annotations

from dataclasses import replace
from datetime import UTC, datetime
from functools import partial

from primetime.drivers.aws.autoscaling import AutoScaleGroup, AutoScalingDriver, ScheduledAction
from primetime.drivers.aws.tags import DECLARED_MIN, NAME, OWNER, QUEUE, is_held
from primetime.providers.ec2.kinds.action import delete_action, schedule, when_time_is_free
from primetime.providers.ec2.kinds.queue import NONE
from primetime.providers.ec2.kinds.size import read_group
from primetime.providers.ec2.resources.existing import Aws
from primetime.providers.ec2.scaling.change_freeze import list_actions, with_shows
from primetime.providers.ec2.scaling.group_sizes import hold, release
from primetime.topology import Topology
from primetime.topology.ec2 import names as ec2_names
from primetime.topology.ec2.cluster import Cloud
from primetime.topology.ec2.schedule import LONGEST_LEAD, follows_shows, size_at
from primetime.topology.shows.schedule import broadcasts, on_air


def keep_members(services: Aws, extended: Topology, old_end: datetime, new_end: datetime) -> list[str]:
    """Returns the groups that have changed. The shows of `extended` have the new end already."""
    cloud = with_shows(extended, extended.timed)
    changed = []
    for group in services.scaling.list_auto_scale_groups(ex_tags={OWNER: extended.name}):
        if _postpone(services.scaling, group, cloud, old_end, new_end):
            changed.append(group.tags.get(NAME, group.name))
    return changed


def _postpone(
    scaling: AutoScalingDriver, group: AutoScaleGroup, cloud: Cloud, old_end: datetime, new_end: datetime
) -> bool:
    """The new end comes first, so that the group shrinks after the show even if this is interrupted."""
    now = datetime.now(UTC)
    actions = [action for action in list_actions(scaling, group) if _is_of_calendar(action)]
    between = [action for action in actions if action.start and old_end <= action.start < new_end]
    has_ended = old_end <= now and _size_at(cloud, group, now) > group.min_size
    if not (between or has_ended):
        return False
    is_taken = any(action.start == new_end for action in actions)
    if not (is_taken or on_air(broadcasts(cloud.shows, new_end, new_end + LONGEST_LEAD), new_end)):
        schedule(scaling, group.name, _end_action(group, new_end))
    for action in between:
        delete_action(scaling, group.name, action.name)
        if _is_lead(action, group):  # of the next show, whose collectors now come on top
            size = max(action.min_size or 0, _size_at(cloud, group, action.start or now))
            when_time_is_free(partial(schedule, scaling, group.name, replace(action, min_size=size)))
    size = max(group.min_size, _size_at(cloud, group, now))
    if read_group(scaling, group.name).min_size < size:  # the old end has passed, perhaps just now
        scaling.update_auto_scale_group(group.name, MinSize=size)
    return True


def _is_of_calendar(action: ScheduledAction) -> bool:
    return action.name != ec2_names.EXPIRY_ACTION and action.max_size is None and not action.recurrence


def _is_lead(action: ScheduledAction, group: AutoScaleGroup) -> bool:
    is_above_least = (action.min_size or 0) > _least(group)
    return release(action).desired is None and (is_above_least or not _follows_queue(group))


def _follows_queue(group: AutoScaleGroup) -> bool:
    return group.tags.get(QUEUE, NONE) != NONE


def _least(group: AutoScaleGroup) -> int:
    return int(group.tags.get(DECLARED_MIN, group.min_size))


def _end_action(group: AutoScaleGroup, at: datetime) -> ScheduledAction:
    """As `up` would create it. A queue's idle workers leave by themselves."""
    least, time = _least(group), f"{at:%Y%m%dT%H%MZ}"
    if _follows_queue(group):
        return ScheduledAction(f"work-{time}", least, start=at)
    action = ScheduledAction(f"show-{time}", least, desired=least, start=at)
    return hold(action) if is_held(group.tags) else action


def _size_at(cloud: Cloud, group: AutoScaleGroup, at: datetime) -> int:
    """The members that the shows need; 0 if the file does not say."""
    for declared in cloud.groups:
        if declared.name == group.tags.get(NAME) and follows_shows(cloud, declared):
            return min(group.max_size, size_at(cloud, declared, at))
    return 0
