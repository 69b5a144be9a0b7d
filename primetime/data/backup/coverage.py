"""Finds the data of a store that a backup lacks. A table that is neither compared nor known to be derived is named."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterable, Iterator
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from primetime.data.backup import imported, left_out, polls
from primetime.data.backup.backup_set import cells_of
from primetime.data.backup.cells import StoredCell, scanned
from primetime.data.backup.erased_cells import without
from primetime.data.backup.manifest import Backup, Part
from primetime.data.backup.taking import NOTES, read_states
from primetime.data.backup.vault import Vault
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.polls import in_hbase
from primetime.data.storage.polls.records import RESULT
from primetime.data.storage.tables import erasures
from primetime.data.storage.tables.erasures import Erasures

if TYPE_CHECKING:
    import psycopg


def list_lacking(
    hbase: Hbase, vault: Vault | None, backup: Backup, ignored_shows: Collection[str], ignored_event: str
) -> list[str]:
    """Name the data that only HBase has. Without a vault, `backup` is empty. `ignored_event` is a pattern."""
    tables = set(hbase.table_names())
    lacking = [f"the table {name} of HBase" for name in sorted(tables - left_out.OWN_TABLES)]
    if "ledger" not in tables:  # no shipper can have stored anything
        return lacking
    erased = backup.erased | erasures.read(hbase)
    comparison = _Comparison(hbase, vault, backup, erased, ignored_shows, re.compile(ignored_event.encode()).match)
    states = read_states(hbase, backup, erased)
    return [*lacking, *comparison.events(states), *comparison.polls(states), *comparison.letters_and_notes()]


def list_lacking_imports(
    postgres: psycopg.Connection[Any], vault: Vault | None, backup: Backup, ignored_shows: Collection[str]
) -> list[str]:
    """Name the imported data that only the warehouse has."""
    lacking = []
    friends = without(backup.erased, imported.FRIENDS, "", imported.read_friends(postgres))
    if any(_not_among(friends, _cells_of(vault, backup.warehouse.get(imported.FRIENDS)))):
        lacking.append("the imported friends")
    known = {cell[:3] for cell in _cells_of(vault, backup.warehouse.get(imported.RUNDOWN))}
    shows = {cell[0].decode() for cell in imported.read_rundowns(postgres, backup.erased) if cell[:3] not in known}
    return lacking + [f"the rundown of {show}" for show in sorted(shows - set(ignored_shows))]


@dataclass(frozen=True)
class _Comparison:
    hbase: Hbase
    vault: Vault | None
    backup: Backup
    erased: Erasures
    ignored_shows: Collection[str]
    is_invented: Callable[[bytes], object]

    def events(self, states: dict[str, str]) -> Iterator[str]:
        for show, state in states.items():
            part = self.backup.shows.get(show)
            if (part and part.state == state) or show in self.ignored_shows:
                continue
            if self._has_real_event(_not_among(self._stored("events", show), _cells_of(self.vault, part))):
                yield f"stored events of {show}"

    def polls(self, show_states: dict[str, str]) -> Iterator[str]:
        for name, state in polls.states(self.hbase, show_states).items():
            table, show = polls.source(name) or ("", "")
            part = self.backup.tables.get(name)
            if (part and part.state == state) or not self._has_had_viewers(show):
                continue
            cells = without(self.erased, table, show, polls.cells(self.hbase, table, show))
            new = self._new(cells, part)
            if table == in_hbase.TABLE:
                yield from _name_polls(show, list(new))
            elif self._has_real_event(new):
                yield f"the times of repeated votes of {show}"

    def letters_and_notes(self) -> Iterator[str]:
        letters = _not_among(self._stored("deadletters"), _cells_of(self.vault, self.backup.tables.get("deadletters")))
        if self._has_real_event(cell for cell in letters if cell[1] == b"event"):
            yield "dead letters"
        if not any(map(self._has_had_viewers, self.backup.shows)):  # then they can qualify no backup's events
            return
        if any(any(self._new(kind.read_cells(self.hbase), self.backup.tables.get(kind.PART))) for kind in NOTES):
            yield "the notes of ledger accept"

    def _stored(self, table: str, show: str = "") -> Iterator[StoredCell]:
        return without(self.erased, table, show, scanned(self.hbase, table, show))

    def _new(self, cells: Iterable[StoredCell], part: Part | None) -> Iterator[StoredCell]:
        """The cells that a part lacks, or has with another value or time."""
        known = set(map(hash, _cells_of(self.vault, part)))
        return (cell for cell in cells if hash(cell) not in known)

    def _has_real_event(self, cells: Iterable[StoredCell]) -> bool:
        return not all(self.is_invented(event) for _, _, event, _ in cells)

    def _has_had_viewers(self, show: str) -> bool:
        """Without viewers, a poll is that of a rehearsal. A final result outlives the votes of forgotten ones."""
        if show in self.ignored_shows:
            return False
        return bool(self.erased.viewers.hashes) or self._has_real_event(self._stored("events", show))


def _name_polls(show: str, cells: Collection[StoredCell]) -> list[str]:
    rows = [row.decode() for row, name, _, _ in cells if name.endswith(RESULT.encode())]
    final = dict.fromkeys(row.partition(f":{show}:")[2] for row in rows)
    if cells and not final:
        return [f"the times and tokens of the polls of {show}"]
    return [f"the final result of the poll {poll} of {show}" for poll in final]


def _cells_of(vault: Vault | None, part: Part | None) -> Iterator[StoredCell]:
    return cells_of(vault, part) if vault and part else iter(())


def _not_among(cells: Iterator[StoredCell], others: Iterator[StoredCell]) -> Iterator[StoredCell]:
    """Both are in HBase's order, which is that of their first two fields."""
    other = next(others, None)
    for cell in cells:
        while other is not None and other[:2] < cell[:2]:
            other = next(others, None)
        if other is None or other[:2] != cell[:2]:
            yield cell
