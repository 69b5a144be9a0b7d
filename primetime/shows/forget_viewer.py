"""Deletes a viewer's events from all stores. Later events of the viewer are discarded."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from typing import TYPE_CHECKING, Any

from primetime.core.event import SALTS, rows_of_show
from primetime.core.progress import Progress
from primetime.ledger.dead_letters import read
from primetime.storage.hbase import Hbase
from primetime.storage.tables.dead_letters import TABLE
from primetime.storage.tables.forgotten import Forgotten, viewer_of

if TYPE_CHECKING:
    import psycopg


def from_hbase(hbase: Hbase, shows: Iterable[str], viewer: str, progress: Progress) -> Counter[str]:
    """Delete a viewer's events; returns the number for each show.

    Reads all events, because the warehouse's index of viewers may be incomplete.
    """
    removed = Counter[str]()
    for show in shows:
        progress(f"searching {show}")
        for slice_ in range(SALTS):
            start, stop = rows_of_show(slice_, show)
            cells = hbase.scan("events", start, stop)
            found = [(row, qualifier) for row, qualifier, event, _ in cells if viewer_of(event) == viewer]
            for row, qualifier in found:
                hbase.delete("events", row, qualifier)
            removed[show] += len(found)
    return +removed


def from_dead_letters(hbase: Hbase, viewer: str) -> int:
    rows = [each.letter.row() for each in read(hbase) if viewer_of(each.letter.event) == viewer]
    if rows:
        hbase.delete_rows(TABLE, rows)
    return len(rows)


def list_in_warehouse(postgres: psycopg.Connection[Any], list_: Forgotten) -> None:
    """Store the list of deleted viewers in PostgreSQL, which then discards their events like the shippers."""
    with postgres.transaction():
        postgres.execute("INSERT INTO forgotten_salt VALUES (%s) ON CONFLICT DO NOTHING", [list_.salt])
        for viewer in list_.hashes:
            postgres.execute("INSERT INTO forgotten (hash) VALUES (%s) ON CONFLICT DO NOTHING", [viewer])


def from_warehouse(postgres: psycopg.Connection[Any], viewer: str) -> int:
    """Delete a viewer's rows, including malformed ones; returns their number. The host updates files and tables."""
    removed = postgres.execute("DELETE FROM events WHERE viewer = %s", [viewer]).rowcount
    odd = postgres.execute("SELECT show_id, id, digest, event FROM odd").fetchall()
    for show, event_id, digest, event in odd:
        if viewer_of(bytes(event)) == viewer:
            key = [show, event_id, digest]
            removed += postgres.execute("DELETE FROM odd WHERE (show_id, id, digest) = (%s, %s, %s)", key).rowcount
    return removed
