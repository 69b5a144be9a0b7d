"""Computes when shows take place, and how many collectors are needed at each time. Pure functions.

Scaling on demand would be too slow for a burst of five seconds: collectors start before a show and stay until its
longest possible overrun has ended.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta

from primetime.core.shows.recurrence import broadcast_name, instants
from primetime.topology.shows.declared_shows import Show

YEAR = timedelta(days=366)  # a series may skip dates, but not for longer
LONGEST_EXTENSION = timedelta(hours=12)  # of a broadcast by `show extend`
WAKE_BEFORE = timedelta(hours=48)  # the lead of a show, so that a nightly check of a parked cluster has two chances


@dataclass(frozen=True)
class Broadcast:
    """One broadcast of a show, in UTC. `since`: collectors start; `until`: end of the longest overrun."""

    name: str
    since: datetime
    begins: datetime
    ends: datetime
    until: datetime
    show: Show


@dataclass(frozen=True)
class Change:
    """The number of collectors from `at` (UTC) on, for these broadcasts. Without broadcasts, it is the minimum."""

    at: datetime
    collectors: int
    needed: int  # the required number, which may exceed the group's maximum
    broadcasts: tuple[str, ...]
    kept: int = 0  # those of `collectors` that stay from an earlier show, because another one is on air


def broadcasts(shows: Iterable[Show], since: datetime, until: datetime) -> list[Broadcast]:
    """Broadcasts that overlap with the given period, including their overrun, in order."""
    overlapping = []
    for show in shows:
        overlapping += [broadcast for broadcast in _series(show, until) if broadcast.until > since]
    return sorted(overlapping, key=lambda broadcast: (broadcast.begins, broadcast.name))


def _series(show: Show, until: datetime) -> Iterator[Broadcast]:
    for clock, begins in instants(
        show.start, show.time_zone, show.repeat_days, show.skip, show.weekdays, show.last_date
    ):
        if begins >= until:
            return
        ends = begins + timedelta(seconds=show.lasts_s)
        name = broadcast_name(show.name, clock, show.repeat_days)
        since = begins - timedelta(seconds=show.lead_s)
        declared_end = ends + timedelta(seconds=show.overrun_s)
        yield Broadcast(name, since, begins, ends, extended_end(show, name, declared_end), show)


def extended_end(show: Show, broadcast: str, declared: datetime) -> datetime:
    """The later one of both ends, so that a show that is then made longer in its file is not extended on top."""
    return max(declared, dict(show.extended).get(broadcast, declared))


def extend(shows: Iterable[Show], ends: Mapping[str, datetime]) -> tuple[Show, ...]:
    """The shows with the `ends` of single broadcasts, which are given by their names."""
    return tuple(replace(show, extended=tuple(ends.items())) for show in shows)


def next_broadcasts(shows: Iterable[Show], now: datetime) -> list[Broadcast]:
    """The next broadcast of each show, however far ahead, in the order of their leads."""
    upcoming = []
    for show in shows:
        upcoming += broadcasts([show], now, max(now, show.start.replace(tzinfo=now.tzinfo)) + YEAR)[:1]
    return sorted(upcoming, key=lambda broadcast: broadcast.since)


def changes(every: Sequence[Broadcast], needs: Mapping[str, int], least: int, most: int) -> list[Change]:
    """The number of collectors from each start of a lead and each end of an overrun. `needs`: show → collectors.

    Overlapping broadcasts, including lead time and overrun, need the sum. The group's limits apply. The balancer
    spreads each show's phones over all collectors, so their number falls only when no show is on air.
    """
    steps: list[Change] = []
    begin = sorted(every, key=lambda each: each.since)
    on_air: list[Broadcast] = []
    place = {id(each): number for number, each in enumerate(every)}
    next_one = 0
    for at in sorted({each.since for each in every} | {each.until for each in every}):
        on_air = [each for each in on_air if at < each.until]
        while next_one < len(begin) and begin[next_one].since <= at:
            on_air.append(begin[next_one])
            next_one += 1
        needed = sum(needs[each.show.name] for each in on_air)
        names = tuple(each.name for each in sorted(on_air, key=lambda each: place[id(each)]))
        size = max(least, min(most, needed))
        kept = max(0, steps[-1].collectors - size) if on_air and steps else 0
        steps.append(Change(at, size + kept, needed, names, kept))
    return steps


def on_air(every: Iterable[Broadcast], now: datetime) -> list[Broadcast]:
    """Broadcasts during which machines must not be changed: from their lead time to the end of their overrun."""
    return [each for each in every if each.since <= now < each.until]
