"""Reading a show back: what was stored, in the order of the show.

A show is spread over 64 slices of the `events` table, so a range of it is 64 scans, put in order second by second. Four
run at a time, over a window of seconds, so that HBase reads while events are taken apart here; 64 at once would each
hold a page in the gateway's heap. Events fall into slices evenly, so the keys of the first slice say how many seconds
make a window. Memory holds one window, which is WINDOW_EVENTS or one second of the show, whatever is more.
"""

from __future__ import annotations

import re
import time
from bisect import bisect_left
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing
from functools import partial
from itertools import cycle, islice
from operator import itemgetter
from typing import Any, TypeVar

from primetime.core.errors import UsageError
from primetime.core.event import MAX_POS_MS, SALTS, row_prefix, split_row_key
from primetime.pipeline.hbase import Hbase, HbaseUnavailable, side_by_side
from primetime.pipeline.hbase.paging import Paging
from primetime.pipeline.shipper.classify import Unfit, positions, select

WINDOW_EVENTS = 200_000
SAMPLE = WINDOW_EVENTS // SALTS * 3 // 4  # events of the first slice in a window; a quarter less than would fit
READERS = 4
PATIENCE_S = 60.0  # longer than a dead RegionServer's regions need to come up elsewhere
_CLOCK = re.compile(r"(?:(\d+):(?=\d\d:))?(\d+):([0-5]\d)")
_TIME = re.compile(r"(\d+)([smh])")
_UNIT_MS = {"s": 1000, "m": 60_000, "h": 3_600_000}

# position in ms, qualifier (id and digest), bytes, when it was received: in the order they come out
_Placed = tuple[int, bytes, bytes, int]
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
    return _fields(hbase_factory, show, from_ms, to_ms, itemgetter(2))


def received_events(
    hbase_factory: Callable[[], Hbase], show: str, from_ms: int = 0, to_ms: int | None = None
) -> Iterator[tuple[bytes, int]]:
    """(bytes, epoch milliseconds at which a collector had it) of the same events.

    Ordered by position, then id, then digest; of a conflict (one id, other bytes) both come out. HbaseUnavailable when
    HBase does not answer for PATIENCE_S.
    """
    return _fields(hbase_factory, show, from_ms, to_ms, itemgetter(2, 3))


def _fields(
    hbase_factory: Callable[[], Hbase], show: str, from_ms: int, to_ms: int | None, wanted: Callable[[_Placed], T]
) -> Iterator[T]:
    end_ms = MAX_POS_MS + 1 if to_ms is None else to_ms
    second, stop, name = from_ms // 1000, -(-end_ms // 1000), show.encode()
    readers = [hbase_factory() for _ in range(READERS)]

    def ask(question: Callable[[], Any]) -> Any:
        return patiently(question, time.monotonic() + PATIENCE_S)

    try:
        while second < stop:
            window = ask(partial(_window, readers[0], name, second, stop))
            while (placed := ask(partial(_read, readers, name, window))) is None:
                window = window[: max(1, len(window) // 8)]
            first, last = (bisect_left(placed, each, key=itemgetter(0)) for each in (from_ms, end_ms))
            yield from map(wanted, islice(placed, first, last))
            second = window.stop
            del placed  # before the next window is read
    finally:
        for hbase in readers:
            hbase.close()


def _window(hbase: Hbase, show: bytes, second: int, stop: int) -> range:
    """The seconds from `second` on that have about WINDOW_EVENTS events, by those of the first slice."""
    cells: Any = hbase.scan("events", row_prefix(0, show, second), row_prefix(0, show, stop), keys_only=True)
    with closing(cells):
        last = next(islice(cells, SAMPLE, None), None)
    return range(second, stop if last is None else max(second + 1, split_row_key(last[0])[2]))


def _read(readers: Sequence[Hbase], show: bytes, window: range) -> list[_Placed] | None:
    """The events of some seconds, in order; None when they are too many for more than one second at once."""

    def read(hbase: Hbase, paging: Paging, slice_: int) -> list[_Placed]:
        start, stop = row_prefix(slice_, show, window.start), row_prefix(slice_, show, window.stop)
        most = WINDOW_EVENTS + 1 if len(window) > 1 else None
        return _placed(list(islice(hbase.scan("events", start, stop, paging=paging), most)))

    placed: list[_Placed] = []
    asking = [partial(read, hbase, Paging()) for hbase in readers]
    with side_by_side(readers) as pool:
        asked = deque(pool.submit(ask, slice_) for slice_, ask in enumerate(asking))
        for next_slice, ask in zip(range(len(asking), SALTS + len(asking)), cycle(asking), strict=False):
            placed += asked.popleft().result()
            if len(placed) > WINDOW_EVENTS and len(window) > 1:
                return None
            if next_slice < SALTS:
                asked.append(pool.submit(ask, next_slice))
    placed.sort()
    return placed


def _placed(cells: list[tuple[bytes, bytes, bytes, int]]) -> list[_Placed]:
    """Cells with the positions of their events."""
    found = list(map(itemgetter(2), cells))
    pos_ms = positions(found) or [_pos_ms(event, row) for row, _, event, _ in cells]
    return list(zip(pos_ms, map(itemgetter(1), cells), found, map(itemgetter(3), cells), strict=True))


def _pos_ms(event: bytes, row: bytes) -> int:
    """What cannot be read, say a thousand brackets deep, still comes out, at the start of its second."""
    selected = select(event)
    return split_row_key(row)[2] * 1000 if isinstance(selected, Unfit) else int(selected["pos_ms"])
