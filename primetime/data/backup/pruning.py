"""Removes a topology's expired backups, and the pieces that only they use. It touches no file of another topology."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field

from primetime.data.archive.places import Folder
from primetime.data.backup import lifecycle, manifest
from primetime.data.backup.lock import Lock
from primetime.data.backup.manifest import Backup
from primetime.data.backup.vault import PIECES, Vault

KEEP = 14
KEEP_DAYS = 14
DAY_MS = 86_400_000
_OWN = re.compile(r"pieces/[a-z0-9-]+\.[0-9a-f]{64}")
_SHARED = re.compile(r"pieces/[0-9a-f]{64}")  # format 1 has one set of pieces for all topologies


@dataclass(frozen=True)
class Retention:
    """Keeps the newest `count` backups, and every one that was the newest within the last `days`."""

    count: int = KEEP
    days: int = KEEP_DAYS


@dataclass
class _Division:
    """The backups of a place, divided by the retention. None stands for a manifest that cannot be read."""

    kept: list[Backup | None] = field(default_factory=list)
    expired: dict[str, Backup | None] = field(default_factory=dict)  # by name
    cold: int = 0  # the number of kept manifests in cold storage


def prune(
    vault: Vault, lock: Lock, newest: Backup, retention: Retention, elsewhere: Sequence[str] = ()
) -> tuple[int, int]:
    """Return the number of removed backups and pieces. `newest` is the backup that this run has taken.

    `elsewhere` names the backups in the place that has succeeded this one. They count as if they were here.
    """
    topology = newest.topology
    backups = _apply_retention(vault, lock, newest, retention, elsewhere)
    used_pieces = _pieces_of(backups.kept)
    expired_pieces = _pieces_of(backups.expired.values())
    unused_shared = _unused_shared_pieces(vault, topology, expired_pieces - used_pieces)
    unused_own = set(filter(_OWN.fullmatch, vault.pieces(topology))) - used_pieces
    if backups.cold:  # a manifest in cold storage may need any piece
        lifecycle.warn_of_cold(backups.cold, "no piece is pruned")
        unused_own.clear()
        unused_shared.clear()
    if not all(backups.kept):  # a manifest that cannot be read now may be repaired, and needs its pieces then
        unused_own &= expired_pieces
    from primetime.drivers.aws.errors import PermissionMissing  # imported late: libcloud is slow to import

    lock.confirm()
    expired_manifests = [manifest.folder(topology) + name for name in sorted(backups.expired)]
    # Shared pieces go before their manifests, because afterwards nothing would show whose they are.
    for name in (*sorted(unused_shared), *expired_manifests, *sorted(unused_own)):
        lock.renew()
        try:
            vault.place.remove(name)
        except PermissionMissing:  # the policy of a topology that extends another covers no shared piece
            if name not in unused_shared:
                raise
            unused_shared.remove(name)
    if isinstance(vault.place, Folder):
        for prefix in (f"{PIECES}{topology}.", manifest.folder(topology), f"unfinished/{topology}/"):
            vault.place.remove_unfinished(prefix)
    return len(backups.expired), len(unused_shared) + len(unused_own)


def _apply_retention(
    vault: Vault, lock: Lock, newest: Backup, retention: Retention, elsewhere: Sequence[str]
) -> _Division:
    topology = newest.topology
    backups = _Division()
    only_elsewhere = sorted(set(elsewhere) - set(manifest.names(vault, topology))) if elsewhere else []
    newer_backups = 0  # damaged ones do not count
    replaced_ms = newest.began_ms  # when the next backup after this one began
    for name, backup in manifest.newest_first(vault, topology):
        lock.renew()
        while only_elsewhere and only_elsewhere[-1] > name:
            replaced_ms = manifest.time_ms(only_elsewhere.pop())
            newer_backups += 1
        is_recent = newest.began_ms - replaced_ms < retention.days * DAY_MS
        # The run that accepts a loss keeps everything, in case it was a mistake.
        if newest.accepted_loss or is_recent or newer_backups < retention.count:
            backups.kept.append(backup)
            if backup:
                newer_backups += 1
            elif manifest.is_cold(vault, topology, name):
                newer_backups += 1
                backups.cold += 1
        else:
            backups.expired[name] = backup
        replaced_ms = manifest.time_ms(name)
    return backups


def _pieces_of(backups: Iterable[Backup | None]) -> set[str]:
    """The pieces that the readable ones of these backups use."""
    pieces = set[str]()
    for backup in backups:
        if backup:
            pieces |= backup.pieces()
    return pieces


def _unused_shared_pieces(vault: Vault, topology: str, candidates: set[str]) -> set[str]:
    """The existing pieces of format 1 among `candidates` that no other topology uses.

    A topology with another key has pieces with other names.
    """
    unused = set(filter(_SHARED.fullmatch, candidates))
    if not unused:
        return unused
    topologies = {name.split("/")[1] for name in vault.place.names("backups/")}
    for other in topologies - {topology}:
        unused -= _pieces_of(backup for _, backup in manifest.newest_first(vault, other))
    return unused & set(vault.place.names(PIECES))
