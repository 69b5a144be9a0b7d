"""The scaling groups' sizes beside those of the calendar, for `status` and `plan`."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import partial

from primetime.drivers.aws.autoscaling_types import AutoScaleGroup
from primetime.drivers.aws.tags import NAME, OWNER, STACK, is_held
from primetime.providers.ec2 import parking
from primetime.providers.ec2.planning.preview import PlanWithCost
from primetime.providers.ec2.resources.existing import Aws
from primetime.providers.ec2.scaling.group_sizes import describe
from primetime.topology import Topology, cloud_of
from primetime.topology.ec2 import show_risks
from primetime.topology.ec2.schedule import TOLERANCE, follows_shows, size_at


@dataclass(frozen=True)
class SizeStatus:
    """Each group has a sentence in `lines`, which is a warning if it is too small for a show. `groups` is for JSON."""

    lines: list[str]
    groups: dict[str, dict[str, int]]
    risks: list[str]


def read(services: Aws, topology: Topology) -> SizeStatus:
    cloud, now = cloud_of(topology), datetime.now(UTC)
    groups = {each.tags[NAME]: each for each in services.scaling.list_auto_scale_groups(ex_tags={OWNER: topology.name})}
    status = SizeStatus([], {}, find_risks(services, topology, groups))
    for declared in topology.scaling_groups:
        if group := groups.get(declared.name):
            size, sentence = size_at(cloud, declared, now), describe(cloud, declared, group, now)
            status.groups[declared.name] = {"desired": group.desired, "calendar": size, "frozen": is_held(group.tags)}
            if size != declared.least and group.desired < min(size, size_at(cloud, declared, now - TOLERANCE)):
                is_of_stack = STACK in group.tags  # `up` refuses it
                words = ("scale", declared.name, str(size)) if is_of_stack else ("up", "--yes")
                sentence = f"warning: {sentence}: run {topology.command(*words)}"
            status.lines.append(sentence)
    return status


def find_risks(services: Aws, topology: Topology, groups: Mapping[str, AutoScaleGroup]) -> list[str]:
    """The reasons why a coming show will lack its machines. `groups`: the existing ones, by their declared names."""
    cloud, now, command = cloud_of(topology), datetime.now(UTC), topology.command
    problems = list(show_risks.check_images(services.ec2, groups.values(), command))
    if cloud.is_parked:
        return [*parking.missed_shows(topology), *map(str, problems)]
    for declared in topology.scaling_groups:
        if (group := groups.get(declared.name)) and follows_shows(cloud, declared):
            actions = list(services.scaling.ex_list_scheduled_actions(group.name).values())
            needed_at = partial(size_at, cloud, declared)
            problems += show_risks.check_actions(group, actions, cloud.shows, needed_at, now, command)
    return list(map(str, problems))


def surplus_lines(topology: Topology, planned: PlanWithCost) -> Iterator[str]:
    """A sentence for each group that is larger than its calendar says, and that `up` leaves so."""
    cloud, now = cloud_of(topology), datetime.now(UTC)
    for declared in topology.scaling_groups:
        thing = planned.found.get(("group", declared.name))
        if thing and thing.extra.desired > max(thing.extra.min_size, size_at(cloud, declared, now)):
            yield describe(cloud, declared, thing.extra, now)
