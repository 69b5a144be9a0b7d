"""Maps the `show` of an event to a declared show. A series has its bare name, and `name-YYYYMMDD` for each broadcast.

The date is the local one of the start, so a broadcast keeps its name past midnight. A skipped date keeps its name
too, because phones may have sent events before the show was cancelled. So does a date outside `weekdays` or `until`.
primetime/agents/standalone/collector/lua/shows.lua is the collector's half.
"""

from __future__ import annotations

from dataclasses import replace
from datetime import UTC, date, datetime, timedelta

from primetime.core import notices
from primetime.core.errors import UsageError
from primetime.core.event import DRILL_SHOW, SHOW
from primetime.core.messages.suggestions import suggestion
from primetime.core.shows.latest_shows import DATED, CalendarEntry
from primetime.core.shows.recurrence import broadcast_name
from primetime.topology import Topology
from primetime.topology.shows.declared_shows import Show
from primetime.topology.shows.schedule import Broadcast, broadcasts, extended_end

UNDATED = "-undated"  # on a command line, it follows a series' name to mean the events that have no date in their show

_EPOCH = date(1970, 1, 1)
_ALL_TIME = datetime.min.replace(tzinfo=UTC), datetime.max.replace(tzinfo=UTC)


def broadcast_named(topology: Topology, name: str) -> Broadcast | None:
    """The past or future broadcast of this name. None for a show without a start, and for a series' bare name."""
    for show in sorted(topology.timed, key=lambda show: bool(show.repeat_days)):
        if day := _calendar_entry(show).day_of(name):
            return _broadcast_on(show, day)
    return None


def resolve_show(topology: Topology, argument: str, now: datetime | None = None) -> str:
    """The `show` of the events that a command's argument means.

    A series' name means its last broadcast whose lead time has begun, and before that its first one.
    """
    bare_name = argument.removesuffix(UNDATED)
    if bare_name not in calendars(topology) or declared_show(topology, argument) not in (None, bare_name):
        return argument
    if argument != bare_name:
        return bare_name
    now = now or datetime.now(UTC)
    broadcast = latest_broadcast(topology, argument, now) or next_broadcast(topology, argument, now)
    if not broadcast:
        raise UsageError(f"the calendar has no broadcast of {argument}", hint="add the date to its name")
    notices.send(f"{argument} means the broadcast {broadcast.name}")
    return broadcast.name


def argument_for(topology: Topology, show: str) -> str:
    """The argument that `resolve_show` turns into this `show`."""
    return show + UNDATED if show in calendars(topology) else show


def calendar_entries(topology: Topology) -> tuple[CalendarEntry, ...]:
    """The shows that have a start."""
    return tuple(map(_calendar_entry, topology.timed))


def declared_show(topology: Topology, name: str) -> str | None:
    """The entry of `shows` to which a name belongs: `quiz` for `quiz-20261128`. None if there is none."""
    if name in topology.shows:
        return name
    broadcast = broadcast_named(topology, name)
    return broadcast.show.name if broadcast else None


def require_show(topology: Topology, name: str) -> None:
    """UsageError unless the name is a declared show, a broadcast of a series, or the show of rehearsals."""
    if declared_show(topology, name) or name == rehearsal_show(topology):
        return
    if upcoming := next_broadcast(topology, name.rpartition("-")[0], datetime.now(UTC)):
        hint = f"the next broadcast is {upcoming.name}"
    else:
        hint = suggestion(name, topology.shows) or f"choose from {', '.join(topology.shows)}"
    raise UsageError(f"show {name} is not declared in {topology.given}", hint=hint)


def next_broadcast(topology: Topology, name: str, now: datetime) -> Broadcast | None:
    """The first broadcast of a declared show that is not over, including its overrun."""
    return next((broadcast for broadcast in _until_next(topology, name, now) if broadcast.until > now), None)


def latest_broadcast(topology: Topology, name: str, now: datetime) -> Broadcast | None:
    """The last broadcast of a declared show whose lead time has begun."""
    begun = [broadcast for broadcast in _until_next(topology, name, now) if broadcast.since <= now]
    return begun[-1] if begun else None


def has_time(topology: Topology, name: str) -> bool:
    """Whether the name is a broadcast with a declared time. Apps may send a series' bare name, so it counts too."""
    return any(show.name == name for show in topology.timed) or broadcast_named(topology, name) is not None


def rehearsal_show(topology: Topology) -> str:
    """The default show of invented viewers: the first one, or `drill` if the first one has a declared time."""
    if topology.shows and not has_time(topology, topology.shows[0]):
        return topology.shows[0]
    name = DRILL_SHOW
    while has_time(topology, name):
        name += "-rehearsal"
    return name


def accepted_shows(topology: Topology) -> list[str]:
    """The names that collectors accept besides the broadcasts of a series."""
    return list(dict.fromkeys([*topology.shows, rehearsal_show(topology)]))


def current_shows(topology: Topology, now: datetime) -> list[str]:
    """The accepted shows, and the latest and the next broadcast of each series."""
    near = (find(topology, show.name, now) for show in topology.timed for find in (latest_broadcast, next_broadcast))
    return list(dict.fromkeys([*accepted_shows(topology), *(broadcast.name for broadcast in near if broadcast)]))


def calendars(topology: Topology) -> dict[str, dict[str, int]]:
    """Series → its first local date in days since 1970, and the days between its broadcasts.

    A series whose dated names would be too long for an event is left out.
    """
    return {
        show.name: {"first_day": (show.start.date() - _EPOCH).days, "repeat_days": show.repeat_days}
        for show in topology.timed
        if show.repeat_days and SHOW.fullmatch(broadcast_name(show.name, show.start, show.repeat_days))
    }


def last_days(topology: Topology) -> dict[str, int]:
    """Listed show with a date in its name → the date of its end in UTC, as YYYYMMDD. Without a time, it never ends."""
    dated = {name: broadcast_named(topology, name) for name in topology.shows if DATED.fullmatch(name)}
    return {name: int(f"{broadcast.until if broadcast else date.max:%Y%m%d}") for name, broadcast in dated.items()}


def _calendar_entry(show: Show) -> CalendarEntry:
    return CalendarEntry(show.name, show.start, show.time_zone, show.repeat_days)


def _broadcast_on(show: Show, day: date) -> Broadcast:
    start = datetime.combine(day, show.start.time())
    (single,) = broadcasts(
        [replace(show, start=start, repeat_days=None, skip=(), weekdays=(), last_date="")], *_ALL_TIME
    )
    name = broadcast_name(show.name, start, show.repeat_days)
    return replace(single, name=name, until=extended_end(show, name, single.until), show=show)


def _until_next(topology: Topology, name: str, now: datetime) -> list[Broadcast]:
    """The broadcasts of a declared show, up to at least one that begins after `now`."""
    for show in topology.timed:
        if show.name == name:
            days = (7 if show.weekdays else show.repeat_days or 0) * (1 + len(show.skip)) + 1
            until = max(now, show.start.replace(tzinfo=UTC)) + timedelta(days=days)
            return broadcasts([show], _ALL_TIME[0], until)
    return []
