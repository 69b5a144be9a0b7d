"""Backs up friends and rundowns as cells. They are the only data in the warehouse that events cannot give back."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import AbstractContextManager
from typing import TYPE_CHECKING, Any

from primetime.core.errors import PrimetimeError
from primetime.data.backup.cells import StoredCell
from primetime.data.backup.erased_cells import without
from primetime.data.backup.manifest import Part
from primetime.data.backup.pieces import Pieces
from primetime.data.storage.tables.erasures import Erasures

if TYPE_CHECKING:
    import psycopg

FRIENDS = "friends"
RUNDOWN = "rundown"
Connect = Callable[[], AbstractContextManager["psycopg.Connection[Any]"]]


def take(
    connect: Connect | None, pieces: Pieces, before: Mapping[str, Part], erased: Erasures, accept_loss: bool
) -> tuple[dict[str, Part], list[str]]:
    """Return the parts, and warnings. Data that the warehouse lacks or cannot deliver comes from the parts `before`."""
    import psycopg  # imported late: slow

    def cells_before(table: str) -> Iterator[StoredCell]:
        cells = pieces.cells(before[table]) if table in before else ()
        return without(erased, table, "", cells)

    warnings = []
    if connect:
        try:
            with connect() as postgres:
                friends = pieces.store(without(erased, FRIENDS, "", read_friends(postgres)))
                rundown = list(read_rundowns(postgres, erased))
        except (PrimetimeError, psycopg.Error) as error:
            warnings.append(f"friends and rundowns are those of the last backup, because the warehouse failed: {error}")
        else:
            if not accept_loss:
                shows = {show for show, *_ in rundown}
                rundown += [cell for cell in cells_before(RUNDOWN) if cell[0] not in shows]
                if not friends.cells:
                    friends = pieces.store(cells_before(FRIENDS))
                    if friends.cells:
                        warnings.append("the warehouse has no friends, so the backup keeps the last ones: restore them")
            return {FRIENDS: friends, RUNDOWN: pieces.store(sorted(rundown))}, warnings
    return {table: pieces.store(cells_before(table)) for table in before}, warnings


def read_friends(postgres: psycopg.Connection[Any]) -> Iterator[StoredCell]:
    with postgres.transaction(), postgres.cursor("friends") as cursor:
        cursor.itersize = 10_000
        for viewer, friend in cursor.execute("SELECT viewer, friend FROM friends ORDER BY 1, 2"):
            yield viewer.encode(), friend.encode(), b"", 0


def read_rundowns(postgres: psycopg.Connection[Any], erased: Erasures) -> Iterator[StoredCell]:
    """A rundown has no time. It gets one after its show's last deletion, so that only a later deletion erases it."""
    for show, from_ms, to_ms, part in postgres.execute("SELECT show_id, from_ms, to_ms, part FROM rundown"):
        at_ms = erased.shows.get(show, -1) + 1
        yield show.encode(), from_ms.to_bytes(4, signed=True), json.dumps([to_ms, part]).encode(), at_ms


def restore_friends(postgres: psycopg.Connection[Any], cells: Iterable[StoredCell]) -> int:
    """Insert all pairs and return their number, unless friends were imported meanwhile."""
    with postgres.transaction(), postgres.cursor() as cursor:
        if cursor.execute("SELECT FROM friends LIMIT 1").rowcount:
            return 0
        with cursor.copy("COPY friends (viewer, friend) FROM STDIN") as copy:
            for viewer, friend, _, _ in cells:
                copy.write_row((viewer.decode(), friend.decode()))
        return cursor.rowcount - drop_forgotten_friends(cursor)


def drop_forgotten_friends(cursor: psycopg.Cursor[Any]) -> int:
    """Delete the pairs with a forgotten viewer, and return their number. A later `forget` waits for the commit."""
    cursor.execute("LOCK TABLE forgotten IN SHARE MODE")
    return cursor.execute(
        "DELETE FROM friends WHERE EXISTS (SELECT FROM forgotten) AND ("
        "lane.viewer_hash(viewer) IN (SELECT hash FROM forgotten) OR "
        "lane.viewer_hash(friend) IN (SELECT hash FROM forgotten))"
    ).rowcount


def restore_rundowns(postgres: psycopg.Connection[Any], cells: Iterable[StoredCell]) -> int:
    """Insert the rundowns of shows that have none, and return the number of these shows."""
    with postgres.transaction(), postgres.cursor() as cursor:
        existing = {show for (show,) in cursor.execute("SELECT DISTINCT show_id FROM rundown")}
        rows = [
            (show.decode(), int.from_bytes(start, signed=True), *json.loads(rest))
            for show, start, rest, _ in cells
            if show.decode() not in existing
        ]
        cursor.executemany("INSERT INTO rundown (show_id, from_ms, to_ms, part) VALUES (%s, %s, %s, %s)", rows)
    return len({show for show, *_ in rows})
