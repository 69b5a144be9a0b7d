"""Takes and restores backups of a topology's store.

A show is read again only if the shippers' ledger or the dead letters have changed since the last backup, because only
then new events were stored. Otherwise the new backup uses the pieces of the last one.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator
from dataclasses import asdict, dataclass, field, replace
from datetime import UTC, datetime
from hashlib import sha256
from typing import Any

from primetime.backup.cells import Digest, Found, by_row, unpacked
from primetime.backup.vault import Vault
from primetime.core import program
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.event import SALTS
from primetime.core.progress import Progress
from primetime.storage.hbase import Cell, Hbase
from primetime.storage.tables import forgotten
from primetime.storage.tables.forgotten import Forgotten
from primetime.storage.tables.ledger import everything

VERSION = 1
PIECE_BYTES = 16 << 20  # of uncompressed cells
PUT_CELLS = 10_000
OTHERS = ("deadletters", "ledger")  # tables that are backed up as a whole

Ranges = Iterable[tuple[bytes, bytes]]  # (start, stop) of each scan


@dataclass(frozen=True)
class Part:
    """A table, or one show of the table `events`. `state` is a digest of its ledger entries from before it was read."""

    cells: int
    digest: str
    pieces: tuple[str, ...]
    state: str = ""


@dataclass(frozen=True)
class Backup:
    """The contents of a backup. It has everything that was stored before `began_ms`."""

    topology: str
    began_ms: int
    shows: dict[str, Part] = field(default_factory=dict)
    tables: dict[str, Part] = field(default_factory=dict)
    counts: dict[str, dict[str, str]] = field(default_factory=dict)  # from Redis, to compare with a recount
    secrets: tuple[str, ...] = ()  # only names; a backup has no secret's value
    version: int = VERSION

    @property
    def name(self) -> str:
        return f"{datetime.fromtimestamp(self.began_ms / 1000, UTC):%Y-%m-%dT%H%M%SZ}"

    @property
    def events(self) -> int:
        return sum(part.cells for part in self.shows.values())

    def pieces(self) -> set[str]:
        return {piece for part in (*self.shows.values(), *self.tables.values()) for piece in part.pieces}


def take(hbase: Hbase, vault: Vault, new: Backup, last: Backup | None, progress: Progress) -> Backup:
    """Back up the store; `new` has the topology and the time. The backup exists only when this returns."""
    tables = {name: _kept(hbase, name, [(b"", b"")], vault) for name in OTHERS}
    also = tables["deadletters"].digest
    if forgotten.read_if_any(hbase).hashes:  # so shows are read again without the events of these viewers
        tables[forgotten.TABLE] = _kept(hbase, forgotten.TABLE, [(b"", b"")], vault)
        also += tables[forgotten.TABLE].digest
    shows = dict[str, Part]()
    for show, state in _states(hbase, also).items():
        before = last.shows.get(show) if last else None
        if before and before.state == state:
            shows[show] = before
        else:
            progress(f"reading {show}")
            shows[show] = replace(_kept(hbase, "events", ranges(show), vault), state=state)
    backup = replace(new, shows=shows, tables=tables)
    vault.place.write(f"{_folder(new.topology)}{backup.name}", vault.sealed(json.dumps(asdict(backup)).encode()))
    return backup


def ranges(show: str) -> Ranges:
    """Return the scans that read a show, one for each salt."""
    name = show.encode()
    return [(bytes((slice_,)) + name + b"\0", bytes((slice_,)) + name + b"\1") for slice_ in range(SALTS)]


def _states(hbase: Hbase, also: str) -> dict[str, str]:
    """Return {show: digest}; the digest changes when events of the show were stored."""
    found = dict[str, list[str]]()
    for segment, row in everything(hbase).items():
        for show, number in row.stored_by_show.items():
            found.setdefault(show, []).append(f"{segment}={number}")
    return {show: sha256("\n".join([also, *sorted(said)]).encode()).hexdigest() for show, said in found.items()}


def _kept(hbase: Hbase, table: str, scans: Ranges, vault: Vault) -> Part:
    digest, pieces, piece = Digest(), list[str](), bytearray()
    for cell in _scanned(hbase, table, scans):
        piece += digest.add(cell)
        if len(piece) >= PIECE_BYTES:
            pieces.append(vault.put(bytes(piece)))
            piece.clear()
    if piece:
        pieces.append(vault.put(bytes(piece)))
    return Part(digest.cells, digest.text(), tuple(pieces))


def _scanned(hbase: Hbase, table: str, scans: Ranges) -> Iterator[Found]:
    for start, stop in scans:
        yield from hbase.scan(table, start, stop)


def _folder(topology: str) -> str:
    return f"backups/{topology}/"


def names(vault: Vault, topology: str) -> list[str]:
    """Return the names of a topology's backups, oldest first."""
    return sorted(name.rpartition("/")[2] for name in vault.place.names(_folder(topology)))


def read(vault: Vault, topology: str, name: str = "") -> Backup:
    """Return a backup by its name, or the last one. UsageError lists the existing backups."""
    there = names(vault, topology)
    if not there:
        raise UsageError(f"no backup of {topology} found: create one with {program.command('backup', '--to', 'PLACE')}")
    if name and name not in there:
        raise UsageError(f"no backup {name}: choose from {', '.join(there)}")
    plain: dict[str, Any] = json.loads(vault.opened(_folder(topology) + (name or there[-1])))
    if plain["version"] > VERSION:
        raise PrimetimeError(
            f"the backup has format version {plain['version']}, which this version cannot read: use a newer version "
            "of primetime"
        )
    parts = {key: {name: _part(each) for name, each in plain[key].items()} for key in ("shows", "tables")}
    return Backup(**{**plain, **parts, "secrets": tuple(plain["secrets"])})


def _part(plain: dict[str, Any]) -> Part:
    return Part(**{**plain, "pieces": tuple(plain["pieces"])})


def forget(vault: Vault, topology: str, keep: int) -> tuple[int, int]:
    """Remove all but the newest `keep` backups of a topology, and unused pieces. Return how many of each."""
    gone = names(vault, topology)[:-keep]
    for name in gone:
        vault.place.remove(_folder(topology) + name)
    if not gone:
        return 0, 0
    used = set[str]()
    for path in vault.place.names("backups/"):
        _, owner, name = path.split("/")
        used |= read(vault, owner, name).pieces()
    return len(gone), vault.sweep(used)


def restore(hbase: Hbase, vault: Vault, backup: Backup, progress: Progress) -> None:
    """Write every cell back with its key and time. Existing cells stay.

    Events of forgotten viewers are left out, whether they were forgotten before the backup or after it.
    """
    parts = sorted(_parts(backup), key=lambda part: part[0] != forgotten.TABLE)
    gone = forgotten.read_if_any(hbase)
    for table, what, part in parts:
        progress(f"restoring {what}: {part.cells:,} cells")
        for piece in part.pieces:
            for rows in by_row(unpacked(vault.get(piece)), PUT_CELLS):
                hbase.put(table, _without(rows, gone) if table == "events" and gone.hashes else rows)
        if table == forgotten.TABLE:
            gone = forgotten.read(hbase)


def _without(rows: dict[bytes, list[Cell]], gone: Forgotten) -> dict[bytes, list[Cell]]:
    """Return the rows without the events of forgotten viewers."""
    left = {}
    for row, cells in rows.items():
        places = gone.places([event for _, event, _ in cells])
        if others := [cell for place, cell in enumerate(cells) if place not in places]:
            left[row] = others
    return left


def compare(hbase: Hbase, backup: Backup, progress: Progress) -> list[str]:
    """Return the differences between the store and a backup, one sentence each."""
    found = []
    for table, what, part in _parts(backup):
        progress(f"comparing {what}")
        digest = Digest()
        for cell in _scanned(hbase, table, ranges(what) if table == "events" else [(b"", b"")]):
            digest.add(cell)
        if digest.text() != part.digest:
            found.append(f"{what} differs: {digest.cells:,} cells in the store, {part.cells:,} in the backup")
    return found


def _parts(backup: Backup) -> Iterator[tuple[str, str, Part]]:
    """Yield (table, show or table, part)."""
    yield from (("events", show, part) for show, part in backup.shows.items())
    yield from ((table, table, part) for table, part in backup.tables.items())
