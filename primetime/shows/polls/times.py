"""Reads the time of `--at`, prints times, and relates a poll's show to the calendar."""

from __future__ import annotations

import re
from datetime import UTC, datetime, time, timedelta, tzinfo
from zoneinfo import ZoneInfo

from primetime.core.errors import Problem, UsageError
from primetime.core.parsing.quantities import seconds
from primetime.data.storage.polls.records import Poll
from primetime.topology import Topology
from primetime.topology.shows import series
from primetime.topology.shows.schedule import Broadcast, broadcasts

MAX_AHEAD = timedelta(days=1)
RECENT_MS = 3_600_000  # outside a broadcast
_FORMAT_HINT = "write it like 20:35:10, '2026-11-21 19:35:10.250 UTC', now, 30s for 30 s ago, or +5m"


def utc(at_ms: int) -> str:
    return f"{datetime.fromtimestamp(at_ms // 1000, UTC):%Y-%m-%d %H:%M:%S}.{at_ms % 1000:03d} UTC"


def format_time(at_ms: int, zone: tzinfo | None) -> str:
    """The time of day as `--at` reads it, in `zone` or else this machine's, and the exact time in UTC."""
    local = datetime.fromtimestamp(at_ms // 1000, UTC).astimezone(zone)
    return f"{local:%H:%M:%S %Z} ({utc(at_ms)})" if local.utcoffset() else utc(at_ms)


def format_length(length_ms: int) -> str:
    """A duration in its two largest units, as in "1 h 5 min"."""
    if length_ms < 1000:
        return f"{length_ms} ms"
    rest, parts = round(length_ms / 1000), list[tuple[int, str]]()
    for unit, unit_s in (("d", 86400), ("h", 3600), ("min", 60), ("s", 1)):
        number, rest = divmod(rest, unit_s)
        if number or parts:
            parts.append((number, unit))
    return " ".join(f"{number} {unit}" for number, unit in parts[:2] if number)


def format_shift(from_ms: int, to_ms: int) -> str:
    return f"{format_length(abs(to_ms - from_ms))} {'earlier' if to_ms < from_ms else 'later'}"


def parse_time(text: str, zone: tzinfo | None, now_ms: int) -> int:
    """Epoch ms. A time without a date is the nearest one, and without a zone it is in `zone` or else this machine's."""
    now = datetime.fromtimestamp(now_ms / 1000, UTC)
    plain = re.sub(r".*\((.* UTC)\)$", r"\1", text.strip())  # as format_time prints it
    nearby = [(now + timedelta(days)).astimezone(zone) for days in (-1, 0, 1)]
    for name, offset in {"UTC": "Z", **{f"{local:%Z}": f"{local:%z}" for local in nearby}}.items():
        plain = re.sub(rf" ?{re.escape(name)}$", offset, plain, flags=re.IGNORECASE)
    try:
        if plain.lower() == "now":
            candidates = [now]
        elif relative := re.fullmatch(r"([+-]?)(\d[\d.hm ]*(?:s|m|min|h))", plain):
            candidates = [now + timedelta(seconds=seconds(relative[2]) * (1 if relative[1] == "+" else -1))]
        elif re.match(r"\d\d?:\d\d", plain):
            clock = time.fromisoformat(re.sub(r"^\d:", r"0\g<0>", plain))
            candidates = [datetime.combine(now.date() + timedelta(days), clock) for days in (-1, 0, 1)]
        else:
            candidates = [datetime.fromisoformat(plain)] if ":" in plain else []
        stamps = (at.replace(tzinfo=at.tzinfo or zone, fold=fold).timestamp() for at in candidates for fold in (0, 1))
        at_ms = min((round(stamp * 1000) for stamp in stamps), key=lambda at_ms: abs(at_ms - now_ms))
    except (ValueError, OverflowError):
        raise UsageError(f"--at {text!r} is not a time", hint=_FORMAT_HINT) from None
    if not 0 < at_ms <= now_ms + MAX_AHEAD.total_seconds() * 1000:
        raise UsageError(
            f"--at {text!r} is {'more than a day ahead' if at_ms > 0 else 'before 1970'}", hint=_FORMAT_HINT
        )
    return at_ms


def zone_of(topology: Topology, show: str) -> ZoneInfo | None:
    declared = series.declared_show(topology, show)
    return next((ZoneInfo(timed.time_zone) for timed in topology.timed if timed.name == declared), None)


def is_any_on_air(topology: Topology, now: datetime) -> bool:
    coming = broadcasts(topology.timed, now, now + timedelta(days=1))
    return any(each.since <= now < each.until for each in coming)


def start_of_recent(broadcast: Broadcast | None, given_ms: int, opened_ms: int) -> int:
    """From when on a vote before an opening may have been meant for it."""
    if broadcast and broadcast.begins.timestamp() * 1000 < given_ms < broadcast.until.timestamp() * 1000:
        return round(broadcast.begins.timestamp() * 1000)
    return opened_ms - RECENT_MS


def end_of_rehearsal(broadcast: Broadcast | None, opened_ms: int) -> int:
    """When the show goes on air, or when it begins for a rehearsal in its lead time. 0 if neither is ahead."""
    ends_ms = [round(at.timestamp() * 1000) for at in (broadcast.since, broadcast.begins)] if broadcast else []
    return next((end_ms for end_ms in ends_ms if end_ms > opened_ms), 0)


def is_ahead(topology: Topology, show: str, now: datetime) -> bool:
    """Whether the calendar has a broadcast of this name that has not begun."""
    named = series.broadcast_named(topology, show)
    return named is not None and now < named.begins and _is_in_calendar(named)


def _is_in_calendar(named: Broadcast) -> bool:
    return any(each.name == named.name for each in broadcasts([named.show], named.since, named.until))


def why_not_on_air(topology: Topology, show: str, now: datetime) -> Problem | None:
    """The reason to doubt a show's name now. None if it is on air, or has no declared time."""
    named = series.broadcast_named(topology, show)
    upcoming = series.next_broadcast(topology, named.show.name if named else show, now)
    hint = "check the name"
    if upcoming and upcoming.name != show:
        hint = f"{upcoming.name} is {'on air' if upcoming.since <= now else 'the next broadcast'}"
        if not named:
            return Problem(f"this applies to votes for the name {show}, and not for {upcoming.name}", hint)
    if not named:
        return None
    if not _is_in_calendar(named):
        return Problem(f"{show} is not on air (the calendar leaves out that date)", hint)
    if named.since <= now < named.until:
        return None
    if upcoming and upcoming.name == show:
        hint = "it is the next broadcast"
    start = named.begins.astimezone(zone_of(topology, show))
    return Problem(
        f"{show} is not on air ({'it begins' if now < start else 'it began'} {start:%a %Y-%m-%d %H:%M %Z})", hint
    )


def occasion(topology: Topology, poll: Poll, *, with_round: bool = False) -> str:
    """The broadcast with its date, and the round. A show without a declared time has the date of the vote."""
    broadcast, at_ms = series.broadcast_named(topology, poll.show), poll.opened_ms or poll.closed_ms
    day = broadcast.begins if broadcast else datetime.fromtimestamp(at_ms / 1000, UTC) if at_ms else None
    date = f" of {day.astimezone(zone_of(topology, poll.show)):%a %Y-%m-%d}" if day else ""
    number = f", round {poll.round}" if with_round or poll.round > 1 else ""
    return f"{poll.show}{date}{number}{', a rehearsal' if poll.is_rehearsal else ''}"
