"""Finds the shows that are old enough to delete: all but the latest that have stored events."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from primetime.core.event import DRILL_SHOW, SALTS, rows_of_show
from primetime.storage.hbase import Hbase
from primetime.storage.tables.ledger import TABLE

SMALL = 1000  # a show with less than this part of the largest one's events is a test or a typing mistake
_READ = b"read:"


@dataclass(frozen=True)
class Past:
    """A show with stored events. `last_ms`: when the latest ones were stored."""

    show: str
    events: int
    last_ms: int


def received(hbase: Hbase) -> list[Past]:
    """All shows of the ledger, latest first, including deleted ones."""
    events, last_ms = dict[str, int](), dict[str, int]()
    for _, name, count, time_ms in hbase.scan(TABLE, b"", b"", prefix=_READ):
        show = name.removeprefix(_READ).decode()
        events[show] = events.get(show, 0) + (int(count) if count.isdigit() else 0)
        last_ms[show] = max(time_ms, last_ms.get(show, 0))
    past = [Past(show, events[show], last_ms[show]) for show in events]
    return sorted(past, key=lambda each: (-each.last_ms, each.show))


def old(hbase: Hbase, keep: int, may_receive: Callable[[str], bool]) -> list[Past]:
    """The stored shows before the latest `keep`, latest first. Shows that may still receive events are never old.

    Phones can send events of any name, so small shows are no reason to delete a large one.
    """
    past = received(hbase)
    largest, kept, found = max((each.events for each in past), default=0), 0, list[Past]()
    for each in past:
        if not _is_stored(hbase, each.show):
            continue  # deleted earlier
        if kept >= keep and not may_receive(each.show):
            found.append(each)
        elif each.events * SMALL >= largest and each.show != DRILL_SHOW:
            kept += 1
    return found


def _is_stored(hbase: Hbase, show: str) -> bool:
    for slice_ in range(SALTS):
        start, stop = rows_of_show(slice_, show)
        cells = hbase.scan("events", start, stop, keys_only=True)
        if next(iter(cells), None):
            return True
    return False
