"""Lists upcoming shows with their collectors and costs, and freezes changes around them."""

from __future__ import annotations

from collections.abc import Iterable
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, Any
from zoneinfo import ZoneInfo

from primetime.core.errors import UsageError
from primetime.providers.ec2.billing.broadcast_costs import broadcast_costs
from primetime.topology import Topology, cloud_of
from primetime.topology.ec2.schedule import calendar
from primetime.topology.shows.needed_hosts import collectors_by_show
from primetime.topology.shows.schedule import Broadcast, Change, broadcasts
from primetime.workflows.guards.changing import changing

if TYPE_CHECKING:
    from primetime.providers.ec2.scaling.launch_times import Launches

LAST_DAY = datetime(9998, 12, 31, tzinfo=UTC)  # Python's dates end a year later, and a series looks ahead


def upcoming(topology: Topology, since: datetime, days: int) -> tuple[list[dict[str, Any]], Iterable[Change], str]:
    """The broadcasts as JSON, the scheduled changes of the collectors, and their instance type."""
    group = topology.scaling_collectors
    if group is None:
        raise UsageError(f"{topology.name} has no collectors that scale", hint="choose a topology on EC2 with -t")
    planned = calendar(cloud_of(topology), group, since, end_of_period(since, days))
    costs = broadcast_costs(topology, planned)
    shows, most_during = [], _peak_changes(planned.changes)
    for broadcast in planned.broadcasts:
        most = most_during[broadcast.name]
        shows.append(
            {
                **_describe(broadcast),
                "collectors": most.collectors,
                "needed": most.needed,
                "cost": costs[broadcast.name],
                "short": most.needed > most.collectors,
            }
        )
    return shows, planned.changes, group.sizes[0]


def list_dates(topology: Topology, since: datetime, days: int) -> list[dict[str, Any]]:
    """The broadcasts as JSON, each with the fixed collectors that it needs alone."""
    needed = collectors_by_show(topology)
    in_period = broadcasts(topology.timed, since, end_of_period(since, days))
    return [_describe(each) | {"needed": needed[each.show.name]} for each in in_period]


def end_of_period(since: datetime, days: int) -> datetime:
    """UsageError if that is beyond the calendar."""
    if days > (LAST_DAY - since).days:
        problem = f"--days {days} from {since:%Y-%m-%d} ends after {LAST_DAY:%Y-%m-%d}, the calendar's last day"
        raise UsageError(problem, hint="choose a shorter period, such as --days 365")
    return since + timedelta(days=days)


def recent_launches(topology: Topology) -> Launches:
    from primetime.providers.ec2 import up_down
    from primetime.providers.ec2.scaling import launch_times  # imported late: the calendar needs nothing of AWS

    return launch_times.of_collectors(up_down.services(topology), topology)


def freeze(topology: Topology, is_frozen: bool) -> list[str]:
    """Begin or lift a freeze, and return the groups that have changed."""
    from primetime.providers.ec2 import up_down
    from primetime.providers.ec2.scaling import change_freeze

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
