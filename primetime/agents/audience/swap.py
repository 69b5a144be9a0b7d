"""New tables for old ones, all at once: who reads sees those of one show or of the next, never half of them."""

from __future__ import annotations

import time
from collections.abc import Iterable
from pathlib import Path
from typing import TYPE_CHECKING, Any

import psycopg

from primetime.agents.audience.parquet import BLOCK
from primetime.agents.audience.rollups import literal
from primetime.core.errors import PrimetimeError

if TYPE_CHECKING:
    from duckdb import DuckDBPyConnection

# Made with columns and keys by templates/warehouse/schema; each new table is like the old one.
TABLES = ("viewer_shows", "viewer_items", "seconds", "audience_members", "suggestions", "answers")
MAKING = "settling"  # the schema that new tables are made in; no other transaction ever sees it
TRY_S, WAIT_S, PATIENCE_S = 0.2, 0.5, 600.0  # new readers wait behind who waits for a table: so never for long


def begin(postgres: psycopg.Connection[Any]) -> None:
    """Make the new tables, empty. A transaction that does not reach its end leaves nothing of them."""
    postgres.execute(f"CREATE SCHEMA {MAKING}")
    for table in TABLES:
        postgres.execute(f"CREATE TABLE {MAKING}.{table} (LIKE public.{table} INCLUDING ALL)")


def fill(postgres: psycopg.Connection[Any], duck: DuckDBPyConnection, table: str, query: str, work: Path) -> int:
    """Put the rows of DuckDB's query into a new table; how many there are."""
    passing = work / f"{table}.csv"
    duck.execute(f"COPY ({query}) TO {literal(str(passing))} (FORMAT csv, HEADER false)")
    with passing.open("rb") as file, postgres.cursor() as cursor:
        with cursor.copy(f"COPY {MAKING}.{table} FROM STDIN (FORMAT csv, FREEZE)") as rows:
            while block := file.read(BLOCK):
                rows.write(block)
        added = cursor.rowcount
    passing.unlink()
    return added


def finish(postgres: psycopg.Connection[Any], readers: Iterable[str], patience_s: float = PATIENCE_S) -> None:
    """Put the new tables in the old ones' places; the transaction's end makes it so.

    PrimetimeError when somebody reads one of the old ones for longer than `patience_s`.
    """
    for table in TABLES:
        postgres.execute(f"ANALYZE {MAKING}.{table}")
    postgres.execute(f"GRANT SELECT ON ALL TABLES IN SCHEMA {MAKING} TO {', '.join(readers)}")
    _lock(postgres, patience_s)
    for table in TABLES:
        postgres.execute(f"DROP TABLE public.{table}")
        postgres.execute(f"ALTER TABLE {MAKING}.{table} SET SCHEMA public")
    postgres.execute(f"DROP SCHEMA {MAKING}")


def _lock(postgres: psycopg.Connection[Any], patience_s: float) -> None:
    """Have the old tables for this transaction alone. Each try is short, and between them others read."""
    until = time.monotonic() + patience_s
    while True:
        try:
            with postgres.transaction():
                postgres.execute(f"SET LOCAL lock_timeout = '{TRY_S * 1000:.0f}ms'")
                postgres.execute(f"LOCK TABLE {', '.join(f'public.{table}' for table in TABLES)}")
                return
        except psycopg.errors.LockNotAvailable as error:
            if time.monotonic() > until:
                raise PrimetimeError(
                    f"queries on {', '.join(TABLES)} have run for {patience_s / 60:.0f} minutes, so the old tables "
                    "stayed: end them (SELECT pid, query FROM pg_stat_activity), then settle again"
                ) from error
        time.sleep(WAIT_S)
