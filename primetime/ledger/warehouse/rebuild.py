"""Fills a show in the warehouse from HBase: what is there stays, what is missing is added."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from itertools import islice
from typing import Any

import psycopg

from primetime.core.plurals import plural
from primetime.storage.hbase import Hbase
from primetime.storage.spool.segment_stream import POSITION
from primetime.storage.tables.ledger import Ledger
from primetime.storage.warehouse.client import pieces, store

BATCH = 5000
SOURCE = "rebuild"  # no spool's

Connection = psycopg.Connection[Any]


def rebuild(postgres: Connection, show: str, events: Iterable[bytes], progress: Callable[[str], None]) -> int:
    """Store `events`, all that HBase has of a show; how many were not there before."""
    began = postgres.execute("SELECT now()").fetchone()
    assert began
    postgres.execute("SELECT lane.open_show(%s)", [show])  # also when its events had been dropped
    read = added = 0
    left = iter(events)
    while batch := list(islice(left, BATCH)):
        for piece in pieces(batch):
            added += store(postgres, SOURCE, piece).new
        read += len(batch)
        progress(f"{show}: {plural(read, 'event')} of HBase, {added:,} of them new")
    postgres.execute("UPDATE shows SET rebuilt = %s WHERE show_id = %s", [began[0], show])
    return added


def close_gaps(postgres: Connection, hbase: Hbase) -> set[str]:
    """Forget the gaps that are filled; the shows that others still lack.

    A gap is filled when each show that had events there was rebuilt since, or is not kept.
    """
    ledger, lacking = Ledger(hbase), set()
    for source, start, stop, noticed in postgres.execute("SELECT source, start, stop, noticed FROM gaps").fetchall():
        first, last = POSITION.fullmatch(start or "1:0"), POSITION.fullmatch(stop)
        assert first and last
        rows = ledger.load(source, int(first[1]), int(last[1]) - 1)
        shows = sorted({show for row in rows.values() for show in row.read_by_show})
        left = postgres.execute(
            "SELECT name FROM unnest(%s::text[]) AS name LEFT JOIN shows ON show_id = name "
            "WHERE dropped IS NULL AND coalesce(rebuilt < %s, true)",
            [shows, noticed],
        ).fetchall()
        lacking |= {show for (show,) in left}
        if not left:
            postgres.execute("DELETE FROM gaps WHERE source = %s AND start = %s", [source, start])
    return lacking
