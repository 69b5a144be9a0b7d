"""Which events a flow is of: those that can be stored, of some shows, of some types."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from functools import cache

from primetime.storage.classify import Unfit, counted, kind, places, select

_BROADCAST = re.compile(r"(.+)-[0-9]{8}")


class Selector:
    """`shows` are shows or series, whose broadcasts are `name-YYYYMMDD`. None named: all."""

    def __init__(self, shows: Sequence[str] = (), types: Sequence[str] = ()) -> None:
        self._types = frozenset(types)
        self._all = not shows and not types
        self._has: Callable[[str], bool] = cache(lambda show: not shows or bool({show, _series(show)} & {*shows}))

    def of(self, events: list[bytes]) -> list[bytes]:
        """Those that are chosen, in their order."""
        if not events or (self._all and places(events)):
            return events
        if known := counted(events):
            both = zip(events, known.events, strict=True)
            return [event for event, each in both if self._takes(each.show, kind({"type": each.type}))]
        return [event for event in events if self._fits(event)]

    def _fits(self, event: bytes) -> bool:
        decoded = select(event)
        return not isinstance(decoded, Unfit) and self._takes(decoded["show"], kind(decoded))

    def _takes(self, show: str, type_: str) -> bool:
        return self._has(show) and (not self._types or type_ in self._types)


def _series(show: str) -> str:
    found = _BROADCAST.fullmatch(show)
    return found[1] if found else show
