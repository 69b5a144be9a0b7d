"""The erasures of a topology in its backup place, which every restore applies. They are never pruned.

An erasure is a file whose name is its record, encrypted with AES-SIV. So one listing reads them all, writers need no
lock, and damage to a file's content loses nothing.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESSIV

from primetime.backup import manifest
from primetime.backup.cells import unpacked
from primetime.backup.vault import Damaged, Vault
from primetime.core.errors import PrimetimeError
from primetime.storage.tables import erasures, forgotten
from primetime.storage.tables.erasures import Erasures
from primetime.storage.tables.forgotten import Forgotten

_VIEWER, _SHOW = b"v", b"s"  # followed by hash (32 bytes) and salt, or by time (8 bytes) and name
_FILE = re.compile(r"(?:[0-9a-f]{2}){17,}")
_TOKEN_FILE = re.compile(r"token-([0-9a-f]{64})")  # not encrypted: the digest of a random token reveals nothing


def add(vault: Vault, topology: str, erased: Erasures) -> None:
    """Write the erasures that the place lacks."""
    existing = set(vault.place.names(_folder(topology)))
    files = [_cipher(vault).encrypt(record, [topology.encode()]).hex() for record in _records(erased)]
    for file in (*files, *(f"token-{digest}" for digest in sorted(erased.tokens))):
        if (name := _folder(topology) + file) not in existing:
            vault.place.write(name, b"\n")


def read(vault: Vault, topology: str) -> Erasures:
    """The erasures in the log. PrimetimeError if one has another key, because its data could return."""
    salt, hashes, shows = b"", set[bytes](), dict[str, int]()
    files = [name.removeprefix(_folder(topology)) for name in vault.place.names(_folder(topology))]
    for file in filter(_FILE.fullmatch, files):
        try:
            record = _cipher(vault).decrypt(bytes.fromhex(file), [topology.encode()])
        except InvalidTag:
            raise PrimetimeError(
                f"{_folder(topology)}{file} was renamed, or encrypted with another key", hint="check the key"
            ) from None
        if record.startswith(_VIEWER):
            hashes.add(record[1:33])
            salt = record[33:]
        else:
            show = record[9:].decode()
            shows[show] = max(int.from_bytes(record[1:9]), shows.get(show, 0))
    tokens = frozenset(match[1] for match in map(_TOKEN_FILE.fullmatch, files) if match)
    return Erasures(Forgotten(salt, frozenset(hashes)), shows, tokens)


def of_place(vault: Vault, topology: str) -> Erasures:
    """All erasures that a place knows: those of the log and of every backup."""
    erased, read_pieces = read(vault, topology), set[tuple[str, ...]]()
    for _, backup in manifest.newest_first(vault, topology):
        if backup is None:
            continue
        erased |= backup.erased
        part = backup.tables.get(forgotten.TABLE)  # in format 1
        if part and part.pieces not in read_pieces:
            read_pieces.add(part.pieces)
            try:
                erased |= erasures.from_cells(cell for piece in part.pieces for cell in unpacked(vault.get(piece)))
            except Damaged:
                if manifest.read(vault, topology).version == 1:  # otherwise a later backup has the list
                    raise
    return erased


def _records(erased: Erasures) -> Iterator[bytes]:
    yield from (_VIEWER + digest + erased.viewers.salt for digest in sorted(erased.viewers.hashes))
    yield from (_SHOW + until_ms.to_bytes(8) + show.encode() for show, until_ms in sorted(erased.shows.items()))


def _folder(topology: str) -> str:
    return f"erasures/{topology}/"


def _cipher(vault: Vault) -> AESSIV:
    return AESSIV(vault.derived_key(b"erasures"))
