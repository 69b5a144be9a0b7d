"""Leaves erased data out of the cells of a backup's parts."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from primetime.data.backup.cells import StoredCell, rows
from primetime.data.storage.polls.records import TOKEN
from primetime.data.storage.tables.erasures import Erasures


def without(erased: Erasures, table: str, show: str, cells: Iterable[StoredCell]) -> Iterator[StoredCell]:
    """The cells of a table that are not erased. `show` names the show of the cells of `events` and `polls`."""
    if table == "polls":
        revoked = {f"{TOKEN}-{digest}".encode() for digest in erased.tokens}
        for cell in cells:
            _, name, _, at_ms = cell
            if at_ms > erased.shows.get(show, -1) and name not in revoked:
                yield cell
    elif not erased or table == "ledger":
        yield from cells
    elif table == "events":
        for cell in cells:
            _, _, event, at_ms = cell
            if not erased.has_event(show, event, at_ms):
                yield cell
    elif table == "deadletters":
        for row in rows(cells):
            # A row without its event cannot be judged. It is the rest of a letter in a damaged piece of format 1.
            if any(name == b"event" and not erased.has_letter(event, at_ms) for _, name, event, at_ms in row):
                yield from row
    elif table == "friends":
        for cell in cells:
            viewer, friend, _, _ = cell
            if not erased.has_viewer(viewer.decode()) and not erased.has_viewer(friend.decode()):
                yield cell
    else:  # rundown
        for cell in cells:
            show_of_rundown, _, _, at_ms = cell
            if at_ms > erased.shows.get(show_of_rundown.decode(), -1):
                yield cell
