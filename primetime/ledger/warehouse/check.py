"""Whether the warehouse has a show's events: its rows and odd events are HBase's, id by id.

HBase's ids are copied into a temporary table, and PostgreSQL compares: no memory here grows with the show.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

import psycopg

from primetime.core.event import ID_LENGTH, SALTS, rows_of_show, without_copies
from primetime.storage.hbase import Hbase, side_by_side

NAMED = 20
READERS = 4  # connections to HBase's gateways
ROUNDS = 3  # HBase itself may have been behind
CATCHES_UP_S = 15.0  # a lane that takes nothing for so long is not on its way

# The ids of which HBase has more events than the warehouse, or fewer: one pass over both.
_DIFFERING = """
CREATE TEMP TABLE differing ON COMMIT PRESERVE ROWS AS
SELECT id, sum(there) AS there, sum(there) - sum(here) AS lacking FROM (
    SELECT id, 1 AS there, 0 AS here FROM in_hbase
    UNION ALL SELECT id, 0, 1 FROM events WHERE show_id = %(show)s
    UNION ALL SELECT id, 0, 1 FROM odd WHERE show_id = %(show)s
) AS every GROUP BY id HAVING sum(there) <> sum(here)
"""
# How many events of these ids the warehouse lacks by now.
_MISSING = """
SELECT id, there - (SELECT count(*) FROM events WHERE show_id = %(show)s AND id = differing.id)
    - (SELECT count(*) FROM odd WHERE show_id = %(show)s AND id = differing.id) AS lacking
FROM differing WHERE lacking > 0
"""
_EXTRA = "SELECT id, -lacking AS lacking FROM differing WHERE lacking < 0"

Connection = psycopg.Connection[Any]


@dataclass(frozen=True)
class Checked:
    """`stored` are the events of HBase; `missing` of them the warehouse lacks; `extra` it has, and HBase has not."""

    show: str
    stored: int
    rows: int
    odd: int
    missing: int
    extra: int
    missing_ids: list[str]
    extra_ids: list[str]

    @property
    def is_whole(self) -> bool:
        return not self.missing and not self.extra


def check(postgres: Connection, connect: Callable[[], Hbase], show: str, progress: Callable[[str], None]) -> Checked:
    """Compare a show. Events that are still on their way into the warehouse are waited for as long as any arrive."""
    postgres.execute('CREATE TEMP TABLE IF NOT EXISTS in_hbase (id text COLLATE "C" NOT NULL)')
    for _ in range(ROUNDS):
        extra, extra_ids = _compare(postgres, connect, show, progress)
        if not extra:
            break
    missing = _wait(postgres, show, progress)
    missing_ids = _ids(postgres, show, _MISSING) if missing else []
    stored, rows, odd = (
        _number(postgres, question, show)
        for question in (
            "SELECT count(*) FROM in_hbase",
            "SELECT count(*) FROM events WHERE show_id = %(show)s",
            "SELECT count(*) FROM odd WHERE show_id = %(show)s",
        )
    )
    return Checked(show, stored, rows, odd, missing, extra, missing_ids, extra_ids)


def _compare(
    postgres: Connection, connect: Callable[[], Hbase], show: str, progress: Callable[[str], None]
) -> tuple[int, list[str]]:
    """Read HBase's ids; how many events the warehouse had before that, and HBase has not even now."""
    with postgres.transaction():
        postgres.execute("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ")
        postgres.execute("DELETE FROM in_hbase")  # the first statement fixes what this transaction sees
        with postgres.cursor().copy("COPY in_hbase FROM STDIN") as copy:
            for number, ids in enumerate(_ids_by_slice(connect, show), 1):
                copy.write(ids)
                progress(f"reading the ids of {show} in HBase: {number * 100 // SALTS}%")
        postgres.execute("ANALYZE in_hbase")
        postgres.execute("DROP TABLE IF EXISTS differing")
        postgres.execute(_DIFFERING, {"show": show})
        extra = _number(postgres, _sum(_EXTRA), show)
        return extra, _ids(postgres, show, _EXTRA) if extra else []


def _ids_by_slice(connect: Callable[[], Hbase], show: str) -> Iterator[bytes]:
    """Yield the ids of each slice in HBase as lines for COPY. Reads READERS slices at once: most time is waiting."""
    readers = [connect() for _ in range(READERS)]
    idle = readers.copy()

    def read(slice_: int) -> bytes:
        hbase = idle.pop()
        start, stop = rows_of_show(slice_, show)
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


def _wait(postgres: Connection, show: str, progress: Callable[[str], None]) -> int:
    """How many events of HBase's are missing, once no more of them arrive."""
    missing = _number(postgres, _sum(_MISSING), show)
    until = time.monotonic() + CATCHES_UP_S
    while missing and time.monotonic() < until:
        progress(f"{missing:,} events of {show} are not in the warehouse yet")
        time.sleep(1)
        if (now := _number(postgres, _sum(_MISSING), show)) < missing:
            missing, until = now, time.monotonic() + CATCHES_UP_S
    return missing


def _sum(differing: str) -> str:
    return f"SELECT coalesce(sum(lacking), 0) FROM ({differing}) AS found"


def _ids(postgres: Connection, show: str, differing: str) -> list[str]:
    question = f"SELECT id FROM ({differing}) AS found WHERE lacking > 0 ORDER BY id LIMIT {NAMED}"
    return [row[0] for row in postgres.execute(question, {"show": show})]


def _number(postgres: Connection, question: str, show: str) -> int:
    row = postgres.execute(question, {"show": show}).fetchone()
    assert row
    return int(row[0])
