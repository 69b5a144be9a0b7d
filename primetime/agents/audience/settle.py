"""The job after a show: its Parquet file, everybody's past, audiences and suggestions, from all shows that have a file.

It may be cut short anywhere and run again: files and tables take their places when they are whole.
"""

from __future__ import annotations

import shutil
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from threading import Timer
from typing import TYPE_CHECKING, Any

import psycopg

from primetime.agents.audience import due, parquet, rollups, spark, swap
from primetime.agents.audience.rollups import literal
from primetime.core.errors import PrimetimeError
from primetime.core.progress import Progress
from primetime.storage.warehouse.audiences import Config

if TYPE_CHECKING:
    from duckdb import DuckDBPyConnection

LOCK = "primetime settle"  # of PostgreSQL: one settles at a time
READERS = ("reader", "app")
QUERY_S = 600.0  # of an audience's own query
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
class Settled:
    """What a run made. `wrong`: audience → why its query failed; it has the viewers that it had before."""

    shows: dict[str, int] = field(default_factory=dict)  # written anew → events
    rows: dict[str, int] = field(default_factory=dict)  # table → rows
    audiences: dict[str, int] = field(default_factory=dict)
    wrong: dict[str, str] = field(default_factory=dict)


def settle(
    config: Config,
    shows: Sequence[str] | None = None,
    say: Progress = lambda _: None,
    removed: Sequence[str] = (),
) -> Settled:
    """Write the files of `shows` (None: those that are over), and all tables from all files, when anything is new.

    The files of `removed` shows go first, and with them what the tables had of these.

    PrimetimeError when another run is at it.
    """
    done = Settled()
    with closing(psycopg.connect(config.database, autocommit=True)) as postgres:
        locked = postgres.execute("SELECT pg_try_advisory_lock(hashtext(%s))", [LOCK]).fetchone()
        if not (locked and locked[0]):
            raise PrimetimeError("another run is settling shows: wait until it has ended, then run this again")
        due.look(postgres)
        if shows is None:
            shows = due.shows(postgres, config.quiet_s)
            if not shows and not due.is_declared_anew(postgres, config):
                return done
        due.check(postgres, shows)
        with work_of(config.parquet) as work:
            for show in removed:
                shutil.rmtree(parquet.file_of(config.parquet, show).parent, ignore_errors=True)
            for show in shows:
                say(f"writing the file of {show}")
                with duck_of(config, work) as duck:
                    done.shows[show] = parquet.write(duck, postgres, show, config.parquet, work)
            with duck_of(config, work) as duck, postgres.transaction():
                swap.begin(postgres)
                if parquet.shows(config.parquet):
                    _tables(config, postgres, duck, work, done, say)
                swap.finish(postgres, READERS)
                due.note(postgres, config, done.shows, removed)
    return done


@contextmanager
def work_of(folder: Path) -> Iterator[Path]:
    """A folder for what passes between the engines, and for what does not fit into memory."""
    work = folder / ".work"
    shutil.rmtree(work, ignore_errors=True)  # of a run that was killed: the lock says that it is no more
    work.mkdir(parents=True)
    try:
        yield work
    finally:
        shutil.rmtree(work, ignore_errors=True)


@contextmanager
def duck_of(config: Config, work: Path) -> Iterator[DuckDBPyConnection]:
    import duckdb  # imported late: what serves answers does without it

    settings: dict[str, Any] = {
        "threads": config.threads,
        "memory_limit": f"{config.memory_mb}MB",
        "temp_directory": str(work / "spill"),
        "autoinstall_known_extensions": False,
    }
    with closing(duckdb.connect(config=settings)) as connection:
        yield connection


def _tables(
    config: Config,
    postgres: psycopg.Connection[Any],
    duck: DuckDBPyConnection,
    work: Path,
    done: Settled,
    say: Progress,
) -> None:
    newest_first = parquet.by_time(duck, config.parquet)
    parquet.bring(postgres, "SELECT viewer, friend FROM friends", work / "friends.csv")
    duck.execute(parquet.view(config.parquet))
    duck.execute(
        f"CREATE TABLE friends AS SELECT * FROM read_csv({literal(str(work / 'friends.csv'))}, {parquet.CSV}, "
        "columns = {'viewer': 'VARCHAR', 'friend': 'VARCHAR'})"
    )
    (work / "friends.csv").unlink()
    steps = _steps(config, newest_first)
    if config.spark:
        spark.compute(config, steps, duck, work, say)
    else:
        for table, query in steps:
            say(f"computing {table}")
            duck.execute(f"CREATE TABLE {table} AS {query}")
    duck.execute(f"CREATE TABLE lists AS {LISTS if config.suggestions else NO_LISTS}")
    duck.execute("CREATE TABLE audience_members (audience VARCHAR, viewer VARCHAR)")
    parquet.confine(duck, config.parquet)
    for number, (name, audience) in enumerate(config.audiences.items()):
        say(f"looking for audience {name}")
        _members(postgres, duck, name, audience.sql or f"SELECT viewer FROM audience_{number}", done)
    duck.execute(f"CREATE VIEW answers AS {ANSWERS}")
    for table, query in _published(bool(config.suggestions)):
        say(f"bringing {table} into PostgreSQL")
        done.rows[table] = swap.fill(postgres, duck, table, query, work)


def _steps(config: Config, newest_first: list[str]) -> Iterator[tuple[str, str]]:
    """(table, query) of what is computed of all events, in order."""
    yield from rollups.EVERYBODY.items()
    if config.suggestions:
        yield from rollups.items(config.suggestions, spark.text_at if config.spark else parquet.text_at).items()
        yield from rollups.suggestions(config.suggestions)
    for number, audience in enumerate(config.audiences.values()):
        if not audience.sql:
            yield f"audience_{number}", rollups.members(audience, newest_first)


def _members(postgres: psycopg.Connection[Any], duck: DuckDBPyConnection, name: str, sql: str, done: Settled) -> None:
    """Find an audience's viewers; when its query fails, those that it had before."""
    try:
        with _limit(duck):
            duck.execute(f"INSERT INTO audience_members SELECT {literal(name)}, viewer FROM ({_named(duck, sql)}) AS a")
    except Exception as error:
        done.wrong[name] = str(error).strip().partition("\n\n")[0]
        before = postgres.execute("SELECT viewer FROM public.audience_members WHERE audience = %s", [name]).fetchall()
        if before:
            duck.executemany("INSERT INTO audience_members VALUES (?, ?)", [(name, viewer) for (viewer,) in before])
    counted = duck.execute("SELECT count(*) FROM audience_members WHERE audience = ?", [name]).fetchone()
    done.audiences[name] = counted[0] if counted else 0


def _named(duck: DuckDBPyConnection, sql: str) -> str:
    """The query for whom one of people's own queries names; ValueError when that is not one SELECT of viewers."""
    import duckdb

    if [each.type for each in duck.extract_statements(sql)] != [duckdb.StatementType.SELECT]:
        raise ValueError("this is not one SELECT: write one that gives a column viewer")
    duck.execute(f"CREATE OR REPLACE TEMP TABLE named AS\n{sql}")
    columns = [str(column) for column, *_ in duck.execute("DESCRIBE named").fetchall()]
    if "viewer" not in columns:
        raise ValueError(f"it gives {', '.join(columns)} and no column viewer: write SELECT viewer FROM ...")
    return "SELECT DISTINCT CAST(viewer AS VARCHAR) AS viewer FROM named WHERE CAST(viewer AS VARCHAR) <> ''"


@contextmanager
def _limit(duck: DuckDBPyConnection) -> Iterator[None]:
    """End what runs in the block after QUERY_S: one query without an end would keep all tables as they were."""
    timer = Timer(QUERY_S, duck.interrupt)
    timer.start()
    try:
        yield
    finally:
        timer.cancel()


def _published(suggests: bool) -> Iterator[tuple[str, str]]:
    """(table, query) of what PostgreSQL gets, in the order of its key, which its indexes are quicker with."""
    yield "viewer_shows", "SELECT viewer, show_id, events, votes, first_ms, last_ms FROM viewer_shows ORDER BY ALL"
    yield "seconds", "SELECT show_id, second, type, events, viewers FROM seconds ORDER BY ALL"
    yield "audience_members", "SELECT audience, viewer FROM audience_members ORDER BY ALL"
    if suggests:
        yield "viewer_items", "SELECT viewer, item, first_id FROM viewer_items ORDER BY ALL"
        yield "suggestions", "SELECT viewer, items FROM lists ORDER BY viewer"
    yield "answers", "SELECT viewer, answer FROM answers ORDER BY viewer"
