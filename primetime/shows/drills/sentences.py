"""Matches the text of a step with a template, and parses its values.

In a template, `{name}` stands for a value of `VALUES`, and `[...]` may be left out.
"""

import re
from collections.abc import Callable
from functools import cache
from typing import Any

from primetime.core.errors import UsageError
from primetime.core.parsing import quantities
from primetime.core.parsing.quantities import position
from primetime.shows.rehearsal.plan import POLL

_NUMBERS = ("two", "three", "four", "five", "six", "seven", "eight", "nine", "ten")
_FACTORS = {"half": 0.5, "twice": 2, **{f"{word} times": number for number, word in enumerate(_NUMBERS, 2)}}
_DECIMAL = r"\d{1,9}(?:\.(?!\d{3}$)\d+)?"  # 1.500 is 1500 in some countries


def _decimal(text: str, most: float) -> float:
    if not re.fullmatch(_DECIMAL, text):
        raise UsageError(f"{text} is not a plain number", hint="write it like 1500 or 1.5")
    if not 0 < float(text) <= most:
        raise UsageError(f"{text} is out of range", hint=f"choose more than 0 and at most {most:g}")
    return float(text)


def _count(text: str) -> int:
    """The sentences are English, so commas separate thousands."""
    return quantities.count(text.replace(",", "") if re.fullmatch(r"[1-9]\d{0,2}(,\d{3})+", text) else text)


def _duration_s(text: str) -> float:
    number, unit_s = quantities.split_duration(text)
    if not unit_s:
        raise UsageError(f"{text!r} is not a duration", hint="write it like 200 ms, 60 s or 2 min")
    return _decimal(number, 86_400 / unit_s) * unit_s


def _factor(text: str) -> float:
    return _FACTORS.get(text) or _decimal(text.removesuffix(" times"), 1000)


def _poll(text: str) -> str:
    if not POLL.fullmatch(text):
        raise UsageError(f"{text!r} is not a valid name of a poll", hint="write one like q2")
    return text


def _position_s(text: str) -> int:
    return position(text) // 1000


_NAME = r"[a-z0-9][a-z0-9_.@-]*"
_POSITION = r"\d[\d:.]*", _position_s
# name → (pattern, parser of the text in lower case)
VALUES: dict[str, tuple[str, Callable[[str], Any]]] = {
    **dict.fromkeys(("host", "group", "service", "show", "alert"), (_NAME, str)),
    **dict.fromkeys(("time", "start", "end"), _POSITION),
    "poll": (_NAME, _poll),
    "number": (r"\d[\d,.e' ]*?", _count),
    "duration": (r"\d[\d.,]*(?: ?[a-z]+)?", _duration_s),
    "factor": (r"half|twice|\S+ times", _factor),
    "percent": (r"\d[\d.,]* ?%", lambda text: _decimal(text.rstrip(" %"), 100)),
}


def match(template: str, text: str) -> dict[str, Any] | None:
    """The values of a text, or None if it does not fit the template. UsageError for an invalid value."""
    match = _pattern(template).fullmatch(normalised(text))
    if not match:
        return None
    return {name: VALUES[name][1](value) for name, value in match.groupdict().items() if value is not None}


def normalised(text: str) -> str:
    """Lower case, with single spaces and without double quotes or a full stop."""
    return " ".join(re.sub('["“”]', "", text).lower().split()).removesuffix(".")


def shown(template: str) -> str:
    """A template as the manual writes it: `HOST dies`."""
    return re.sub(r"\{(\w+)\}", lambda match: match[1].upper(), template)


def clock(seconds: float) -> str:
    """A time as m:ss."""
    return f"{int(seconds) // 60}:{int(seconds) % 60:02}"


@cache
def _pattern(template: str) -> re.Pattern[str]:
    text = template.replace("[", "(?:").replace("]", ")?").replace(",", ",?")
    text = text.replace("poll {", "(?:the )?poll {")
    text = re.sub(r"\b(host|event)s\b(?!\})", r"\1s?", text)
    return re.compile(re.sub(r"\{(\w+)\}", lambda match: f"(?P<{match[1]}>{VALUES[match[1]][0]})", text))
