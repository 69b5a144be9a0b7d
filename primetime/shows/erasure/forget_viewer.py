"""Deletes viewers' events from HBase and the warehouse. forget_counts.py does so for Redis."""

from __future__ import annotations

import json
import subprocess
from collections.abc import Collection, Iterator, Sequence
from itertools import count, groupby
from operator import attrgetter, itemgetter
from typing import TYPE_CHECKING, Any, NamedTuple

from primetime.core.errors import PrimetimeError
from primetime.core.event import DIGEST_LENGTH, SALTS, split_row_key
from primetime.core.messages.progress import Progress
from primetime.core.processes.subprocesses import dies_with_parent
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.hbase.key_values import ScannedCell
from primetime.data.storage.polls import erased_votes
from primetime.data.storage.tables import arrivals, digests
from primetime.data.storage.tables.dead_letters import TABLE
from primetime.data.storage.tables.forgotten import ForgottenViewers, hint_for, viewer_of
from primetime.data.storage.tables.slices import read_slices
from primetime.inventory.clients.warehouse import audience_command
from primetime.inventory.model import Inventory
from primetime.shows.ledger.dead_letters import read

if TYPE_CHECKING:
    import psycopg


class StoredEvent(NamedTuple):
    """A cell of `events`, with the times of all its versions."""

    row: bytes
    qualifier: bytes
    body: bytes
    receipts_ms: list[int]
    viewer: str

    @property
    def show(self) -> str:
        return split_row_key(self.row)[1].decode()

    @property
    def identity(self) -> bytes:
        return self.qualifier[-DIGEST_LENGTH:]


def find_events(hbase: Hbase, viewers: Collection[str], progress: Progress) -> list[StoredEvent]:
    """HBase searches the whole table: the ledger may lack a show, and the warehouse's index of viewers an event."""
    hint, cells = hint_for(viewers), list[ScannedCell]()

    def search(client: Hbase, salt: int) -> Iterator[list[ScannedCell] | None]:
        for page in client.versions("events", bytes([salt]), bytes([salt + 1]), hint=hint):
            yield [cell for cell in page.cells() if viewer_of(cell[2]) in viewers]
        yield None  # the end of a slice

    progress("searching HBase")
    numbers = count(1)
    for matches in read_slices(hbase, search):
        if matches is None and (number := next(numbers)) % 8 == 0:
            progress(f"searching HBase: slice {number} of {SALTS}")
        cells += matches or ()
    return [
        StoredEvent(row, qualifier, body, [cell[3] for cell in versions], str(viewer_of(body)))
        for (row, qualifier, body), versions in groupby(sorted(cells, key=itemgetter(0)), itemgetter(0, 1, 2))
    ]


def from_hbase(hbase: Hbase, events: Sequence[StoredEvent]) -> None:
    arrivals.clear(hbase)  # it may also have events that are still on their way to `events`
    erased_votes.record(hbase, ((*event[:3], at_ms) for event in events for at_ms in event.receipts_ms))
    for show, of_show in groupby(sorted(events, key=attrgetter("show")), attrgetter("show")):
        digests.write_off(hbase, show, [event.qualifier for event in of_show])
    for event in events:
        hbase.delete("events", event.row, event.qualifier)


def is_stored(hbase: Hbase, event: StoredEvent) -> bool:
    """A deletion misses a cell whose time is in the future, as from a collector with a wrong clock."""
    cells = hbase.scan("events", event.row, event.row + b"\0", prefix=event.qualifier[:-DIGEST_LENGTH], keys_only=True)
    return event.qualifier in [cell[1] for cell in cells]


def count_arrivals(hbase: Hbase, viewers: Collection[str]) -> int:
    return sum(viewer_of(event) in viewers for event in arrivals.find_lines(hbase))


def find_dead_letters(hbase: Hbase, viewers: Collection[str]) -> list[bytes]:
    return [entry.letter.row() for entry in read(hbase) if viewer_of(entry.letter.event) in viewers]


def from_dead_letters(hbase: Hbase, viewers: Collection[str]) -> int:
    if rows := find_dead_letters(hbase, viewers):
        hbase.delete_rows(TABLE, rows)
    return len(rows)


def without_data(
    hbase: Hbase, postgres: psycopg.Connection[Any] | None, viewers: Collection[str], events: Sequence[StoredEvent]
) -> list[str]:
    """The viewers who have none of these events, no dead letter and no event in the warehouse."""
    unseen = set(viewers) - {event.viewer for event in events}
    if unseen:
        unseen -= {viewer_of(entry.letter.event) for entry in read(hbase)}
    if unseen and postgres:
        rows = postgres.execute("SELECT DISTINCT viewer FROM events WHERE viewer = ANY(%s)", [list(unseen)])
        unseen -= {viewer for (viewer,) in rows}
        unseen -= {viewer_of(bytes(event)) for (event,) in postgres.execute("SELECT event FROM odd")}
    return sorted(unseen)


def list_in_warehouse(postgres: psycopg.Connection[Any], list_: ForgottenViewers) -> None:
    """Store the list of deleted viewers in PostgreSQL, which then discards their events like the shippers."""
    with postgres.transaction():
        postgres.execute("INSERT INTO forgotten_salt VALUES (%s) ON CONFLICT DO NOTHING", [list_.salt])
        insert = "INSERT INTO forgotten (hash) SELECT unnest(%s::bytea[]) ON CONFLICT DO NOTHING"
        postgres.execute(insert, [list(list_.hashes)])


def count_rows(postgres: psycopg.Connection[Any], viewers: Collection[str]) -> int:
    rows = postgres.execute("SELECT count(*) FROM events WHERE viewer = ANY(%s)", [list(viewers)]).fetchall()
    return int(rows[0][0]) + len(_odd_rows(postgres, viewers))


def from_warehouse(postgres: psycopg.Connection[Any], *viewers: str) -> int:
    """Delete viewers' rows, including malformed ones; returns their number. The host updates files and tables."""
    with postgres.transaction():
        rows = postgres.execute(
            "DELETE FROM events WHERE viewer = ANY(%s) RETURNING show_id", [list(viewers)]
        ).fetchall()
        for key in _odd_rows(postgres, set(viewers)):  # it may have been a row before
            rows += postgres.execute(
                "DELETE FROM odd WHERE (show_id, id, digest) = (%s, %s, %s) RETURNING show_id", key
            )
        mark_for_rewrite(postgres, {show for (show,) in rows})
    return len(rows)


def mark_for_rewrite(postgres: psycopg.Connection[Any], shows: Collection[str]) -> None:
    """Note that the files of these shows have erased rows."""
    postgres.execute("UPDATE shows SET has_erased_rows = true WHERE show_id = ANY(%s)", [list(shows)])


def _odd_rows(postgres: psycopg.Connection[Any], viewers: Collection[str]) -> list[list[Any]]:
    rows = postgres.execute("SELECT show_id, id, digest, event FROM odd").fetchall()
    return [key for *key, event in rows if viewer_of(bytes(event)) in viewers]


def from_files(inventory: Inventory, *viewers: str) -> int:
    """Erase viewers from the warehouse's files. The names go by standard input: /proc shows arguments."""
    options, names = (["--list"], json.dumps(viewers)) if len(viewers) > 1 else ([], viewers[0])
    command = dies_with_parent(audience_command(inventory, "forget", *options))
    done = subprocess.run(command, input=names, capture_output=True, text=True, check=False)
    if done.returncode:
        raise PrimetimeError(f"cannot erase from the files on the warehouse host: {done.stderr.strip()[-300:]}")
    return int(done.stdout)
