"""Takes a backup of a topology's store.

A show is read again only if its state has changed: its entries in the ledger, its replayed dead letters, the
erasures, or the last restore. What is read is compared with the last backup, cell by cell, so that a loss is noticed.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field, replace
from hashlib import sha256
from itertools import chain

from primetime.backup import (
    erasure_log,
    given_up_events,
    given_up_spools,
    imported,
    key_chain,
    lifecycle,
    manifest,
    polls,
)
from primetime.backup.cells import StoredCell, rows, scanned, scanned_rows
from primetime.backup.erased_cells import without
from primetime.backup.lock import Lock
from primetime.backup.manifest import Backup, Part
from primetime.backup.pieces import Pieces
from primetime.backup.vault import Damaged, Vault
from primetime.core.errors import NotAsDeclared, PrimetimeError
from primetime.core.progress import Progress
from primetime.storage.classify import Rejected, select
from primetime.storage.hbase import Hbase
from primetime.storage.polls import in_hbase
from primetime.storage.spool.directory import SegmentId
from primetime.storage.tables import digests, erasures, restored_shows
from primetime.storage.tables.dead_letters import REPLAYED
from primetime.storage.tables.ledger import MERGED, read_merged
from primetime.storage.tables.segment_ranges import SegmentRanges

_STORED = b"stored:"


class Shrunk(NotAsDeclared):
    """The store lacks data of the last backup, and no erasure explains it."""


@dataclass(frozen=True)
class Options:
    """`full`: read all shows and all pieces. `accept_loss`: also back up a store that has lost data."""

    full: bool = False
    accept_loss: bool = False
    warehouse: imported.Connect | None = None
    owner: str = ""  # of the lock


@dataclass
class NewBackup:
    """A new backup, with the pieces that it repaired and its warnings."""

    backup: Backup
    repaired: list[str] = field(
        default_factory=list
    )  # damaged pieces that the new backup has written again or replaced
    warnings: list[str] = field(default_factory=list)


def unfinished_file(topology: str) -> str:
    """The manifest of the shows that an interrupted run has read."""
    return f"unfinished/{topology}/manifest"


class _LedgerFacts:
    """Collects the ledger's share of the shows' states while its cells pass.

    That is the number of a show's events and the time of its latest row, which a merge of rows both keeps. The number
    alone could repeat after a return to a snapshot.
    """

    def __init__(self) -> None:
        self._stored: dict[str, tuple[int, int]] = {}
        self.rows = defaultdict[str, list[bytes]](list)  # in the place of `shows` up to version 0.8.0
        self.restored_ms = 0  # the only sign of a restore by a version without `restored_shows`

    @property
    def shows(self) -> dict[str, list[bytes]]:
        return {show: [b"%d at %d" % stored] for show, stored in self._stored.items()}

    def collect(self, cells: Iterable[StoredCell]) -> Iterator[StoredCell]:
        for row in rows(cells):
            written_ms = max(cell[3] for cell in row)
            for segment, name, number, at_ms in row:
                if name.startswith(_STORED):
                    show = name.removeprefix(_STORED).decode()
                    self.rows[show].append(segment + b"=" + number)
                    events, latest_ms = self._stored.get(show, (0, 0))
                    stored_ms = at_ms if segment.startswith(MERGED.encode()) else written_ms
                    self._stored[show] = events + (int(number) if number.isdigit() else 0), max(latest_ms, stored_ms)
                elif name == b"restored":
                    self.restored_ms = max(self.restored_ms, at_ms)
            yield from row


class Run:
    """One run, under the topology's lock. `new` has the topology and the time."""

    def __init__(
        self, hbase: Hbase, vault: Vault, lock: Lock, new: Backup, last: Backup | None, options: Options
    ) -> None:
        self._hbase, self._vault, self._lock, self._new, self._options = hbase, vault, lock, new, options
        self._last = last or Backup(new.topology, 0)
        self._pieces = Pieces(vault, new.topology, new.began_ms, self._last.checked, lock.renew)
        self._erased = self._last.erased | erasure_log.read(vault, new.topology) | erasures.read(hbase)
        self._erased |= polls.revocations(in_hbase.read(hbase))
        self._has_loss = new.accepted_loss
        self._merged = SegmentRanges()
        # A backup shares no piece with those of an earlier key, which then opens nothing once they have expired.
        self._current, *earlier = vault.by_key()
        self._has_same_key = not (last and earlier) or manifest.is_readable(
            self._current, new.topology, self._last.name
        )

    def take(self, progress: Progress) -> NewBackup:
        """Back up the store. The backup exists only when this returns."""
        topology, last = self._new.topology, self._last
        key_chain.extend(self._vault, topology)
        if last.version == 1:
            self._erased |= erasure_log.of_place(self._vault, topology)
        erasure_log.add(self._vault, topology, self._erased)  # also if the backup is refused
        progress("checking old pieces")
        self._pieces.check_share(self._options.full)
        # The ledger first: then everything that it counts is in the tables that are read afterwards.
        ledger = _LedgerFacts()
        cells = ledger.collect(scanned(self._hbase, "ledger"))
        tables = {"ledger": self._store("ledger", "", cells, last.tables.get("ledger"))}
        letters = list(scanned(self._hbase, "deadletters"))
        states, former_states = self._states(ledger, letters)
        tables["deadletters"] = self._store("deadletters", "", letters, last.tables.get("deadletters"))
        shows = self._shows(states, former_states, progress)
        tables |= self._polls(states)
        for kind in (given_up_spools, given_up_events):
            if given_up := kind.read_cells(self._hbase):
                tables[kind.PART] = self._pieces.store(given_up, "")
        warehouse, warnings = imported.take(
            self._options.warehouse, self._pieces, last.warehouse, self._erased, self._options.accept_loss
        )
        backup = replace(
            self._new,
            shows=shows,
            tables=tables,
            warehouse=warehouse,
            erased=self._erased,
            accepted_loss=self._has_loss,
        )
        backup = replace(backup, checked={name: self._pieces.checked[name] for name in sorted(backup.pieces())})
        self._commit(backup)
        lifecycle.warn_of_cold(len(self._pieces.cold & last.pieces()), "their data was read from the store again")
        return NewBackup(backup, sorted((self._pieces.repaired | self._pieces.damaged) - self._pieces.cold), warnings)

    def _commit(self, backup: Backup) -> None:
        self._lock.confirm()
        if lost := backup.pieces() - (self._vault.pieces(backup.topology).keys() - self._pieces.damaged):
            raise PrimetimeError(f"{min(lost)} was removed or damaged during the backup", hint="run it again")
        self._vault.write(manifest.folder(backup.topology) + backup.name, manifest.encode(backup))
        for name in self._vault.place.names(f"unfinished/{backup.topology}/"):
            if name == unfinished_file(backup.topology):
                self._vault.place.remove(name)

    def _shows(self, states: dict[str, str], former_states: dict[str, str], progress: Progress) -> dict[str, Part]:
        shows, unfinished = dict[str, Part](), self._resumable_parts()
        for show, state in states.items():
            before = self._last.shows.get(show)
            parts = (before if self._has_same_key else None, unfinished.get(show))
            known = [
                replace(part, state=state) for part in parts if part and part.state in (state, former_states[show])
            ]
            part = None if self._options.full else next(filter(self._pieces.is_reusable, known), None)
            if part is None:
                progress(f"reading {show}")
                part = self._store_show(show, before, state)
                if not self._has_loss:  # the next run must notice a loss by itself
                    unfinished[show] = part
                    so_far = replace(self._last, shows=unfinished, version=manifest.VERSION)
                    self._vault.write(unfinished_file(self._new.topology), manifest.encode(so_far))
            if part.cells:
                shows[show] = part
        return shows

    def _polls(self, of_shows: dict[str, str]) -> dict[str, Part]:
        parts, states = dict[str, Part](), polls.states(self._hbase, of_shows)
        may_reuse = self._has_same_key and not self._options.full
        for name in sorted({*states, *self._last.tables}):
            table, show = polls.source(name) or ("", "")
            before, state = self._last.tables.get(name), states.get(name, "")
            if not table or (table == "events" and not state):  # receipts are not needed after the final result
                continue
            if before and before.state == state and may_reuse and self._pieces.is_reusable(before):
                parts[name] = before
            elif (
                part := self._store(table, show, polls.cells(self._hbase, table, show), before, state)
            ).cells or state:
                parts[name] = part
        return parts

    def _resumable_parts(self) -> dict[str, Part]:
        """The shows that an interrupted run has read, and compared with the same last backup."""
        name = unfinished_file(self._new.topology)
        if name not in self._vault.place.names(name.removesuffix("manifest")):
            return {}
        try:
            so_far = manifest.decode(self._current.read(name))
        except Damaged:
            return {}
        return so_far.shows if so_far.began_ms == self._last.began_ms else {}

    def _states(self, ledger: _LedgerFacts, letters: Iterable[StoredCell]) -> list[dict[str, str]]:
        """Return {show: digest}, and the same as versions up to 0.8.0 computed it.

        A show that the store does not know any more gets another digest too.
        """
        facts: dict[str, list[bytes]] = {show: [] for show in (*self._last.shows, *ledger.shows)}
        for row in rows(letters):
            values = {name: value for _, name, value, _ in row}
            if REPLAYED in values and not isinstance(event := select(values.get(b"event", b"")), Rejected):
                facts.setdefault(event["show"], []).append(row[0][0])
        for show, version in restored_shows.versions(self._hbase).items():
            facts.setdefault(show, []).append(version)
        # The write-offs of a complete `forget` name its shows. Any show may have events of the other viewers.
        unswept = self._erased.viewers.hashes - digests.swept(self._hbase)
        for show, write_off in digests.write_offs(self._hbase):
            facts.setdefault(show, []).append(write_off)
        common = b"".join([b"%d" % ledger.restored_ms, *sorted(unswept)])
        return [
            {
                show: sha256(
                    b"\n".join([common, b"%d" % self._erased.shows.get(show, -1), *stored.get(show, ()), *lines])
                ).hexdigest()
                for show, lines in sorted(facts.items())
            }
            for stored in (ledger.shows, ledger.rows)
        ]

    def _store_show(self, show: str, before: Part | None, state: str) -> Part:
        if before is None and not self._erased:  # no cell needs a look
            return self._pieces.store_rows(scanned_rows(self._hbase, "events", show), state)
        return self._store("events", show, scanned(self._hbase, "events", show), before, state)

    def _store(self, table: str, show: str, cells: Iterable[StoredCell], before: Part | None, state: str = "") -> Part:
        """Store the cells that are not erased. Raises Shrunk if a cell of the part `before` is missing."""
        what = f"{table} of {show}" if show else f"rows of the table {table}"
        cells = without(self._erased, table, show, cells)
        if before is None:
            return self._pieces.store(cells, state)

        def check(missing: list[StoredCell]) -> None:
            if self._has_loss or (table == "ledger" and missing and self._is_merged(missing[0][0])):
                return
            if any(without(self._erased, table, show, missing)):
                self._erased |= erasures.read(self._hbase)  # an erasure is recorded before its data is deleted
                if any(without(self._erased, table, show, missing)):
                    self._note_loss(f"the store lacks {what} that backup {self._last.name} has", show)

        part = self._pieces.store(_compare_cells(cells, self._pieces.cells(before), check), state)
        # Where old pieces are damaged, only numbers can be compared, unless erasures or merges have changed them.
        is_smaller = self._pieces.damaged & set(before.pieces) and part.cells < before.cells
        if is_smaller and (
            not read_merged(self._hbase).by_source if table == "ledger" else self._erased == self._last.erased
        ):
            self._note_loss(f"the store has fewer {what} than backup {self._last.name}", show)
        return part

    def _is_merged(self, row: bytes) -> bool:
        segment = SegmentId.parse(row.decode())
        if segment not in self._merged:  # a merge may be running
            self._merged = read_merged(self._hbase)
        return segment in self._merged

    def _note_loss(self, message: str, show: str) -> None:
        if not self._options.accept_loss:
            deleted = f"; if the show was deleted, run `show delete {show}` again" if show else ""
            raise Shrunk(
                f"{message}, so no backup was taken and none was deleted",
                hint=f"run `restore` first{deleted}; to continue without that data, run `backup --accept-loss`",
            )
        self._has_loss = True


def _compare_cells(
    new: Iterable[StoredCell], old: Iterable[StoredCell], check: Callable[[list[StoredCell]], None]
) -> Iterator[StoredCell]:
    """Yield `new`, and pass the cells that only `old` has to `check`, row by row. Both are in HBase's order."""
    old_cells, missing = iter(old), list[StoredCell]()
    old_cell = next(old_cells, None)
    for cell in chain(new, [None]):
        while old_cell is not None and (cell is None or old_cell[:2] <= cell[:2]):
            if cell is None or old_cell[:2] != cell[:2]:
                if missing and missing[-1][0] != old_cell[0]:
                    check(missing)
                    missing = []
                missing.append(old_cell)
            old_cell = next(old_cells, None)
        if cell is not None:
            yield cell
    check(missing)
