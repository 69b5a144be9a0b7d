"""The sizes and costs of shows with collectors that scale. They need no account at AWS."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from datetime import datetime
from typing import Any

from primetime.core.errors import UsageError
from primetime.providers.ec2.billing.broadcast_costs import broadcast_costs
from primetime.providers.ec2.billing.costs import Costs, estimate
from primetime.topology import Topology, cloud_of
from primetime.topology.ec2.schedule import calendar
from primetime.topology.shows.declared_shows import Show
from primetime.topology.shows.schedule import Change
from primetime.topology.shows.sizing import Sizing
from primetime.workflows.shows.show_calendar import describe, end_of_period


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
                **describe(broadcast),
                "collectors": most.collectors,
                "needed": most.needed,
                "cost": costs[broadcast.name],
                "short": most.needed > most.collectors,
            }
        )
    return shows, planned.changes, group.sizes[0]


def budget(topology: Topology, shows: list[Show], sizing: Sizing, now: datetime) -> Costs | None:
    """The costs of a topology on EC2 with these shows. None if `sizing` is for other hosts than its own.

    A group whose `max` is too low is priced with the collectors that are needed.
    """
    cloud, collectors = cloud_of(topology), topology.scaling_collectors
    if (sizing.cores, sizing.zones) != (cloud.sizing.cores, cloud.sizing.zones):
        return None
    needed = max(map(sizing.collectors, shows))
    groups = [replace(each, most=max(each.most or 0, needed)) if each == collectors else each for each in cloud.groups]
    arrivals = cloud.arrivals.of_shows(shows)
    cloud = replace(cloud, shows=tuple(shows), sizing=sizing, groups=tuple(groups), arrivals=arrivals)
    return estimate(replace(topology, cloud=cloud, timed=cloud.shows), {}, now)


def _peak_changes(changes: Iterable[Change]) -> dict[str, Change]:
    """Broadcast → the scheduled change with the most collectors while it is on air."""
    peaks: dict[str, Change] = {}
    for change in changes:
        for name in change.broadcasts:
            if name not in peaks or peaks[name].needed < change.needed:
                peaks[name] = change
    return peaks
