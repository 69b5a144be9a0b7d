"""The key `brand`: `{title: The Big Quiz, logo: logo.svg, colours: {accent: "#a4123f"}, language: nl}`.

The logo's file is only read for a page, because hosts on EC2 load the topology without it.
"""

from __future__ import annotations

import math
from collections.abc import Iterator
from pathlib import Path

from primetime.core.errors import Problem
from primetime.core.shows.brand import LOGO_TYPES, MIN_CONTRAST, Brand, Colours, contrast, readable_shade
from primetime.core.texts import languages
from primetime.topology.parsing import values
from primetime.topology.parsing.values import Place, Value
from primetime.topology.parsing.yaml_source import Source
from primetime.topology.shows.polls import is_line

MAX_LETTERS = 40  # limited by the live page's header
_COLOURS = dict.fromkeys(("background", "text", "accent"), values.text('write "#rrggbb", in quotes', "#[0-9a-fA-F]{6}"))


def _title(place: Place) -> Iterator[Problem]:
    title = place.source.text_at(*place.path)
    if not is_line(title, MAX_LETTERS):
        yield place.wrong(KEYS["title"].hint)


def _contrast(place: Place) -> Iterator[Problem]:
    given = values.read(_COLOURS, place.value)
    if not given or given != place.value:
        return
    background = Colours.of(**given).background
    for key in ("text", "accent"):
        if key in given and (ratio := contrast(given[key], background)) < MIN_CONTRAST:
            yield place.child(key).problem(
                f"{given[key]} is hard to read on {background}, with a contrast of {math.floor(ratio * 10) / 10} to 1",
                f"choose colours with at least {MIN_CONTRAST} to 1, such as {readable_shade(given[key], background)}",
            )


_LOGO = values.text(f"write the path of a file that ends in {', '.join(LOGO_TYPES)}")
KEYS: dict[str, Value] = {
    "title": Value(f"write 1 to {MAX_LETTERS} characters", {}).then(_title),
    "logo": _LOGO.where(lambda logo: Path(logo).suffix.lower() in LOGO_TYPES),
    "colours": values.record(_COLOURS, 'write for example {accent: "#a4123f"}').then(_contrast),
    "language": values.one_of(languages()),
}
VALUE = values.record(KEYS, "write for example {title: The Big Quiz}")


def read(source: Source) -> Brand:
    """The brand of a valid topology."""
    given = source.data.get("brand", {})
    return Brand(
        title=source.text_at("brand", "title") if "title" in given else "",
        logo=str(Path(source.where).absolute().parent / given["logo"]) if "logo" in given else "",
        colours=Colours.of(**given["colours"]) if given.get("colours") else None,
        language=given.get("language", "en"),
    )
