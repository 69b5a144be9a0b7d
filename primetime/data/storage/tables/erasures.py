"""Records of forgotten viewers and deleted shows, and of the backup places that must learn of these erasures.

All are rows of the table `forgotten`. An erasure is recorded before its data is deleted.
"""

from __future__ import annotations

import time
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

from primetime.core.errors import PrimetimeError
from primetime.data.storage.classify import Rejected, select
from primetime.data.storage.hbase import Cell, Hbase
from primetime.data.storage.tables.forgotten import SALT, TABLE, VIEWER, ForgottenViewers, viewer_of

SHOW = b"show:"  # prefix of a deleted show's row
PLACE = b"backups:"  # prefix of a backup place's row
SETS = b"sets:"  # prefix of the row with a place's sets of backups (data/backup/known_places.py)
FIRST_SET = "first"
WATCH_S = 5.0  # well below the time that `forget` waits for the shippers


@dataclass(frozen=True)
class Erasures:
    """The erased viewers, shows and tokens.

    `shows`: name → epoch ms. Events received until then are erased, so the name can be used again.

    `tokens`: the digests of revoked read tokens. The store has them among the records of polls, not in this table.
    """

    viewers: ForgottenViewers = field(default_factory=ForgottenViewers)
    shows: Mapping[str, int] = field(default_factory=dict)
    tokens: frozenset[str] = frozenset()

    def __bool__(self) -> bool:
        """Whether any events are erased."""
        return bool(self.viewers.hashes or self.shows)

    def __or__(self, other: Erasures) -> Erasures:
        salts = {viewers.salt for viewers in (self.viewers, other.viewers) if viewers.hashes}
        if len(salts) > 1:
            topologies = " and ".join(sorted(salt.decode() for salt in salts))
            raise PrimetimeError(
                f"viewers were forgotten in two topologies, {topologies}",
                hint="use the backups of a topology only under its own name",
            )
        salt = salts.pop() if salts else b""
        viewers = ForgottenViewers(salt, self.viewers.hashes | other.viewers.hashes)
        names = {*self.shows, *other.shows}
        shows = {name: max(self.shows.get(name, 0), other.shows.get(name, 0)) for name in names}
        return Erasures(viewers, shows, self.tokens | other.tokens)

    def since(self, earlier: Erasures) -> Erasures:
        """Return the viewers and the deletions of shows that `earlier` lacks."""
        shows = {show: until_ms for show, until_ms in self.shows.items() if until_ms > earlier.shows.get(show, -1)}
        return Erasures(ForgottenViewers(self.viewers.salt, self.viewers.hashes - earlier.viewers.hashes), shows)

    def has_viewer(self, viewer: str | None) -> bool:
        return viewer is not None and self.viewers.hash(viewer) in self.viewers.hashes

    def has_event(self, show: str, event: bytes, received_ms: int) -> bool:
        if received_ms <= self.shows.get(show, -1):
            return True
        return bool(self.viewers.hashes) and self.has_viewer(viewer_of(event))

    def has_letter(self, event: bytes, received_ms: int) -> bool:
        """Whether a dead letter with this event is erased."""
        if any(received_ms <= until_ms and is_of_show(event, show) for show, until_ms in self.shows.items()):
            return True
        return self.has_event("", event, received_ms)

    def to_json(self) -> dict[str, Any]:
        hashes = sorted(digest.hex() for digest in self.viewers.hashes)
        fields = {"salt": self.viewers.salt.decode(), "viewers": hashes, "shows": dict(sorted(self.shows.items()))}
        return {**fields, "tokens": sorted(self.tokens)} if self.tokens else fields


class ErasureCache:
    """Follows the store's erasures while a command copies events. A store of version 0.1.0 has none."""

    def __init__(self, hbase: Hbase, known: Erasures | None = None) -> None:
        self._hbase = hbase
        self._read_at = time.monotonic()
        self._new = Erasures()
        self.known = self._read() if known is None else known

    def new(self) -> Erasures:
        """Read the erasures that were recorded since the start."""
        started_s = time.monotonic()
        self._new = self._read().since(self.known)
        self._read_at = started_s  # only after a success
        return self._new

    def cached_new(self) -> Erasures:
        """Like `new`, but up to WATCH_S old."""
        return self._new if time.monotonic() - self._read_at < WATCH_S else self.new()

    def _read(self) -> Erasures:
        return read(self._hbase) if self._hbase.has_table(TABLE) else Erasures()


def from_json(fields: Mapping[str, Any]) -> Erasures:
    viewers = ForgottenViewers(fields["salt"].encode(), frozenset(map(bytes.fromhex, fields["viewers"])))
    return Erasures(viewers, fields["shows"], frozenset(fields.get("tokens", ())))


def is_of_show(event: bytes, show: str) -> bool:
    """Whether a dead letter's event belongs to a show. For an unreadable one, a text search decides."""
    selected = select(event)
    if isinstance(selected, Rejected):
        return f'"show":"{show}"'.encode() in event.replace(b" ", b"")
    return bool(selected["show"] == show)


def read(hbase: Hbase) -> Erasures:
    """Read the store's erasures. Raises HbaseUnavailable also if the table does not exist."""
    return from_cells(hbase.scan(TABLE, b"", b""))


def from_cells(cells: Iterable[tuple[bytes, bytes, bytes, int]]) -> Erasures:
    salt = b""
    hashes: set[bytes] = set()
    shows: dict[str, int] = {}
    for row, _, value, _ in cells:
        if row == SALT:
            salt = value
        elif row.startswith(VIEWER):
            hashes.add(row.removeprefix(VIEWER))
        elif row.startswith(SHOW):
            shows[row.removeprefix(SHOW).decode()] = int(value)
    return Erasures(ForgottenViewers(salt if hashes else b"", frozenset(hashes)), shows)


def record(hbase: Hbase, new: Erasures) -> Erasures:
    """Add erasures to those of the store, and return all. Deletes no data."""
    before = read(hbase)
    now_ms = time.time_ns() // 1_000_000
    after = before | new
    new_hashes = after.viewers.hashes - before.viewers.hashes
    rows: dict[bytes, list[Cell]] = {VIEWER + digest: [(b"since", b"%d" % now_ms, now_ms)] for digest in new_hashes}
    if rows and not before.viewers.hashes:  # the salt goes first, because hashes are useless without it
        hbase.put(TABLE, {SALT: [(SALT, after.viewers.salt, now_ms)]})
    for show, until_ms in after.shows.items():
        if before.shows.get(show) != until_ms:
            # The cell has the deletion's time, so that the latest deletion wins.
            rows[SHOW + show.encode()] = [(b"until", b"%d" % until_ms, until_ms)]
    if rows:
        hbase.put(TABLE, rows)
    return after


def places(hbase: Hbase) -> dict[str, str]:
    """Return address → region for the places with backups of this store."""
    cells = hbase.scan(TABLE, PLACE, PLACE[:-1] + b";")
    return {row.removeprefix(PLACE).decode(): region.decode() for row, _, region, _ in cells}


def backup_sets(hbase: Hbase, address: str) -> set[str]:
    """Return the sets of completed backups in a place. Versions before 0.5.0 recorded only a place, with one set."""
    if address not in places(hbase):
        return set()
    cells = hbase.get(TABLE, SETS + address.encode())
    names = cells.get(b"names", FIRST_SET.encode())
    return set(names.decode().split())


def add_place(hbase: Hbase, address: str, region: str, backup_set: str | None = None) -> None:
    row = SETS + address.encode()
    sets = backup_sets(hbase, address)
    if backup_set:
        sets.add(backup_set)
    names = " ".join(sorted(sets)).encode()
    if hbase.get(TABLE, row).get(b"names") != names:
        overwrite(hbase, row, b"names", names)
    if places(hbase).get(address) != region:
        hbase.put(TABLE, {PLACE + address.encode(): [(b"region", region.encode(), time.time_ns() // 1_000_000)]})


def remove_place(hbase: Hbase, address: str) -> None:
    hbase.delete(TABLE, PLACE + address.encode())


def overwrite(hbase: Hbase, row: bytes, qualifier: bytes, value: bytes) -> None:
    """Write a cell of this table, also if a machine with a later clock has written the row before."""
    last_ms = max((at_ms for *_, at_ms in hbase.scan(TABLE, row, row + b"\0")), default=0)
    time_ms = max(time.time_ns() // 1_000_000, last_ms + 1)
    hbase.put(TABLE, {row: [(qualifier, value, time_ms)]})
