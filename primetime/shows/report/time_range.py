"""Determines the period of a show's report."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta

from primetime.core.errors import UsageError
from primetime.core.texts import ENGLISH, Texts
from primetime.shows.rehearsal.rehearsal_report import RehearsalReport
from primetime.topology.shows.schedule import Broadcast

# around rehearsals: for the arrival of events, and for their processing
BEFORE, AFTER = timedelta(seconds=30), timedelta(minutes=2)
LONGEST = timedelta(days=2)
LONGEST_PAUSE = timedelta(hours=1)  # between the events of a show that has run over
ADD_PERIOD = "add --from (and --until), for example --from 2026-11-28T19:30"


class UnknownPeriod(UsageError):
    """A show has no broadcast, rehearsal or event."""


@dataclass(frozen=True)
class Window:
    """A period in UTC, and why it was chosen."""

    since: datetime
    until: datetime
    why: str

    @property
    def seconds(self) -> float:
        return (self.until - self.since).total_seconds()

    def has(self, moment: datetime) -> bool:
        return self.since <= moment <= self.until


def report_window(
    show: str,
    asked: tuple[datetime | None, datetime | None],
    broadcasts: Sequence[Broadcast],
    certificates: Sequence[RehearsalReport],
    now: datetime,
    arrivals: Callable[[], Sequence[datetime]] = tuple,
    texts: Texts = ENGLISH,
) -> Window:
    """The requested period, or else the show's latest broadcast, or else the last day with rehearsals or `arrivals`.

    Raises UsageError if the period cannot be determined, or if it ends before it begins.
    """
    since, until = asked
    if since is not None or until is not None:
        until = until or now
        since = since or until - timedelta(hours=1)
        return _checked(Window(since, until, texts("report.period_requested")), now)
    begun = [
        broadcast
        for broadcast in broadcasts
        if show in (broadcast.name, broadcast.show.name) and broadcast.begins <= now
    ]
    if begun:
        last = max(begun, key=lambda broadcast: broadcast.begins)
        ends = min(_extend(last.until, arrivals()), last.begins + LONGEST) if last.until < now else now
        return Window(last.begins - BEFORE, min(ends, now), texts("report.period_broadcast", name=last.name))
    rehearsed = [start_of(certificate) for certificate in certificates]
    arrived = arrivals()
    if not rehearsed and not arrived:
        raise UnknownPeriod(
            f"cannot determine when {show} took place: no broadcast, rehearsal or event of this name was found",
            hint=ADD_PERIOD,
        )
    day_before = max([*rehearsed, *arrived]) - timedelta(days=1)
    rehearsed = [moment for moment in rehearsed if moment > day_before]
    arrived = [moment for moment in arrived if moment > day_before]
    if rehearsed:
        longest = max(timedelta(seconds=certificate.stored_seconds or 0) for certificate in certificates)
        ends = max(rehearsed) + longest + AFTER
        if all(min(rehearsed) - BEFORE <= moment <= ends for moment in arrived):
            why = texts("report.period_rehearsals", count=len(rehearsed))
            return Window(min(rehearsed) - BEFORE, min(ends, now), why)
    active = [*rehearsed, *arrived]
    return Window(min(active) - BEFORE, min(max(active) + AFTER, now), texts("report.period_arrivals"))


def _extend(until: datetime, arrivals: Sequence[datetime]) -> datetime:
    """A show may run beyond its declared overrun. It has ended when no event has arrived for a while."""
    for moment in sorted(arrivals):
        if until - AFTER < moment <= until + LONGEST_PAUSE:
            until = moment + AFTER
    return until


def start_of(certificate: RehearsalReport) -> datetime:
    """When a run sent its first byte."""
    return datetime.fromisoformat(certificate.started)


def instant(text: str) -> datetime:
    """A time such as `2026-11-28T19:30`, with or without an offset; UTC by default."""
    try:
        moment = datetime.fromisoformat(text)
    except ValueError as error:
        raise UsageError(
            f"{text!r} is not a valid time",
            hint="use 2026-11-28T19:30 (UTC), or an offset as in 2026-11-28T20:30+01:00",
        ) from error
    return moment.replace(tzinfo=UTC) if moment.tzinfo is None else moment.astimezone(UTC)


def _checked(window: Window, now: datetime) -> Window:
    if window.since >= window.until:
        raise UsageError(
            f"a report from {window.since:%Y-%m-%dT%H:%M} to {window.until:%Y-%m-%dT%H:%M} UTC is empty: "
            "--from must be before --until, and both before now"
        )
    if window.until - window.since > LONGEST:
        raise UsageError(
            f"a report of more than {LONGEST.days} days cannot show a burst",
            hint="choose a shorter period with --from and --until",
        )
    return Window(window.since, min(window.until, now), window.why)
