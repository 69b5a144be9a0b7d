"""Copies a show into a table, so that the table has exactly the events of the show.

Each batch is compared with the rows of the table in the same range of ids, and the differences are written in one
transaction. An interrupted copy therefore continues where it stopped, and a repeated one writes nothing.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from hashlib import md5
from itertools import islice, pairwise

from primetime.core import program
from primetime.core.errors import PrimetimeError
from primetime.core.plurals import plural
from primetime.data.archive.databases.table import Row, Table

ROWS = 2000  # per transaction


@dataclass
class Copied:
    events: int = 0
    written: int = 0  # new and changed rows
    removed: int = 0  # rows whose event the show no longer has


def copy(table: Table, show: str, rows: Iterable[Row], progress: Callable[[str], None]) -> Copied:
    """Copy `rows`, which must be in the order of their ids. PrimetimeError if they are not."""
    if not table.prepare():
        rows = (row._replace(verified=None, received_ms=None) for row in rows)
    done, after = Copied(), ""
    for batch in _batches(rows):
        last = batch[-1].id if batch else None  # None: all remaining rows of the table
        if any(later <= earlier for earlier, later in pairwise([after, *(row.id for row in batch)])):
            settle = program.command("audience", "settle", show)
            raise PrimetimeError(
                f"the file of {show} is not sorted by event id", hint=f"run {settle}, which writes it again"
            )
        wanted = {row.id: row for row in batch}
        same, others = set[str](), set[str]()
        for event_id, found in table.fingerprints(show, after, last):
            is_same = event_id in wanted and found == fingerprint(wanted[event_id])
            (same if is_same else others).add(event_id)
        new = [row for row in batch if row.id not in same]
        if new or others:
            table.replace(show, sorted(others), new)
        done.events += len(batch)
        done.written += len(new)
        done.removed += len(others - wanted.keys())
        after = last or after
        progress(plural(done.events, "event"))
    return done


def fingerprint(row: Row) -> str:
    """The same value as `fingerprint_sql` in the database."""
    texts = [_md5(text) for text in (row.viewer, row.type, row.data) if text is not None]
    receipt = [str(value) for value in (row.verified, row.received_ms) if value is not None]
    return _md5(" ".join([str(row.pos_ms), *texts, *receipt]))


def _md5(text: str) -> str:
    return md5(text.encode(), usedforsecurity=False).hexdigest()


def _batches(rows: Iterable[Row]) -> Iterator[list[Row]]:
    """Yield batches of rows, and an empty batch at the end."""
    left = iter(rows)
    while batch := list(islice(left, ROWS)):
        yield batch
    yield []
