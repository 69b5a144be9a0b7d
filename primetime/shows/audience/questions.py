"""Queries the warehouse about a show's audience."""

from __future__ import annotations

from bisect import bisect
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

import psycopg

from primetime.shows.audience.rundown import Part

PIECE_MS = 600_000  # for shows without a rundown


@dataclass(frozen=True)
class PartAudience:
    """Activity during a part of a show. `viewers` is None if the show's events were dropped from PostgreSQL."""

    part: str
    from_ms: int
    to_ms: int
    events: int
    viewers: int | None

    @property
    def a_minute(self) -> float:
        """Events per minute, so that parts of different lengths can be compared."""
        return self.events * 60_000 / (self.to_ms - self.from_ms)


@dataclass(frozen=True)
class Return:
    """How many viewers of another show also watched this one."""

    show: str
    viewers: int
    also_here: int


def store_rundown(postgres: psycopg.Connection[Any], show: str, parts: Sequence[Part]) -> None:
    """Store a show's rundown, replacing an earlier one."""
    with postgres.transaction(), postgres.cursor() as cursor:
        cursor.execute("DELETE FROM rundown WHERE show_id = %s", [show])
        cursor.executemany(
            "INSERT INTO rundown VALUES (%s, %s, %s, %s)",
            [(show, part.from_ms, part.to_ms, part.name) for part in parts],
        )


def by_part(postgres: psycopg.Connection[Any], show: str) -> list[PartAudience]:
    """Activity in each part of the rundown, or every ten minutes without one."""
    live = postgres.execute("SELECT FROM shows WHERE show_id = %s AND dropped IS NULL", [show]).fetchone() is not None
    last = "max(pos_ms) FROM events" if live else "max(second) * 1000 FROM seconds"
    pieces = (
        "SELECT part, from_ms, to_ms FROM rundown WHERE show_id = %(show)s UNION ALL "
        "SELECT '', piece * %(piece)s, (piece + 1) * %(piece)s "
        f"FROM generate_series(0, (SELECT {last} WHERE show_id = %(show)s) / %(piece)s) AS piece "
        "WHERE NOT EXISTS (SELECT FROM rundown WHERE show_id = %(show)s)"
    )
    parts = postgres.execute(f"{pieces} ORDER BY from_ms", {"show": show, "piece": PIECE_MS}).fetchall()
    unit_ms = 1 if live else 1000
    counts = _count_spans(postgres, show, [(start // unit_ms, end // unit_ms) for _, start, end in parts], live)
    return [
        PartAudience(name, start, end, *counts.get(number, (0, 0 if live else None)))
        for number, (name, start, end) in enumerate(parts, 1)
    ]


def _count_spans(
    postgres: psycopg.Connection[Any], show: str, spans: list[tuple[int, int]], is_live: bool
) -> dict[int, tuple[int, int | None]]:
    """Number of a span, from 1 → (events, viewers), in one pass over the show.

    Spans may overlap. So all their bounds cut the show into buckets, and each span is joined with its buckets.
    """
    counts = 'count(*), count(DISTINCT viewer COLLATE "C") FROM events' if is_live else "sum(events), NULL FROM seconds"
    bounds = sorted({bound for span in spans for bound in span})
    starts, ends = ([bisect(bounds, span[side]) for span in spans] for side in (0, 1))
    with postgres.transaction(force_rollback=True):
        postgres.execute("SET LOCAL enable_nestloop = off")  # right after a burst, statistics show an empty table
        found = postgres.execute(
            f"SELECT number, {counts} JOIN (SELECT number, generate_series(first, beyond - 1) AS bucket "
            "FROM unnest(%s::int[], %s::int[]) WITH ORDINALITY AS spans (first, beyond, number)) AS buckets "
            f"ON bucket = width_bucket({'pos_ms' if is_live else 'second'}, %s::int[]) "
            "WHERE show_id = %s GROUP BY number",
            [starts, ends, bounds, show],
        )
        return {number: (int(events), viewers) for number, events, viewers in found}


def coverage(postgres: psycopg.Connection[Any], show: str) -> tuple[int, int]:
    """The number of a show's events, and of those that are in no part of its rundown, if it has one."""
    row = postgres.execute(
        "SELECT coalesce(sum(events), 0), coalesce(sum(events) FILTER (WHERE "
        "NOT second <@ (SELECT range_agg(int4range(from_ms / 1000, to_ms / 1000)) "
        "FROM rundown WHERE show_id = %(show)s)), 0) "
        "FROM (SELECT pos_ms / 1000 AS second, count(*) AS events FROM events WHERE show_id = %(show)s GROUP BY 1 "
        "UNION ALL SELECT second, events FROM seconds WHERE show_id = %(show)s "
        "AND NOT EXISTS (SELECT FROM shows WHERE show_id = %(show)s AND dropped IS NULL)) AS by_second",
        {"show": show},
    ).fetchall()[0]
    return int(row[0]), int(row[1])


def by_minute(postgres: psycopg.Connection[Any], show: str) -> list[int]:
    """How many viewers acted in each minute, up to the last that matters: a phone may name any position of a day."""
    found = postgres.execute(
        "SELECT minute, count(*) FROM ("
        "SELECT DISTINCT pos_ms / 60000 AS minute, viewer FROM events WHERE show_id = %s AND viewer <> '') AS acted "
        "GROUP BY minute",
        [show],
    )
    viewers = {int(minute): int(count) for minute, count in found}
    last = max((minute for minute, count in viewers.items() if count * 100 >= max(viewers.values())), default=-1)
    return [viewers.get(minute, 0) for minute in range(last + 1)]


def rundown_of(postgres: psycopg.Connection[Any], show: str) -> list[Part]:
    """The parts of a show's saved rundown."""
    found = postgres.execute("SELECT from_ms, to_ms, part FROM rundown WHERE show_id = %s ORDER BY from_ms", [show])
    return [Part(*row) for row in found]


def returns(postgres: psycopg.Connection[Any], show: str) -> list[Return]:
    """Settled shows, this one first: their number of viewers, and how many of them also watched this show."""
    found = postgres.execute(
        "SELECT other.show_id, count(*), count(here.viewer) FROM viewer_shows AS other "
        "LEFT JOIN viewer_shows AS here ON here.viewer = other.viewer AND here.show_id = %(show)s "
        "GROUP BY other.show_id ORDER BY other.show_id <> %(show)s, other.show_id DESC",
        {"show": show},
    )
    return [Return(*row) for row in found]


def audiences(postgres: psycopg.Connection[Any], show: str) -> dict[str, tuple[int, int]]:
    """Audience → (its number of viewers, how many of them watched this show)."""
    found = postgres.execute(
        "SELECT audience, count(*), count(here.viewer) FROM audience_members LEFT JOIN viewer_shows AS here "
        "ON here.viewer = audience_members.viewer AND here.show_id = %s GROUP BY audience ORDER BY audience",
        [show],
    )
    return {audience: (viewers, present) for audience, viewers, present in found}
