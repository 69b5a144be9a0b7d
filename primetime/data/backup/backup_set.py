"""Takes, restores and checks the backups of a topology."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, replace
from itertools import chain

from primetime.core import notices
from primetime.core.errors import PrimetimeError
from primetime.core.messages.progress import Progress
from primetime.core.plurals import plural
from primetime.core.processes import job_calls
from primetime.data.backup import erasure_log, lifecycle, lock, manifest, polls
from primetime.data.backup.cells import Digest, StoredCell, batches, by_row, packed, puts_of, scanned_rows, unpacked
from primetime.data.backup.erased_cells import without
from primetime.data.backup.manifest import Backup, Part, names, read
from primetime.data.backup.pruning import Retention, prune
from primetime.data.backup.taking import NewBackup, Options, Run
from primetime.data.backup.vault import Cold, Damaged, Vault
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.hbase.bulk_writer import put_all
from primetime.data.storage.tables import erasures, restored_shows
from primetime.data.storage.tables.erasures import Erasures

__all__ = [
    "Backup",
    "back_up",
    "cells_of",
    "check",
    "compare",
    "create_backup",
    "names",
    "read",
    "recount",
    "require_key",
    "restore",
]

PUT_CELLS = 10_000


@dataclass(frozen=True)
class Result:
    """The outcome of a backup and of the pruning after it."""

    taken: NewBackup
    read: list[str]  # the shows that differ from the last backup
    removed: int  # the number of pruned backups
    pieces: int  # the number of pruned pieces


def back_up(
    hbase: Hbase, vault: Vault, new: Backup, retention: Retention, options: Options, progress: Progress
) -> Result:
    """Take a backup and prune the old ones. `new` has the topology and the time."""
    with lock.hold_lock(vault.place, new.topology, options.owner) as held_lock:
        last = manifest.newest_readable(vault, new.topology)
        existing = names(vault, new.topology)
        is_cold = bool(existing) and last is None and manifest.is_cold(vault, new.topology, existing[-1])
        if existing and last is None:
            require_key(vault, new.topology)
            if not (options.accept_loss or is_cold):
                raise PrimetimeError(
                    f"the manifests of all backups of {new.topology} are damaged, so the store cannot be compared",
                    hint="if the store is complete, run `backup --accept-loss`",
                )
            new = replace(new, accepted_loss=True)
        if existing:  # names must ascend, also within a second or after a clock was set back
            new = replace(new, began_ms=max(new.began_ms, manifest.time_ms(existing[-1]) + 1000))
        new = replace(new, keep=retention.count, keep_days=retention.days)
        taken = Run(hbase, vault, held_lock, new, last, options).take(progress)
        removed, pieces = prune(vault, held_lock, taken.backup, retention)
        try:
            lifecycle.renew(vault.place, new.topology, new.began_ms / 1000, held_lock.renew)
        except PrimetimeError as error:  # the backup itself is complete
            notices.send(f"warning: old files of the backups were not written again: {error}")
    if is_cold:
        taken.warnings.append(f"the store was not compared with {existing[-1]}, which is in cold storage")
    changed = [show for show, part in taken.backup.shows.items() if last is None or last.shows.get(show) != part]
    return Result(taken, changed, removed, pieces)


def create_backup(hbase: Hbase, vault: Vault, new: Backup, last: Backup | None, progress: Progress) -> Backup:
    """Take a backup that follows `last`, and prune nothing."""
    with lock.hold_lock(vault.place, new.topology) as held_lock:
        return Run(hbase, vault, held_lock, new, last, Options()).take(progress).backup


def require_key(vault: Vault, topology: str) -> None:
    """Raise PrimetimeError if the topology has backups, and the key opens neither a manifest nor a piece."""
    if not names(vault, topology) or manifest.newest_readable(vault, topology):
        return
    if all(manifest.is_cold(vault, topology, name) for name in names(vault, topology)):
        erasure_log.read(vault, topology)  # only the names of its files can show a wrong key
        return
    for piece in list(vault.pieces(topology))[:3]:
        with suppress(Damaged):
            vault.get(piece)
            return
    raise PrimetimeError(
        f"the backups of {topology} in this place were changed, or encrypted with another key",
        hint="use the key that they were written with, or another place",
    )


def restore(hbase: Hbase, vault: Vault, backup: Backup, progress: Progress, erased: Erasures | None = None) -> Backup:
    """Write every cell back with its key and time, and return the backup as it was written. Existing cells stay.

    It leaves out all that was erased according to the place, the store or `erased`, before or after the backup.
    If pieces are damaged, all other events are restored before Damaged is raised.
    """
    if erased is None:
        erased = Erasures()
    erased = erasures.record(hbase, erased | erasure_log.of_place(vault, backup.topology))
    damage = list[Damaged]()
    erasure_cache = erasures.ErasureCache(hbase, erased)

    def contents(table: str, show: str, part: Part) -> Iterator[bytes]:
        """Like a shipper, a long restore drops what is erased meanwhile, in case it is killed before its end."""
        for content in _contents(vault, part, damage):
            job_calls.wait_for_command()
            erased_meanwhile = erasure_cache.cached_new()
            if erased_meanwhile:
                cells = without(erased_meanwhile, table, show, unpacked(content))
                yield packed(list(cells)).content
            else:
                yield content

    def put(table: str, show: str, part: Part) -> Part:
        progress(f"restoring {show or table}: {plural(part.cells, 'cell')}")
        pieces = contents(table, show, part)
        if not erased and table != "polls":
            puts = (rows for content in pieces for rows in puts_of(content, PUT_CELLS))
            put_all(hbase, table, puts)
            return part
        digest = Digest()

        def count_cells(cells: list[StoredCell]) -> list[StoredCell]:
            digest.add(packed(cells))
            return cells

        cells = chain.from_iterable(map(unpacked, pieces))
        kept_cells = without(erased, table, show, cells)
        counted_batches = map(count_cells, batches(kept_cells, PUT_CELLS))
        put_all(hbase, table, map(by_row, counted_batches))
        return replace(part, cells=digest.cells, digest=digest.text())

    shows = dict[str, Part]()
    tables = dict[str, Part]()
    poll_parts = _poll_parts_by_show(backup)
    for show in dict.fromkeys([*backup.shows, *poll_parts]):
        if show in backup.shows:
            with restored_shows.writing(hbase, show):
                shows[show] = put("events", show, backup.shows[show])
        for name, table in poll_parts.get(show, {}).items():
            tables[name] = put(table, show, backup.tables[name])
    tables["deadletters"] = put("deadletters", "", backup.tables["deadletters"])
    if not damage:  # the ledger must not count events that are missing
        tables["ledger"] = put("ledger", "", backup.tables["ledger"])
    if any(isinstance(error, Cold) for error in damage):
        lifecycle.require_readable(vault, backup.pieces())
    if damage:
        raise damage[0]
    return replace(backup, shows=shows, tables=tables, erased=erased)


def _poll_parts_by_show(backup: Backup) -> dict[str, dict[str, str]]:
    """Map each show to the names of the parts of its polls, and these to their tables."""
    parts = dict[str, dict[str, str]]()
    for name in backup.tables:
        if source := polls.source(name):
            table, show = source
            parts.setdefault(show, {})[name] = table
    return parts


def recount(vault: Vault, restored: Backup, new: Erasures) -> Backup:
    """The result of `restore`, with the numbers of events that remain after further erasures."""
    erased = restored.erased | new
    shows = {}
    for show, part in restored.shows.items():
        remaining = without(erased, "events", show, cells_of(vault, part))
        shows[show] = replace(part, cells=sum(1 for _ in remaining))
    return replace(restored, shows=shows, erased=erased)


def cells_of(vault: Vault, part: Part) -> Iterator[StoredCell]:
    """The cells of a part. Raises Damaged."""
    return chain.from_iterable(unpacked(vault.get(piece)) for piece in part.pieces)


def _contents(vault: Vault, part: Part, damage: list[Damaged]) -> Iterator[bytes]:
    """The pieces that can be read. The others are added to `damage`."""
    for piece in part.pieces:
        try:
            content = vault.get(piece)
        except Damaged as error:
            damage.append(error)
        else:
            yield content


def compare(hbase: Hbase, backup: Backup, progress: Progress) -> list[str]:
    """Return the differences between the store and a backup, one sentence each."""
    differences = []
    parts = [("events", show, part) for show, part in backup.shows.items()]
    parts += [(table, "", part) for table, part in backup.tables.items()]
    for table, show, part in parts:
        progress(f"comparing {show or table}")
        digest = Digest()
        if source := polls.source(table):
            for cell in polls.cells(hbase, *source):
                digest.add(packed([cell]))
        else:
            for row in scanned_rows(hbase, table, show):
                digest.add(row)
        if digest.text() != part.digest:
            numbers = f"{plural(digest.cells, 'cell')} in the store, {part.cells:,} in the backup"
            differences.append(f"{show or table} differs: {numbers}")
    return differences


def check(vault: Vault, topology: str, progress: Progress) -> dict[str, list[str]]:
    """Read every file of every backup once. Return {backup: its damaged files}, oldest first."""
    require_key(vault, topology)
    erasure_log.read(vault, topology)
    is_whole = dict[str, bool]()
    damaged = dict[str, list[str]]()
    cold_files = 0
    for name, backup in manifest.newest_first(vault, topology):
        progress(f"checking {name}")
        if backup is None:
            if manifest.is_cold(vault, topology, name):
                cold_files += 1
            damaged[name] = [manifest.folder(topology) + name]
            continue
        pieces = sorted(backup.pieces())
        for piece in pieces:
            if piece in is_whole:
                continue
            try:
                vault.get(piece)
                is_whole[piece] = True
            except Damaged as error:
                is_whole[piece] = False
                if isinstance(error, Cold):
                    cold_files += 1
        damaged[name] = [piece for piece in pieces if not is_whole[piece]]
    lifecycle.warn_of_cold(cold_files, "they count as damaged until they are thawed")
    return {name: damaged[name] for name in names(vault, topology) if name in damaged}  # without those pruned meanwhile
