"""A few viewers and shows in a warehouse, small enough to know every answer."""

import json
from collections.abc import Iterable
from pathlib import Path
from typing import Any

import psycopg

from primetime.core.event import ulid
from primetime.data.storage.warehouse.audiences import Audience, Config, Shows, Suggestions
from tests.support.servers.postgres_server import PostgresServer

WEEKS = ("quiz-1", "quiz-2", "quiz-3", "quiz-4")  # the last one is the newest
FIRST_MS, WEEK_MS = 1_700_000_000_000, 7 * 86_400_000
LOYAL = Audience(did=("vote",), at_least=2, within=Shows(last=3), without=Shows(this=True))


def event(number: int, show: str, user: str | None, type_: str, pos_ms: int = 1000, **data: Any) -> str:
    """An event of a show in its week, as a line."""
    event_id = ulid(FIRST_MS + WEEKS.index(show) * WEEK_MS + pos_ms, number)
    found = {"id": event_id, "show": show, "pos_ms": pos_ms, "user": user, "type": type_, "data": data}
    return json.dumps({key: value for key, value in found.items() if value is not None})


def votes(first: int = 0, **shows_of: str) -> list[str]:
    """Votes by viewer and week: anna="124". `first` is the number of the first event."""
    pairs = [(user, f"quiz-{week}") for user, weeks in shows_of.items() for week in weeks]
    return [event(first + number, show, user, "vote", choice="a") for number, (user, show) in enumerate(pairs)]


def opened(**items_of: str) -> list[str]:
    """Events of viewers who open items in the newest show. Each letter is an item."""
    pairs = [(user, item) for user, items in items_of.items() for item in items]
    return [event(number, WEEKS[-1], user, "open", item=item) for number, (user, item) in enumerate(pairs)]


def deliver(server: PostgresServer, events: Iterable[str]) -> None:
    with server.connect() as connection:
        put(connection, events)


def put(postgres: psycopg.Connection[Any], events: Iterable[str]) -> None:
    """Put events where the shipper's lane puts them."""
    rows = [
        (each["show"], each["id"], each["pos_ms"], 0, each.get("user"), each["type"], json.dumps(each["data"]))
        for each in map(json.loads, events)
    ]
    with postgres.cursor() as cursor:
        for show in sorted({show for show, *_ in rows}):
            cursor.execute("SELECT lane.open_show(%s)", [show])
        with cursor.copy("COPY events (show_id, id, pos_ms, digest, viewer, type, data) FROM STDIN") as copy:
            for row in rows:
                copy.write_row(row)


def config(server: PostgresServer, folder: Path, **more: Any) -> Config:
    declared = {"audiences": {"loyal": LOYAL}, "suggestions": Suggestions("open", ("item",)), "threads": 1}
    return Config(server.conninfo(), folder, **{**declared, **more})
