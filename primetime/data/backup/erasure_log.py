"""The erasures of a topology in its backup place, which every restore applies. They are never pruned.

An erasure is a file whose name is its record, encrypted with AES-SIV. So one listing reads them all, writers need no
lock, and damage to a file's content loses nothing. The log keeps its key when that of the backups is replaced, so each
key that can restore a backup also reads every erasure.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from primetime.core.errors import PrimetimeError
from primetime.data.backup import manifest
from primetime.data.backup.cells import unpacked
from primetime.data.backup.vault import Damaged, Vault
from primetime.data.storage.tables import erasures, forgotten
from primetime.data.storage.tables.erasures import Erasures
from primetime.data.storage.tables.forgotten import ForgottenViewers

_PURPOSE = b"erasures"
_VIEWER = b"v"  # followed by the hash (32 bytes) and the salt
_SHOW = b"s"  # followed by the time (8 bytes) and the name
_FILE = re.compile(r"(?:[0-9a-f]{2}){17,}")
_TOKEN_FILE = re.compile(r"token-([0-9a-f]{64})")  # not encrypted: the digest of a random token reveals nothing


def add(vault: Vault, topology: str, erased: Erasures) -> None:
    """Write the erasures that the place lacks."""
    existing = set(vault.place.names(folder(topology)))
    writer = _with_key_of_log(vault, topology) if erased and len(vault.keys) > 1 else vault
    files = [writer.seal_name(_PURPOSE, topology, record) for record in _records(erased)]
    files += [f"token-{digest}" for digest in sorted(erased.tokens)]
    for file in files:
        name = folder(topology) + file
        if name not in existing:
            vault.place.write(name, b"\n")


def read(vault: Vault, topology: str) -> Erasures:
    """The erasures in the log. Raises PrimetimeError if a record has another key, because its data could return."""
    salt = b""
    hashes = set[bytes]()
    shows = dict[str, int]()
    files = [name.removeprefix(folder(topology)) for name in vault.place.names(folder(topology))]
    for file in filter(_FILE.fullmatch, files):
        record = vault.open_name(_PURPOSE, topology, file)
        if record is None:
            raise PrimetimeError(
                f"{folder(topology)}{file} was renamed, or encrypted with another key", hint="check the key"
            )
        if record.startswith(_VIEWER):
            hashes.add(record[1:33])
            salt = record[33:]
        else:
            show = record[9:].decode()
            until_ms = int.from_bytes(record[1:9])
            shows[show] = max(until_ms, shows.get(show, 0))
    tokens = frozenset(match[1] for match in map(_TOKEN_FILE.fullmatch, files) if match)
    return Erasures(ForgottenViewers(salt, frozenset(hashes)), shows, tokens)


def of_place(vault: Vault, topology: str) -> Erasures:
    """All erasures that a place knows: those of the log and of every backup."""
    erased = read(vault, topology)
    read_pieces = set[tuple[str, ...]]()
    for _, backup in manifest.newest_first(vault, topology):
        if backup is None:
            continue
        erased |= backup.erased
        part = backup.tables.get(forgotten.TABLE)  # in format 1
        if part and part.pieces not in read_pieces:
            read_pieces.add(part.pieces)
            try:
                cells = (cell for piece in part.pieces for cell in unpacked(vault.get(piece)))
                erased |= erasures.from_cells(cells)
            except Damaged:
                if manifest.read(vault, topology).version == 1:  # otherwise a later backup has the list
                    raise
    return erased


def _records(erased: Erasures) -> Iterator[bytes]:
    for digest in sorted(erased.viewers.hashes):
        yield _VIEWER + digest + erased.viewers.salt
    for show, until_ms in sorted(erased.shows.items()):
        yield _SHOW + until_ms.to_bytes(8) + show.encode()


def folder(topology: str) -> str:
    return f"erasures/{topology}/"


def has_key(vault: Vault, topology: str) -> bool:
    """Whether a key of the vault opens a record of the log."""
    files = (name.removeprefix(folder(topology)) for name in vault.place.names(folder(topology)))
    return any(vault.open_name(_PURPOSE, topology, file) for file in filter(_FILE.fullmatch, files))


def _with_key_of_log(vault: Vault, topology: str) -> Vault:
    """The place with the key of its records, or else of its oldest backup. Later keys open that one (key_chain.py)."""
    candidates = vault.by_key()[::-1]
    names = manifest.names(vault, topology)
    for candidate in candidates:
        if has_key(candidate, topology):
            return candidate
    for name in names:
        for candidate in candidates:
            if manifest.is_readable(candidate, topology, name):
                return candidate
    return candidates[0] if names else vault
