"""Which shows are over: their events have not changed for a while, and their files are older than that."""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Sequence
from typing import Any

import msgspec
import psycopg

from primetime.core.errors import PrimetimeError
from primetime.storage.warehouse.audiences import Config


def look(postgres: psycopg.Connection[Any]) -> None:
    """Note which shows' events have changed since the last look. PostgreSQL counts its changes: nothing is read."""
    postgres.execute(
        "INSERT INTO settled AS known (show_id, changes, changed) "
        "SELECT show_id, n_tup_ins + n_tup_upd + n_tup_del, now() "
        "FROM shows JOIN pg_stat_user_tables ON relname = 'events_' || number WHERE dropped IS NULL "
        "ON CONFLICT (show_id) DO UPDATE SET changes = excluded.changes, changed = now() "
        "WHERE known.changes <> excluded.changes"
    )


def shows(postgres: psycopg.Connection[Any], quiet_s: float) -> list[str]:
    """The shows whose files are to be written, as of the last look."""
    found = postgres.execute(
        "SELECT show_id FROM settled JOIN shows USING (show_id) WHERE dropped IS NULL AND changes > 0 "
        "AND changed <= now() - make_interval(secs => %s) AND (at IS NULL OR at < changed) ORDER BY changed, show_id",
        [quiet_s],
    )
    return [show for (show,) in found]


def is_declared_anew(postgres: psycopg.Connection[Any], config: Config) -> bool:
    """Whether the tables were made for other audiences or suggestions than the configuration has."""
    found = postgres.execute("SELECT FROM settled WHERE at IS NOT NULL AND declared <> %s LIMIT 1", [digest(config)])
    return found.fetchone() is not None


def note(
    postgres: psycopg.Connection[Any], config: Config, written: dict[str, int], removed: Sequence[str] = ()
) -> None:
    """Note which files were written, with their events, or removed, in the transaction that makes the tables."""
    for show, events in written.items():
        postgres.execute("UPDATE settled SET at = now(), events = %s WHERE show_id = %s", [events, show])
    postgres.execute("DELETE FROM settled WHERE show_id = ANY(%s)", [list(removed)])
    postgres.execute("UPDATE settled SET declared = %s WHERE at IS NOT NULL", [digest(config)])


def digest(config: Config) -> str:
    return hashlib.sha256(msgspec.json.encode([config.audiences, config.suggestions])).hexdigest()[:16]


def check(postgres: psycopg.Connection[Any], wanted: Iterable[str]) -> None:
    """PrimetimeError for the first show whose events are not in PostgreSQL: its file would become empty."""
    there = dict(postgres.execute("SELECT show_id, dropped IS NULL FROM shows").fetchall())
    for show in wanted:
        if show not in there:
            raise PrimetimeError(f"the warehouse has no show {show}: it has {', '.join(sorted(there)) or 'none'}")
        if not there[show]:
            raise PrimetimeError(f"the events of {show} are in its file only, which stays as it is")
