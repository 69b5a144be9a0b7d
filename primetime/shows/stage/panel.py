"""Chooses the poll beside the map: the room's, or the one in which Redis has counted votes last."""

from collections.abc import Collection, Mapping
from typing import Any

from primetime.workflows.control.page_state import Poll

HELD_MS = 10_000  # another poll keeps the panel so long after its last vote


class Panel:
    def __init__(self, show: str, declared: Collection[str], *, is_shared: bool) -> None:
        self._show = show
        self._declared = declared
        self._is_shared = is_shared
        self._counts: Poll | None = None
        self._counted_ms = 0

    def has_room(self, room: Mapping[str, Any] | None, counts: Poll | None, at_ms: int) -> bool:
        """Whether it shows the room's poll."""
        if self._counts and counts != self._counts:
            self._counted_ms = at_ms
        self._counts = counts
        if not room:
            return False
        if not counts or room["is_demo"] or (counts.name, counts.show) == (room["poll"], room["show"]):
            return True
        is_other_declared = counts.name in self._declared and counts.show in ("", self._show)
        is_preferred = room["poll"] in self._declared and not is_other_declared
        is_wanted = self._is_shared or is_preferred or room["state"] != "unopened"
        return is_wanted and at_ms > self._counted_ms + HELD_MS
