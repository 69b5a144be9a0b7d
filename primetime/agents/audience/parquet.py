"""The shows' Parquet files, `show_id=SHOW/events.parquet`: DuckDB, Spark and Trino read their folder as one table."""

from __future__ import annotations

import os
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

from primetime.agents.audience.rollups import literal
from primetime.core.errors import PrimetimeError

if TYPE_CHECKING:
    from duckdb import DuckDBPyConnection
    from psycopg import Connection

# As PostgreSQL writes CSV: NULL is nothing at all, an empty text stands in quotes.
CSV = (
    "auto_detect = false, header = false, delim = ',', quote = '\"', escape = '\"', "
    "nullstr = '', allow_quoted_nulls = false"
)
COLUMNS = {"id": "VARCHAR", "pos_ms": "INTEGER", "viewer": "VARCHAR", "type": "VARCHAR", "data": "VARCHAR"}
BLOCK = 1 << 20


def file_of(folder: Path, show: str) -> Path:
    return folder / f"show_id={show}" / "events.parquet"


def shows(folder: Path) -> list[str]:
    """The shows that have a file."""
    return sorted(path.parent.name.removeprefix("show_id=") for path in folder.glob("show_id=*/events.parquet"))


def bring(postgres: Connection[Any], query: str, into: Path) -> None:
    """The rows of a query as a CSV file."""
    with into.open("wb") as file, postgres.cursor().copy(f"COPY ({query}) TO STDOUT (FORMAT csv)") as rows:
        for block in rows:
            file.write(block)


def write(duck: DuckDBPyConnection, postgres: Connection[Any], show: str, folder: Path, work: Path) -> int:
    """Write a show's file from PostgreSQL; how many events it has. An old one stays until the new one is whole."""
    arriving, target = work / "events.csv", file_of(folder, show)
    bring(
        postgres,
        f"SELECT {', '.join(COLUMNS)} FROM events WHERE show_id = {literal(show)}",
        arriving,
    )
    target.parent.mkdir(parents=True, exist_ok=True)
    new = target.with_name(".events.parquet.new")
    copied = duck.execute(
        f"COPY (SELECT * FROM read_csv({literal(str(arriving))}, {CSV}, columns = {COLUMNS}) ORDER BY id) "
        f"TO {literal(str(new))} (FORMAT parquet, COMPRESSION zstd)"
    ).fetchall()
    arriving.unlink()
    if not (events := int(copied[0][0])):
        new.unlink()
        raise PrimetimeError(f"PostgreSQL has no events of {show}: its file stays as it is")
    with new.open("rb") as file:
        os.fsync(file.fileno())
    new.rename(target)
    return events


def view(folder: Path) -> str:
    """`events` as PostgreSQL has them, of every show that has a file."""
    return (
        f"CREATE VIEW events AS SELECT show_id, id, pos_ms, viewer, type, CAST(data AS JSON) AS data FROM read_parquet("
        f"{literal(str(folder / 'show_id=*' / 'events.parquet'))}, hive_partitioning = true, "
        "hive_types = {'show_id': VARCHAR})"
    )


def text_at(way: Sequence[str]) -> str:
    """SQL for the text at a path in `data`. DuckDB's `->` reads names like $a and /a as paths."""
    escaped = (name.replace("\\", "\\\\").replace('"', '\\"') for name in way)
    path = "$" + "".join(f'."{name}"' for name in escaped)
    return f"json_extract_string(data, {literal(path)})"


def by_time(duck: DuckDBPyConnection, folder: Path) -> list[str]:
    """The shows that have a file, the newest first: by the time in the id of their middle event."""
    middle = {}
    for show in shows(folder):
        place = f"read_parquet({literal(str(file_of(folder, show)))})"
        found = duck.execute(
            f"SELECT id FROM {place} ORDER BY id LIMIT 1 OFFSET (SELECT count(*) // 2 FROM {place})"
        ).fetchone()
        middle[show] = found[0] if found else ""
    return sorted(middle, key=lambda show: (middle[show], show), reverse=True)


def confine(duck: DuckDBPyConnection, folder: Path) -> None:
    """From here on queries of people run: they may read the shows' files and write nothing outside of that folder."""
    duck.execute(f"SET allowed_directories = [{literal(str(folder))}]")
    duck.execute("SET enable_external_access = false")
    duck.execute("SET lock_configuration = true")
