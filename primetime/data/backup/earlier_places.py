"""Continues erasures and retention in the places that the topology lists in `earlier`.

The retention treats all places as one. An earlier place is not pruned if its last manifest cannot be read, or if a show
now has fewer events than in that manifest. After a `forget`, only a show without any events counts.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable

from libcloud.common.types import LibcloudError

from primetime.core import error_text, notices
from primetime.core.errors import PrimetimeError
from primetime.core.plurals import plural
from primetime.data.archive.places import Destination
from primetime.data.backup import backup_set, erasure_log, key_chain, lifecycle, locations, lock, manifest
from primetime.data.backup.locations import Location
from primetime.data.backup.manifest import Backup
from primetime.data.backup.pruning import Retention, prune
from primetime.data.backup.vault import Vault
from primetime.data.storage.hbase import Hbase


def prune_all(
    hbase: Hbase,
    present: Vault,
    newest: Backup,
    earlier: Iterable[Location],
    open_place: Callable[[Location], Destination],
) -> list[str]:
    """Prune the earlier places by the retention of the backup `newest`, which is complete. Returns the failures."""
    failures = []
    topology = newest.topology
    for location in earlier:
        try:
            vault = key_chain.open_vault(open_place(location), topology, present.keys)
            had_backups = bool(manifest.names(vault, topology))
            if removed := _prune(vault, newest, manifest.names(present, topology)):
                notices.send(f"{plural(removed, 'old backup')} deleted in {location.full_name}")
            if not manifest.names(vault, topology):
                if had_backups:
                    locations.remove(hbase, location)
                notices.send(f"{location.full_name} has no backup of {topology}: remove it from `earlier`")
        except (PrimetimeError, LibcloudError, OSError) as error:
            failures.append(f"the earlier place {location.full_name} was not pruned: {error_text.describe(error)}")
    return failures


def _prune(vault: Vault, newest: Backup, names_in_present: list[str]) -> int:
    topology = newest.topology
    backup_set.require_key(vault, topology)
    key_chain.require_newest(vault, topology)
    with lock.hold_lock(vault.place, topology) as held_lock:
        if names := manifest.names(vault, topology):
            if names[-1] > newest.name:
                raise PrimetimeError(f"it has the later backup {names[-1]}", "run `converge`, if hosts still use it")
            erasure_log.add(vault, topology, newest.erased)
            _require_no_loss(manifest.read(vault, topology), newest)
        removed, _ = prune(vault, held_lock, newest, Retention(newest.keep, newest.keep_days), names_in_present)
        lifecycle.renew(vault.place, topology, newest.began_ms / 1000, held_lock.renew)
    return removed


def _require_no_loss(last: Backup, newest: Backup) -> None:
    """Raise PrimetimeError if `newest` lacks events of `last`. The first backup in a new place was compared with none.

    If viewers were forgotten between the two, only the loss of a whole show can be detected.
    """
    erased = newest.erased.since(last.erased)
    for show, part in last.shows.items():
        events = newest.shows[show].cells if show in newest.shows else 0
        least_events = 1 if erased.viewers.hashes else part.cells
        if show not in erased.shows and events < least_events:
            raise PrimetimeError(
                f"its backup {last.name} has events of {show} that the store lacks",
                hint="restore that backup, or delete the place yourself",
            )
