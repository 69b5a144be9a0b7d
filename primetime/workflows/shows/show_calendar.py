"""Lists upcoming shows with the collectors that they need."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from typing import Any
from zoneinfo import ZoneInfo

from primetime.core.errors import UsageError
from primetime.topology import Topology
from primetime.topology.shows.needed_hosts import collectors_by_show
from primetime.topology.shows.schedule import Broadcast, broadcasts

LAST_DAY = datetime(9998, 12, 31, tzinfo=UTC)  # Python's dates end a year later, and a series looks ahead


def list_dates(topology: Topology, since: datetime, days: int) -> list[dict[str, Any]]:
    """The broadcasts as JSON, each with the fixed collectors that it needs alone."""
    needed = collectors_by_show(topology)
    in_period = broadcasts(topology.timed, since, end_of_period(since, days))
    return [describe(each) | {"needed": needed[each.show.name]} for each in in_period]


def end_of_period(since: datetime, days: int) -> datetime:
    """UsageError if that is beyond the calendar."""
    if days > (LAST_DAY - since).days:
        problem = f"--days {days} from {since:%Y-%m-%d} ends after {LAST_DAY:%Y-%m-%d}, the calendar's last day"
        raise UsageError(problem, hint="choose a shorter period, such as --days 365")
    return since + timedelta(days=days)


def describe(broadcast: Broadcast) -> dict[str, Any]:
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
