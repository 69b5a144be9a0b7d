"""Finds the shows that are due: their events have not changed for a while, and their files are out of date."""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Sequence
from typing import Any

import msgspec
import psycopg

from primetime.core.errors import PrimetimeError
from primetime.core.event import DRILL_SHOW
from primetime.data.storage.warehouse.audiences import Config


def record_changes(postgres: psycopg.Connection[Any]) -> None:
    """Record which shows changed since the last call. Uses PostgreSQL's statistics, and reads no events."""
    postgres.execute(
        "INSERT INTO settled AS known (show_id, changes, changed) "
        "SELECT show_id, n_tup_ins + n_tup_upd + n_tup_del, now() "
        "FROM shows JOIN pg_stat_user_tables ON relname = 'events_' || number WHERE dropped IS NULL "
        "ON CONFLICT (show_id) DO UPDATE SET changes = excluded.changes, changed = now() "
        "WHERE known.changes <> excluded.changes "
        # a dropped show is rebuilt in a new table, whose count starts at 0 and may end where the old one did
        "OR known.changed < (SELECT made FROM shows WHERE show_id = known.show_id)"
    )


def shows(postgres: psycopg.Connection[Any], quiet_s: float) -> list[str]:
    """Return the shows whose files must be written, as of the last `record_changes`."""
    rows = postgres.execute(
        "SELECT show_id FROM settled JOIN shows USING (show_id) WHERE dropped IS NULL AND changes > 0 "
        "AND changed <= now() - make_interval(secs => %s) AND (at IS NULL OR at < changed) ORDER BY changed, show_id",
        [quiet_s],
    )
    return [show for (show,) in rows if show != DRILL_SHOW]


def missing_files(postgres: psycopg.Connection[Any], present: Iterable[str]) -> dict[str, bool]:
    """Return the shows whose file was written and is not `present`, and whether PostgreSQL still has their events."""
    rows = postgres.execute(
        "SELECT show_id, dropped IS NULL FROM settled JOIN shows USING (show_id) "
        "WHERE events > 0 AND show_id <> ALL(%s) ORDER BY show_id",
        [list(present)],
    )
    return dict(rows.fetchall())


def has_new_declaration(postgres: psycopg.Connection[Any], config: Config) -> bool:
    """Return whether the tables were built for other audiences or suggestions than those now configured."""
    rows = postgres.execute("SELECT FROM settled WHERE at IS NOT NULL AND declared <> %s LIMIT 1", [digest(config)])
    return rows.fetchone() is not None


def mark_outdated(postgres: psycopg.Connection[Any]) -> None:
    """Have the next run compute the tables again, as after a new declaration."""
    postgres.execute("UPDATE settled SET declared = '' WHERE at IS NOT NULL")


def record_files(
    postgres: psycopg.Connection[Any], config: Config, written: dict[str, int], removed: Sequence[str] = ()
) -> None:
    """Record the written files with their event counts, and the removed ones. Call in the table swap's transaction."""
    for show, events in written.items():
        postgres.execute("UPDATE settled SET at = now(), events = %s WHERE show_id = %s", [events, show])
    postgres.execute("DELETE FROM settled WHERE show_id = ANY(%s)", [list(removed)])
    postgres.execute("UPDATE settled SET declared = %s WHERE at IS NOT NULL", [digest(config)])


def digest(config: Config) -> str:
    declared = [config.audiences, config.suggestions, config.calendar, config.unverified]
    return hashlib.sha256(msgspec.json.encode(declared)).hexdigest()[:16]


def check(postgres: psycopg.Connection[Any], requested: Iterable[str]) -> None:
    """Raise PrimetimeError if a show's events are not in PostgreSQL, because its file would become empty."""
    has_events = dict(postgres.execute("SELECT show_id, dropped IS NULL FROM shows").fetchall())
    for show in requested:
        if show not in has_events:
            raise PrimetimeError(f"the warehouse has no show {show}: it has {', '.join(sorted(has_events)) or 'none'}")
        if not has_events[show]:
            raise PrimetimeError(f"the events of {show} are in its file only, which stays as it is")
