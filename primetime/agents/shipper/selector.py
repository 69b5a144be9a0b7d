"""Selects the events of a flow: valid events of the given shows and types."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from functools import cache

from primetime.core.event import DRILL_SHOW
from primetime.data.storage.classify import Rejected, counted, decode_row_fields, kind, select

_BROADCAST = re.compile(r"(.+)-[0-9]{8}")
_INVENTED = re.compile(rf"{DRILL_SHOW}(-rehearsal)*")  # as in topology/shows/series.py


class Selector:
    """A filter by show and by type.

    `shows` names shows, or series whose broadcasts are `name-YYYYMMDD`. An empty list selects all,
    except the shows of invented viewers.
    """

    def __init__(self, shows: Sequence[str] = (), types: Sequence[str] = ()) -> None:
        self._types = frozenset(types)
        self._all = not shows and not types

        def has_show(show: str) -> bool:
            if not shows:
                return not _INVENTED.fullmatch(show)
            return show in shows or _series(show) in shows

        self._has_show: Callable[[str], bool] = cache(has_show)

    def of(self, events: list[bytes]) -> list[bytes]:
        """Return the selected events, in their original order."""
        if not events or (self._all and self._are_all_selected(events)):
            return events
        decoded = counted(events)
        if decoded:
            pairs = zip(events, decoded.events, strict=True)
            return [event for event, fields in pairs if self._matches(fields.show, kind({"type": fields.type}))]
        return [event for event in events if self._matches_event(event)]

    def _are_all_selected(self, events: list[bytes]) -> bool:
        decoded = decode_row_fields(events)
        return decoded is not None and all(map(self._has_show, {fields.show for fields in decoded.events}))

    def _matches_event(self, event: bytes) -> bool:
        decoded = select(event)
        return not isinstance(decoded, Rejected) and self._matches(decoded["show"], kind(decoded))

    def _matches(self, show: str, type_: str) -> bool:
        return self._has_show(show) and (not self._types or type_ in self._types)


def _series(show: str) -> str:
    match = _BROADCAST.fullmatch(show)
    return match[1] if match else show
