"""The shows' Parquet files, `show_id=SHOW/events.parquet`: DuckDB, Spark and Trino read their folder as one table."""

from __future__ import annotations

import os
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

from primetime.agents.audience.rollups import literal
from primetime.core.errors import PrimetimeError
from primetime.core.event import ulid_time_ms
from primetime.core.shows.latest_shows import Past

if TYPE_CHECKING:
    from duckdb import DuckDBPyConnection
    from psycopg import Connection

# PostgreSQL's CSV format: NULL is an empty field, and an empty string is quoted.
CSV = (
    "auto_detect = false, header = false, delim = ',', quote = '\"', escape = '\"', "
    "nullstr = '', allow_quoted_nulls = false, new_line = '\\n', "
    "parallel = false"  # parallel readers guess where a row begins, and a name with a line break can mislead them
)
MAX_ROW_BYTES = 1_999_000  # DuckDB refuses lines above 2 MB; only earlier versions stored longer events as rows
RECEIPT = {"verified": "BOOLEAN", "received_ms": "BIGINT"}  # files up to version 0.6.0 lack these columns
COLUMNS = {"id": "VARCHAR", "pos_ms": "INTEGER", "viewer": "VARCHAR", "type": "VARCHAR", "data": "VARCHAR", **RECEIPT}
BLOCK = 1 << 20


def file_of(folder: Path, show: str) -> Path:
    return folder / f"show_id={show}" / "events.parquet"


def shows(folder: Path) -> list[str]:
    """Return the shows that have a file."""
    return sorted(path.parent.name.removeprefix("show_id=") for path in folder.glob("show_id=*/events.parquet"))


class FileCounts(NamedTuple):
    """Numbers of events after a show's file was written."""

    events: int  # in the file
    retained: int  # of these: from the old file, because PostgreSQL lacks them or their verified copies
    oversize: int  # left out


def write_csv(postgres: Connection[Any], query: str, into: Path) -> int:
    """Write the rows of a query to a CSV file. Return the number of rows that were too long, and are left out."""
    oversize = 0
    with into.open("wb") as file, postgres.cursor().copy(f"COPY ({query}) TO STDOUT (FORMAT csv)") as rows:
        for row in rows:
            if len(row) > MAX_ROW_BYTES:
                oversize += 1
            else:
                file.write(row)
    return oversize


def write(duck: DuckDBPyConnection, postgres: Connection[Any], show: str, folder: Path, work: Path) -> FileCounts:
    """Replace a show's file atomically by one with its events from PostgreSQL and from the old file.

    The file never loses an event here, because PostgreSQL may have been created again and have only the late ones.
    Raises PrimetimeError if the file has events and PostgreSQL has none.
    """
    csv_file = work / "events.csv"
    new_file = work / "events.parquet"
    target = file_of(folder, show)
    oversize = write_csv(postgres, f"SELECT {', '.join(COLUMNS)} FROM events WHERE show_id = {literal(show)}", csv_file)
    events = 0
    if csv_file.stat().st_size:
        events = copy(duck, f"SELECT * FROM read_csv({literal(str(csv_file))}, {CSV}, columns = {COLUMNS})", new_file)
    csv_file.unlink()
    has_old_events = _count_events(duck, target) > 0
    if not events:
        if has_old_events:
            raise PrimetimeError(
                f"PostgreSQL has no events of {show}, so its file is unchanged",
                hint=f"run primetime warehouse rebuild {show}",
            )
        return FileCounts(0, 0, oversize)
    only_old = (
        f"SELECT old.* FROM {source(target)} AS old LEFT JOIN {source(new_file)} AS new ON new.id = old.id "
        "WHERE new.id IS NULL OR (old.verified AND new.verified IS NOT TRUE)"
    )
    retained = 0
    if has_old_events:
        retained = duck.execute(f"SELECT count(*) FROM ({only_old})").fetchall()[0][0]
    if retained:
        merged = work / "merged.parquet"
        others = f"SELECT * FROM {source(new_file)} AS new ANTI JOIN ({only_old}) AS old USING (id)"
        events = copy(duck, f"{others} UNION ALL {only_old}", merged)
        new_file = merged
    replace(new_file, target)
    return FileCounts(events, retained, oversize)


def source(file: Path) -> str:
    """Return the SQL that reads one file, without the column that its folder's name would add."""
    return _with_receipts(f"read_parquet({literal(str(file))}, hive_partitioning = false)")


def _with_receipts(files: str) -> str:
    nulls = ", ".join(f"CAST(NULL AS {type_}) AS {column}" for column, type_ in RECEIPT.items())
    return f"(FROM {files} UNION ALL BY NAME SELECT {nulls} WHERE false)"


def copy(duck: DuckDBPyConnection, query: str, file: Path) -> int:
    """Write the events that a query returns to a file, sorted by id. Return their number."""
    statement = f"COPY (FROM ({query}) ORDER BY id) TO {literal(str(file))} (FORMAT parquet, COMPRESSION zstd)"
    return int(duck.execute(statement).fetchall()[0][0])


def replace(new: Path, target: Path) -> None:
    """Rename a file so that it survives a power cut: PostgreSQL drops a show once its file is recorded."""
    target.parent.mkdir(exist_ok=True)
    _sync(new)
    new.rename(target)
    _sync(target.parent)
    _sync(target.parent.parent)


def remove(folder: Path, show: str) -> None:
    """Delete a show's file, and its folder unless that has files of others."""
    file = file_of(folder, show)
    file.unlink(missing_ok=True)
    file.with_name(f".{file.name}.new").unlink(missing_ok=True)  # from an interrupted run of an earlier version
    with suppress(OSError):
        file.parent.rmdir()
    _sync(file.parent if file.parent.exists() else folder)


def _sync(path: Path) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def _count_events(duck: DuckDBPyConnection, file: Path) -> int:
    """Return the number of events in a file; 0 if it is missing or not Parquet, so that it can be written again."""
    import duckdb

    try:
        if not file.exists():
            return 0
        return int(duck.execute(f"SELECT count(*) FROM {source(file)}").fetchall()[0][0])
    except duckdb.InvalidInputException:
        return 0


def view_sql(folder: Path, name: str = "events") -> str:
    """Return the SQL for a view over all shows' files, whose columns are named as in PostgreSQL."""
    files = _with_receipts(
        f"read_parquet({literal(str(folder / 'show_id=*' / 'events.parquet'))}, union_by_name = true, "
        "hive_partitioning = true, hive_types = {'show_id': VARCHAR})"
    )
    columns = f"show_id, id, pos_ms, viewer, type, CAST(data AS JSON) AS data, {', '.join(RECEIPT)}"
    return f"CREATE VIEW {name} AS SELECT {columns} FROM {files}"


def text_at(keys: Sequence[str]) -> str:
    """Return SQL for the text at a path in `data`. Avoids DuckDB's `->`, which reads names like $a and /a as paths."""
    escaped = (name.replace("\\", "\\\\").replace('"', '\\"') for name in keys)
    path = "$" + "".join(f'."{name}"' for name in escaped)
    return f"json_extract_string(data, {literal(path)})"


def measure_shows(duck: DuckDBPyConnection) -> list[Past]:
    """Return the shows of the view `events`, each with the time in the id of its median event."""
    shows = []
    for show, count in duck.execute("SELECT show_id, count(*) FROM events GROUP BY ALL ORDER BY ALL DESC").fetchall():
        query = f"SELECT id FROM events WHERE show_id = {literal(show)} ORDER BY id LIMIT 1 OFFSET {count // 2}"
        median_id = duck.execute(query).fetchall()[0][0]
        shows.append(Past(show, count, ulid_time_ms(median_id)))
    return shows


def confine(duck: DuckDBPyConnection, folder: Path) -> None:
    """Restrict DuckDB's file access to `folder`, irreversibly. Call before running user-supplied queries."""
    duck.execute(f"SET allowed_directories = [{literal(str(folder))}]")
    duck.execute("SET enable_external_access = false")
    duck.execute("SET lock_configuration = true")
