"""When the broadcasts of a show begin. By the standard library alone: a monitoring host runs this very file, too."""

from __future__ import annotations

from collections.abc import Collection, Container, Iterator, Mapping
from datetime import UTC, datetime, timedelta
from typing import Any
from zoneinfo import ZoneInfo

# On a monitoring host: broadcast → its end by `show extend`, in seconds since 1970. No converge knows this file.
EXTENSIONS_FILE = "/run/primetime-extensions.json"


def instants(
    start: datetime,
    time_zone: str,
    repeat_days: int | None,
    skip: Container[str] = (),
    weekdays: Collection[int] = (),
    last_date: str = "",
) -> Iterator[tuple[datetime, datetime]]:
    """(what the clock of its zone shows, the instant in UTC) of each broadcast in order.

    A series keeps its wall clock's time: 20:35 stays 20:35 when daylight saving begins or ends. A time that a clock
    skips is taken an hour later, one that it shows twice is the first. `skip` and `last_date` are local dates as
    YYYY-MM-DD. Without `last_date`, a series has no end. In `weekdays`, Monday is 0, and none means all.
    """
    zone = ZoneInfo(time_zone)
    while not last_date or start.date().isoformat() <= last_date:
        if start.date().isoformat() not in skip and (not weekdays or start.weekday() in weekdays):
            yield start, start.replace(tzinfo=zone).astimezone(UTC)
        if repeat_days is None:
            return
        start += timedelta(days=repeat_days)


def stored_instants(show: Mapping[str, Any]) -> Iterator[tuple[datetime, datetime]]:
    """`instants` of a show in a host's calendar file. Files of earlier versions lack some keys."""
    limits = {key: show[key] for key in ("skip", "weekdays", "last_date") if key in show}
    return instants(datetime.fromisoformat(show["start"]), show["time_zone"], show["repeat_days"], **limits)


def next_stored(show: Mapping[str, Any], ends_s: Mapping[str, float], now: datetime) -> tuple[str, datetime] | None:
    """(name, start) of such a show's first broadcast that is not over, if any. `ends_s` are the extended ends."""
    for clock, begins in stored_instants(show):
        name = broadcast_name(show["name"], clock, show["repeat_days"])
        if max(begins.timestamp() + show["lasts_s"], ends_s.get(name, 0)) > now.timestamp():
            return name, begins
    return None


def broadcast_name(name: str, clock: datetime, repeat_days: int | None) -> str:
    """The show's name, followed by the date if the show repeats."""
    return f"{name}-{clock:%Y%m%d}" if repeat_days else name
