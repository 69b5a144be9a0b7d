"""Recognises events that were meant as votes, however their type is spelt and wherever their fields are."""

from __future__ import annotations

import re
from collections import deque
from collections.abc import Iterable
from contextlib import suppress
from typing import Any, NamedTuple

import orjson

from primetime.data.storage.classify import Rejected, select

PATTERN = r"(?i)vot|poll|\\"  # matches every vote, and every event that `read_intent` may take for one
_VOTE_TYPE = re.compile(r"\W*vot(?:e[sd]?|ing)\W*")
_KEY = re.compile(r"(type|poll|choice|place)(?:s|[_-]?(?:id|name))?")
_POLL_KEY = re.compile(rb'poll(?:s|[_-]?(?:id|name))?\\*"')


class Intent(NamedTuple):
    """The fields of a vote as its sender seems to have meant them. None: there is no such field."""

    poll: str | None
    choice: str | None
    place: object


def may_have_any(lines: bytes, types: Iterable[str | None]) -> bool:
    """Whether some events are worth `read_intent`, which is far slower."""
    if any("vot" in (name or "").lower() for name in types):
        return True
    return b"poll" in (lowered := lines.lower()) and _POLL_KEY.search(lowered) is not None


def read_intent(line: bytes) -> Intent | None:
    """None unless the event has a vote's type, or a choice together with a poll or with a type like `cast_vote`."""
    event = select(line)
    fields = {} if isinstance(event, Rejected) else _find_fields(event)
    type_ = str(fields.get("type")).lower()
    if not (_VOTE_TYPE.fullmatch(type_) or ("choice" in fields and ("poll" in fields or "vot" in type_))):
        return None
    poll, choice = (str(fields[key]) if key in fields else None for key in ("poll", "choice"))
    return Intent(poll, choice, fields.get("place"))


def _find_fields(event: dict[str, Any]) -> dict[str, Any]:
    """The outermost plain value of each of a vote's keys, also in lists and in JSON that was sent as a string."""
    fields: dict[str, Any] = {}
    queue = deque(event.items())
    while queue:
        key, value = queue.popleft()
        if type(value) is str and value.lstrip().startswith(("{", "[")):
            with suppress(orjson.JSONDecodeError):
                value = orjson.loads(value)
        if type(value) is dict:
            queue += value.items()
        elif type(value) is list:
            queue += ((key, item) for item in value)
        elif value is not None and (match := _KEY.fullmatch(key.lower())):
            fields.setdefault(match[1], value)
    return fields
