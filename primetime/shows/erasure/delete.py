"""Deletes an old show from all stores: lists its data, then removes it."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from itertools import filterfalse, islice
from typing import TYPE_CHECKING, Any

from primetime.core.event import SALTS, rows_of_show
from primetime.core.messages.progress import Progress
from primetime.data.storage.counts.keys import is_bookkeeping
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.polls import in_hbase, in_redis, in_warehouse
from primetime.data.storage.tables import arrivals
from primetime.data.storage.tables.dead_letters import TABLE
from primetime.data.storage.tables.erasures import is_of_show
from primetime.shows.ledger.dead_letters import Letter, read

if TYPE_CHECKING:
    import psycopg
    import redis

AT_ONCE = 2000  # rows
_EVENTS = "events"


@dataclass(frozen=True)
class ShowData:
    """The data of a show. `keys`: in Redis; `reports`: files on this machine."""

    show: str
    events: int
    dead_letters: int
    keys: list[str] = field(default_factory=list)
    rows: int = 0  # in PostgreSQL
    files: int = 0  # in the warehouse: one if the show was settled
    reports: list[str] = field(default_factory=list)
    last_ms: int = 0  # when its newest event or dead letter was received
    poll_records: int = 0  # times and final results

    @property
    def is_nothing(self) -> bool:
        return not any(
            (self.events, self.dead_letters, self.keys, self.rows, self.files, self.reports, self.poll_records)
        )


def survey(hbase: Hbase, client: redis.Redis | None, postgres: psycopg.Connection[Any] | None, show: str) -> ShowData:
    """Find everything that a removal would delete from the stores."""
    counts = (
        "SELECT (SELECT count(*) FROM events WHERE show_id = %(show)s), count(at) FROM settled WHERE show_id = %(show)s"
    )
    rows, files = (postgres.execute(counts, {"show": show}).fetchone() if postgres else None) or (0, 0)
    letters_ms = [letter.letter.received_ms for letter in _letters(hbase, show)]
    events, last_ms = 0, max(letters_ms, default=0)
    for slice_ in range(SALTS):
        for *_, received_ms in _cells(hbase, show, slice_):
            events, last_ms = events + 1, max(last_ms, received_ms)
    return ShowData(
        show,
        events,
        len(letters_ms),
        sorted(filterfalse(is_bookkeeping, _keys(client, show))) if client else [],
        rows,
        files,
        last_ms=last_ms,
        poll_records=len(in_hbase.read(hbase, show) | (in_redis.read(client, show) if client else {})),
    )


def remove(
    hbase: Hbase,
    client: redis.Redis | None,
    postgres: psycopg.Connection[Any] | None,
    show: str,
    forget_file: Callable[[], None],
    progress: Progress,
) -> None:
    """Delete all data of a show. Can be repeated after an interruption. `forget_file`: deletes its file in the
    warehouse.

    Events are deleted first, because counts and tables would be computed from them again.
    """
    arrivals.clear(hbase)
    for slice_ in range(SALTS):
        progress(f"removing {show} from HBase: slice {slice_ + 1} of {SALTS}")
        rows = iter(dict.fromkeys(row for row, *_ in _cells(hbase, show, slice_)))
        while some := list(islice(rows, AT_ONCE)):
            hbase.delete_rows(_EVENTS, some)
    if letters := [letter.letter.row() for letter in _letters(hbase, show)]:
        hbase.delete_rows(TABLE, letters)
    if postgres:
        progress(f"removing {show} from the warehouse")
        from_warehouse(postgres, show)
        forget_file()
    in_hbase.remove_show(hbase, show)
    if client:
        from_redis(client, show)


def _cells(hbase: Hbase, show: str, slice_: int) -> Iterator[tuple[bytes, bytes, bytes, int]]:
    start, stop = rows_of_show(slice_, show)
    return hbase.scan(_EVENTS, start, stop, keys_only=True)


def _letters(hbase: Hbase, show: str) -> Iterator[Letter]:
    return (letter for letter in read(hbase) if is_of_show(letter.letter.event, show))


def _keys(client: redis.Redis, show: str) -> Iterator[str]:
    """Redis keys of a show. Show names contain no special characters of patterns."""
    for pattern in (f"count:{show}", f"total:{show}", f"vote:{show}[:/]*", f"tally:{show}[:/]*"):
        yield from map(str, client.scan_iter(pattern, count=1000))


def from_redis(client: redis.Redis, show: str) -> None:
    if keys := list(_keys(client, show)):
        client.unlink(*keys)
    in_redis.remove_show(client, show)


def from_warehouse(postgres: psycopg.Connection[Any], show: str) -> None:
    """Remove a show's partition like an old show's, without blocking readers, and refuse new events of it."""
    row = postgres.execute(
        "UPDATE shows SET dropped = coalesce(dropped, now()) WHERE show_id = %s RETURNING number", [show]
    ).fetchone()
    if row:
        partition = f"events_{int(row[0])}"
        attached = "SELECT inhdetachpending FROM pg_inherits WHERE inhrelid = to_regclass(%s)"
        if pending := postgres.execute(attached, [partition]).fetchone():
            how = "FINALIZE" if pending[0] else "CONCURRENTLY"
            postgres.execute(f"ALTER TABLE events DETACH PARTITION {partition} {how}".encode())
        postgres.execute(f"DROP TABLE IF EXISTS {partition}".encode())
    for table in ("odd", "rundown"):
        postgres.execute(f"DELETE FROM {table} WHERE show_id = %s".encode(), [show])
    in_warehouse.remove_show(postgres, show)
