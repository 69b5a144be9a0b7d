"""Validates events: each is either stored or becomes a dead letter.

The sinks share this code, so that Redis counts exactly what HBase stores.
"""

from __future__ import annotations

import json
from collections.abc import Callable
from contextlib import suppress
from functools import lru_cache
from typing import Annotated, Any, Generic, NamedTuple, TypeVar

import msgspec
import orjson

from primetime.core.event import ID_LENGTH, MAX_POS_MS, SHOW, ULID, are_ulids

UNKNOWN = "unknown"  # the type of an event without one
# Limits in characters. Redis stores these values, so longer ones would let a few clients fill its memory. The collector
# rejects a longer type or user. Poll and choice are inside `data`, which the collector does not read.
MAX_TYPE = 64
MAX_USER = 256
MAX_POLL = 64
MAX_CHOICE = 64

_loads = orjson.loads
_is_ulid = ULID.fullmatch
_seen: set[str] = set()  # show names already validated: there are few shows and many events
_MAX_SEEN = 1024


class Rejected(NamedTuple):
    """An event that cannot be stored, and the reason."""

    reason: str
    show: str | None  # if it could be read


def select(event: bytes) -> dict[str, Any] | Rejected:
    """Return the decoded event if its `id`, `show` and `pos_ms` are valid, otherwise the reason for rejecting it.

    The collector accepts only valid events. An event rejected here was damaged before its record was written, or was
    written by another program.
    """
    try:
        decoded: dict[str, Any] = _loads(event)
        event_id = decoded["id"]
        show = decoded["show"]
        pos_ms = decoded["pos_ms"]
        if show in _seen and _is_ulid(event_id) and type(pos_ms) is int and 0 <= pos_ms <= MAX_POS_MS:
            return decoded  # the fast path, which nearly every event takes
    except (orjson.JSONDecodeError, KeyError, TypeError):
        pass
    return _validate(event)


_Other = list[msgspec.Raw] | float | bool | None  # common in events that are not votes, which must also be fast
_PosMs = Annotated[int, msgspec.Meta(ge=0, le=MAX_POS_MS)]


class _Positioned(msgspec.Struct, gc=False):
    """The field that orders events. The rest is only checked to be JSON."""

    pos_ms: _PosMs


class RowFields(msgspec.Struct, gc=False):
    """The fields that select an event's row in HBase."""

    id: Annotated[str, msgspec.Meta(min_length=ID_LENGTH, max_length=ID_LENGTH)]
    show: str
    pos_ms: _PosMs


class Data(msgspec.Struct, gc=False):
    """The fields of `data` that a vote needs."""

    poll: Annotated[str, msgspec.Meta(max_length=MAX_POLL)] | int | _Other = None
    choice: Annotated[str, msgspec.Meta(max_length=MAX_CHOICE)] | int | _Other = None
    place: Any = None
    poll_round: Any = None


class CountFields(RowFields, gc=False):
    """The fields that the live counts need."""

    user: Annotated[str, msgspec.Meta(max_length=MAX_USER)] | None = None
    type: str | None = None
    data: Data | str | _Other = None


_decode_row_fields = msgspec.json.Decoder(RowFields).decode
_decode_count_fields = msgspec.json.Decoder(CountFields).decode
_decode_positions = msgspec.json.Decoder(_Positioned).decode_lines
P = TypeVar("P", bound=RowFields)


class ValidEvents(NamedTuple, Generic[P]):
    """Events that can be stored, and their concatenated ids."""

    events: list[P]
    ids: bytes
    second: tuple[str, int] | None  # (show, second) if all events share them, as is usual in a burst


def are_utf8(events: list[bytes]) -> bool:
    """Return whether all events are UTF-8. The fast parser checks only the fields that it decodes."""
    if all(map(bytes.isascii, events)):
        return True
    try:
        b"".join(events).decode()
    except UnicodeDecodeError:
        return False
    return True


def decode_row_fields(events: list[bytes]) -> ValidEvents[RowFields] | None:
    """Decode the row fields of many events. Return None if `select` might reject one of them, or a show is new.

    This succeeds for nearly all records, at a third of the cost of calling `select` for each event.
    """
    return _decode_all(events, _decode_row_fields)


def counted(events: list[bytes]) -> ValidEvents[CountFields] | None:
    """Like `decode_row_fields`, but also decodes the fields that the live counts need."""
    return _decode_all(events, _decode_count_fields)


def positions(lines: bytes) -> list[int]:
    """Return the `pos_ms` of each line, or an empty list if any line has no valid one."""
    try:
        return [event.pos_ms for event in _decode_positions(lines)]
    except (msgspec.MsgspecError, RecursionError):
        return []


def _decode_all(events: list[bytes], decode: Callable[[bytes], P]) -> ValidEvents[P] | None:
    if not events or not are_utf8(events):
        return None
    try:
        decoded = list(map(decode, events))
    except (msgspec.MsgspecError, RecursionError):
        return None
    ids = "".join([event.id for event in decoded]).encode()
    show = decoded[0].show
    second = decoded[0].pos_ms // 1000
    start_ms = second * 1000
    end_ms = start_ms + 1000
    outlier_shows = {  # of the events that differ from the first one in show or second
        event.show for event in decoded if event.pos_ms < start_ms or event.pos_ms >= end_ms or event.show != show
    }
    if not are_ulids(ids) or not _seen.issuperset({show, *outlier_shows}):
        return None
    shared_second = None if outlier_shows else (show, second)
    return ValidEvents(decoded, ids, shared_second)


def _validate(event: bytes) -> dict[str, Any] | Rejected:
    """The slow path of `select`, for an event that is invalid or belongs to a new show."""
    try:
        decoded = orjson.loads(event)
    except orjson.JSONDecodeError as error:
        decoded = _parse_leniently(event)
        if decoded is None:
            return Rejected(f"not JSON: {error}", None)
    if type(decoded) is not dict:
        return Rejected("not a JSON object", None)
    show = decoded.get("show")
    if type(show) is not str or not _is_show_name(show):
        return Rejected("show is missing or not a show's name", None)
    event_id = decoded.get("id")
    if type(event_id) is not str or ULID.fullmatch(event_id) is None:
        return Rejected("id is missing or not a ULID", show)
    pos_ms = decoded.get("pos_ms")
    if type(pos_ms) is not int or not 0 <= pos_ms <= MAX_POS_MS:
        return Rejected(f"pos_ms is missing or not an integer from 0 to {MAX_POS_MS}", show)
    if len(_seen) < _MAX_SEEN:
        _seen.add(show)
    return decoded


@lru_cache(1024)  # there are few shows, and many events
def _is_show_name(text: str) -> bool:
    return SHOW.fullmatch(text) is not None


def kind(event: dict[str, Any]) -> str:
    """Return the event's type as the counts name it."""
    name = short(event.get("type"), MAX_TYPE)
    return UNKNOWN if name is None else name


def short(value: Any, max_length: int) -> str | None:
    """Return `value` if it is a string of at most `max_length` characters, otherwise None."""
    return value if type(value) is str and len(value) <= max_length else None


def poll_and_choice(fields: dict[str, Any], event: bytes) -> tuple[str | None, str | None]:
    """Return these fields of a vote's `data`, or None for an invalid one. A number counts as it is written."""
    data = fields.get("data")
    if type(data) is not dict:
        return None, None
    values = [data.get("poll"), data.get("choice")]
    if float in map(type, values):
        with suppress(ValueError, RecursionError):
            literals = json.loads(event, parse_float=str, parse_int=str)["data"]
            values = [literals[key] if type(data.get(key)) is float else data.get(key) for key in ("poll", "choice")]
    poll, choice = (str(value) if type(value) is int else value for value in values)
    return short(poll, MAX_POLL), short(choice, MAX_CHOICE)


def stated_place(fields: dict[str, Any]) -> object:
    """Return `data.place` of a vote as it was sent, or None."""
    data = fields.get("data")
    return data.get("place") if type(data) is dict else None


def stated_round(fields: dict[str, Any]) -> object:
    """Return `data.poll_round` of a vote as it was sent, or None."""
    data = fields.get("data")
    return data.get("poll_round") if type(data) is dict else None


def _parse_leniently(event: bytes) -> Any:
    """Parse valid JSON that orjson rejects: lone surrogates (JavaScript sends half an emoji) and huge numbers."""
    try:
        parsed = json.loads(event.decode(), parse_int=_integer)
        text = json.dumps(parsed, ensure_ascii=False)
        return json.loads(text.encode(errors="replace"))
    except (ValueError, RecursionError):
        return None


def _integer(digits: str) -> int | float:
    """Parse a long integer as a float. Python rejects over 4,300 digits; JSON and the collector have no limit."""
    return int(digits) if len(digits) <= 20 else float(digits)
