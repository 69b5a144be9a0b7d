"""The shows of a topology: names, or names with a start time, a duration and an expected crowd."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from datetime import date, datetime
from typing import Any
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

from primetime.core import notices
from primetime.core.errors import Problem, UsageError, prefixed
from primetime.core.event import SHOW
from primetime.core.parsing.quantities import Ambiguous, count, kind, seconds, span
from primetime.core.shows.recurrence import instants
from primetime.topology.parsing import values
from primetime.topology.parsing.values import Place, Value
from primetime.topology.parsing.yaml_source import Source
from primetime.topology.shows import time_zones
from primetime.topology.shows.capacity import LARGEST_BATCH

PEOPLE_S = 15 * 60  # time for people to react before the start if collectors are missing: the alert ShowSoon
LONGEST = 63  # maximum length of a name
LONGEST_SERIES = LONGEST - len("-20261121")
MAX_LEAD_S = 12 * 3600
REPEATS = {"daily": 1, "weekly": 7}
WEEKDAYS = ("Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday")
SHORTEST_S = 5 * 60
_ZONED = re.compile(r"\d{4}-\d\d-\d\d[ T]\d\d:\d\d.*(Z|[+-]\d\d:?\d\d)$")
_START = re.compile(r"(\d{4})[-/](\d\d)[-/](\d\d)[ T](\d\d:\d\d)(?::00)?")
_SHOW_NEEDED = ("start", "time_zone", "lasts", "updates", "within")
_SHOW_EXAMPLES = {
    "start": '"2026-11-28 20:35"',
    "time_zone": "Europe/Berlin",
    "lead": "30m",
    "lasts": "90m",
    "overrun": "30m",
    "updates": "1e6",
    "within": "5s",
    "batch": "10",
    "phones": "2e5",
    "connecting": "5s",
    "repeat": "weekly",
    "events": "5e7",
    "skip": "[2026-12-26]",
    "weekdays": "[mon-thu, sat]",
    "until": "2027-06-26",
}


@dataclass(frozen=True)
class Show:
    """A broadcast, or a series of them, at a local time in its zone. `repeat_days`: None for a single broadcast."""

    name: str
    start: datetime  # local time, without a zone
    time_zone: str
    lasts_s: float
    overrun_s: float  # longest possible overrun
    updates: int
    within_s: float
    batch: int = 1  # updates in a request
    phones: int = 0  # connected when it begins; 0: one for each request
    lead_s: float = 30 * 60  # how long before its start collectors are launched, which includes their verification
    repeat_days: int | None = None
    connecting_s: float = 0  # time in which all phones connect; 0: long before the burst
    events: int = 0  # of a whole broadcast; 0: unknown
    skip: tuple[str, ...] = ()  # local dates without a broadcast, as YYYY-MM-DD
    weekdays: tuple[int, ...] = ()  # limits a daily series; Monday is 0
    last_date: str = ""  # of a series, in the form of `skip`
    # (broadcast, its end) from `show extend`; no file has them, so they make no other show
    extended: tuple[tuple[str, datetime], ...] = field(default=(), compare=False, repr=False)

    def repeats_within(self, days: int) -> int:
        """The most broadcasts of a series that can follow one within so many days."""
        weeks, rest = divmod(days, 7)
        per_week = len(self.weekdays)
        return weeks * per_week + min(rest, per_week) if per_week else days // (self.repeat_days or 1)


def names(shows: list[Any]) -> list[str]:
    """Names of the declared shows. A series has one name."""
    return [show["name"] if isinstance(show, dict) else show for show in shows]


def timed_shows(shows: list[Any], has_tls_balancer: bool = False) -> tuple[Show, ...]:
    """Shows with a start time. If the balancer computes the handshakes, any crowd is a warm one for the collectors."""
    every = [_read(show) for show in shows if isinstance(show, dict)]
    return tuple(replace(show, connecting_s=0) if has_tls_balancer else show for show in every)


def _read(show: dict[str, Any]) -> Show:
    return Show(
        name=show["name"],
        start=_start(show["start"]),
        time_zone=time_zones.spelled(show["time_zone"]),
        lasts_s=seconds(str(show["lasts"])),
        overrun_s=seconds(str(show.get("overrun", "30m"))),
        updates=count(str(show["updates"])),
        within_s=seconds(str(show["within"])),
        batch=count(str(show.get("batch", 1))),
        phones=count(str(show["phones"])) if "phones" in show else 0,
        events=count(str(show["events"])) if "events" in show else 0,
        connecting_s=seconds(str(show["connecting"])) if "connecting" in show else 0,
        lead_s=seconds(str(show.get("lead", "30m"))),
        repeat_days=1 if "weekdays" in show else REPEATS.get(str(show.get("repeat", "")).lower()),
        skip=_dates(show.get("skip", [])),
        weekdays=_weekdays(show["weekdays"]) if "weekdays" in show else (),
        last_date=_date(show["until"]) if "until" in show else "",
    )


def _start(value: Any) -> datetime:
    """A local time, given as text or as a date that YAML has parsed. ValueError for anything else."""
    match = _START.fullmatch(str(value))
    if not match:
        raise ValueError(value)
    return datetime.fromisoformat(f"{match[1]}-{match[2]}-{match[3]}T{match[4]}")


def _dates(value: Any) -> tuple[str, ...]:
    """One date or a list of them, as YYYY-MM-DD. ValueError for anything else."""
    given = value if isinstance(value, list) else [value]
    return tuple(sorted(set(map(_date, given))))


def _date(value: Any) -> str:
    return date.fromisoformat(str(value).replace("/", "-")).isoformat()


def _weekdays(value: Any) -> tuple[int, ...]:
    """The numbers of days and ranges, such as `[mon-thu, Saturday]`. ValueError for anything else."""
    days: set[int] = set()
    for part in (",".join(map(str, value)) if isinstance(value, list) else str(value)).split(","):
        ends = [_weekday(name.strip().title()) for name in part.split("-", 1)]
        days |= {(ends[0] + offset) % 7 for offset in range((ends[-1] - ends[0]) % 7 + 1)}
    return tuple(sorted(days))


def _weekday(name: str) -> int:
    return [len(name) > 1 and day.startswith(name) for day in WEEKDAYS].index(True)


def _shows(place: Place) -> Iterator[Problem]:
    source, value = place.source, place.value
    seen: set[str] = set()
    for number, show in enumerate(value):
        named = show.get("name") if isinstance(show, dict) else show
        at = source.at("shows", number)
        if not (isinstance(named, str) and SHOW.fullmatch(named)):
            too_long = isinstance(named, str) and len(named) > LONGEST
            length = f", which has {len(str(named))} letters (at most {LONGEST})" if too_long else ""
            like = "write lower-case letters, digits and dashes, for example quiz-20261121"
            yield Problem(f"{at}: a show is {kind(named)}{length}", like)
        elif named in seen:
            yield Problem(f"{at}: show {named} is listed twice", "keep one of them")
        else:
            seen.add(named)
            if isinstance(show, dict) and show.get("repeat") and len(named) > LONGEST_SERIES:
                notices.send(  # no refusal, since the name without a date works
                    f"warning: {at}: collectors refuse the dated names of the series {named}, which are too long: "
                    f"shorten its name to at most {LONGEST_SERIES} characters"
                )
        if isinstance(show, dict):
            own = place.child(number, f"show {show.get('name', number + 1)}")
            yield from list(_TIMED.problems(own)) or _check_times(own)


def _check_times(place: Place) -> list[Problem]:
    """Problems between the valid keys of a show."""
    return [*_check_start(place), *_check_series(place)] or [*_check_skipped_dates(place)]


def _check_start(place: Place) -> Iterator[Problem]:
    """The clocks skip an hour when summer time begins."""
    show = _read({"name": "", **place.value})
    [(_, instant)] = instants(show.start, show.time_zone, None)
    shown = instant.astimezone(ZoneInfo(show.time_zone)).replace(tzinfo=None)
    if shown != show.start:
        yield place.child("start").problem(
            f"{place.label} starts at {show.start:%Y-%m-%d %H:%M}, which the clocks of {show.time_zone} skip",
            f'write start: "{shown:%Y-%m-%d %H:%M}" for the same time after the change',
        )


def _check_series(place: Place) -> Iterator[Problem]:
    show = _read({"name": "", **place.value})
    for key in (key for key in ("weekdays", "until") if key in place.value):
        at = f"{place.source.at(*place.path, key)}: {place.label}"
        if "repeat" not in place.value:
            yield Problem(f"{at} has {key}, but does not repeat", "add repeat: weekly or repeat: daily")
        elif key == "until" and not any(instants(show.start, "UTC", 1, (), show.weekdays, show.last_date)):
            yield Problem(f"{at} ends on {show.last_date}, before its first broadcast", "write a later date")
        elif key == "weekdays" and show.start.weekday() not in show.weekdays:
            first = next(instants(show.start, "UTC", 1, (), show.weekdays))[0]
            notices.send(  # no refusal, since the series works from its first weekday on
                f"warning: {at} has no broadcast on its start, {show.start:%A %Y-%m-%d}: add that day to weekdays, or "
                f"start on {first:%Y-%m-%d}"
            )


def _check_skipped_dates(place: Place) -> Iterator[Problem]:
    """A mistyped date would leave the show in the calendar."""
    show = _read({"name": "", **place.value})
    first, at = show.start.date(), place.source.at(*place.path, "skip")
    for day in show.skip:
        days = (date.fromisoformat(day) - first).days
        if days < 0 or (days % show.repeat_days if show.repeat_days else days):
            dates = {1: f"a date from {first} on", 7: f"a {first:%A} from {first} on"}.get(show.repeat_days or 0, first)
            yield Problem(f"{at}: {place.label} has no broadcast on {day} to skip", f"write {dates}, or remove it")
        elif show.weekdays and (weekday := date.fromisoformat(day).weekday()) not in show.weekdays:
            problem = f"{at}: {place.label} has no broadcast on {day} to skip, which is a {WEEKDAYS[weekday]}"
            yield Problem(problem, "write a date on one of its weekdays, or remove it")


def _check_seeded(seeded: Place) -> Iterator[Problem]:
    """Problems of the shows that `demo` seeds: they must be declared, and listed once."""
    known = declared_names(seeded.source)
    for index, show in enumerate(seeded.value):
        place = seeded.child(index, "seeded show")
        if show in seeded.value[:index]:
            yield place.problem(f"seeded show {show} is listed twice", "keep one of them")
        elif known and show == known[0]:
            yield place.problem(
                f"seeded show {show} is the first show, which is reserved for rehearsals", "write another one"
            )
        elif known and show not in known:
            others = f", or write one of {', '.join(known[1:])}" if known[1:] else ""
            yield place.wrong(f"list it under shows too{others}")


def declared_names(source: Source) -> list[str]:
    """Names of a file's shows; empty if a show has no valid name."""
    declared = source.data.get("shows")
    return names(declared) if isinstance(declared, list) and all(map(_has_name, declared)) else []


def _has_name(show: Any) -> bool:
    return isinstance(show["name"] if isinstance(show, dict) and "name" in show else show, str)


def _problem(key: str, value: Any, written: str) -> Problem | None:
    """The problem of a show's value and what to write; None if it is valid."""
    if (
        (key == "skip" or (key == "weekdays" and value))
        and isinstance(value, list)
        and not any(isinstance(day, list) for day in value)
    ):
        return next(filter(None, (_problem(key, day, written) for day in value)), None)
    instead = Problem(f" is {kind(value)}: write for example {key}", _SHOW_EXAMPLES[key])
    try:
        if key == "start":
            _start(value)
        elif key == "time_zone":
            if meant := time_zones.explain_misleading(str(value)):
                return prefixed(f" is {kind(value)}, which ", meant)
            ZoneInfo(time_zones.spelled(value) if isinstance(value, str) else value)
        elif key == "skip":
            _dates(value)
        elif key == "until":
            _date(value)
        elif key == "weekdays":
            _weekdays(value)
        elif key == "repeat":
            return None if str(value).lower() in REPEATS else instead
        elif key in ("updates", "batch", "phones", "events"):
            number = count(written if isinstance(value, float) else str(value))
            if key == "batch" and number > LARGEST_BATCH:
                return Problem(f" is {number:,}, but a request has at most {LARGEST_BATCH} updates", "write fewer")
        else:
            return _length_problem(key, value, seconds(str(value)))
    except Ambiguous as error:
        return prefixed(": ", error)
    except (ValueError, TypeError, UsageError, ZoneInfoNotFoundError, OSError):
        if key == "start" and _ZONED.match(str(value)):
            hint = "write the local time without a zone"
            return Problem(f" is {kind(value)}: the zone belongs in time_zone: {hint}: {key}", _SHOW_EXAMPLES[key])
        if key == "time_zone" and (guess := time_zones.suggest(str(value))):
            return Problem(f" is {kind(value)}, which is unknown", guess)
        return instead
    return None


def _length_problem(key: str, value: Any, length_s: float) -> Problem | None:
    """Problems of a duration. A number without a unit means seconds, which is rarely intended for a whole show."""
    if key == "lasts" and length_s < SHORTEST_S:
        may_mean_minutes = str(value).isdigit() and length_s * 60 >= SHORTEST_S
        return Problem(
            f" is {kind(value)}, which is {length_s:g} seconds, but a show lasts at least five minutes",
            f"write {value}m for {value} minutes" if may_mean_minutes else "write at least 5m",
        )
    if key == "lead" and not PEOPLE_S < length_s <= MAX_LEAD_S:
        return Problem(f" is {kind(value)}: the last 15 minutes are reserved for repairs", "write 20m to 12h")
    if key == "overrun":
        span(str(value))
    return None


def _check_key(place: Place) -> Iterator[Problem]:
    if problem := _problem(str(place.path[-1]), place.value, place.source.text_at(*place.path)):
        yield prefixed(f"{place.source.at(*place.path)}: {place.label}", problem)


_NAME = Value("write the show's name", values.text("", SHOW).schema)
KEYS = {"name": _NAME} | {
    key: Value(f"write for example {key}: {example}", {}, is_required=key in _SHOW_NEEDED).then(_check_key)
    for key, example in _SHOW_EXAMPLES.items()
}
_TIMED = values.record(KEYS, "")
VALUE = (
    values.list_of(values.either(_NAME, _TIMED), "list at least one, for example [quiz-20261121]")
    .where(bool)
    .then(_shows)
)
SEEDED = values.list_of(_NAME, "list some of shows, for example [quiz-20261114]").then(_check_seeded)
