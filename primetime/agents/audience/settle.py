"""The job after a show: writes its Parquet file, then recomputes history, audiences and suggestions from all files.

The job may be interrupted anywhere and run again, because files and tables are replaced atomically.
"""

from __future__ import annotations

import shutil
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from datetime import UTC, datetime
from pathlib import Path
from threading import Timer
from typing import TYPE_CHECKING, Any

import psycopg

from primetime.agents.audience import due, parquet, rollups, spark, swap
from primetime.agents.audience.rollups import literal
from primetime.core.errors import PrimetimeError
from primetime.core.messages.progress import Progress
from primetime.core.shows.latest_shows import rank
from primetime.data.storage.warehouse.audiences import Config

if TYPE_CHECKING:
    from duckdb import DuckDBPyConnection

LOCK = "primetime settle"  # PostgreSQL advisory lock: one run at a time
READERS = ("reader", "app")
QUERY_S = 600.0  # timeout of an audience's custom query
LISTS = """
    SELECT viewer, to_json(list(json_merge_patch(json_object('item', item), json_object(
        'friends', nullif(friends, 0), 'goes_with', goes_with)) ORDER BY place)) AS items
    FROM suggested GROUP BY viewer"""
NO_LISTS = "SELECT '' AS viewer, CAST('[]' AS JSON) AS items WHERE false"
ANSWERS = """
    SELECT viewer, json_object(
        'viewer', viewer, 'audiences', coalesce(audiences, []), 'suggestions', coalesce(items, '[]')) AS answer
    FROM lists FULL JOIN (
        SELECT viewer, list(audience ORDER BY audience) AS audiences FROM audience_members GROUP BY viewer
    ) AS members USING (viewer)"""


@dataclass
class SettleResult:
    """The result of a run. `wrong` maps an audience to its query's error; it retains its previous viewers."""

    shows: dict[str, int] = field(default_factory=dict)  # rewritten show → number of events
    rows: dict[str, int] = field(default_factory=dict)  # table → rows
    audiences: dict[str, int] = field(default_factory=dict)
    wrong: dict[str, str] = field(default_factory=dict)
    failed: dict[str, str] = field(default_factory=dict)  # show whose file could not be written → the error
    warnings: list[str] = field(default_factory=list)


def settle(
    config: Config,
    shows: Sequence[str] | None = None,
    progress: Progress = lambda _: None,
    removed: Sequence[str] = (),
) -> SettleResult:
    """Write the files of `shows` (None: those that are due, if any), and rebuild all tables from all files.

    The files of `removed` shows are deleted first, so their rows disappear from the tables.

    A show that fails does not stop the others. Raises PrimetimeError if all fail, if another run is in progress, or if
    a file is lost, without which the tables would silently lack a show.
    """
    result = SettleResult()
    with closing(psycopg.connect(config.database, autocommit=True)) as postgres:
        locked = postgres.execute("SELECT pg_try_advisory_lock(hashtext(%s))", [LOCK]).fetchone()
        if not (locked and locked[0]):
            raise PrimetimeError("another run is settling shows", hint="wait until it has ended, then run this again")
        due.record_changes(postgres)
        if shows is None:
            missing = due.missing_files(postgres, parquet.shows(config.parquet))
            shows = due.shows(postgres, config.quiet_s)
            shows += [show for show, has_events in missing.items() if has_events and show not in shows]
            if not shows and not due.has_new_declaration(postgres, config):
                return result
        due.check(postgres, shows)
        with scratch_dir(config.parquet) as work:
            for show in removed:
                parquet.remove(config.parquet, show)
            for show in shows:
                progress(f"writing the file of {show}")
                _write_file(config, postgres, show, work, result)
            has_other_work = bool(result.shows or removed)
            if result.failed and not has_other_work and not due.has_new_declaration(postgres, config):
                raise PrimetimeError("; ".join(result.failed.values()))
            if not removed:  # erasing a show from the tables must not wait for another show
                _require_files(config, postgres, result)
            with connect_duckdb(config, work) as duck, postgres.transaction():
                swap.create_new_tables(postgres)
                if parquet.shows(config.parquet):
                    _build_tables(config, postgres, duck, work, result, progress)
                swap.finish(postgres, READERS)
                due.record_files(postgres, config, result.shows, removed)
    return result


def _write_file(config: Config, postgres: psycopg.Connection[Any], show: str, work: Path, result: SettleResult) -> None:
    """Write one show's file, and add the outcome to `result`."""
    import duckdb

    try:
        with connect_duckdb(config, work) as duck:
            written = parquet.write(duck, postgres, show, config.parquet, work)
    except (PrimetimeError, duckdb.Error, psycopg.Error, OSError) as error:
        if postgres.closed:
            raise
        reason = str(error).strip().partition("\n")[0]
        if not isinstance(error, PrimetimeError):
            reason = f"cannot write the file of {show}: {reason}"
        result.failed[show] = reason
        return
    result.shows[show] = written.events
    rebuild = f"run primetime warehouse rebuild {show}"
    if written.retained:
        result.warnings.append(f"PostgreSQL lacks {written.retained:,} of the events in the file of {show}: {rebuild}")
    if written.oversize:
        result.warnings.append(
            f"{written.oversize:,} of the events of {show} cannot be in its file for their size: {rebuild}"
        )


def _require_files(config: Config, postgres: psycopg.Connection[Any], result: SettleResult) -> None:
    """Raise PrimetimeError if a show that is in the tables has lost its file."""
    missing = due.missing_files(postgres, [*parquet.shows(config.parquet), *result.shows])
    for show, has_events in missing.items():
        restore = f"audience settle {show}" if has_events else f"warehouse rebuild {show}"
        raise PrimetimeError(
            f"the file of {show} is missing, so audiences and suggestions are unchanged",
            hint=f"restore it with primetime {restore}, or go on without it: primetime audience settle --remove {show}",
        )


@contextmanager
def scratch_dir(folder: Path) -> Iterator[Path]:
    """Yield a temporary directory for files passed between the engines, and for data that exceeds memory."""
    work = folder / ".work"
    shutil.rmtree(work, ignore_errors=True)  # left by a killed run: the lock proves that it has ended
    work.mkdir(parents=True)
    try:
        yield work
    finally:
        shutil.rmtree(work, ignore_errors=True)


@contextmanager
def connect_duckdb(config: Config, work: Path) -> Iterator[DuckDBPyConnection]:
    import duckdb  # imported late: the HTTP server does not need it

    settings: dict[str, Any] = {
        "threads": config.threads,
        "memory_limit": f"{config.memory_mb}MB",
        "temp_directory": str(work / "spill"),
        "autoinstall_known_extensions": False,
    }
    with closing(duckdb.connect(config=settings)) as connection:
        yield connection


def _build_tables(
    config: Config,
    postgres: psycopg.Connection[Any],
    duck: DuckDBPyConnection,
    work: Path,
    result: SettleResult,
    progress: Progress,
) -> None:
    parquet.write_csv(postgres, "SELECT viewer, friend FROM friends", work / "friends.csv")
    duck.execute(parquet.view_sql(config.parquet, "all_events"))
    duck.execute(f"CREATE VIEW events AS {rollups.counted_events(config.unverified)}")
    if not config.unverified:
        result.warnings += _warn_of_unmarked(duck)
    duck.execute(
        f"CREATE TABLE friends AS SELECT * FROM read_csv({literal(str(work / 'friends.csv'))}, {parquet.CSV}, "
        "columns = {'viewer': 'VARCHAR', 'friend': 'VARCHAR'})"
    )
    (work / "friends.csv").unlink()
    steps = _steps(config, _rank_shows(config, postgres, duck))
    if config.spark:
        spark.compute(config, steps, duck, work, progress)
    else:
        for table, query in steps:
            progress(f"computing {table}")
            duck.execute(f"CREATE TABLE {table} AS {query}")
    duck.execute(f"CREATE TABLE lists AS {LISTS if config.suggestions else NO_LISTS}")
    duck.execute("CREATE TABLE audience_members (audience VARCHAR, viewer VARCHAR)")
    parquet.confine(duck, config.parquet)
    for number, (name, audience) in enumerate(config.audiences.items()):
        progress(f"looking for audience {name}")
        _insert_members(postgres, duck, name, audience.sql or f"SELECT viewer FROM audience_{number}", result)
    duck.execute(f"CREATE VIEW answers AS {ANSWERS}")
    for table, query in _tables_to_publish(bool(config.suggestions)):
        progress(f"bringing {table} into PostgreSQL")
        result.rows[table] = swap.fill(postgres, duck, table, query, work)


def _warn_of_unmarked(duck: DuckDBPyConnection) -> Iterator[str]:
    """Name the shows whose events lack the mark, if this cluster marks events."""
    if duck.execute("SELECT 1 FROM all_events WHERE NOT verified LIMIT 1").fetchall():
        unmarked = "SELECT show_id, count(*) FROM all_events WHERE verified IS NULL GROUP BY ALL ORDER BY ALL"
        for show, events in duck.execute(unmarked).fetchall():
            yield (
                f"an earlier version has stored {events:,} of the events of {show}, which count even if they are "
                f"unverified: run primetime warehouse rebuild {show}"
            )


def _rank_shows(config: Config, postgres: psycopg.Connection[Any], duck: DuckDBPyConnection) -> list[str]:
    """Record the order of the shows for the retention script, and return the broadcasts, latest first.

    Without any broadcast, all shows count: an app may send only a series' bare name.
    """
    ranked = rank(parquet.measure_shows(duck), config.calendar, datetime.now(UTC))
    shows = [past.show for past in ranked]
    broadcasts = [past.show for past, takes_place in ranked.items() if takes_place] or shows
    postgres.execute(
        "UPDATE settled SET recency = array_position(%s::text[], show_id), is_broadcast = show_id = ANY(%s) "
        "WHERE show_id = ANY(%s)",
        [shows, broadcasts or parquet.shows(config.parquet), parquet.shows(config.parquet)],
    )
    return broadcasts


def _steps(config: Config, newest_first: list[str]) -> Iterator[tuple[str, str]]:
    """Yield (table, query) for the tables computed from all events, in order."""
    yield from rollups.EVERYBODY.items()
    if config.suggestions:
        text_at = spark.text_at if config.spark else parquet.text_at
        yield from rollups.items(config.suggestions, text_at).items()
        yield from rollups.suggestions(config.suggestions)
    for number, audience in enumerate(config.audiences.values()):
        if not audience.sql:
            yield f"audience_{number}", rollups.members(audience, newest_first)


def _insert_members(
    postgres: psycopg.Connection[Any], duck: DuckDBPyConnection, name: str, sql: str, result: SettleResult
) -> None:
    """Insert an audience's viewers. If its query fails, insert its previous viewers."""
    try:
        with _query_timeout(duck):
            viewers_query = _custom_query(duck, sql)
            duck.execute(f"INSERT INTO audience_members SELECT {literal(name)}, viewer FROM ({viewers_query}) AS a")
    except Exception as error:
        result.wrong[name] = str(error).strip().partition("\n\n")[0]
        previous = postgres.execute("SELECT viewer FROM public.audience_members WHERE audience = %s", [name]).fetchall()
        if previous:
            duck.executemany("INSERT INTO audience_members VALUES (?, ?)", [(name, viewer) for (viewer,) in previous])
    count_row = duck.execute("SELECT count(*) FROM audience_members WHERE audience = ?", [name]).fetchone()
    result.audiences[name] = count_row[0] if count_row else 0


def _custom_query(duck: DuckDBPyConnection, sql: str) -> str:
    """Run a custom query, and return a query for its viewers. Raises ValueError unless it is one SELECT of viewers."""
    import duckdb

    if [statement.type for statement in duck.extract_statements(sql)] != [duckdb.StatementType.SELECT]:
        raise ValueError("this is not one SELECT: write one that gives a column viewer")
    duck.execute(f"CREATE OR REPLACE TEMP TABLE named AS\n{sql}")
    columns = [str(column) for column, *_ in duck.execute("DESCRIBE named").fetchall()]
    if "viewer" not in columns:
        raise ValueError(f"it gives {', '.join(columns)} and no column viewer: write SELECT viewer FROM ...")
    return "SELECT DISTINCT CAST(viewer AS VARCHAR) AS viewer FROM named WHERE CAST(viewer AS VARCHAR) <> ''"


@contextmanager
def _query_timeout(duck: DuckDBPyConnection) -> Iterator[None]:
    """Interrupt DuckDB after QUERY_S: one endless query would block the update of all tables."""
    timer = Timer(QUERY_S, duck.interrupt)
    timer.start()
    try:
        yield
    finally:
        timer.cancel()


def _tables_to_publish(suggests: bool) -> Iterator[tuple[str, str]]:
    """Yield (table, query) for the tables copied to PostgreSQL, sorted by key so that indexing is faster."""
    yield "viewer_shows", "SELECT viewer, show_id, events, votes, first_ms, last_ms FROM viewer_shows ORDER BY ALL"
    yield "seconds", "SELECT show_id, second, type, events, viewers FROM seconds ORDER BY ALL"
    yield "audience_members", "SELECT audience, viewer FROM audience_members ORDER BY ALL"
    if suggests:
        yield "viewer_items", "SELECT viewer, item, first_id FROM viewer_items ORDER BY ALL"
        yield "suggestions", "SELECT viewer, items FROM lists ORDER BY viewer"
    yield "answers", "SELECT viewer, answer FROM answers ORDER BY viewer"
