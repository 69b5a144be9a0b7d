"""The shows' files for others: one as it is or as CSV, and questions about all of them."""

from __future__ import annotations

import csv
import io
import shutil
from contextlib import closing
from typing import IO, TYPE_CHECKING

from primetime.agents.audience import parquet
from primetime.agents.audience.rollups import literal
from primetime.core.errors import PrimetimeError
from primetime.storage.warehouse.audiences import Config

if TYPE_CHECKING:
    from duckdb import DuckDBPyConnection

FORMATS = ("parquet", "csv")
ROWS = 10_000  # at a time


def export(config: Config, show: str, format_: str, out: IO[bytes]) -> None:
    """Write a show's events, by id. PrimetimeError when the show was never settled."""
    file = parquet.file_of(config.parquet, show)
    if show not in parquet.shows(config.parquet):
        there = ", ".join(parquet.shows(config.parquet)) or "none"
        raise PrimetimeError(f"{show} has no file yet: settle it first; there are files of {there}")
    if format_ == "parquet":
        with file.open("rb") as events:
            shutil.copyfileobj(events, out)
        return
    ask(config, f"SELECT * FROM read_parquet({literal(str(file))}, hive_partitioning = false)", out)


def ask(config: Config, sql: str, out: IO[bytes]) -> None:
    """Write the answer to a question as CSV with a header: `events` has every show that was settled.

    PrimetimeError when it is not one SELECT, or DuckDB refuses it.
    """
    import duckdb  # imported late: what serves answers does without it

    with closing(duckdb.connect(config={"threads": config.threads, "memory_limit": f"{config.memory_mb}MB"})) as duck:
        try:
            if [each.type for each in duck.extract_statements(sql)] != [duckdb.StatementType.SELECT]:
                raise PrimetimeError("this is not one SELECT: the shows' files are only read")
            if parquet.shows(config.parquet):
                duck.execute(parquet.view(config.parquet))
            parquet.confine(duck, config.parquet)
            _write(duck.execute(sql), out)
        except duckdb.Error as error:
            raise PrimetimeError(str(error).strip()) from error


def _write(answer: DuckDBPyConnection, out: IO[bytes]) -> None:
    text = io.TextIOWrapper(out, encoding="utf-8", newline="", write_through=False)
    rows = csv.writer(text, lineterminator="\n")
    rows.writerow([column for column, *_ in answer.description or ()])
    while some := answer.fetchmany(ROWS):
        rows.writerows(some)
    text.flush()
    text.detach()
