"""Lists upcoming shows with their collectors and costs, and freezes changes around them."""

from __future__ import annotations

from collections.abc import Iterable
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Any
from zoneinfo import ZoneInfo

from primetime.core.errors import UsageError
from primetime.machines.ec2.prices import cost
from primetime.topology import Topology, cloud_of
from primetime.topology.ec2_schedule import calendar, size_at
from primetime.topology.schedule import Broadcast, Change, broadcasts
from primetime.workflows.changing import changing

if TYPE_CHECKING:
    from primetime.machines.ec2.launch_times import Launches


def upcoming(topology: Topology, since: datetime, days: int) -> tuple[list[dict[str, Any]], Iterable[Change], str]:
    """The broadcasts as JSON, the scheduled changes of the collectors, and their instance type."""
    group = topology.scaling_collectors
    if group is None:
        raise UsageError(f"{topology.name} has no collectors that scale", hint="choose a topology on EC2 with -t")
    cloud, until = cloud_of(topology), since + timedelta(days=days)
    following = [
        each for each in topology.scaling_groups if each != group and calendar(cloud, each, since, until).changes
    ]
    planned = calendar(cloud, group, since, until)
    size = group.sizes[0]
    shows, most_during = [], _peak_changes(planned.changes)
    for broadcast in planned.broadcasts:
        most = most_during[broadcast.name]
        hours = (broadcast.until - broadcast.since).total_seconds() / 3600
        others = [each.sizes[0] for each in following for _ in range(size_at(cloud, each, broadcast.begins))]
        price = cost([size] * most.collectors + others, topology.region)
        shows.append(
            {
                **_describe(broadcast),
                "collectors": most.collectors,
                "needed": most.needed,
                "cost": None if price.unknown else round(price.per_hour * hours, 2),
                "short": most.needed > most.collectors,
            }
        )
    return shows, planned.changes, size


def list_dates(topology: Topology, since: datetime, days: int) -> list[dict[str, Any]]:
    """The broadcasts as JSON, without sizes and costs."""
    return [_describe(each) for each in broadcasts(topology.timed, since, since + timedelta(days=days))]


def recent_launches(topology: Topology) -> Launches:
    from primetime.machines.ec2 import launch_times, up_down  # imported late: the calendar needs nothing of AWS

    return launch_times.of_collectors(up_down.services(topology), topology)


def freeze(topology: Topology, is_frozen: bool) -> list[str]:
    """Begin or lift a freeze, and return the groups that have changed."""
    from primetime.machines.ec2 import change_freeze, up_down

    with changing(topology, "show freeze") as change:
        if is_frozen:
            change.provider.require_awake()
        return change_freeze.freeze(up_down.services(topology), topology, is_frozen)


def _peak_changes(changes: Iterable[Change]) -> dict[str, Change]:
    """Broadcast → the scheduled change with the most collectors while it is on air."""
    peaks: dict[str, Change] = {}
    for change in changes:
        for name in change.broadcasts:
            if name not in peaks or peaks[name].needed < change.needed:
                peaks[name] = change
    return peaks


def _describe(broadcast: Broadcast) -> dict[str, Any]:
    zone = broadcast.show.time_zone
    return {
        "show": broadcast.name,
        "begins": broadcast.begins.isoformat(),
        "local": f"{broadcast.begins.astimezone(ZoneInfo(zone)):%a %Y-%m-%d %H:%M} {zone}",
        "from": broadcast.since.isoformat(),
        "lead_s": broadcast.show.lead_s,
        "until": broadcast.until.isoformat(),
        "phones": broadcast.show.phones or None,
    }
