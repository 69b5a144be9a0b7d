"""Finds, days ahead, the reasons why a show will lack its members. The monitoring host runs this too."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from datetime import datetime

from primetime.core import notices
from primetime.core.errors import Problem
from primetime.core.plurals import plural
from primetime.drivers.aws.autoscaling import AutoScalingDriver
from primetime.drivers.aws.autoscaling_types import AutoScaleGroup, ScheduledAction
from primetime.drivers.aws.ec2 import Ec2Driver
from primetime.drivers.aws.errors import AwsError, ImageNotFound
from primetime.drivers.aws.tags import LAUNCH_IMAGE, STACK
from primetime.topology.ec2.schedule import LONGEST_LEAD, TOLERANCE, due_until, scheduled_size
from primetime.topology.shows.declared_shows import Show
from primetime.topology.shows.schedule import broadcasts

GROWING_PROCESSES = {"Launch", "ScheduledActions", "AddToLoadBalancer"}  # the others replace failed members


def check_actions(
    group: AutoScaleGroup,
    actions: Sequence[ScheduledAction],
    shows: Sequence[Show],
    needed_at: Callable[[datetime], int],
    now: datetime,
    command: Callable[..., str],
) -> Iterator[Problem]:
    """A problem for the first broadcast whose actions are due, and for which AWS will not grow the group."""
    until, suspended = due_until(shows, now), sorted(GROWING_PROCESSES.intersection(group.suspended))
    for broadcast in (each for each in broadcasts(shows, now, until + LONGEST_LEAD) if now < each.since < until):
        size = scheduled_size(group, () if suspended else actions, now - TOLERANCE, broadcast.since)
        if (size := min(size, group.max_size)) < (needed := needed_at(broadcast.since)):
            cause = f"has suspended {' and '.join(suspended)}" if suspended else "is not scheduled to grow for it"
            yield Problem(
                f"{broadcast.name} will have {size} of {plural(needed, 'member')} at "
                f"{broadcast.begins:%Y-%m-%d %H:%M} UTC, because group {group.name} {cause}",
                _how_to_apply(group, command),
            )
            return


def record_image(scaling: AutoScalingDriver, group: AutoScaleGroup, image: str) -> None:
    """Tell the monitoring host which image a group launches."""
    if group.tags.get(LAUNCH_IMAGE) != image:
        scaling.ex_tag_auto_scale_group(group.name, {LAUNCH_IMAGE: image})


def check_images(
    ec2: Ec2Driver, groups: Iterable[AutoScaleGroup], command: Callable[..., str], is_on_host: bool = False
) -> Iterator[Problem]:
    """A problem for each group whose launch template has a withdrawn image. A refused read is only a warning.

    A host goes by the group's tag, because the right to read one template covers the user-data of all.
    """
    for group in groups:
        recorded = group.tags.get(LAUNCH_IMAGE) if is_on_host else None
        try:
            image = recorded or _launch_image(ec2, group)
            if image and not _is_available(ec2, image):
                yield Problem(
                    f"group {group.name} can launch no member, because its image {image} has been withdrawn",
                    f"{_how_to_apply(group, command, '--newest-image')}. If the topology has that id, replace it first",
                )
        except AwsError as error:
            notices.send(f"warning: the image of group {group.name} was not checked: {error.message}")


def _launch_image(ec2: Ec2Driver, group: AutoScaleGroup) -> str:
    mix = group.extra.get("MixedInstancesPolicy")
    template = mix["LaunchTemplate"]["LaunchTemplateSpecification"] if mix else group.extra.get("LaunchTemplate")
    if not template:
        return ""
    answer = ec2.connection.invoke(
        "DescribeLaunchTemplateVersions",
        LaunchTemplateId=template["LaunchTemplateId"],
        Versions=[template.get("Version") or "$Default"],
    )
    return str(answer["LaunchTemplateVersions"][0]["LaunchTemplateData"].get("ImageId") or "")


def _is_available(ec2: Ec2Driver, image: str) -> bool:
    """EC2 may list a deregistered image for a while. A deprecated one can still be launched."""
    try:
        images = ec2.connection.invoke("DescribeImages", ImageIds=[image]).get("Images") or []
    except ImageNotFound:
        return False
    return any(each["State"] == "available" for each in images)


def _how_to_apply(group: AutoScaleGroup, command: Callable[..., str], *options: str) -> str:
    if STACK in group.tags:
        return f"run {command('export', 'cloudformation')}, and update the stack"
    return f"run {command('up', '--yes', *options)}"
