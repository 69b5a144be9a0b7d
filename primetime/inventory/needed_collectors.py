"""The collectors that each show of a topology needs: at the planned rates, and at the slower measured ones."""

from __future__ import annotations

import math
from collections.abc import Mapping

from primetime.inventory import phones
from primetime.topology import Topology, cloud_of, crowds, schedule
from primetime.topology.capacity import Figure, Load, capacity
from primetime.topology.capacity_data import FIGURES, measured_figures
from primetime.topology.shows import Show


def by_show(topology: Topology, figures: Mapping[str, Figure] = FIGURES) -> dict[str, int]:
    if group := topology.scaling_collectors:
        cloud = cloud_of(topology)
        return {show.name: schedule.collectors(show, len(cloud.zones), group.cores, figures) for show in cloud.shows}
    return {show.name: _fixed_collectors(show, _cores(topology), figures) for show in topology.timed}


def rate_warnings(topology: Topology) -> dict[str, str]:
    """Show → a warning, if the measured rate needs more collectors than the show gets."""
    group, has_tokens = topology.scaling_collectors, phones.settings(topology).checks_tokens
    planned, needed = by_show(topology), by_show(topology, measured_figures(has_tokens))
    always = (group.least or 0) if group else len(topology.in_group("collector"))
    return {
        show.name: crowds.rate_warning(show.batch, needed[show.name], has_tokens)
        for show in topology.timed
        if needed[show.name] > max(always, planned[show.name])
    }


def _fixed_collectors(show: Show, cores: int, figures: Mapping[str, Figure]) -> int:
    """The machines of `show capacity`, without its reserve for the loss of a zone."""
    needs = capacity(schedule.load_of(show, cores=cores), figures).needs
    return max(math.ceil(needs["collector_cores"] / cores), int(needs.get("phone_collectors", 0)))


def _cores(topology: Topology) -> int:
    """The cores that the smallest fixed collector can use: one for each worker, unless its host has fewer."""
    limits = [group.cores for group in topology.instance_groups if "collector" in group.roles]
    limits += [math.ceil(node.cpus) for node in topology.in_group("collector") if node.cpus]
    return min(filter(None, [*limits, phones.settings(topology).workers]), default=Load.cores)
