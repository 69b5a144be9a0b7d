"""Restores a backup into a topology, or tests it on scratch hosts."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path

from primetime.converge.facts.commands import requests_file
from primetime.core.errors import NotAsDeclared, PrimetimeError, Problem, UsageError
from primetime.core.files import write_text
from primetime.core.messages.progress import SILENT, Reporter
from primetime.core.paths import home, page
from primetime.core.plurals import plural
from primetime.core.processes.job_calls import on_controller
from primetime.core.records.verdict import Verdict
from primetime.data.archive.places import Destination
from primetime.data.backup import (
    backup_set,
    drills,
    erasure_log,
    given_up_events,
    given_up_spools,
    imported,
    key_chain,
    known_places,
    lifecycle,
    manifest,
    polls,
    selection,
)
from primetime.data.backup.cells import StoredCell
from primetime.data.backup.completeness import has_every_show
from primetime.data.backup.erased_cells import without
from primetime.data.backup.vault import Vault
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.polls import in_hbase, restores
from primetime.data.storage.polls.records import parse_tokens
from primetime.data.storage.tables import erasures
from primetime.inventory import backup_keys, backup_places
from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.clients.warehouse import warehouse_of
from primetime.inventory.live import live
from primetime.inventory.model import Inventory
from primetime.jobs.marker import beside_data
from primetime.providers import scratch_store
from primetime.providers.doctor import prerequisites
from primetime.shows.erasure import erasure_records
from primetime.shows.erasure.erase_again import applying_new_erasures, erase_again
from primetime.shows.ledger import after_restore, spool_survey
from primetime.shows.polls.cluster_stores import upgrade_tables
from primetime.topology import Topology, load
from primetime.topology.shows.series import calendar_entries
from primetime.workflows.control.own_commands import OwnCommands
from primetime.workflows.data import restore_differences
from primetime.workflows.data.backup import export_drill
from primetime.workflows.data.ledger import create_evidence
from primetime.workflows.data.restored_keys import require_revoked
from primetime.workflows.guards.changing import changing
from primetime.workflows.guards.policy import NO_OVERRIDES, Overrides


@dataclass(frozen=True)
class RestoreResult:
    """The result of a restore. `erased` counts the events of the backup that were left out.

    `differences` are not as before the loss, and each has the command that settles it.
    """

    name: str
    events: int
    erased: int
    failures: list[str]
    is_newest: bool
    differences: tuple[Problem, ...] = ()


@dataclass(frozen=True)
class DrillResult:
    """The result of a restore test. `seconds` include the creation of the hosts. `window_s` is the backup's age."""

    name: str
    events: int
    seconds: float
    window_s: float
    differ: list[str]
    verdict: Verdict
    sample: selection.Sample | None = None


def restore(
    topology: Topology,
    address: str,
    region: str = "",
    at: str = "",
    overrides: Overrides = NO_OVERRIDES,
    reporter: Reporter = SILENT,
    *,
    origin: str = "",
) -> RestoreResult:
    """Write the backup `at`, or the newest, into the topology's store. Existing events stay.

    `origin` names another topology that has taken the backup. Its place is only read, now and later.
    """
    origin = origin or topology.name
    vault, backup = _open_backup(topology, address, region, at, reporter, origin)
    with changing(topology, "restore", overrides) as change:
        inventory = live(topology)
        require_revoked(inventory, vault, origin)
        # First, so that an interrupted restore is no go for a show either.
        differences = restore_differences.compare_secrets(topology, _last_before_loss(vault, backup))
        with reporter.stage("erase"):
            erased, failures = erase_again(inventory, erasure_log.of_place(vault, origin), reporter.progress)
        with reporter.stage("restore"), closing(hbase_of(inventory)) as hbase:
            if origin == topology.name:  # a known place gets all later erasures
                known_places.record(hbase, vault.place, topology.name, address, region)
            create_evidence(inventory, hbase)
            if any(map(polls.source, backup.tables)):
                upgrade_tables(hbase)
            tokens = parse_tokens(in_hbase.read(hbase))
            events, unwritten = _write_back(inventory, vault, backup, erased, reporter)
            failures += unwritten
            for show in sorted({show for _, show in parse_tokens(in_hbase.read(hbase)).items() - tokens.items()}):
                revoke = topology.command("poll", "token", show, "--revoke")
                reporter.print(f"read tokens of {show} are valid again: to end them, run {revoke}")
            differences += restore_differences.find_unfinished_polls(topology, hbase)
        differences += restore_differences.find_missing_shows(inventory, reporter)
        change.exit_code = NotAsDeclared.exit_code if failures else 0
    is_newest = backup.name == backup_set.names(vault, origin)[-1]
    return RestoreResult(backup.name, events, backup.events - events, failures, is_newest, tuple(differences))


def _last_before_loss(vault: Vault, restored: backup_set.Backup) -> backup_set.Backup:
    """The backup that knows the latest secrets of the cluster that had the events. They may have been rotated."""
    last = restored
    for name in backup_set.names(vault, restored.topology):
        if name <= restored.name or not manifest.is_readable(vault, restored.topology, name):
            continue
        later = backup_set.read(vault, restored.topology, name)
        if _may_lack(later, last):
            break
        last = later
    return last


@beside_data("warehouse")
def _write_back(
    inventory: Inventory, vault: Vault, backup: backup_set.Backup, erased: erasures.Erasures, reporter: Reporter
) -> tuple[int, list[str]]:
    """Restore a backup and read it back. Returns the number of restored events, and the failures."""
    backup, failures = selection.newest_first(vault, backup, calendar_entries(inventory.topology)), list[str]()
    with closing(hbase_of(inventory)) as hbase:
        with restores.marked(hbase), applying_new_erasures(inventory, hbase, reporter.progress, since=erased):
            restored = backup_set.restore(hbase, vault, backup, reporter.progress, erased)
            for kind in (given_up_spools, given_up_events):
                if given_up := backup.tables.get(kind.PART):
                    kind.restore(hbase, backup_set.cells_of(vault, given_up))
            ledger = backup_set.cells_of(vault, backup.tables["ledger"])
            if after_restore.correct(hbase, ledger, backup.name, time.time_ns() // 1_000_000):
                failures += _restart_shippers(inventory)
            failures += _restore_warehouse(inventory, vault, restored, reporter)
        restored, unreadable = _read_back(hbase, vault, restored, reporter)
    return restored.events, [*failures, *unreadable]


def drill(
    topology: Topology,
    address: str,
    region: str = "",
    at: str = "",
    reporter: Reporter = SILENT,
    *,
    sample: bool = False,
) -> DrillResult:
    """Restore a backup to scratch hosts on this machine, compare every cell, and delete the hosts.

    With `sample`, only the newest show is restored completely.
    """
    vault, backup = _open_backup(topology, address, region, at, reporter)
    try:
        prerequisites.require_root("restore --drill")
    except PrimetimeError as error:
        hint = f"run ci/run restore in your pipeline ({page('test/ci.md')}), or {error.hint}"
        raise PrimetimeError(error.message, hint) from None
    with reporter.stage("read"):  # names a damaged piece before hosts are created; also those of the warehouse
        chosen, extent = backup, None
        if sample:
            chosen, extent = selection.draw_sample(
                vault, selection.newest_first(vault, backup, calendar_entries(topology))
            )
        lifecycle.require_readable(vault, chosen.pieces())
    began = time.time()
    old_s = began - backup.began_ms / 1000
    with (
        changing(topology, "restore --drill"),
        _scratch_store(topology, backup, reporter) as scratch,
        closing(hbase_of(scratch)) as hbase,
    ):
        with reporter.stage("restore"):
            restored = backup_set.restore(hbase, vault, chosen, reporter.progress, erasure_records.read_local(topology))
        restored_s = time.time() - began
        with reporter.stage("compare"):
            differ = backup_set.compare(hbase, restored, reporter.progress)
    compared = Verdict((f"{plural(restored.events, 'restored event')} and the ledger with the backup",), tuple(differ))
    verdict = Verdict.combine([compared, has_every_show(vault, backup)])
    if not verdict.is_failed:
        _record_drill(topology, vault, backup.began_ms // 1000, extent, reporter)
    return DrillResult(backup.name, restored.events, restored_s, old_s, differ, verdict, extent)


def _open_backup(
    topology: Topology, address: str, region: str, at: str, reporter: Reporter, origin: str = ""
) -> tuple[Vault, backup_set.Backup]:
    origin = origin or topology.name
    place = backup_places.open_place(topology, address, region)
    _refuse_wrong_name(topology, address, place, origin)
    if origin == topology.name:
        vault = backup_places.unlock(topology, address, place)
    else:
        vault = key_chain.open_vault(place, origin, backup_keys.key_named(origin).read())
    backup_set.require_key(vault, origin)
    if (locked := key_chain.needing_later_key(vault, origin)) and (not at or at in locked):
        key_chain.require_newest(vault, origin)
    backup = backup_set.read(vault, origin, at)
    if not at:
        _check_newest(vault, backup, reporter)
    return vault, backup


def _refuse_wrong_name(topology: Topology, address: str, place: Destination, origin: str) -> None:
    """UsageError if the place has only the backups of other topologies."""
    if manifest.names_in(place, origin):
        return
    try:
        others = manifest.list_topologies(place)
    except PrimetimeError:  # a key may list only its own topology's files
        return
    if others:
        raise UsageError(
            f"no backup of {origin} found in {address}, which has those of {', '.join(others)}",
            hint=f"use the topology of that name. Only to rehearse a loss on a copy, restore with --of {others[0]}",
        )


def _check_newest(vault: Vault, newest: backup_set.Backup, reporter: Reporter) -> None:
    """Refuse an empty backup that follows a loss, and name earlier backups with events that were lost since."""
    backups = [backup for _, backup in manifest.newest_first(vault, newest.topology) if backup]
    fuller = [earlier for later, earlier in pairwise(backups) if earlier.events and _may_lack(later, earlier)]
    if fuller and not newest.events:
        raise NotAsDeclared(
            f"the newest backup, {newest.name}, is empty, but {fuller[0].name} has {plural(fuller[0].events, 'event')}",
            hint=f"choose one with --at, for example --at {fuller[0].name}",
        )
    for backup in fuller:
        reporter.print(f"warning: {backup.name} may have events that later backups lack: restore it too, with --at")


def _may_lack(later: backup_set.Backup, earlier: backup_set.Backup) -> bool:
    """Whether `later` may lack events of `earlier`. Format 1 does not record that, so its counts are compared."""
    if later.version > 1:
        return later.accepted_loss
    return any(show not in later.shows or later.shows[show].cells < part.cells for show, part in earlier.shows.items())


def _read_back(
    hbase: Hbase, vault: Vault, restored: backup_set.Backup, reporter: Reporter
) -> tuple[backup_set.Backup, list[str]]:
    """Return what remains of the restored events, and the failures. An event that was erased meanwhile is no loss."""
    while True:
        after_restore.record_digests(hbase, vault, restored)
        failures = after_restore.unreadable_events(hbase, restored, reporter.progress)
        if not (new := erasures.read(hbase).since(restored.erased)):
            return restored, failures
        restored = backup_set.recount(vault, restored, new)


@on_controller
def _restart_shippers(inventory: Inventory) -> list[str]:
    """Restart the shippers to reset their counts of lost segments, which fire EventsMissing. Returns the failures."""
    failures = []
    for node in inventory.topology.in_group("shipper"):
        try:
            spool_survey.restart(inventory, node.name)
        except PrimetimeError as error:
            failures.append(
                f"the shipper of {node.name} was not restarted, and may report restored events as lost: {error}"
            )
    return failures


def _restore_warehouse(inventory: Inventory, vault: Vault, backup: backup_set.Backup, reporter: Reporter) -> list[str]:
    """Restore friends and rundowns. Returns the failures."""
    if not any(part.cells for part in backup.warehouse.values()):
        return []
    if not inventory.topology.in_group("warehouse"):
        reporter.print("the backup also has friends or rundowns: run this command again when the warehouse is up")
        return []

    def cells(table: str) -> Iterator[StoredCell]:
        return without(backup.erased, table, "", backup_set.cells_of(vault, backup.warehouse[table]))

    try:
        with warehouse_of(inventory) as postgres:
            pairs = imported.restore_friends(postgres, cells(imported.FRIENDS))
            shows = imported.restore_rundowns(postgres, cells(imported.RUNDOWN))
    except PrimetimeError as error:
        return [f"friends and rundowns were not restored: {error}"]
    reporter.print(
        f"restored {plural(pairs, 'pair')} of friends and {plural(shows, 'rundown')}; existing ones were kept"
    )
    return []


def _record_drill(
    topology: Topology, vault: Vault, tested_s: int, sample: selection.Sample | None, reporter: Reporter
) -> None:
    try:
        tested_s = drills.record_drill(vault, topology.name, tested_s, sample)
    except (PrimetimeError, OSError) as error:  # a drill needs only permission to read
        reporter.print(f"the drill was not recorded in the place, so RestoreUntested may fire: {error}")
    try:
        export_drill(live(topology), tested_s)
    except UsageError:
        reporter.print(f"{topology.name} is not up, so its monitoring learns of this drill with the next backup")


@contextmanager
def _scratch_store(topology: Topology, backup: backup_set.Backup, reporter: Reporter) -> Iterator[Inventory]:
    """A separate store, deleted afterwards."""
    name = scratch_store.name_for(topology)
    commands = OwnCommands()
    file = home() / "drill" / f"{name}.yml"
    file.parent.mkdir(parents=True, exist_ok=True)
    write_text(file, scratch_store.text_for(topology, backup.shows or topology.shows))
    try:
        with reporter.stage("hosts"):
            commands.run(["up", "--yes", "--scratch"], str(file), reporter.progress)
            report = commands.run(["converge"], str(file), reporter.progress)
            if report.get("failures"):
                raise PrimetimeError(f"converging {name} failed: {report['failures'][0]}")
        yield live(load(str(file)))
    finally:
        with reporter.stage("delete"):
            commands.run(["down", "--yes"], str(file), reporter.progress, is_cleanup=True)
        Path(file).unlink()
        requests_file(name).unlink(missing_ok=True)
