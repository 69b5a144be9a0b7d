"""The earlier keys of a place, encrypted with the key that replaced them. So the newest key opens all its backups.

Like an erasure, a link is a file whose name is its record. No lifecycle rule makes a name unreadable.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from itertools import takewhile

from primetime.archive.places import Destination
from primetime.backup import erasure_log, manifest
from primetime.backup.vault import Vault
from primetime.core.errors import PrimetimeError

_PURPOSE = b"keys"
_LINK = re.compile(r".*/key-((?:[0-9a-f]{2}){17,})")


def open_vault(place: Destination, topology: str, keys: Sequence[str]) -> Vault:
    """The place with these keys, the first one for writing, and with the earlier keys that they open."""
    vault, links = Vault(place, *keys), _links(place, topology)
    while True:
        opened = filter(None, (vault.open_name(_PURPOSE, topology, link) for link in links))
        if not (earlier := {key.decode() for key in opened} - set(vault.keys)):
            return vault
        vault = Vault(place, *vault.keys, *sorted(earlier))


def require_newest(vault: Vault, topology: str) -> None:
    """Raise PrimetimeError if the place has a later key. Its backups would be taken for damaged ones, and pruned."""
    if not _has_newest(vault, topology):
        raise PrimetimeError(
            f"the key of the backups of {topology} was replaced, and this machine lacks the new one",
            hint="run `converge` for scheduled backups; otherwise copy the key file from the machine that replaced it",
        )


def locked(vault: Vault, topology: str) -> list[str]:
    """The backups after the last readable one, if the place has a later key. They may well be whole."""
    if _has_newest(vault, topology):
        return []
    newest_first = reversed(manifest.names(vault, topology))
    return list(takewhile(lambda name: not manifest.is_readable(vault, topology, name), newest_first))


def extend(vault: Vault, topology: str) -> None:
    """Link the current key to the others that this place uses. Call it before a backup."""
    require_newest(vault, topology)
    links = _links(vault.place, topology)
    for earlier in vault.by_key()[1:]:
        link = vault.seal_name(_PURPOSE, topology, earlier.keys[0].encode())
        if link not in links and (
            any(earlier.open_name(_PURPOSE, topology, each) for each in links)
            or erasure_log.has_key(earlier, topology)
            or manifest.newest_readable(earlier, topology)
        ):
            vault.place.write(f"{erasure_log.folder(topology)}key-{link}", b"\n")


def _has_newest(vault: Vault, topology: str) -> bool:
    return all(vault.open_name(_PURPOSE, topology, link) for link in _links(vault.place, topology))


def _links(place: Destination, topology: str) -> list[str]:
    return [match[1] for match in map(_LINK.fullmatch, place.names(erasure_log.folder(topology))) if match]
