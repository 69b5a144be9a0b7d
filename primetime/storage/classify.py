"""Decides for one event between a place in the stores and a dead letter.

Both sinks ask here, so that Redis counts exactly what HBase stores.
"""

from __future__ import annotations

import json
from collections.abc import Callable
from functools import lru_cache
from typing import Annotated, Any, Generic, NamedTuple, TypeVar

import msgspec
import orjson

from primetime.core.event import ID_LENGTH, MAX_POS_MS, SHOW, ULID, are_ulids

UNKNOWN = "unknown"  # the type of an event without one
# In characters. Redis keeps each of these, so longer ones would let few callers fill it. The collector refuses a longer
# type or user; poll and choice are inside `data`, which it does not read.
MAX_TYPE, MAX_USER, MAX_POLL, MAX_CHOICE = 64, 256, 64, 64


_loads, _is_ulid = orjson.loads, ULID.fullmatch
_seen: set[str] = set()  # names of shows; there are few, and many events
_MOST_SEEN = 1024


class Unfit(NamedTuple):
    """An event that cannot be stored, and why."""

    reason: str
    show: str | None  # when that much could be read


def select(event: bytes) -> dict[str, Any] | Unfit:
    """The decoded event, whose `id`, `show` and `pos_ms` are sound, or why it is unfit.

    The collector let only sound events in; what is unfit here was damaged before its record was made, or written by
    something else.
    """
    try:
        decoded: dict[str, Any] = _loads(event)
        event_id, show, pos_ms = decoded["id"], decoded["show"], decoded["pos_ms"]
        if show in _seen and _is_ulid(event_id) and type(pos_ms) is int and 0 <= pos_ms <= MAX_POS_MS:
            return decoded  # nearly all of them: every event passes through here
    except (orjson.JSONDecodeError, KeyError, TypeError):
        pass
    return _judged(event)


_Other = list[msgspec.Raw] | float | bool | None  # usual in other events than votes, which must stay fast too
_PosMs = Annotated[int, msgspec.Meta(ge=0, le=MAX_POS_MS)]


class _Positioned(msgspec.Struct, gc=False):
    """The field that orders events. The rest is checked to be JSON, and not read."""

    pos_ms: _PosMs


class Placed(msgspec.Struct, gc=False):
    """The fields that select an event's row in HBase."""

    id: Annotated[str, msgspec.Meta(min_length=ID_LENGTH, max_length=ID_LENGTH)]
    show: str
    pos_ms: _PosMs


class Data(msgspec.Struct, gc=False):
    """The fields of `data` that a vote needs."""

    poll: Annotated[str, msgspec.Meta(max_length=MAX_POLL)] | _Other = None
    choice: Annotated[str, msgspec.Meta(max_length=MAX_CHOICE)] | _Other = None


class Counted(Placed, gc=False):
    """The fields that the live counts need."""

    user: Annotated[str, msgspec.Meta(max_length=MAX_USER)] | None = None
    type: str | None = None
    data: Data | str | _Other = None


_placed, _counted = msgspec.json.Decoder(Placed).decode, msgspec.json.Decoder(Counted).decode
_positioned = msgspec.json.Decoder(_Positioned).decode_lines
P = TypeVar("P", bound=Placed)


class Fit(NamedTuple, Generic[P]):
    """Events that can be stored, and their ids one after the other."""

    events: list[P]
    ids: bytes
    second: tuple[str, int] | None  # their show and second, if all have the same, which is usual in a burst


def are_text(events: list[bytes]) -> bool:
    """Whether events are UTF-8, which the fast parser only looks at in what it reads."""
    if all(map(bytes.isascii, events)):
        return True
    try:
        b"".join(events).decode()
    except UnicodeDecodeError:
        return False
    return True


def places(events: list[bytes]) -> Fit[Placed] | None:
    """Where events belong, when `select` would find every one of them fit; None when it might not, or a show is new.

    For nearly all records, and for a third of what it costs to look at one event after another.
    """
    return _all_fit(events, _placed)


def counted(events: list[bytes]) -> Fit[Counted] | None:
    """The same events as the live counts need them, under the same conditions."""
    return _all_fit(events, _counted)


def positions(lines: bytes) -> list[int]:
    """The positions of stored events in their shows, in ms; empty if some event may have none."""
    try:
        return [each.pos_ms for each in _positioned(lines)]
    except (msgspec.MsgspecError, RecursionError):
        return []


def _all_fit(events: list[bytes], decode: Callable[[bytes], P]) -> Fit[P] | None:
    if not events or not are_text(events):
        return None
    try:
        found = list(map(decode, events))
    except (msgspec.MsgspecError, RecursionError):
        return None
    ids = "".join([each.id for each in found]).encode()
    show, second = found[0].show, found[0].pos_ms // 1000
    start_ms, end_ms = second * 1000, second * 1000 + 1000
    others = {each.show for each in found if each.pos_ms < start_ms or each.pos_ms >= end_ms or each.show != show}
    if not are_ulids(ids) or not _seen >= {show, *others}:
        return None
    return Fit(found, ids, None if others else (show, second))


def _judged(event: bytes) -> dict[str, Any] | Unfit:
    """The same of an event of a new show, or one that is not as it should be."""
    try:
        decoded = orjson.loads(event)
    except orjson.JSONDecodeError as error:
        decoded = _tolerant(event)
        if decoded is None:
            return Unfit(f"not JSON: {error}", None)
    if type(decoded) is not dict:
        return Unfit("not a JSON object", None)
    show = decoded.get("show")
    if type(show) is not str or not _names_a_show(show):
        return Unfit("show is missing or not a show's name", None)
    event_id = decoded.get("id")
    if type(event_id) is not str or ULID.fullmatch(event_id) is None:
        return Unfit("id is missing or not a ULID", show)
    pos_ms = decoded.get("pos_ms")
    if type(pos_ms) is not int or not 0 <= pos_ms <= MAX_POS_MS:
        return Unfit(f"pos_ms is missing or not an integer from 0 to {MAX_POS_MS}", show)
    if len(_seen) < _MOST_SEEN:
        _seen.add(show)
    return decoded


@lru_cache(1024)  # there are few shows, and many events
def _names_a_show(text: str) -> bool:
    return SHOW.fullmatch(text) is not None


def kind(event: dict[str, Any]) -> str:
    """The event's type, as the counts name it."""
    found = short(event.get("type"), MAX_TYPE)
    return UNKNOWN if found is None else found


def short(value: Any, most: int) -> str | None:
    """A string of at most `most` characters, else None."""
    return value if type(value) is str and len(value) <= most else None


def _tolerant(event: bytes) -> Any:
    """What orjson refuses and JSON allows: half an emoji (a lone surrogate, which JavaScript sends), huge numbers."""
    try:
        plain = json.dumps(json.loads(event.decode(), parse_int=_integer), ensure_ascii=False)
        return json.loads(plain.encode(errors="replace"))
    except (ValueError, RecursionError):
        return None


def _integer(digits: str) -> int | float:
    """Python refuses to read an integer of more than 4,300 digits; JSON, and the collector, have no limit."""
    return int(digits) if len(digits) <= 20 else float(digits)
