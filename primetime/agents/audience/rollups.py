"""The SQL for the tables derived from events. It must give the same rows in DuckDB, Spark and PostgreSQL.

Tests and benchmarks compare the engines, so use no syntax that is specific to one of them. The statements run in order,
and each produces the table that it is named after. They read `friends`, `all_events`, and `events`, which has
only those that count for a viewer.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence

from primetime.data.storage.warehouse.audiences import FRIENDS, SIMILAR, Audience, Shows, Suggestions

MAX_ITEMS = 100  # newest items per viewer that are used: the number of pairs grows quadratically
MAX_ITEM_LENGTH = 256  # characters; PostgreSQL refuses a key above 2.7 KB, which would stop all tables
NEAREST = 20  # similar items retained per item
BEST = 10  # candidates per source; the first gets this many points, the last gets one

EVERYBODY = {
    "did": """
        SELECT viewer, show_id, type, count(*) AS events, min(pos_ms) AS first_ms, max(pos_ms) AS last_ms
        FROM events WHERE viewer <> '' GROUP BY viewer, show_id, type""",
    "viewer_shows": """
        SELECT viewer, show_id, CAST(sum(events) AS integer) AS events,
            CAST(sum(CASE WHEN type = 'vote' THEN events ELSE 0 END) AS integer) AS votes,
            min(first_ms) AS first_ms, max(last_ms) AS last_ms
        FROM did GROUP BY viewer, show_id""",
    "seconds": """
        SELECT show_id, second, type, CAST(count(*) AS integer) AS events,
            CAST(count(DISTINCT viewer) AS integer) AS viewers
        FROM (
            SELECT show_id, CAST(floor(pos_ms / 1000.0) AS integer) AS second, type, viewer FROM all_events
        ) AS placed
        GROUP BY show_id, second, type""",
}


def literal(text: str) -> str:
    """Quote any text as an SQL string literal."""
    return "'" + text.replace("'", "''") + "'"


def counted_events(unverified: bool) -> str:
    """Return the query for `events`. Events without a mark count, or an upgrade would empty every audience."""
    return "SELECT * FROM all_events" + ("" if unverified else " WHERE verified IS NOT FALSE")


def members(audience: Audience, newest_first: list[str]) -> str:
    """Return the query for a declared audience's viewers, given the broadcasts. A named show need not be among them."""

    def is_in(shows: Shows) -> str:
        return _one_of("show_id", shows.named or shows.of(newest_first))

    did = f"WHERE {_one_of('type', audience.did)}" if audience.did else ""
    within = is_in(audience.within) if audience.within else "true"
    without = is_in(audience.without) if audience.without else "false"
    return (
        f"SELECT viewer FROM did {did} GROUP BY viewer "
        f"HAVING count(DISTINCT CASE WHEN {within} THEN show_id END) >= {audience.at_least:d} "
        f"AND count(CASE WHEN {without} THEN 1 END) = 0"
    )


def _one_of(column: str, values: Iterable[str]) -> str:
    literals = ", ".join(map(literal, values))
    return f"{column} IN ({literals})" if literals else "false"


def arrows(keys: Sequence[str]) -> str:
    """Return PostgreSQL's expression for the text at a path in `data`."""
    *inner, last = map(literal, keys)
    return f"data{''.join(f'->{name}' for name in inner)}->>{last}"


def items(spec: Suggestions, text_at: Callable[[Sequence[str]], str] = arrows) -> dict[str, str]:
    """Return the statement for `viewer_items`: each viewer's first event per item. `text_at` is engine-specific."""
    return {
        "viewer_items": f"""
        SELECT viewer, item, min(id) AS first_id
        FROM (SELECT viewer, {text_at(spec.item)} AS item, id FROM events WHERE type = {literal(spec.type)}) AS had
        WHERE viewer <> '' AND length(item) BETWEEN 1 AND {MAX_ITEM_LENGTH} GROUP BY viewer, item"""
    }


def suggestions(spec: Suggestions) -> Iterator[tuple[str, str]]:
    """Yield (table, statement) from `viewer_items` to `suggested`: each viewer's best new items, with the reason."""
    yield (
        "had",
        f"""
        SELECT viewer, item FROM (
            SELECT viewer, item, row_number() OVER (PARTITION BY viewer ORDER BY first_id DESC, item) AS place
            FROM viewer_items) AS placed
        WHERE place <= {MAX_ITEMS}""",
    )
    yield "popular", "SELECT item, count(*) AS viewers FROM had GROUP BY item"
    # Scores are integers, because sums of floats depend on their order.
    yield (
        "near",
        f"""
        SELECT item, other, likeness FROM (
            SELECT item, other, likeness, row_number() OVER (PARTITION BY item ORDER BY likeness DESC, other) AS place
            FROM (
                SELECT pair.item, pair.other, CAST(floor(
                    1000000 * pair.viewers / sqrt(one.viewers * other.viewers)
                ) AS bigint) AS likeness
                FROM (
                    SELECT a.item, b.item AS other, count(*) AS viewers
                    FROM had AS a JOIN had AS b ON b.viewer = a.viewer AND b.item <> a.item GROUP BY a.item, b.item
                ) AS pair JOIN popular AS one ON one.item = pair.item JOIN popular AS other ON other.item = pair.other
            ) AS alike) AS placed
        WHERE place <= {NEAREST}""",
    )
    sources = []
    if SIMILAR in spec.sources:
        sources.append("SELECT viewer, item, 0 AS friends, place FROM by_past")
        goes_with = (
            "SELECT h.viewer, n.other AS item, sum(n.likeness) AS score FROM had AS h JOIN near AS n ON n.item = h.item"
        )
        yield "by_past", _best(f"{goes_with} GROUP BY h.viewer, n.other")
    if FRIENDS in spec.sources:
        sources.append("SELECT viewer, item, score AS friends, place FROM by_friends")
        friends_items = (
            "SELECT f.viewer, h.item, count(*) AS score FROM friends AS f JOIN had AS h ON h.viewer = f.friend"
        )
        yield "by_friends", _best(f"{friends_items} GROUP BY f.viewer, h.item")
    yield (
        "best",
        f"""
        SELECT viewer, item, friends, place FROM (
            SELECT viewer, item, CAST(max(friends) AS integer) AS friends, CAST(row_number() OVER (
                PARTITION BY viewer ORDER BY sum({BEST} + 1 - place) DESC, max(friends) DESC, item) AS integer) AS place
            FROM ({" UNION ALL ".join(sources)}) AS found GROUP BY viewer, item) AS placed
        WHERE place <= {spec.keep:d}""",
    )
    yield (
        "suggested",
        """
        SELECT best.viewer, best.place, best.item, best.friends, had_too.item AS goes_with FROM best LEFT JOIN (
            SELECT b.viewer, b.item AS suggested, h.item,
                row_number() OVER (PARTITION BY b.viewer, b.item ORDER BY n.likeness DESC, h.item) AS place
            FROM best AS b JOIN near AS n ON n.other = b.item JOIN had AS h ON h.viewer = b.viewer AND h.item = n.item
        ) AS had_too ON had_too.viewer = best.viewer AND had_too.suggested = best.item AND had_too.place = 1""",
    )


def _best(scored: str) -> str:
    """Return the query for each viewer's best items from one source, excluding items that the viewer has had."""
    return f"""
        SELECT viewer, item, score, place FROM (
            SELECT s.viewer, s.item, s.score,
                row_number() OVER (PARTITION BY s.viewer ORDER BY s.score DESC, s.item) AS place
            FROM ({scored}) AS s LEFT JOIN viewer_items AS v ON v.viewer = s.viewer AND v.item = s.item
            WHERE v.viewer IS NULL) AS placed
        WHERE place <= {BEST}"""
