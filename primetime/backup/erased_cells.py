"""Leaves erased data out of the cells of a backup's parts."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from primetime.backup.cells import StoredCell, rows
from primetime.storage.polls.records import TOKEN
from primetime.storage.tables.erasures import Erasures


def without(erased: Erasures, table: str, show: str, cells: Iterable[StoredCell]) -> Iterator[StoredCell]:
    """The cells of a table that are not erased. `show` is that of cells of `events` and `polls`."""
    if table == "polls":
        revoked = {f"{TOKEN}-{digest}".encode() for digest in erased.tokens}
        yield from (cell for cell in cells if cell[3] > erased.shows.get(show, -1) and cell[1] not in revoked)
    elif not erased or table == "ledger":
        yield from cells
    elif table == "events":
        yield from (cell for cell in cells if not erased.has_event(show, cell[2], cell[3]))
    elif table == "deadletters":
        for row in rows(cells):
            # A row without its event cannot be judged. It is the rest of a letter in a damaged piece of format 1.
            if any(name == b"event" and not erased.has_letter(event, at_ms) for _, name, event, at_ms in row):
                yield from row
    elif table == "friends":
        yield from (cell for cell in cells if not any(erased.has_viewer(name.decode()) for name in cell[:2]))
    else:  # rundown
        yield from (cell for cell in cells if cell[3] > erased.shows.get(cell[0].decode(), -1))
