"""Parses and formats numbers and times, like `1e6`, `5s`, `3m` and `1h30m`."""

from __future__ import annotations

import datetime
import re
import reprlib
from decimal import Decimal, InvalidOperation
from typing import Any

from primetime.core.errors import UsageError
from primetime.core.event import MAX_POS_MS

SHORTEST_BARE_S = 300  # shortest time without a unit, where minutes or hours are usual
SHELL_VARIABLE = re.compile(r"(?:\$\{|^\$)([A-Z_][A-Z0-9_]*)(?:(?::?-[^}]*)?\}|$)")
_UNIT_S = {
    **dict.fromkeys(("ms", "millisecond", "milliseconds"), 0.001),
    **dict.fromkeys(("s", "sec", "second", "seconds"), 1),
    **dict.fromkeys(("m", "min", "minute", "minutes"), 60),
    **dict.fromkeys(("h", "hour", "hours"), 3600),
    "d": 86400,
}
_TIME = re.compile(r"(\d+(?:\.\d+)?[smhd]?)|(\d+h)(\d+m)")
_CLOCK = re.compile(r"(?:(\d+):(?=\d\d:))?(\d+):([0-5]\d)")
_GROUPED = re.compile(r"\d{1,3}(?:[.,' \u00a0\u202f]\d{3})+")


class Ambiguous(UsageError):
    """A number with two possible meanings."""


def count(text: str) -> int:
    """Parse a positive integer: `20000`, `1e6`, `1.5e6`. Raises UsageError for anything else.

    `500.000` is refused, since it means 500 in some countries and half a million in others.
    """
    if _GROUPED.fullmatch(text):
        first, *others = re.split(r"\D", text)
        digits = "".join((first, *others)).lstrip("0")
        if len(others) == 1 and text[len(first)] in ".,":
            raise Ambiguous(f"{text} may mean {first} or {digits}", hint=f"write {first} or {digits}")
        raise Ambiguous(f"{text} has separators", hint=f"write {digits}")
    try:
        number = Decimal(text)
    except InvalidOperation:
        number = Decimal("NaN")
    if not number.is_finite() or number < 1 or number.adjusted() > 18 or number != number.to_integral_value():
        raise UsageError(f"{text!r} is not a whole number from 1 on", hint="write it like 20000 or 1e6")
    return int(number)


def split_duration(text: str) -> tuple[str, float]:
    """The number of a duration as written, and the seconds of its unit: 0 if that is missing or unknown."""
    match = re.fullmatch(r"([\d.,]+) ?([a-z]*)", text)
    return (match[1], _UNIT_S.get(match[2], 0)) if match else ("", 0)


def _total_s(*parts: str | None) -> float:
    return sum(float(number) * (unit_s or 1) for number, unit_s in map(split_duration, filter(None, parts)))


def seconds(text: str) -> float:
    """Parse a duration above 0 to seconds: `5`, `5s`, `0.5s`, `3m`, `2h`, `1h30m`, `1d`. Raises UsageError."""
    match = _TIME.fullmatch(text)
    if not (length_s := _total_s(*match.groups()) if match else 0):
        raise UsageError(f"{text!r} is not a time above 0", hint="write it like 5s, 3m or 2h")
    return length_s


def span(text: str) -> float:
    """Parse a duration that is usually minutes or hours. A small number without a unit is refused."""
    length_s = seconds(text)
    if length_s < SHORTEST_BARE_S and not text[-1].isalpha():
        raise Ambiguous(f"{text} has no unit", hint=f"write {text}m or {text}h, or {text}s for seconds")
    return length_s


def position(text: str) -> int:
    """Parse a position into ms: `0:10` or `75:00` (m:ss), `1:02:03` (h:mm:ss), `10s`, `3m`, `2h`.

    Raises UsageError for other text, and for positions beyond 24 hours.
    """
    if match := _CLOCK.fullmatch(text):
        hours, minutes, seconds = (int(part or 0) for part in match.groups())
        pos_ms = (hours * 3600 + minutes * 60 + seconds) * 1000
    elif re.fullmatch(r"\d+[smh]", text):
        pos_ms = int(min(_total_s(text) * 1000, MAX_POS_MS + 1))
    else:
        raise UsageError(f"{text!r} is not a position in a show", hint="write it as m:ss, for example 0:10")
    if pos_ms > MAX_POS_MS:
        raise UsageError(f"{text!r} is beyond the 24 h of a show: positions end at 24:00:00")
    return pos_ms


def age(time: datetime.timedelta) -> str:
    """Format an age in its largest unit: `40 s`, `3 m`, `5 h`, `12 d`."""
    for unit, length in (("d", 86400), ("h", 3600), ("m", 60)):
        if time.total_seconds() >= length:
            return f"{time.total_seconds() // length:.0f} {unit}"
    return f"{max(0.0, time.total_seconds()):.0f} s"


def kind(value: Any) -> str:
    """Describe a YAML value as it was written in the file."""
    if value is None:
        return "nothing"
    if isinstance(value, bool):
        return f"{str(value).lower()} (YAML reads yes, no, on and off as true or false)"
    if isinstance(value, (int, float)):
        return f"the number {value}"
    if isinstance(value, datetime.date):
        return f"the date {value}"
    if isinstance(value, (list, dict)):
        return f"{'a list' if isinstance(value, list) else 'a mapping'}{'' if value else ' without entries'}"
    if isinstance(value, str) and re.fullmatch(r"-?(0|[1-9]\d*)(\.\d+)?", value):
        return f"{value!r}, which is text because of its quotes"
    if isinstance(value, str) and SHELL_VARIABLE.search(value):
        return f"{reprlib.repr(value)}, in which no variable is replaced"
    return reprlib.repr(value)
