"""The rule for which stored shows are the latest broadcasts. Retention, audiences and the warehouse all use it."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from datetime import date, datetime

from primetime.core.event import DRILL_SHOW
from primetime.core.shows.recurrence import instants

SMALL = 1000  # a show with less than this part of the largest one's events is a test or a typing mistake
DATED = re.compile(r"(.+)-([12][0-9]{7})")


@dataclass(frozen=True)
class Past:
    """A show with stored events. `last_ms`: the time of its events, which counts if no calendar has the show."""

    show: str
    events: int
    last_ms: int


@dataclass(frozen=True)
class CalendarEntry:
    """A broadcast, or a series of them, at a local time in its zone."""

    name: str
    start: datetime
    time_zone: str
    repeat_days: int | None = None

    def day_of(self, show: str) -> date | None:
        """The local date of this entry's broadcast with that name. None if it has no such broadcast."""
        if not self.repeat_days:
            return self.start.date() if show == self.name else None
        match = DATED.fullmatch(show)
        if not match or match[1] != self.name:
            return None
        try:
            day = date.fromisoformat(match[2])
        except ValueError:
            return None
        days = (day - self.start.date()).days
        return day if days >= 0 and days % self.repeat_days == 0 else None


def bare_names(calendar: Iterable[CalendarEntry]) -> set[str]:
    """The names of series without a date."""
    return {entry.name for entry in calendar if entry.repeat_days}


def rank(shows: Iterable[Past], calendar: Sequence[CalendarEntry], now: datetime) -> dict[Past, bool]:
    """Return the shows, latest first, each with whether it takes a place among the latest broadcasts.

    A phone may send its events weeks later, so the calendar decides the order where it can. Tests and mistakes must not
    displace a real show. So these take no place: small shows, drills, broadcasts that have not begun, and the bare name
    of a series.
    """
    starts = {past: start_of(past.show, calendar) for past in shows}
    bare = bare_names(calendar)
    largest = max((past.events for past in starts if past.show not in bare), default=0)

    def takes_place(past: Past) -> bool:
        return past.show not in (DRILL_SHOW, *bare) and past.events * SMALL >= largest and (starts[past] or now) <= now

    def time_ms(past: Past) -> float:
        start = starts[past]
        return start.timestamp() * 1000 if start else past.last_ms

    return {past: takes_place(past) for past in sorted(starts, key=time_ms, reverse=True)}


def start_of(show: str, calendar: Sequence[CalendarEntry]) -> datetime | None:
    """The start of the broadcast with this name. None if the calendar has none."""
    for entry in sorted(calendar, key=lambda entry: bool(entry.repeat_days)):  # a single broadcast overrides its series
        if day := entry.day_of(show):
            return next(instants(datetime.combine(day, entry.start.time()), entry.time_zone, None))[1]
    return None
