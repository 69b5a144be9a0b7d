"""Takes a backup of a topology's store.

A show is read again only if its state has changed: its entries in the ledger, its replayed dead letters, the
erasures, or the last restore. What is read is compared with the last backup, cell by cell, so that a loss is noticed.
"""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field, replace
from hashlib import sha256
from itertools import chain

from primetime.core.errors import NotAsDeclared, PrimetimeError
from primetime.core.messages.progress import Progress
from primetime.data.backup import (
    erasure_log,
    given_up_events,
    given_up_spools,
    imported,
    key_chain,
    lifecycle,
    manifest,
    polls,
)
from primetime.data.backup.cells import StoredCell, rows, scanned, scanned_rows
from primetime.data.backup.erased_cells import without
from primetime.data.backup.lock import Lock
from primetime.data.backup.manifest import Backup, Part
from primetime.data.backup.pieces import Pieces
from primetime.data.backup.vault import Damaged, Vault
from primetime.data.storage.classify import Rejected, select
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.polls import in_hbase
from primetime.data.storage.spool.directory import SegmentId
from primetime.data.storage.tables import digests, erasures, restored_shows
from primetime.data.storage.tables.dead_letters import REPLAYED
from primetime.data.storage.tables.erasures import Erasures
from primetime.data.storage.tables.ledger import MERGED, read_merged
from primetime.data.storage.tables.segment_ranges import SegmentRanges

_STORED = b"stored:"
NOTES = (given_up_spools, given_up_events)  # parts that are read from several tables


class Shrunk(NotAsDeclared):
    """The store lacks data of the last backup, and no erasure explains it."""


@dataclass(frozen=True)
class Options:
    """The options of one backup."""

    full: bool = False  # read all shows and all pieces
    accept_loss: bool = False  # also back up a store that has lost data
    warehouse: imported.Connect | None = None
    owner: str = ""  # of the lock


@dataclass
class NewBackup:
    """A new backup, with the pieces that it repaired and its warnings."""

    backup: Backup
    repaired: list[str] = field(default_factory=list)  # damaged pieces that it has written again or replaced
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
        self._stored: dict[str, tuple[int, int]] = {}  # show → its events, and the time of its latest row
        self.rows = defaultdict[str, list[bytes]](list)  # versions up to 0.8.0 used these instead of `shows`
        self.restored_ms = 0  # the only sign of a restore by a version without `restored_shows`

    @property
    def shows(self) -> dict[str, list[bytes]]:
        return {show: [b"%d at %d" % stored] for show, stored in self._stored.items()}

    def collect(self, cells: Iterable[StoredCell]) -> Iterator[StoredCell]:
        for row in rows(cells):
            written_ms = max(at_ms for _, _, _, at_ms in row)
            for segment, name, number, at_ms in row:
                if name.startswith(_STORED):
                    show = name.removeprefix(_STORED).decode()
                    self.rows[show].append(segment + b"=" + number)
                    events, latest_ms = self._stored.get(show, (0, 0))
                    stored_ms = at_ms if segment.startswith(MERGED.encode()) else written_ms
                    if number.isdigit():
                        events += int(number)
                    self._stored[show] = events, max(latest_ms, stored_ms)
                elif name == b"restored":
                    self.restored_ms = max(self.restored_ms, at_ms)
            yield from row


class Run:
    """One run, under the topology's lock. `new` has the topology and the time."""

    def __init__(
        self, hbase: Hbase, vault: Vault, lock: Lock, new: Backup, last: Backup | None, options: Options
    ) -> None:
        self._hbase = hbase
        self._vault = vault
        self._lock = lock
        self._new = new
        self._options = options
        self._last = last or Backup(new.topology, 0)
        self._pieces = Pieces(vault, new.topology, new.began_ms, self._last.checked, lock.renew)
        self._erased = self._last.erased | erasure_log.read(vault, new.topology) | erasures.read(hbase)
        self._erased |= polls.revocations(in_hbase.read(hbase))
        self._has_loss = new.accepted_loss
        self._merged = SegmentRanges()
        # A backup shares no piece with those of an earlier key, which then opens nothing once they have expired.
        self._current_key_vault, *with_earlier_keys = vault.by_key()
        self._has_same_key = True
        if last and with_earlier_keys:
            self._has_same_key = manifest.is_readable(self._current_key_vault, new.topology, last.name)

    def take(self, progress: Progress) -> NewBackup:
        """Back up the store. The backup exists only when this returns."""
        topology = self._new.topology
        last = self._last
        key_chain.extend(self._vault, topology)
        if last.version == 1:
            self._erased |= erasure_log.of_place(self._vault, topology)
        erasure_log.add(self._vault, topology, self._erased)  # also if the backup is refused
        progress("checking old pieces")
        self._pieces.check_share(self._options.full)
        # The ledger is read first, so that everything that it counts is in the tables that are read afterwards.
        ledger = _LedgerFacts()
        cells = ledger.collect(scanned(self._hbase, "ledger"))
        tables = {"ledger": self._store("ledger", "", cells, last.tables.get("ledger"))}
        letters = list(scanned(self._hbase, "deadletters"))
        states, former_states = _states(self._hbase, last, self._erased, ledger, letters)
        tables["deadletters"] = self._store("deadletters", "", letters, last.tables.get("deadletters"))
        shows = self._shows(states, former_states, progress)
        tables |= self._polls(states)
        for kind in NOTES:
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
        repaired = (self._pieces.repaired | self._pieces.damaged) - self._pieces.cold
        return NewBackup(backup, sorted(repaired), warnings)

    def _commit(self, backup: Backup) -> None:
        self._lock.confirm()
        needed = backup.pieces()
        intact = self._vault.pieces(backup.topology).keys() - self._pieces.damaged
        if lost := needed - intact:
            raise PrimetimeError(f"{min(lost)} was removed or damaged during the backup", hint="run it again")
        self._vault.write(manifest.folder(backup.topology) + backup.name, manifest.encode(backup))
        for name in self._vault.place.names(f"unfinished/{backup.topology}/"):
            if name == unfinished_file(backup.topology):
                self._vault.place.remove(name)

    def _shows(self, states: dict[str, str], former_states: dict[str, str], progress: Progress) -> dict[str, Part]:
        shows = dict[str, Part]()
        unfinished = self._resumable_parts()
        for show, state in states.items():
            before = self._last.shows.get(show)
            candidates = (before if self._has_same_key else None, unfinished.get(show))
            same_states = (state, former_states[show])
            unchanged = [replace(part, state=state) for part in candidates if part and part.state in same_states]
            part = None
            if not self._options.full:
                part = next(filter(self._pieces.is_reusable, unchanged), None)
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

    def _polls(self, show_states: dict[str, str]) -> dict[str, Part]:
        parts = dict[str, Part]()
        states = polls.states(self._hbase, show_states)
        may_reuse = self._has_same_key and not self._options.full
        for name in sorted({*states, *self._last.tables}):
            table, show = polls.source(name) or ("", "")
            before = self._last.tables.get(name)
            state = states.get(name, "")
            if not table or (table == "events" and not state):  # receipts are not needed after the final result
                continue
            if before and before.state == state and may_reuse and self._pieces.is_reusable(before):
                parts[name] = before
                continue
            part = self._store(table, show, polls.cells(self._hbase, table, show), before, state)
            if part.cells or state:
                parts[name] = part
        return parts

    def _resumable_parts(self) -> dict[str, Part]:
        """The shows that an interrupted run has read, and compared with the same last backup."""
        name = unfinished_file(self._new.topology)
        if name not in self._vault.place.names(name.removesuffix("manifest")):
            return {}
        try:
            so_far = manifest.decode(self._current_key_vault.read(name))
        except Damaged:
            return {}
        return so_far.shows if so_far.began_ms == self._last.began_ms else {}

    def _store_show(self, show: str, before: Part | None, state: str) -> Part:
        if before is None and not self._erased:  # no cell has to be compared or left out
            return self._pieces.store_rows(scanned_rows(self._hbase, "events", show), state)
        return self._store("events", show, scanned(self._hbase, "events", show), before, state)

    def _store(self, table: str, show: str, cells: Iterable[StoredCell], before: Part | None, state: str = "") -> Part:
        """Store the cells that are not erased. Raises Shrunk if a cell of the part `before` is missing."""
        subject = f"{table} of {show}" if show else f"rows of the table {table}"
        cells = without(self._erased, table, show, cells)
        if before is None:
            return self._pieces.store(cells, state)

        def check_missing(missing: list[StoredCell]) -> None:
            if self._has_loss or (table == "ledger" and missing and self._is_merged(missing[0][0])):
                return
            if any(without(self._erased, table, show, missing)):
                self._erased |= erasures.read(self._hbase)  # an erasure is recorded before its data is deleted
                if any(without(self._erased, table, show, missing)):
                    self._note_loss(f"the store lacks {subject} that backup {self._last.name} has", show)

        compared_cells = _compare_cells(cells, self._pieces.cells(before), check_missing)
        part = self._pieces.store(compared_cells, state)
        # Where old pieces are damaged, only the numbers of cells can be compared.
        had_damage = not self._pieces.damaged.isdisjoint(before.pieces)
        if had_damage and part.cells < before.cells and not self._may_have_fewer_cells(table):
            self._note_loss(f"the store has fewer {subject} than backup {self._last.name}", show)
        return part

    def _may_have_fewer_cells(self, table: str) -> bool:
        """Whether merges or erasures can explain that a table has fewer cells than in the last backup."""
        if table == "ledger":
            return bool(read_merged(self._hbase).by_source)
        return self._erased != self._last.erased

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


def read_states(hbase: Hbase, last: Backup, erased: Erasures) -> dict[str, str]:
    """The present state of each show. If a backup's part has the same, it has all events of that show."""
    ledger = _LedgerFacts()
    deque(ledger.collect(scanned(hbase, "ledger")), maxlen=0)
    states, _ = _states(hbase, last, erased, ledger, scanned(hbase, "deadletters"))
    return states


def _states(
    hbase: Hbase, last: Backup, erased: Erasures, ledger: _LedgerFacts, letters: Iterable[StoredCell]
) -> tuple[dict[str, str], dict[str, str]]:
    """Return {show: digest}, and the same as versions up to 0.8.0 computed it.

    A show that the store does not know any more gets another digest too.
    """
    facts: dict[str, list[bytes]] = {show: [] for show in (*last.shows, *ledger.shows)}
    for row in rows(letters):
        values = {name: value for _, name, value, _ in row}
        if REPLAYED not in values:
            continue
        event = select(values.get(b"event", b""))
        if not isinstance(event, Rejected):
            row_key = row[0][0]
            facts.setdefault(event["show"], []).append(row_key)
    for show, version in restored_shows.versions(hbase).items():
        facts.setdefault(show, []).append(version)
    # The write-offs of a complete `forget` name its shows. Any show may have events of the other viewers.
    unswept = erased.viewers.hashes - digests.swept(hbase)
    for show, write_off in digests.write_offs(hbase):
        facts.setdefault(show, []).append(write_off)
    common = b"".join([b"%d" % ledger.restored_ms, *sorted(unswept)])

    def states_with(ledger_facts: dict[str, list[bytes]]) -> dict[str, str]:
        states = {}
        for show, other_facts in sorted(facts.items()):
            erased_until = b"%d" % erased.shows.get(show, -1)
            lines = [common, erased_until, *ledger_facts.get(show, ()), *other_facts]
            states[show] = sha256(b"\n".join(lines)).hexdigest()
        return states

    return states_with(ledger.shows), states_with(ledger.rows)


def _compare_cells(
    new: Iterable[StoredCell], old: Iterable[StoredCell], check: Callable[[list[StoredCell]], None]
) -> Iterator[StoredCell]:
    """Yield `new`, and pass the cells that only `old` has to `check`, row by row. Both are in HBase's order."""
    old_cells = iter(old)
    missing = list[StoredCell]()
    old_cell = next(old_cells, None)
    # The first two fields of a cell are its row and its qualifier. None stands for the end of `new`.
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
