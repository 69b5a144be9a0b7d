"""The parts of a backup for a show's polls.

`polls:SHOW` has the records and ballots. `receipts:SHOW` has the older versions of repeated events, and exists only
while a poll of the show has no final result.
"""

from __future__ import annotations

from collections.abc import Iterator
from hashlib import sha256
from itertools import pairwise

from primetime.core.event import SALTS, rows_of_show
from primetime.data.backup.cells import StoredCell
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.polls import in_hbase
from primetime.data.storage.polls.records import REVOKED, Records, parse_polls, split_key
from primetime.data.storage.tables.erasures import Erasures

TABLES = {"polls": in_hbase.TABLE, "receipts": "events"}  # by kind of part


def source(part: str) -> tuple[str, str] | None:
    """The table and the show of a part's name, or None if it is not one of these parts."""
    kind, _, show = part.partition(":")
    return (TABLES[kind], show) if show and kind in TABLES else None


def states(hbase: Hbase, show_states: dict[str, str]) -> dict[str, str]:
    """Map each part to a digest that changes with its cells. `show_states` has the same for each show's events."""
    records = in_hbase.read(hbase)
    parts = dict[str, str]()
    for key, text in sorted(records.items()):
        name = f"polls:{split_key(key)[0]}"
        parts[name] = sha256(f"{parts.get(name)}{key}{text}".encode()).hexdigest()
    rounds = (poll for latest in parse_polls(records).values() for poll in latest.rounds)
    unfinished_shows = {poll.show for poll in rounds if not poll.result}
    for show in unfinished_shows:
        if erased := in_hbase.count_erased(hbase, show):
            name = f"polls:{show}"
            parts[name] = sha256(f"{parts[name]}{erased}".encode()).hexdigest()
    receipts = {f"receipts:{show}": show_states[show] for show in unfinished_shows & show_states.keys()}
    return parts | receipts


def cells(hbase: Hbase, table: str, show: str) -> Iterator[StoredCell]:
    if table == in_hbase.TABLE:
        return in_hbase.cells_of_show(hbase, show)
    pages = (page for salt in range(SALTS) for page in hbase.versions(table, *rows_of_show(salt, show)))
    versions = (cell for page in pages for cell in page.cells())
    return (older for newer, older in pairwise(versions) if older[:2] == newer[:2])


def revocations(records: Records) -> Erasures:
    """The revoked read tokens, as erasures that keep them out of a restore."""
    names = (split_key(key)[2].partition("-") for key in records)
    return Erasures(tokens=frozenset(digest for kind, _, digest in names if kind == REVOKED))
