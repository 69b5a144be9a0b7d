"""Finds the shows that are old enough to delete: by their number (`keep_shows`) or their age (`keep_days`)."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Collection, Iterator, Sequence
from datetime import datetime
from functools import partial
from itertools import islice
from operator import itemgetter

from primetime.core.event import DRILL_SHOW, SALTS, rows_of_show
from primetime.core.shows.latest_shows import CalendarEntry, bare_names, rank, start_of
from primetime.core.shows.latest_shows import Past as Past
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.tables import erasures
from primetime.data.storage.tables.ledger import TABLE
from primetime.data.storage.tables.slices import SMALL_SCANS, read_slices
from primetime.topology import Topology
from primetime.topology.shows import series

DAY_MS = 86_400_000
SAMPLE = 100  # events of each slice
_READ = b"read:"


def received_shows(hbase: Hbase) -> list[Past]:
    """All shows of the ledger, latest first, including deleted ones."""
    events, last_ms = dict[str, int](), dict[str, int]()
    for _, name, count, time_ms in hbase.scan(TABLE, b"", b"", prefix=_READ):
        show = name.removeprefix(_READ).decode()
        events[show] = events.get(show, 0) + (int(count) if count.isdigit() else 0)
        last_ms[show] = max(time_ms, last_ms.get(show, 0))
    past = [Past(show, events[show], last_ms[show]) for show in events]
    return sorted(past, key=lambda each: (-each.last_ms, each.show))


def may_receive(topology: Topology, show: str, now: datetime) -> bool:
    """Whether phones are expected to send events of a show: it is listed, or is a broadcast that is not over."""
    broadcast = series.broadcast_named(topology, show)
    return show in topology.shows or (broadcast is not None and broadcast.until > now)


def old(hbase: Hbase, topology: Topology, now: datetime) -> list[Past]:
    """The stored shows before the latest `keep_shows` broadcasts, and those past `keep_days`, latest first.

    Shows that may still receive events are never old, and neither is the bare name of a series. Without
    either limit, all other shows are old.
    """
    calendar = series.calendar_entries(topology)
    has_only_age_limit = topology.keep_days and not topology.keep_shows
    old_shows = []
    kept_broadcasts = 0
    received = received_shows(hbase)
    stored = find_stored(hbase, [past.show for past in received])  # the ledger also has deleted shows
    # A drill, a small test or a future broadcast is no real broadcast, so it uses up none of `keep_shows`.
    for past, is_real_broadcast in rank(received, calendar, now).items():
        if past.show in bare_names(calendar) or past.show not in stored:
            continue
        is_too_old = is_past_keep_days(topology, _broadcast_ms(past.show, calendar) or past.last_ms, now)
        is_one_too_many = not has_only_age_limit and kept_broadcasts >= topology.keep_shows
        if (is_too_old or is_one_too_many) and not may_receive(topology, past.show, now):
            old_shows.append(past)
        elif is_real_broadcast:
            kept_broadcasts += 1
    return old_shows


def is_past_keep_days(topology: Topology, time_ms: int, now: datetime) -> bool:
    return 0 < topology.keep_days * DAY_MS < now.timestamp() * 1000 - time_ms


def stored_since_ms(hbase: Hbase, calendar: Sequence[CalendarEntry]) -> dict[str, int]:
    """Stored show with real viewers → the time of its oldest events, or the start of a series' broadcast.

    Reading all events would take too long, and merged rows of the ledger keep only their latest time. So this takes the
    earliest time of the ledger and of a sample. A name that is used again after its deletion starts anew.
    """
    deleted_ms, in_ledger = erasures.ErasureCache(hbase).known.shows, dict[str, list[int]]()
    for _, name, _, time_ms in hbase.scan(TABLE, b"", b"", prefix=_READ):
        in_ledger.setdefault(name.removeprefix(_READ).decode(), []).append(time_ms)
    since_ms = {}
    for show in sorted(find_stored(hbase, in_ledger.keys() - {DRILL_SHOW})):
        if start_ms := _broadcast_ms(show, calendar):
            since_ms[show] = start_ms
        elif sample := list(_sample_ms(hbase, show)):
            since_ms[show] = min(sample + [ms for ms in in_ledger[show] if ms > deleted_ms.get(show, -1)])
    return since_ms


def is_stored(hbase: Hbase, show: str) -> bool:
    return bool(find_stored(hbase, [show]))


def find_stored(hbase: Hbase, shows: Collection[str]) -> set[str]:
    """Those of the shows that have an event.

    A real show has one in the first slice. The others are tiny or deleted, and are looked for together in each slice.
    """
    names = sorted(shows, key=lambda show: rows_of_show(0, show))

    def in_first_slice(client: Hbase, index: int) -> Iterator[str]:
        return _find_in_slice(client, 0, [names[index]])

    stored = set(read_slices(hbase, in_first_slice, range(len(names)), SMALL_SCANS))
    others = [show for show in names if show not in stored]
    if others:
        in_slice = partial(_find_in_slice, shows=others)
        stored.update(read_slices(hbase, in_slice, range(1, SALTS), SMALL_SCANS))
    return stored


def _find_in_slice(hbase: Hbase, slice_: int, shows: Sequence[str]) -> Iterator[str]:
    """`shows` have the order of their rows. The next row that exists settles all shows that begin before it."""
    ranges = [rows_of_show(slice_, show) for show in shows]
    settled = 0
    while settled < len(shows):
        row = hbase.first_row("events", ranges[settled][0], ranges[-1][1])
        if row is None:
            return
        settled = bisect_right(ranges, row, key=itemgetter(0))
        if row < ranges[settled - 1][1]:
            yield shows[settled - 1]


def _sample_ms(hbase: Hbase, show: str) -> Iterator[int]:
    """Yield the times at which the first events of each slice were received."""
    for slice_ in range(SALTS):
        start, stop = rows_of_show(slice_, show)
        yield from (time_ms for *_, time_ms in islice(hbase.scan("events", start, stop, keys_only=True), SAMPLE))


def _broadcast_ms(show: str, calendar: Sequence[CalendarEntry]) -> int | None:
    """The start of a series' broadcast. That of a single show says nothing, since it may get a new date each year."""
    is_single = any(entry.name == show for entry in calendar)
    start = None if is_single else start_of(show, calendar)
    return int(start.timestamp() * 1000) if start else None
