"""Follows the events of a show as they reach HBase."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from primetime.core.event import MAX_POS_MS, row_prefix
from primetime.data.storage.classify import Rejected, select
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.hbase.key_values import KeyValues
from primetime.data.storage.tables.events import READERS, received_events
from primetime.data.storage.tables.slices import read_slices

STEP_MS = 10_000  # between two moves of the watermark, each of which asks all collectors
MAX_LAG_MS = 15 * 60_000  # limits the memory while a collector is down


class Arrivals:
    """An event can reach HBase long after its receipt. So each look reads all that were received since a watermark,
    which moves only when `is_shipped` confirms that no spool has an older event.

    So a repeated event may appear twice, and one that has waited in a spool for more than MAX_LAG_MS is skipped.
    """

    def __init__(
        self, hbase: Hbase, show: str, from_ms: int, to_ms: int | None, is_shipped: Callable[[int], bool], now_ms: int
    ) -> None:
        self._hbase, self._show, self._is_shipped = hbase, show, is_shipped
        self._positions = range(from_ms, MAX_POS_MS + 1 if to_ms is None else to_ms)
        self._since_ms, self._moved_ms = self._watermark(now_ms), now_ms
        self._seen: set[bytes] = set()  # qualifiers

    def earlier(self) -> Iterator[bytes]:
        """The events before the first watermark, by position."""
        stored = received_events(self._hbase.another, self._show, self._positions.start, self._positions.stop)
        return (event for event, received_ms in stored if received_ms < self._since_ms)

    def look(self, now_ms: int) -> list[bytes]:
        """The events that are new since the last look, by receipt. After HbaseUnavailable, the next look has them."""
        is_due = now_ms >= self._moved_ms + STEP_MS
        watermark_ms = self._watermark(now_ms) if is_due else 0  # before the scans, which then have all older events
        seconds = self._positions.start // 1000, -(-self._positions.stop // 1000)
        seen, new = set[bytes](), []

        def read(hbase: Hbase, salt: int) -> Iterator[KeyValues]:
            start, stop = (row_prefix(salt, self._show.encode(), second) for second in seconds)
            return hbase.versions("events", start, stop, self._since_ms)

        for page in read_slices(self._hbase, read, at_once=READERS):
            for _, qualifier, event, received_ms in page.cells():
                if qualifier not in seen and qualifier not in self._seen and self._is_in_range(event):
                    new.append((received_ms, qualifier, event))
                seen.add(qualifier)
        self._seen = seen
        if is_due:
            self._since_ms, self._moved_ms = max(self._since_ms, watermark_ms), now_ms
        return [event for *_, event in sorted(new)]

    def _watermark(self, now_ms: int) -> int:
        return now_ms - (STEP_MS if self._is_shipped(now_ms - STEP_MS) else MAX_LAG_MS)

    def _is_in_range(self, event: bytes) -> bool:
        fields = select(event)
        return isinstance(fields, Rejected) or fields["pos_ms"] in self._positions
