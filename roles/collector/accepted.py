"""Compares the shows and origins that a collector accepts with those of the topology, for the guard."""

import json
import re
from collections.abc import Collection, Iterator, Mapping

from primetime.core.event import DRILL_SHOW

_SERIES = re.compile(r'\["([^"]+)"\] = \{ first_day = (-?\d+), repeat_days = (\d+) \}')


def list_lost(
    shows_lua: str, shows: Collection[str], series: Mapping[str, Mapping[str, int]], origins: Collection[str]
) -> Iterator[str]:
    """The things that the text of a collector's shows.lua accepts, and one with these values refuses."""
    for show in _read_list(shows_lua, "names"):
        if show not in shows and show != DRILL_SHOW:
            yield f"the show {show}"
    for show, first_day, repeat_days in _SERIES.findall(shows_lua):
        if show in shows and not _has_all_dates(series.get(show), int(first_day), int(repeat_days)):
            yield f"dates of the show {show}"
    declared = set(map(_as_sent, origins))
    for origin in _read_list(shows_lua, "origins"):
        if declared.isdisjoint((_as_sent(origin), "*")):
            yield f"the origin {origin}"


def _read_list(shows_lua: str, key: str) -> list[str]:
    found = re.search(rf"^ *{key} = \{{(.*)\}},$", shows_lua, re.MULTILINE)
    return list(map(json.loads, re.findall(r'"[^"]*"', found[1]))) if found else []


def _has_all_dates(calendar: Mapping[str, int] | None, first_day: int, repeat_days: int) -> bool:
    if not calendar or first_day < calendar["first_day"]:
        return False
    step = calendar["repeat_days"]
    return (first_day - calendar["first_day"]) % step == 0 and repeat_days % step == 0


def _as_sent(origin: str) -> str:
    """Browsers leave out the usual port."""
    return origin.removesuffix(":443" if origin.startswith("https:") else ":80")
