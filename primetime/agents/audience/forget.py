"""Removes viewers from the shows' files and from all derived tables."""

from __future__ import annotations

from contextlib import closing
from pathlib import Path
from typing import TYPE_CHECKING

import psycopg

from primetime.agents.audience import due, parquet
from primetime.agents.audience.rollups import literal
from primetime.agents.audience.settle import LOCK, connect_duckdb, scratch_dir
from primetime.data.storage.warehouse.audiences import Config

if TYPE_CHECKING:
    from duckdb import DuckDBPyConnection

TABLES = ("viewer_shows", "viewer_items", "audience_members", "suggestions", "answers", "friends")
# Takes the viewers' items out of their friends' suggestions, and out of everybody's if nobody else had them.
WITHDRAW = """
    WITH theirs AS (SELECT viewer, item FROM viewer_items WHERE viewer = ANY(%(viewers)s)),
    only_theirs AS (SELECT item FROM theirs EXCEPT SELECT item FROM viewer_items WHERE viewer <> ALL(%(viewers)s)),
    withdrawn AS (
        SELECT viewer, array_agg(item) AS names FROM (
            SELECT friends.viewer, item FROM friends JOIN theirs ON theirs.viewer = friend
            UNION SELECT viewer, item FROM suggestions, jsonb_array_elements(items) AS entry, only_theirs
            WHERE item = entry->>'item'
        ) AS pairs GROUP BY viewer
    ), changed AS (
        UPDATE suggestions SET items = to_jsonb(ARRAY(
            SELECT entry FROM jsonb_array_elements(items) WITH ORDINALITY AS entries (entry, place)
            WHERE entry->>'item' <> ALL(names) ORDER BY place
        )) FROM withdrawn WHERE withdrawn.viewer = suggestions.viewer RETURNING suggestions.*
    )
    UPDATE answers SET answer = jsonb_set(answer::jsonb, '{suggestions}', items)::text
    FROM changed WHERE changed.viewer = answers.viewer"""


def forget(config: Config, *viewers: str) -> int:
    """Return the number of events removed from the files. Waits for a running `settle`, which may have read them."""
    with closing(psycopg.connect(config.database, autocommit=True)) as postgres:
        postgres.execute("SELECT pg_advisory_lock(hashtext(%s))", [LOCK])
        with scratch_dir(config.parquet) as work, connect_duckdb(config, work) as duck:
            files = [parquet.file_of(config.parquet, show) for show in parquet.shows(config.parquet)]
            names = ", ".join(map(literal, viewers))
            removed = sum(_rewrite(duck, file, names, work) for file in files)
        with postgres.transaction():
            postgres.execute(WITHDRAW, {"viewers": list(viewers)})
            for table in TABLES:
                deletion = postgres.execute(f"DELETE FROM {table} WHERE viewer = ANY(%s)".encode(), [list(viewers)])
                if deletion.rowcount:
                    due.mark_outdated(postgres)  # the rows of other viewers were computed from these
            postgres.execute("DELETE FROM friends WHERE friend = ANY(%s)", [list(viewers)])
    return removed


def _rewrite(duck: DuckDBPyConnection, file: Path, names: str, work: Path) -> int:
    """Rewrite a file without the events of `names`, a list of SQL literals, if it has any. Return their number."""
    file.with_name(f".{file.name}.new").unlink(missing_ok=True)  # from an interrupted run of an earlier version
    events = parquet.source(file)
    count = int(duck.execute(f"SELECT count(*) FROM {events} WHERE viewer IN ({names})").fetchall()[0][0])
    if count:
        parquet.copy(duck, f"SELECT * FROM {events} WHERE viewer IS NULL OR viewer NOT IN ({names})", work / file.name)
        parquet.replace(work / file.name, file)
    return count
