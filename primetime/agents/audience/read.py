"""Read access to the shows' files: exports one as Parquet or CSV, and runs SQL queries on all of them."""

from __future__ import annotations

import shutil
from contextlib import closing
from typing import IO, TYPE_CHECKING

from primetime.agents.audience import parquet
from primetime.core.errors import PrimetimeError
from primetime.data.storage.warehouse.audiences import Config
from primetime.data.storage.warehouse.csv_output import exact_lines

if TYPE_CHECKING:
    from duckdb import DuckDBPyConnection

FORMATS = ("parquet", "csv")
ROWS = 10_000  # fetched at a time


def export(config: Config, show: str, format_: str, out: IO[bytes]) -> None:
    """Write a show's events, ordered by id. Raises PrimetimeError if the show was never settled."""
    file = parquet.file_of(config.parquet, show)
    if show not in parquet.shows(config.parquet):
        available = ", ".join(parquet.shows(config.parquet))
        raise PrimetimeError(f"{show} has no file yet" + (f" (there are files of {available})" if available else ""))
    if format_ == "parquet":
        with file.open("rb") as events:
            shutil.copyfileobj(events, out)
        return
    run_query(config, f"SELECT * FROM {parquet.source(file)}", out)


def run_query(config: Config, sql: str, out: IO[bytes]) -> None:
    """Run a query and write the result as exact CSV with a header. The view `events` has every settled show.

    Raises PrimetimeError if `sql` is not a single SELECT, or DuckDB rejects it.
    """
    import duckdb  # imported late: the HTTP server does not need it

    with closing(duckdb.connect(config={"threads": config.threads, "memory_limit": f"{config.memory_mb}MB"})) as duck:
        try:
            if [statement.type for statement in duck.extract_statements(sql)] != [duckdb.StatementType.SELECT]:
                raise PrimetimeError("this is not one SELECT: the shows' files are only read")
            if parquet.shows(config.parquet):
                duck.execute(parquet.view_sql(config.parquet))
            parquet.confine(duck, config.parquet)
            _write(duck.execute(sql), out)
        except duckdb.Error as error:
            raise PrimetimeError(str(error).strip()) from error


def _write(result: DuckDBPyConnection, out: IO[bytes]) -> None:
    batch = [tuple(column for column, *_ in result.description or ())]
    while batch:
        out.write("".join(f"{line}\n" for line in exact_lines(batch)).encode())
        batch = result.fetchmany(ROWS)
