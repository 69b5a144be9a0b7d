"""Divides the cost of the groups that follow shows among the broadcasts. Pure functions."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import replace
from datetime import timedelta
from itertools import pairwise

from primetime.providers.ec2.billing.costs import above_idle, billing
from primetime.topology import Topology, cloud_of
from primetime.topology.ec2.cluster import Cloud, CloudGroup
from primetime.topology.ec2.prices import Bill
from primetime.topology.ec2.schedule import LONGEST_LEAD, Calendar, follows_shows, size_at
from primetime.topology.shows.schedule import broadcasts


def broadcast_costs(topology: Topology, planned: Calendar) -> dict[str, float | None]:
    """Broadcast → its price as in `plan`, by the collectors' calendar. None if it is unknown.

    Broadcasts that are on air together share that time's cost, in proportion to the collectors of each one alone.
    """
    cloud, collectors = cloud_of(topology), topology.scaling_collectors
    if not (collectors and planned.changes):
        return {}
    others = [group for group in topology.scaling_groups if group != collectors and follows_shows(cloud, group)]
    weights, bill = _sizes_alone(cloud, collectors, planned), billing(topology)
    periods: dict[str, list[tuple[float, Bill]]] = defaultdict(list)
    for change, following in pairwise(planned.changes):
        if not change.broadcasts:
            continue
        members = {group.name: size_at(cloud, group, change.at) for group in others}
        grown = bill(members | {collectors.name: change.collectors})
        hours = (following.at - change.at) / timedelta(hours=1)
        total_weight = sum(weights[name] for name in change.broadcasts)
        for name in change.broadcasts:
            periods[name].append((hours * weights[name] / total_weight, grown))
    return {name: above_idle(its_periods, bill({}), cloud.region) for name, its_periods in periods.items()}


def _sizes_alone(cloud: Cloud, group: CloudGroup, planned: Calendar) -> dict[str, int]:
    """Broadcast → its members without other shows. This includes the broadcasts that overlap the period's ends."""
    every = broadcasts(cloud.shows, planned.changes[0].at, planned.changes[-1].at + LONGEST_LEAD)
    by_show: dict[str, int] = {}
    for broadcast in every:
        if broadcast.show.name not in by_show:
            alone = replace(cloud, shows=(broadcast.show,))
            by_show[broadcast.show.name] = max(1, size_at(alone, group, broadcast.begins))
    return {broadcast.name: by_show[broadcast.show.name] for broadcast in every}
