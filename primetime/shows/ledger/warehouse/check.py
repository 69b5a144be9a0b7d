"""Compares a show's rows and odd events in the warehouse with its events in HBase, id by id.

HBase's ids are copied into a temporary table, and PostgreSQL compares them, so memory does not grow with the show.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

import psycopg

from primetime.core.event import ID_LENGTH, SALTS, rows_of_show, without_copies
from primetime.core.plurals import plural
from primetime.core.waiting import deadline, pause
from primetime.data.storage.hbase import Hbase, side_by_side

MAX_LISTED_IDS = 20
READERS = 4  # connections to HBase's gateways
ATTEMPTS = 3  # HBase may be behind the warehouse
STALL_TIMEOUT_S = 15.0  # stop waiting for missing events when none has arrived for this long

# The ids for which HBase and the warehouse have different numbers of events, in one pass over both.
_DIFFERING_SQL = """
CREATE TEMP TABLE differing ON COMMIT PRESERVE ROWS AS
SELECT id, sum(stored) AS stored, sum(stored) - sum(copied) AS lacking FROM (
    SELECT id, 1 AS stored, 0 AS copied FROM in_hbase
    UNION ALL SELECT id, 0, 1 FROM events WHERE show_id = %(show)s
    UNION ALL SELECT id, 0, 1 FROM odd WHERE show_id = %(show)s
) AS both_sides GROUP BY id HAVING sum(stored) <> sum(copied)
"""
# The number of events with these ids that the warehouse still lacks.
_MISSING_SQL = """
SELECT id, stored - (SELECT count(*) FROM events WHERE show_id = %(show)s AND id = differing.id)
    - (SELECT count(*) FROM odd WHERE show_id = %(show)s AND id = differing.id) AS lacking
FROM differing WHERE lacking > 0
"""
_EXTRA_SQL = "SELECT id, -lacking AS lacking FROM differing WHERE lacking < 0"

Connection = psycopg.Connection[Any]


@dataclass(frozen=True)
class Comparison:
    """Numbers of events: `stored` in HBase, `missing` from the warehouse, and `extra` in the warehouse only."""

    show: str
    stored: int
    rows: int
    odd: int
    missing: int
    extra: int
    missing_ids: list[str]
    extra_ids: list[str]

    @property
    def is_complete(self) -> bool:
        return not self.missing and not self.extra


def check(postgres: Connection, connect: Callable[[], Hbase], show: str, progress: Callable[[str], None]) -> Comparison:
    """Compare a show. Waits for missing events as long as some of them arrive."""
    for _ in range(ATTEMPTS):
        extra, extra_ids = _compare(postgres, connect, show, progress)
        if not extra:
            break
    missing = _wait_for_missing(postgres, show, progress)
    missing_ids = _query_ids(postgres, show, _MISSING_SQL) if missing else []
    stored = _query_number(postgres, "SELECT count(*) FROM in_hbase", show)
    rows = _query_number(postgres, "SELECT count(*) FROM events WHERE show_id = %(show)s", show)
    odd = _query_number(postgres, "SELECT count(*) FROM odd WHERE show_id = %(show)s", show)
    return Comparison(show, stored, rows, odd, missing, extra, missing_ids, extra_ids)


def count_missing(
    postgres: Connection, connect: Callable[[], Hbase], show: str, progress: Callable[[str], None]
) -> int:
    """Return the number of events that the warehouse lacks now, without waiting for them."""
    _compare(postgres, connect, show, progress)
    return _query_number(postgres, _sum_query(_MISSING_SQL), show)


def _compare(
    postgres: Connection, connect: Callable[[], Hbase], show: str, progress: Callable[[str], None]
) -> tuple[int, list[str]]:
    """Fill the table `differing`. Return the number and ids of the warehouse's events that HBase, read later, lacks."""
    postgres.execute('CREATE TEMP TABLE IF NOT EXISTS in_hbase (id text COLLATE "C" NOT NULL)')
    with postgres.transaction():
        postgres.execute("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ")
        postgres.execute("DELETE FROM in_hbase")  # the first statement takes the transaction's snapshot
        with postgres.cursor().copy("COPY in_hbase FROM STDIN") as copy:
            for number, ids in enumerate(_ids_by_slice(connect, show), 1):
                copy.write(ids)
                progress(f"reading the ids of {show} in HBase: {number * 100 // SALTS}%")
        postgres.execute("ANALYZE in_hbase")
        postgres.execute("DROP TABLE IF EXISTS differing")
        postgres.execute(_DIFFERING_SQL, {"show": show})
        extra = _query_number(postgres, _sum_query(_EXTRA_SQL), show)
        extra_ids = _query_ids(postgres, show, _EXTRA_SQL) if extra else []
        return extra, extra_ids


def _ids_by_slice(connect: Callable[[], Hbase], show: str) -> Iterator[bytes]:
    """Yield the ids of each slice in HBase as lines for COPY. Reads READERS slices at once: most time is waiting."""
    readers = [connect() for _ in range(READERS)]
    idle = readers.copy()

    def read(salt: int) -> bytes:
        hbase = idle.pop()
        start, stop = rows_of_show(salt, show)
        names = without_copies(cell[1] for cell in hbase.scan("events", start, stop, keys_only=True))
        ids = b"".join(name[:ID_LENGTH] + b"\n" for name in names)
        idle.append(hbase)
        return ids

    try:
        with side_by_side(readers) as pool:
            yield from pool.map(read, range(SALTS))
    finally:
        for hbase in readers:
            hbase.close()


def _wait_for_missing(postgres: Connection, show: str, progress: Callable[[str], None]) -> int:
    """Return the number of missing events when no more of them arrive."""
    missing = _query_number(postgres, _sum_query(_MISSING_SQL), show)
    until = deadline(STALL_TIMEOUT_S)
    while missing and time.monotonic() < until:
        progress(f"waiting for {plural(missing, 'event')} of {show}")
        pause(1)
        still_missing = _query_number(postgres, _sum_query(_MISSING_SQL), show)
        if still_missing < missing:
            missing = still_missing
            until = deadline(STALL_TIMEOUT_S)
    return missing


def _sum_query(differing: str) -> str:
    return f"SELECT coalesce(sum(lacking), 0) FROM ({differing}) AS ids"


def _query_ids(postgres: Connection, show: str, differing: str) -> list[str]:
    query = f"SELECT id FROM ({differing}) AS ids WHERE lacking > 0 ORDER BY id LIMIT {MAX_LISTED_IDS}"
    return [row[0] for row in postgres.execute(query, {"show": show})]


def _query_number(postgres: Connection, query: str, show: str) -> int:
    row = postgres.execute(query, {"show": show}).fetchone()
    assert row
    return int(row[0])
