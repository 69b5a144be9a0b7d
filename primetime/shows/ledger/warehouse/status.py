"""The warehouse's status: the backlog on each collector, the size of each show, and the gaps."""

from __future__ import annotations

from dataclasses import asdict, dataclass, field
from typing import Any

import psycopg

from primetime.inventory.model import Inventory
from primetime.topology import unshipped
from primetime.verify import prometheus_text

_LAG_METRIC = 'primetime_shipper_lag_{}{{sink="warehouse"}}'


@dataclass(frozen=True)
class Show:
    """The size of a show in PostgreSQL. `bytes` includes its index."""

    show: str
    rows: int
    odd: int
    bytes: int


@dataclass(frozen=True)
class Backlog:
    """A collector's backlog for the warehouse. The fields are None if its shipper does not answer, or it has none."""

    events: int | None
    seconds: float | None


@dataclass(frozen=True)
class Status:
    """The warehouse's shows, backlogs and gaps.

    `arrived` includes the `resent` events. `gaps` are parts of spools that were deleted before they were read.
    """

    shows: list[Show]
    waiting: dict[str, Backlog]
    arrived: int
    resent: int
    gaps: list[str] = field(default_factory=list)

    def to_json(self) -> dict[str, Any]:
        return asdict(self)


def status(postgres: psycopg.Connection[Any], inventory: Inventory) -> Status:
    """Query PostgreSQL and each shipper."""
    shows = postgres.execute(
        "SELECT show_id, (SELECT count(*) FROM events WHERE events.show_id = shows.show_id),"
        " (SELECT count(*) FROM odd WHERE odd.show_id = shows.show_id),"
        " pg_total_relation_size(to_regclass('events_' || number)) "
        "FROM shows WHERE dropped IS NULL ORDER BY made DESC, number DESC"
    ).fetchall()
    totals = postgres.execute("SELECT coalesce(sum(arrived), 0), coalesce(sum(resent), 0) FROM positions").fetchone()
    assert totals
    gaps = postgres.execute("SELECT source, start, stop FROM gaps ORDER BY source, noticed").fetchall()
    arrived, resent = map(int, totals)
    ranges = [f"{source}: {start or '1:0'} to {stop}" for source, start, stop in gaps]
    return Status([Show(*row) for row in shows], _backlogs(inventory), arrived, resent, ranges)


def unsettled_shows(postgres: psycopg.Connection[Any]) -> list[str]:
    """Return the shows whose file is missing or older than their events. This counts no rows.

    Only the timer moves `changed`, so PostgreSQL's present statistics are compared too.
    """
    rows = postgres.execute(
        "SELECT show_id FROM shows LEFT JOIN settled USING (show_id) "
        "LEFT JOIN pg_stat_user_tables ON relname = 'events_' || number "
        "WHERE dropped IS NULL AND (at IS NULL OR at < changed OR changes <> n_tup_ins + n_tup_upd + n_tup_del) "
        "AND EXISTS (SELECT FROM events WHERE events.show_id = shows.show_id) ORDER BY show_id"
    )
    return [show for (show,) in rows]


def has_unsettled_rows(postgres: psycopg.Connection[Any], show: str) -> bool:
    """Whether the show has more rows than its file. The statistics are some seconds late."""
    rows = postgres.execute(
        "SELECT FROM settled WHERE show_id = %(show)s "
        "AND events < (SELECT count(*) FROM events WHERE show_id = %(show)s)",
        {"show": show},
    )
    return rows.fetchone() is not None


def has_gaps(postgres: psycopg.Connection[Any], show: str | None = None) -> bool:
    """Whether PostgreSQL may have missed events of a show that it still has, or of any show."""
    rows = postgres.execute(
        "SELECT FROM gaps, shows WHERE dropped IS NULL AND show_id = coalesce(%s, show_id) LIMIT 1", [show]
    )
    return rows.fetchone() is not None


def odd_events(postgres: psycopg.Connection[Any], show: str, limit: int) -> tuple[int, list[str]]:
    """Return the number of a show's events in the table `odd`, and the first of their ids."""
    rows = postgres.execute(
        "SELECT id, count(*) OVER () FROM odd WHERE show_id = %s ORDER BY id LIMIT %s", [show, limit]
    ).fetchall()
    return (rows[0][1] if rows else 0), [event_id for event_id, _ in rows]


def _backlogs(inventory: Inventory) -> dict[str, Backlog]:
    nodes = [node.name for node in inventory.topology.in_group("shipper")]
    backlogs = dict.fromkeys(unshipped.hosts(inventory.topology), Backlog(None, None))
    endpoints = inventory.every_endpoint("shipper", "metrics") if nodes else ()
    for node, endpoint in zip(nodes, endpoints, strict=True):
        try:
            samples = prometheus_text.samples(*endpoint)
            backlogs[node] = Backlog(int(samples[_LAG_METRIC.format("events")]), samples[_LAG_METRIC.format("seconds")])
        except (OSError, ValueError, KeyError):
            backlogs[node] = Backlog(None, None)
    return backlogs
