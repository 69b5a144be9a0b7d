"""The earlier keys of a place, encrypted with the key that replaced them. So the newest key opens all its backups.

Like an erasure, a link is a file whose name is its record. No lifecycle rule makes a name unreadable.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from itertools import takewhile

from primetime.core.errors import PrimetimeError
from primetime.data.archive.places import Destination, InColdStorage
from primetime.data.backup import erasure_log, manifest
from primetime.data.backup.vault import Vault

_PURPOSE = b"keys"
_LINK = re.compile(r".*/key-((?:[0-9a-f]{2}){17,})")


def open_vault(place: Destination, topology: str, keys: Sequence[str]) -> Vault:
    """The place with these keys, the first one for writing, and with the earlier keys that they open."""
    vault = Vault(place, *keys)
    links = _links(place, topology)
    while True:
        records = [vault.open_name(_PURPOSE, topology, link) for link in links]
        linked_keys = {record.decode() for record in records if record}
        earlier_keys = linked_keys - set(vault.keys)
        if not earlier_keys:
            return vault
        vault = Vault(place, *vault.keys, *sorted(earlier_keys))


def require_newest(vault: Vault, topology: str) -> None:
    """Raise PrimetimeError if the place has a later key. Its backups would be taken for damaged ones, and pruned."""
    if not _has_newest(vault, topology):
        raise PrimetimeError(
            f"the key of the backups of {topology} was replaced, and this machine lacks the new one",
            hint="run `converge` for scheduled backups; otherwise copy the key file from the machine that replaced it",
        )


def needing_later_key(vault: Vault, topology: str) -> list[str]:
    """The unreadable backups that were taken since the place has a later key. They may well be whole."""
    later_links = [link for link in _links(vault.place, topology) if not vault.open_name(_PURPOSE, topology, link)]
    if not later_links:
        return []
    last_with_own_key = min(_last_backup_before(vault.place, topology, link) for link in later_links)
    newest_first = (name for name in reversed(manifest.names(vault, topology)) if name > last_with_own_key)
    return list(takewhile(lambda name: not manifest.is_readable(vault, topology, name), newest_first))


def _last_backup_before(place: Destination, topology: str, link: str) -> str:
    """The content of a link. It is empty if a version up to 0.7.0 has written it."""
    try:
        return place.read(f"{erasure_log.folder(topology)}key-{link}").decode(errors="replace").strip()
    except (InColdStorage, FileNotFoundError):
        return ""


def extend(vault: Vault, topology: str) -> None:
    """Link the current key to the others that this place uses. Call it before a backup."""
    require_newest(vault, topology)
    links = _links(vault.place, topology)
    current, *others = vault.by_key()
    for earlier in others:
        link = vault.seal_name(_PURPOSE, topology, earlier.keys[0].encode())
        if link not in links and _is_in_use(earlier, topology, links):
            names = manifest.names(vault, topology)
            with_earlier_key = (name for name in reversed(names) if not manifest.is_readable(current, topology, name))
            last_backup = next(with_earlier_key, "")
            vault.place.write(f"{erasure_log.folder(topology)}key-{link}", f"{last_backup}\n".encode())


def _is_in_use(vault: Vault, topology: str, links: Sequence[str]) -> bool:
    """Whether the vault's key opens a link, an erasure or a backup."""
    if any(vault.open_name(_PURPOSE, topology, link) for link in links):
        return True
    return erasure_log.has_key(vault, topology) or manifest.newest_readable(vault, topology) is not None


def _has_newest(vault: Vault, topology: str) -> bool:
    return all(vault.open_name(_PURPOSE, topology, link) for link in _links(vault.place, topology))


def _links(place: Destination, topology: str) -> list[str]:
    return [match[1] for match in map(_LINK.fullmatch, place.names(erasure_log.folder(topology))) if match]
