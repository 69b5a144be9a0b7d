"""Gives a topology the later ends that `show extend` has recorded. No file has them."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace
from datetime import UTC, datetime, timedelta

from primetime.core.errors import PrimetimeError
from primetime.inventory.records import guard_record
from primetime.topology import Topology, cloud_of
from primetime.topology.shows import schedule


def read(topology: Topology) -> dict[str, datetime]:
    """Broadcast → its end, if one may still be running. PrimetimeError if the record is needed, but unreadable."""
    now = datetime.now(UTC)
    recent = schedule.broadcasts(topology.timed, now - schedule.LONGEST_EXTENSION, now + timedelta(days=1))
    record = guard_record.read(topology) if any(each.since <= now for each in recent) else None
    return dict(record.extensions) if record else {}


def with_recorded(topology: Topology) -> Topology:
    """For judging the time. An unreadable record extends nothing."""
    with suppress(PrimetimeError):
        return replace(topology, timed=schedule.extend(topology.timed, read(topology)))
    return topology


def with_recorded_if_over(topology: Topology) -> Topology:
    """The same for commands that must be quick on air: the record is read only after a broadcast's declared end."""
    now = datetime.now(UTC)
    recent = schedule.broadcasts(topology.timed, now - schedule.LONGEST_EXTENSION, now)
    return with_recorded(topology) if any(each.until <= now for each in recent) else topology


def with_recorded_sizes(topology: Topology) -> Topology:
    """For applying: only the calendar of the scaling groups changes, so that no file on a host does."""
    with suppress(PrimetimeError):  # the guard refuses to apply anything then
        ends = read(topology) if topology.scaling_groups else {}
        if ends:
            cloud = cloud_of(topology)
            return replace(topology, cloud=replace(cloud, shows=schedule.extend(cloud.shows, ends)))
    return topology
