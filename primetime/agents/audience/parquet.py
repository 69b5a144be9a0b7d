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

# PostgreSQL's CSV format: NULL is an empty field, and an empty string is quoted.
CSV = (
    "auto_detect = false, header = false, delim = ',', quote = '\"', escape = '\"', "
    "nullstr = '', allow_quoted_nulls = false"
)
COLUMNS = {"id": "VARCHAR", "pos_ms": "INTEGER", "viewer": "VARCHAR", "type": "VARCHAR", "data": "VARCHAR"}
BLOCK = 1 << 20


def file_of(folder: Path, show: str) -> Path:
    return folder / f"show_id={show}" / "events.parquet"


def shows(folder: Path) -> list[str]:
    """Return the shows that have a file."""
    return sorted(path.parent.name.removeprefix("show_id=") for path in folder.glob("show_id=*/events.parquet"))


def bring(postgres: Connection[Any], query: str, into: Path) -> None:
    """Write the rows of a query to a CSV file."""
    with into.open("wb") as file, postgres.cursor().copy(f"COPY ({query}) TO STDOUT (FORMAT csv)") as rows:
        for block in rows:
            file.write(block)


def write(duck: DuckDBPyConnection, postgres: Connection[Any], show: str, folder: Path, work: Path) -> int:
    """Export a show from PostgreSQL, and return its number of events. The old file is replaced atomically."""
    csv_file, target = work / "events.csv", file_of(folder, show)
    bring(
        postgres,
        f"SELECT {', '.join(COLUMNS)} FROM events WHERE show_id = {literal(show)}",
        csv_file,
    )
    target.parent.mkdir(parents=True, exist_ok=True)
    new = target.with_name(".events.parquet.new")
    copied = duck.execute(
        f"COPY (SELECT * FROM read_csv({literal(str(csv_file))}, {CSV}, columns = {COLUMNS}) ORDER BY id) "
        f"TO {literal(str(new))} (FORMAT parquet, COMPRESSION zstd)"
    ).fetchall()
    csv_file.unlink()
    if not (events := int(copied[0][0])):
        new.unlink()
        raise PrimetimeError(f"PostgreSQL has no events of {show}: its file stays as it is")
    with new.open("rb") as file:
        os.fsync(file.fileno())
    new.rename(target)
    return events


def view(folder: Path) -> str:
    """Return the SQL for a view `events` over all shows' files, with the same columns as in PostgreSQL."""
    return (
        f"CREATE VIEW events AS SELECT show_id, id, pos_ms, viewer, type, CAST(data AS JSON) AS data FROM read_parquet("
        f"{literal(str(folder / 'show_id=*' / 'events.parquet'))}, hive_partitioning = true, "
        "hive_types = {'show_id': VARCHAR})"
    )


def text_at(keys: Sequence[str]) -> str:
    """Return SQL for the text at a path in `data`. Avoids DuckDB's `->`, which reads names like $a and /a as paths."""
    escaped = (name.replace("\\", "\\\\").replace('"', '\\"') for name in keys)
    path = "$" + "".join(f'."{name}"' for name in escaped)
    return f"json_extract_string(data, {literal(path)})"


def shows_newest_first(duck: DuckDBPyConnection, folder: Path) -> list[str]:
    """Return the shows that have a file, newest first, by the timestamp in the id of their median event."""
    middle = {}
    for show in shows(folder):
        source = f"read_parquet({literal(str(file_of(folder, show)))})"
        row = duck.execute(
            f"SELECT id FROM {source} ORDER BY id LIMIT 1 OFFSET (SELECT count(*) // 2 FROM {source})"
        ).fetchone()
        middle[show] = row[0] if row else ""
    return sorted(middle, key=lambda show: (middle[show], show), reverse=True)


def confine(duck: DuckDBPyConnection, folder: Path) -> None:
    """Restrict DuckDB's file access to `folder`, irreversibly. Call before running user-supplied queries."""
    duck.execute(f"SET allowed_directories = [{literal(str(folder))}]")
    duck.execute("SET enable_external_access = false")
    duck.execute("SET lock_configuration = true")
