"""Reads the stored events of a show, ordered by their position in the show.

A show is spread over 64 slices of the `events` table, so reading a range takes 64 scans, which are merged second by
second. Four scans run at a time over a window of seconds, so that HBase reads while this process parses. With 64 at
once, each would hold a page in the gateway's heap. Events are spread evenly, so the first slice is enough to size a
window. Memory holds one window: WINDOW_EVENTS events or one second of the show, whichever is larger.
"""

from __future__ import annotations

import io
import time
from array import array
from bisect import bisect_left
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from itertools import chain, cycle
from typing import Any, TypeVar

from primetime.core.event import MAX_POS_MS, SALTS, digest, row_prefix, split_row_key
from primetime.core.waiting import deadline, pause
from primetime.data.storage.classify import Rejected, positions, select
from primetime.data.storage.hbase import Hbase, HbaseUnavailable, side_by_side
from primetime.data.storage.hbase.key_values import KeyValues
from primetime.data.storage.hbase.paging import Paging
from primetime.data.storage.receipts import Receipt
from primetime.data.storage.tables.forgotten import hint_for, viewer_of
from primetime.data.storage.tables.slices import read_slices

WINDOW_EVENTS = 200_000
SAMPLE = WINDOW_EVENTS // SALTS * 3 // 4  # events of the first slice per window, with a margin of one quarter
READERS = 4
DECODE_CHUNK = 1000  # events converted to Python objects at a time
RETRY_TIMEOUT_S = 60.0  # longer than the reassignment of a dead RegionServer's regions

T = TypeVar("T")
LastingCause = Callable[[], str]  # after a failure: why no retry can help, or an empty string


def with_retries(
    request: Callable[[], T],
    until: float,
    progress: Callable[[str], None] = lambda text: None,
    lasting_cause: LastingCause = str,
) -> T:
    """Retry `request` while HBase is unavailable. Raises HbaseUnavailable after the monotonic time `until`."""
    while True:
        try:
            return request()
        except HbaseUnavailable as error:
            if time.monotonic() > until:
                raise
            if cause := lasting_cause():
                raise HbaseUnavailable(error.message, cause) from error
            progress(f"asking again: {error}")
            pause(1)


def events(hbase_factory: Callable[[], Hbase], show: str, from_ms: int, to_ms: int | None) -> Iterator[bytes]:
    """Yield every stored event from `from_ms` (inclusive) to `to_ms` (exclusive; None is the end of the show)."""
    return _fields(hbase_factory, show, from_ms, to_ms, KeyValues.values)


def event_lines(
    hbase_factory: Callable[[], Hbase], show: str, from_ms: int, to_ms: int | None, lasting_cause: LastingCause = str
) -> Iterator[bytes]:
    """Like `events`, but yields blocks of many events, each event followed by a newline."""
    return _fields(
        hbase_factory, show, from_ms, to_ms, lambda cells, part: [cells.lines(part)], lasting_cause=lasting_cause
    )


def viewer_events(
    hbase: Hbase, show: str, viewer: str, from_ms: int, to_ms: int | None, lasting_cause: LastingCause = str
) -> list[bytes]:
    """Like `events`, but only those of one viewer, for which the RegionServers search."""
    end_ms = MAX_POS_MS + 1 if to_ms is None else to_ms
    wanted_ms = range(from_ms, end_ms)
    hint = hint_for([viewer])

    def search(client: Hbase, slice_: int) -> Iterator[list[tuple[int, bytes, bytes]]]:
        start = row_prefix(slice_, show.encode(), from_ms // 1000)
        stop = row_prefix(slice_, show.encode(), (end_ms + 999) // 1000)
        for page in client.versions("events", start, stop, hint=hint):
            yield [(_pos_ms(line, row), name, line) for row, name, line, _ in page.cells() if viewer_of(line) == viewer]

    def search_all() -> set[tuple[int, bytes, bytes]]:
        return set(chain.from_iterable(read_slices(hbase, search)))

    cells = with_retries(search_all, deadline(RETRY_TIMEOUT_S), lasting_cause=lasting_cause)
    return [event for pos_ms, _, event in sorted(cells) if pos_ms in wanted_ms]


def received_events(
    hbase_factory: Callable[[], Hbase], show: str, from_ms: int = 0, to_ms: int | None = None
) -> Iterator[tuple[bytes, int]]:
    """Like `events`, but yields (event, epoch milliseconds at which a collector received it).

    Events are ordered by position, then id, then digest. Conflicting events (same id, different bytes) are all
    returned. Raises HbaseUnavailable if HBase does not respond for RETRY_TIMEOUT_S.
    """
    return _fields(hbase_factory, show, from_ms, to_ms, lambda cells, part: [cell[2:] for cell in cells.cells(part)])


def receipts(
    hbase_factory: Callable[[], Hbase],
    show: str,
    from_ms: int = 0,
    to_ms: int | None = None,
    lasting_cause: LastingCause = str,
) -> Iterator[Receipt]:
    """Yield each arrival of each event of a show, in the order of `received_events`."""

    def extract(cells: KeyValues, part: slice) -> list[Receipt]:
        # An unverified event is stored under another digest than its own.
        return [Receipt(event, at_ms, name.endswith(digest(event))) for _, name, event, at_ms in cells.cells(part)]

    return _fields(hbase_factory, show, from_ms, to_ms, extract, all_versions=True, lasting_cause=lasting_cause)


def _fields(
    hbase_factory: Callable[[], Hbase],
    show: str,
    from_ms: int,
    to_ms: int | None,
    extract: Callable[[KeyValues, slice], list[T]],
    all_versions: bool = False,
    lasting_cause: LastingCause = str,
) -> Iterator[T]:
    """Read a range of a show window by window, and yield what `extract` takes from the sorted cells."""
    end_ms = MAX_POS_MS + 1 if to_ms is None else to_ms
    second = from_ms // 1000
    stop_second = (end_ms + 999) // 1000
    show_key = show.encode()
    readers = [hbase_factory()]
    readers += [readers[0].another() for _ in range(READERS - 1)]

    def retry_request(request: Callable[[], Any]) -> Any:
        return with_retries(request, deadline(RETRY_TIMEOUT_S), lasting_cause=lasting_cause)

    try:
        while second < stop_second:
            window = retry_request(partial(_window, readers[0], show_key, second, stop_second))
            while (result := retry_request(partial(_read, readers, show_key, window, all_versions))) is None:
                window = window[: max(1, len(window) // 8)]
            cells, pos_ms = result
            first = bisect_left(pos_ms, from_ms)
            last = bisect_left(pos_ms, end_ms)
            for at in range(first, last, DECODE_CHUNK):
                yield from extract(cells, slice(at, min(at + DECODE_CHUNK, last)))
            second = window.stop
            del result, cells  # free the memory before reading the next window
    finally:
        for hbase in readers:
            hbase.close()


def _window(hbase: Hbase, show: bytes, second: int, stop: int) -> range:
    """Return the seconds from `second` on that hold about WINDOW_EVENTS events, estimated from the first slice."""
    remaining = SAMPLE
    for page in hbase.pages("events", row_prefix(0, show, second), row_prefix(0, show, stop)):
        if remaining < len(page):
            [(row, *_)] = page.cells(slice(remaining, remaining + 1))
            _, _, sampled_second = split_row_key(row)
            return range(second, max(second + 1, sampled_second))
        remaining -= len(page)
    return range(second, stop)


def _read(
    readers: Sequence[Hbase], show: bytes, window: range, all_versions: bool
) -> tuple[KeyValues, Sequence[int]] | None:
    """Return a window's events in order, and their positions. Return None if a window of several seconds is too big."""

    def are_too_many(pos_ms: Sequence[int]) -> bool:
        return len(pos_ms) > WINDOW_EVENTS and len(window) > 1

    def read(hbase: Hbase, paging: Paging, slice_: int) -> tuple[list[bytes], list[int]]:
        start = row_prefix(slice_, show, window.start)
        stop = row_prefix(slice_, show, window.stop)
        pages = []
        pos_ms = []
        scan = hbase.versions("events", start, stop) if all_versions else hbase.pages("events", start, stop, paging)
        for page in scan:
            pages.append(page.data)
            pos_ms += _positions(page)
            if are_too_many(pos_ms):
                break
        return pages, pos_ms

    data = io.BytesIO()
    all_ms = array("Q")
    scans = [partial(read, hbase, Paging()) for hbase in readers]
    with side_by_side(readers) as pool:
        futures = deque(pool.submit(scan, slice_) for slice_, scan in enumerate(scans))
        for next_slice, scan in zip(range(len(scans), SALTS + len(scans)), cycle(scans), strict=False):
            pages, pos_ms = futures.popleft().result()
            all_ms.fromlist(pos_ms)
            if are_too_many(all_ms):
                return None
            if next_slice < SALTS:
                futures.append(pool.submit(scan, next_slice))
            data.writelines(pages)
    cells = KeyValues(data.getvalue())
    return cells, cells.sort(all_ms)


def _positions(page: KeyValues) -> list[int]:
    parsed = positions(page.lines())
    if len(parsed) == len(page):
        return parsed
    return [_pos_ms(event, row) for row, _, event, _ in page.cells()]


def _pos_ms(event: bytes, row: bytes) -> int:
    """Return an event's position. An unparsable event (nested too deeply, say) sorts at the start of its second."""
    selected = select(event)
    if isinstance(selected, Rejected):
        _, _, second = split_row_key(row)
        return second * 1000
    return int(selected["pos_ms"])
