"""The manifest of a backup: its parts and their pieces (docs/formats/backups.md)."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from dataclasses import asdict, dataclass, field, replace
from datetime import UTC, datetime
from typing import Any

from primetime.core import program
from primetime.core.errors import PrimetimeError, UsageError
from primetime.data.archive.places import Destination
from primetime.data.backup.vault import Cold, Damaged, Vault
from primetime.data.storage.tables import erasures
from primetime.data.storage.tables.erasures import Erasures

VERSION = 2
_NAME = re.compile(r"\d{4}-\d\d-\d\dT\d{6}Z")
_TIME = "%Y-%m-%dT%H%M%SZ"


@dataclass(frozen=True)
class Part:
    """A table, or one show of the table `events`. While a show's `state` is the same, it is not read again."""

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
    tables: dict[str, Part] = field(default_factory=dict)  # of HBase
    warehouse: dict[str, Part] = field(default_factory=dict)  # its imported tables
    erased: Erasures = field(default_factory=Erasures)
    checked: dict[str, tuple[int, int]] = field(default_factory=dict)  # piece → its size, and when it was last read
    accepted_loss: bool = False  # it lacks data of the backup before it
    keep: int = 0  # the retention of its run: number of backups, and days
    keep_days: int = 0
    secrets: tuple[str, ...] = ()  # names and short digests (topology/secrets/outside.py), but no value
    version: int = VERSION

    @property
    def name(self) -> str:
        return datetime.fromtimestamp(self.began_ms // 1000, UTC).strftime(_TIME)

    @property
    def events(self) -> int:
        return sum(part.cells for part in self.shows.values())

    def pieces(self) -> set[str]:
        parts = (*self.shows.values(), *self.tables.values(), *self.warehouse.values())
        return {piece for part in parts for piece in part.pieces}


def time_ms(name: str) -> int:
    """The start of a backup, by its name."""
    return int(datetime.strptime(name, _TIME).replace(tzinfo=UTC).timestamp()) * 1000


def folder(topology: str) -> str:
    return f"backups/{topology}/"


def names(vault: Vault, topology: str) -> list[str]:
    """Return the names of a topology's backups, oldest first."""
    return names_in(vault.place, topology)


def names_in(place: Destination, topology: str) -> list[str]:
    """Like `names`, but it needs no key."""
    files = (name.removeprefix(folder(topology)) for name in place.names(folder(topology)))
    return sorted(filter(_NAME.fullmatch, files))


def list_topologies(place: Destination) -> list[str]:
    """The topologies that have a backup in a place."""
    paths = (name.split("/") for name in place.names("backups/"))
    return sorted({path[1] for path in paths if len(path) == 3 and _NAME.fullmatch(path[2])})


def read(vault: Vault, topology: str, name: str = "") -> Backup:
    """Return a backup by its name, or the last one. UsageError lists the existing backups."""
    existing = names(vault, topology)
    if not existing:
        raise UsageError(
            f"no backup of {topology} found", f"create one with {program.command('backup', '--to', 'PLACE')}"
        )
    if name and name not in existing:
        raise UsageError(f"no backup {name}", hint=f"choose from {', '.join(existing)}")
    return decode(vault.read(folder(topology) + (name or existing[-1])))


def newest_first(vault: Vault, topology: str) -> Iterator[tuple[str, Backup | None]]:
    """Yield (name, backup) of all backups of a topology; None for a manifest that cannot be read."""
    for name in reversed(names(vault, topology)):
        try:
            yield name, decode(vault.read(folder(topology) + name))
        except Damaged:
            yield name, None


def is_readable(vault: Vault, topology: str, name: str) -> bool:
    try:
        vault.read(folder(topology) + name)
    except Damaged:
        return False
    return True


def is_cold(vault: Vault, topology: str, name: str) -> bool:
    try:
        vault.read(folder(topology) + name)
    except Damaged as error:
        return isinstance(error, Cold)
    return False


def newest_readable(vault: Vault, topology: str) -> Backup | None:
    return next((backup for _, backup in newest_first(vault, topology) if backup), None)


def encode(backup: Backup) -> bytes:
    fields = asdict(replace(backup, erased=Erasures()))
    fields["erased"] = backup.erased.to_json()
    return json.dumps(fields).encode()


def decode(content: bytes) -> Backup:
    fields: dict[str, Any] = json.loads(content)
    if fields["version"] > VERSION:
        raise PrimetimeError(
            f"the backup has format version {fields['version']}, which this version cannot read",
            hint="use a newer version of primetime",
        )
    fields.pop("counts", None)  # format 1 had Redis' totals
    for key in ("shows", "tables", "warehouse"):
        fields[key] = {name: _decode_part(part) for name, part in fields.get(key, {}).items()}
    fields["erased"] = erasures.from_json(fields["erased"]) if "erased" in fields else Erasures()
    fields["checked"] = {piece: tuple(check) for piece, check in fields.get("checked", {}).items()}
    fields["secrets"] = tuple(fields["secrets"])
    return Backup(**fields)


def _decode_part(fields: dict[str, Any]) -> Part:
    fields["pieces"] = tuple(fields["pieces"])
    return Part(**fields)
