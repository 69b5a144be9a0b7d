"""Audiences and suggestions of a topology (docs/data/audiences.md):

audiences:
  loyal-but-away: {did: vote, in: 3 of the last 5 shows, not_in: this one}
  big-givers: big-givers.sql
suggestions: {type: open, item: data.item, from: [similar, friends], keep: 5}
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from primetime.core.errors import Problem, UsageError, prefixed
from primetime.core.event import SHOW
from primetime.core.parsing.quantities import kind
from primetime.core.parsing.text_files import read_text
from primetime.core.paths import search_path
from primetime.data.storage.warehouse.audiences import FRIENDS, SIMILAR, Audience, Shows, Suggestions
from primetime.topology.parsing import values
from primetime.topology.parsing.values import Place, Value
from primetime.topology.parsing.yaml_source import Source
from primetime.topology.shows import declared_shows

FOLDER = "audiences"  # for queries, in the project folder
SOURCES = (SIMILAR, FRIENDS)
MAX_KEPT, MAX_BYTES = 50, 100_000
_EXAMPLE = "{did: vote, in: 3 of the last 5 shows, not_in: this one}"
_LAST = re.compile(r"(?:(\d+) of )?the last (?:(\d+)(?: shows?)?|show)", re.IGNORECASE)
_THIS = re.compile(r"this (one|show)", re.IGNORECASE)
_DATE = re.compile(r"-\d{8}")  # after the name of a series


def _check_query(place: Place) -> Iterator[Problem]:
    try:
        _query(place.value)
    except UsageError as error:
        yield prefixed(f"{place.wrong('')}: ", error)


def _check_shows(place: Place) -> Iterator[Problem]:
    try:
        _shows(place.source, place.value)
    except UsageError as error:
        yield prefixed(f"{place.source.at(*place.path)}: {place.label} is {_as_text(place.value)}: ", error)


def _check_exclusion(place: Place) -> Iterator[Problem]:
    if isinstance(place.value, str) and (match := _LAST.fullmatch(_plain(place.value))) and match[1]:
        yield Problem(str(place.wrong("it always excludes viewers of all these shows")), f"remove '{match[1]} of'")


def read(source: Source) -> Mapping[str, Audience]:
    """The audiences in a validated file."""
    return {name: _read(source, audience) for name, audience in (source.data.get("audiences") or {}).items()}


def _read(source: Source, audience: Any) -> Audience:
    if isinstance(audience, str):
        return Audience(sql=_query(audience))
    at_least, within = _shows(source, audience["in"]) if "in" in audience else (1, None)
    without = _shows(source, audience["not_in"])[1] if "not_in" in audience else None
    return Audience(_types(audience.get("did", [])), at_least, within, without)


def read_suggestions(source: Source) -> Suggestions | None:
    """The suggestions in a validated file."""
    if not (value := source.data.get("suggestions")):
        return None
    sources = tuple(dict.fromkeys(value.get("from", SOURCES)))
    return Suggestions(value["type"], _item(value["item"]), sources, value.get("keep", Suggestions.keep))


def _types(value: Any) -> tuple[str, ...]:
    """Types of events; empty if one of them is invalid."""
    given = value if isinstance(value, list) else [value]
    return tuple(given) if all(isinstance(each, str) and each and "\0" not in each for each in given) else ()


def _item(value: Any) -> tuple[str, ...]:
    """The path to an item's name in an event's data; empty if invalid."""
    first, *way = value.split(".") if isinstance(value, str) else [""]
    return tuple(way) if first == "data" and way and all(way) else ()


def _shows(source: Source, value: Any) -> tuple[int, Shows]:
    """(the minimum number of shows, the shows) for a value. UsageError with a hint."""
    text = _plain(value) if isinstance(value, str) else ""
    if _THIS.fullmatch(text):
        return 1, Shows(this=True)
    if match := _LAST.fullmatch(text):
        at_least, last = int(match[1] or 1), int(match[2] or 1)
        if not 1 <= at_least <= last:
            raise UsageError(
                "the number is out of range", hint=f"write 1 to {max(last, 1)} of the last {max(last, 1)} shows"
            )
        return at_least, Shows(last=last)
    named = value if isinstance(value, list) else [value]
    if not named or not all(isinstance(show, str) and SHOW.fullmatch(show) for show in named):
        raise UsageError("write 3 of the last 5 shows, this one, or a show's name")
    known = declared_shows.declared_names(source)
    for show in named:
        if known and show not in known and _DATE.sub("", show) not in known:
            raise UsageError(f"{show} is not among the shows", hint=values.choose(show, known))
    return 1, Shows(named=tuple(named))


def _plain(text: str) -> str:
    return " ".join(text.split())


def _as_text(value: Any) -> str:
    return f"[{', '.join(map(str, value))}]" if isinstance(value, list) else kind(value)


def _query(name: str) -> str:
    """The text of a query file. UsageError with a hint if there is none."""
    inside = name.removeprefix(f"{FOLDER}/")
    if not inside.endswith(".sql") or "/" in inside or "\\" in inside:
        raise UsageError(f"write {_EXAMPLE}, or the name of an .sql file in the folder {FOLDER}")
    files = [place / FOLDER / inside for place in reversed(search_path())]
    file = next((each for each in files if each.is_file()), None)
    if file is None:
        raise UsageError(f"{files[0]} does not exist", hint="create it with a query, SELECT viewer FROM ...")
    return _text(file)


def _text(file: Path) -> str:
    text = read_text(file, "a query", MAX_BYTES)
    if "\0" in text or not re.search(r"\bselect\b|\bfrom\b", text, re.IGNORECASE):
        raise UsageError(f"{file} contains no query", hint="write SELECT viewer FROM ...")
    return text


_ONE_OR_MORE = {"type": ["string", "array"]}
_SHOWS = Value("write 3 of the last 5 shows, this one, or a show's name", _ONE_OR_MORE).then(_check_shows)
KEYS = {
    "did": Value("write a type of events, or several, as in [vote, answer]", _ONE_OR_MORE, _types),
    "in": _SHOWS,
    "not_in": _SHOWS.then(_check_exclusion),
}
_RULE = values.record(KEYS, f"write {_EXAMPLE}, or the name of a query's file").where(bool)
VALUE = values.by_name(
    "audience",
    values.text("write small letters, digits and dashes, for example loyal-but-away", SHOW),
    values.either(_RULE, values.text("").then(_check_query)),
    f"name each audience and its rule, as in {{loyal: {_EXAMPLE}}}",
).where(bool)
SUGGESTION_KEYS = {
    "type": values.text("write the type of events that name an item, for example open", r"[^\x00]+").required(),
    "item": Value("write where, as in data.item", {"type": "string"}, _item).required(),
    "from": values.list_of(values.one_of(SOURCES), f"list one or both of {', '.join(SOURCES)}", "a source").where(bool),
    "keep": values.whole(1, MAX_KEPT, f"write how many a viewer gets, from 1 to {MAX_KEPT}"),
}
SUGGESTIONS = values.record(SUGGESTION_KEYS, "write what to suggest, as in {type: open, item: data.item}").where(bool)
