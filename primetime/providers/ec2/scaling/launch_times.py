"""Launch times of a group's members, from the request until their roles are verified.

Taken from the group's scaling activities, which AWS keeps for six weeks. A launch ends when its hook is completed.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from math import ceil
from statistics import median
from typing import Any

from primetime.drivers.aws.tags import NAME, OWNER
from primetime.providers.ec2.resources.existing import Aws
from primetime.providers.ec2.scaling.launch_failures import list_activities
from primetime.topology import Topology
from primetime.topology.shows.declared_shows import PEOPLE_S, Show

LENGTHEN = "raise it in the topology, then run `up`, which updates the scheduled actions"
_STEP_S = 5 * 60


@dataclass(frozen=True)
class Launches:
    """Seconds of each successful launch, the latest first."""

    seconds: Sequence[float]

    @property
    def lead_s(self) -> float:
        """The recommended lead time of a show: the slowest launch, rounded up to five minutes, plus time for people."""
        return ceil(max(self.seconds) / _STEP_S) * _STEP_S + PEOPLE_S

    def too_short(self, shows: Iterable[Show]) -> list[str]:
        """Shows with a shorter lead time than recommended."""
        return [show.name for show in shows if self.seconds and show.lead_s < self.lead_s]

    def __str__(self) -> str:
        if not self.seconds:
            return "no launch on record yet, so launch times are unknown"
        many = "1 launch" if len(self.seconds) == 1 else f"{len(self.seconds)} launches"
        known = f"{many} on record, median {median(self.seconds):.0f} s"
        return f"{known}, slowest {max(self.seconds):.0f} s: `lead: {self.lead_s / 60:.0f}m` is enough"


def of_collectors(services: Aws, topology: Topology) -> Launches:
    """Launches of the group that scales with the shows; empty if there is no such group or it is not up."""
    group = topology.scaling_collectors
    marks = {OWNER: topology.name, NAME: group.name} if group else {}
    found = services.scaling.list_auto_scale_groups(ex_tags=marks)[:1] if group else []
    return launch_times([activity for one in found for activity in list_activities(services, one.name)])


def launch_times(recent: Iterable[Mapping[str, Any]]) -> Launches:
    """The launch times among a group's activities."""
    return Launches(
        [
            (activity["EndTime"] - activity["StartTime"]).total_seconds()
            for activity in recent
            if str(activity.get("Description")).startswith("Launching")
            and activity.get("StatusCode") == "Successful"
            and activity.get("EndTime")
        ]
    )
