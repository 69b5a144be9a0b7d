"""Finds shows that lack events in the warehouse, and copies those events from HBase."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import closing
from datetime import UTC, datetime
from itertools import islice
from typing import Any

import psycopg

from primetime.core.event import SALTS, rows_of_show
from primetime.core.plurals import plural
from primetime.core.shows.latest_shows import CalendarEntry, Past, bare_names, rank
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.spool.segment_stream import POSITION
from primetime.data.storage.tables.events import receipts
from primetime.data.storage.tables.ledger import MERGED, Ledger, everything, merged_ranges, scan_rows
from primetime.data.storage.warehouse.client import pieces, store, with_receipt
from primetime.shows.ledger.warehouse.check import count_missing

BATCH = 5000
SOURCE = "rebuild"  # the name under which the events are stored; no spool has it

Connection = psycopg.Connection[Any]


def stored_lines(connect: Callable[[], Hbase], show: str) -> Iterator[bytes]:
    """Yield a show's events from HBase with their receipts, for `rebuild`."""
    return (with_receipt(*receipt) for receipt in receipts(connect, show))


def rebuild(postgres: Connection, show: str, events: Iterable[bytes], progress: Callable[[str], None]) -> int:
    """Store `events`, which must be all events of the show in HBase. Return the number of new ones."""
    started = postgres.execute("SELECT now()").fetchone()
    assert started
    postgres.execute("SELECT lane.open_show(%s)", [show])  # also reopens a dropped show
    read = added = 0
    remaining = iter(events)
    while batch := list(islice(remaining, BATCH)):
        for piece in pieces(batch):
            added += store(postgres, SOURCE, piece).new
        read += len(batch)
        progress(f"{show}: {plural(read, 'event')} read from HBase, {added:,} of them new")
    postgres.execute("UPDATE shows SET rebuilt = %s WHERE show_id = %s", [started[0], show])
    return added


def incomplete_shows(
    postgres: Connection,
    connect: Callable[[], Hbase],
    keep_shows: int,
    progress: Callable[[str], None],
    calendar: Sequence[CalendarEntry] = (),
) -> tuple[list[str], list[str]]:
    """Return the shows to rebuild, and the older shows that only HBase has, both with the oldest first.

    A restore or a new warehouse leaves no gap, so shows are also compared with HBase. Of those that the warehouse has
    never had, only as many are rebuilt as it keeps. Dropped shows stay dropped.
    """
    is_kept = dict(postgres.execute("SELECT show_id, dropped IS NULL FROM shows").fetchall())
    with closing(connect()) as hbase:
        with_gaps = close_gaps(postgres, hbase)
        in_ledger = Counter[str]()
        for row in everything(hbase).values():
            in_ledger.update(row.read_by_show)
        times = {show: _stored_ms(hbase, show) for show in in_ledger if is_kept.get(show, True)}
    stored = [Past(show, in_ledger[show], ms) for show, ms in sorted(times.items(), reverse=True) if ms is not None]
    ranked = rank(stored, calendar, datetime.now(UTC))
    oldest_first = [past.show for past in reversed(ranked)]
    recent = []
    slots_used = 0
    for past, takes_slot in ranked.items():
        if slots_used < keep_shows or past.show in bare_names(calendar):
            recent.append(past.show)
        slots_used += takes_slot
    wanted = {*recent, *is_kept, *with_gaps}

    def is_incomplete(show: str) -> bool:
        if show in with_gaps or show not in is_kept:
            return True
        return _lacks_receipts(postgres, show) or bool(count_missing(postgres, connect, show, progress))

    older = [show for show in oldest_first if show not in wanted]
    incomplete = [show for show in oldest_first if show in wanted and is_incomplete(show)]
    return [*sorted(with_gaps - set(incomplete)), *incomplete], older


def _lacks_receipts(postgres: Connection, show: str) -> bool:
    """Whether a show has rows of version 0.6.0 or an earlier one, or odd events of version 0.7.0."""
    queries = (f"SELECT FROM {table} WHERE show_id = %s AND verified IS NULL LIMIT 1" for table in ("events", "odd"))
    try:
        return any(postgres.execute(query.encode(), [show]).fetchone() is not None for query in queries)
    except psycopg.errors.UndefinedColumn:  # the warehouse itself has that version
        return False


def _stored_ms(hbase: Hbase, show: str) -> int | None:
    """Return the time of one of the show's cells, or None if it has none, for example because it was deleted."""
    for salt in range(SALTS):
        for *_, time_ms in hbase.scan("events", *rows_of_show(salt, show), keys_only=True):
            return time_ms
    return None


def close_gaps(postgres: Connection, hbase: Hbase) -> set[str]:
    """Delete the gaps that are filled, and return the shows that have events in the others.

    A gap is filled when each of its shows was dropped, or rebuilt after the gap was noticed.
    """
    ledger = Ledger(hbase)
    lacking = set()
    for source, start, stop, noticed in postgres.execute("SELECT source, start, stop, noticed FROM gaps").fetchall():
        start_match = POSITION.fullmatch(start or "1:0")
        stop_match = POSITION.fullmatch(stop)
        assert start_match and stop_match
        first = int(start_match[1])
        last = int(stop_match[1]) - 1
        rows = list(ledger.load(source, first, last).values())
        for key, row, _ in scan_rows(hbase, MERGED.encode()):  # these do not say which segment had which show
            ranges = merged_ranges({key: row}).by_source.get(source, ())
            if any(low <= last and first <= high for low, high in ranges):
                rows.append(row)
        shows = sorted({show for row in rows for show in row.read_by_show})
        unfilled = postgres.execute(
            "SELECT name FROM unnest(%s::text[]) AS name LEFT JOIN shows ON show_id = name "
            "WHERE dropped IS NULL AND coalesce(rebuilt < %s, true)",
            [shows, noticed],
        ).fetchall()
        lacking |= {show for (show,) in unfilled}
        if not unfilled:
            postgres.execute("DELETE FROM gaps WHERE source = %s AND start = %s", [source, start])
    return lacking
