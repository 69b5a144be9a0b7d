"""Reading a show back: what was stored, in the order of the show.

A show is spread over 64 slices of the `events` table, so a range of it is 64 scans, put in order second by second. Four
run at a time, over a window of seconds, so that HBase reads while events are taken apart here; 64 at once would each
hold a page in the gateway's heap. Events fall into slices evenly, so the cells of the first slice say how many seconds
make a window. Memory holds one window, which is WINDOW_EVENTS or one second of the show, whatever is more.
"""

from __future__ import annotations

import io
import re
import time
from array import array
from bisect import bisect_left
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from itertools import cycle
from typing import Any, TypeVar

from primetime.core.errors import UsageError
from primetime.core.event import MAX_POS_MS, SALTS, row_prefix, split_row_key
from primetime.storage.classify import Unfit, positions, select
from primetime.storage.hbase import Hbase, HbaseUnavailable, side_by_side
from primetime.storage.hbase.key_values import KeyValues
from primetime.storage.hbase.paging import Paging

WINDOW_EVENTS = 200_000
SAMPLE = WINDOW_EVENTS // SALTS * 3 // 4  # events of the first slice in a window; a quarter less than would fit
READERS = 4
AT_ONCE = 1000  # events that become Python objects together
PATIENCE_S = 60.0  # longer than a dead RegionServer's regions need to come up elsewhere
_CLOCK = re.compile(r"(?:(\d+):(?=\d\d:))?(\d+):([0-5]\d)")
_TIME = re.compile(r"(\d+)([smh])")
_UNIT_MS = {"s": 1000, "m": 60_000, "h": 3_600_000}

T = TypeVar("T")


def position(text: str) -> int:
    """A position in ms: `0:10` or `75:00` (m:ss), `1:02:03` (h:mm:ss), `10s`, `3m`, `2h`. UsageError otherwise."""
    if match := _CLOCK.fullmatch(text):
        hours, minutes, seconds = (int(part or 0) for part in match.groups())
        pos_ms = (hours * 3600 + minutes * 60 + seconds) * 1000
    elif match := _TIME.fullmatch(text):
        pos_ms = int(match[1]) * _UNIT_MS[match[2]]
    else:
        raise UsageError(f"{text!r} is not a position in a show: write it as m:ss, for example 0:10")
    if pos_ms > MAX_POS_MS:
        raise UsageError(f"{text!r} is beyond the 24 h of a show: positions end at 24:00:00")
    return pos_ms


def patiently(question: Callable[[], T], until: float, progress: Callable[[str], None] = lambda text: None) -> T:
    """Ask HBase until it answers; HbaseUnavailable when it does not until CLOCK_MONOTONIC second `until`."""
    while True:
        try:
            return question()
        except HbaseUnavailable as error:
            if time.monotonic() > until:
                raise
            progress(f"asking again: {error}")
            time.sleep(1)


def events(hbase_factory: Callable[[], Hbase], show: str, from_ms: int, to_ms: int | None) -> Iterator[bytes]:
    """The bytes of every stored event from `from_ms` (inclusive) to `to_ms` (exclusive; None: the end of the show)."""
    return _fields(hbase_factory, show, from_ms, to_ms, KeyValues.values)


def event_lines(hbase_factory: Callable[[], Hbase], show: str, from_ms: int, to_ms: int | None) -> Iterator[bytes]:
    """The same events in blocks of many, each event followed by a newline."""
    return _fields(hbase_factory, show, from_ms, to_ms, lambda found, part: [found.lines(part)])


def received_events(
    hbase_factory: Callable[[], Hbase], show: str, from_ms: int = 0, to_ms: int | None = None
) -> Iterator[tuple[bytes, int]]:
    """(bytes, epoch milliseconds at which a collector had it) of the same events.

    Ordered by position, then id, then digest; of a conflict (one id, other bytes) both come out. HbaseUnavailable when
    HBase does not answer for PATIENCE_S.
    """
    return _fields(hbase_factory, show, from_ms, to_ms, lambda found, part: [cell[2:] for cell in found.cells(part)])


def _fields(
    hbase_factory: Callable[[], Hbase],
    show: str,
    from_ms: int,
    to_ms: int | None,
    wanted: Callable[[KeyValues, slice], list[T]],
) -> Iterator[T]:
    end_ms = MAX_POS_MS + 1 if to_ms is None else to_ms
    second, stop, name = from_ms // 1000, -(-end_ms // 1000), show.encode()
    readers = [hbase_factory()]
    readers += [readers[0].another() for _ in range(READERS - 1)]

    def ask(question: Callable[[], Any]) -> Any:
        return patiently(question, time.monotonic() + PATIENCE_S)

    try:
        while second < stop:
            window = ask(partial(_window, readers[0], name, second, stop))
            while (placed := ask(partial(_read, readers, name, window))) is None:
                window = window[: max(1, len(window) // 8)]
            found, pos_ms = placed
            first, last = (bisect_left(pos_ms, each) for each in (from_ms, end_ms))
            for at in range(first, last, AT_ONCE):
                yield from wanted(found, slice(at, min(at + AT_ONCE, last)))
            second = window.stop
            del placed, found  # before the next window is read
    finally:
        for hbase in readers:
            hbase.close()


def _window(hbase: Hbase, show: bytes, second: int, stop: int) -> range:
    """The seconds from `second` on that have about WINDOW_EVENTS events, by those of the first slice."""
    left = SAMPLE
    for page in hbase.pages("events", row_prefix(0, show, second), row_prefix(0, show, stop)):
        if left < len(page):
            [(row, *_)] = page.cells(slice(left, left + 1))
            return range(second, max(second + 1, split_row_key(row)[2]))
        left -= len(page)
    return range(second, stop)


def _read(readers: Sequence[Hbase], show: bytes, window: range) -> tuple[KeyValues, Sequence[int]] | None:
    """The events of some seconds in order, and their positions. None if they are too many, unless it is one second."""

    def are_too_many(pos_ms: Sequence[int]) -> bool:
        return len(pos_ms) > WINDOW_EVENTS and len(window) > 1

    def read(hbase: Hbase, paging: Paging, slice_: int) -> tuple[list[bytes], list[int]]:
        start, stop = row_prefix(slice_, show, window.start), row_prefix(slice_, show, window.stop)
        pages, pos_ms = [], []
        for page in hbase.pages("events", start, stop, paging):
            pages.append(page.data)
            pos_ms += _positions(page)
            if are_too_many(pos_ms):
                break
        return pages, pos_ms

    data, all_ms = io.BytesIO(), array("Q")
    asking = [partial(read, hbase, Paging()) for hbase in readers]
    with side_by_side(readers) as pool:
        asked = deque(pool.submit(ask, slice_) for slice_, ask in enumerate(asking))
        for next_slice, ask in zip(range(len(asking), SALTS + len(asking)), cycle(asking), strict=False):
            pages, pos_ms = asked.popleft().result()
            all_ms.fromlist(pos_ms)
            if are_too_many(all_ms):
                return None
            if next_slice < SALTS:
                asked.append(pool.submit(ask, next_slice))
            data.writelines(pages)
    found = KeyValues(data.getvalue())
    return found, found.sort(all_ms)


def _positions(page: KeyValues) -> list[int]:
    found = positions(page.lines())
    return found if len(found) == len(page) else [_pos_ms(event, row) for row, _, event, _ in page.cells()]


def _pos_ms(event: bytes, row: bytes) -> int:
    """What cannot be read, say a thousand brackets deep, still comes out, at the start of its second."""
    selected = select(event)
    return split_row_key(row)[2] * 1000 if isinstance(selected, Unfit) else int(selected["pos_ms"])
