"""Takes, lists and checks backups. A place is a folder or s3://BUCKET, with its region."""

from __future__ import annotations

import time
from contextlib import closing, suppress
from dataclasses import dataclass
from functools import partial
from uuid import uuid4

from primetime.core import notices
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.messages.progress import SILENT, Progress, Reporter
from primetime.core.plurals import plural
from primetime.core.records.verdict import Verdict
from primetime.data.archive.hadoop import FS_SHELL
from primetime.data.archive.known_folders import writing_to
from primetime.data.archive.places import Bucket
from primetime.data.backup import (
    backup_set,
    drills,
    earlier_places,
    key_chain,
    known_places,
    left_out,
    locations,
    manifest,
)
from primetime.data.backup import history as history_copy
from primetime.data.backup.completeness import has_every_show
from primetime.data.backup.pruning import Retention
from primetime.data.backup.selection import Sample
from primetime.data.backup.taking import Options
from primetime.data.backup.vault import Vault
from primetime.data.storage.tables import erasures
from primetime.inventory import backup_places, protection
from primetime.inventory.clients.answering import answering
from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.clients.warehouse import warehouse_of
from primetime.inventory.live import live
from primetime.inventory.model import Inventory
from primetime.inventory.records import history
from primetime.jobs.marker import beside_data
from primetime.shows.erasure import erasure_records
from primetime.topology import Topology, job_hosts, unshipped
from primetime.topology.secrets import outside
from primetime.workflows.data.backup_key import writable_vault
from primetime.workflows.data.backup_retention import find_retention
from primetime.workflows.guards.changing import changing

METRIC_FILE = "/etc/primetime/base/exporter/backup.prom"  # read by the monitoring host's exporter


@dataclass(frozen=True)
class BackupCheck:
    """The result of `backup check`. `damaged`: backup → its damaged files, oldest backup first."""

    damaged: dict[str, list[str]]
    verdict: Verdict
    locked: tuple[str, ...] = ()  # those of `damaged` that need a later key


def back_up(
    topology: Topology,
    address: str,
    region: str = "",
    *,
    keep: int | None = None,
    keep_days: int | None = None,
    full: bool = False,
    accept_loss: bool = False,
    reporter: Reporter = SILENT,
) -> backup_set.Result:
    """Take a backup, and delete expired ones. The retention defaults to the topology's."""
    place = backup_places.open_place(topology, address, region)  # a wrong address is reported first
    inventory = live(topology)
    unshipped.warn(inventory.topology)
    retire = topology.command("backup", "retire", "--to", address)
    on_empty = partial(protection.confirm, topology, hint=f"mount its disk; if those backups are gone, run {retire}")
    new = manifest.Backup(topology.name, int(time.time() * 1000), secrets=tuple(outside.list_for_backup(topology)))
    with changing(topology, "backup"), reporter.stage("backup"), closing(hbase_of(inventory)) as hbase:
        erasure_records.create_table(inventory)
        known_places.check(hbase, place, topology.name, address, on_empty)
        vault = writable_vault(topology, address, region, reporter)
        with known_places.recording(hbase, place, topology.name, address, region), writing_to(place):
            retention = find_retention(topology, address, keep, keep_days)
            result = _take(
                inventory, vault, retention, full, accept_loss, reporter.progress, new=new, owner=uuid4().hex
            )
        if address.rstrip("/") in backup_places.scheduled_place(topology) and keep is None and keep_days is None:
            others = backup_places.earlier_locations(topology)
            open_other = partial(backup_places.open_location, topology)
            result.taken.warnings += earlier_places.prune_all(hbase, vault, result.taken.backup, others, open_other)
        for warning in history_copy.add(vault, topology.name, lambda known: history.read(topology, known=known)):
            reporter.print(f"warning: {warning}")
        for warning in (*left_out.tables(hbase), *_other_files(inventory)):
            reporter.print(f"warning: {warning}")
    export_drill(inventory, drills.tested_s(vault, topology.name))
    return result


def _other_files(inventory: Inventory) -> list[str]:
    def shell(arguments: str) -> str:
        return inventory.host(answering(inventory, "hdfs_namenode")[0].name).run(f"{FS_SHELL} {arguments}")

    has_hosts = any(access.ssh_config for access in inventory.located.values())  # processes have no HDFS
    return left_out.files(shell) if has_hosts and inventory.topology.in_group("hdfs_namenode") else []


@beside_data("warehouse")
def _take(
    inventory: Inventory,
    vault: Vault,
    retention: Retention,
    full: bool,
    accept_loss: bool,
    progress: Progress,
    *,
    new: manifest.Backup,
    owner: str,
) -> backup_set.Result:
    warehouse = partial(warehouse_of, inventory) if inventory.topology.in_group("warehouse") else None
    with closing(hbase_of(inventory)) as hbase:
        return backup_set.back_up(hbase, vault, new, retention, Options(full, accept_loss, warehouse, owner), progress)


def list_backups(topology: Topology, address: str, region: str = "") -> dict[str, manifest.Backup | None]:
    """The backups by name, oldest first. None stands for a damaged manifest."""
    vault = backup_places.vault_of(topology, address, region)
    backup_set.require_key(vault, topology.name)
    return dict(reversed(list(manifest.newest_first(vault, topology.name))))


def tested_sample(topology: Topology, address: str, region: str = "") -> Sample | None:
    """The extent of the newest restore test, if that has taken a sample."""
    return drills.last_sample(backup_places.vault_of(topology, address, region), topology.name)


def locked_backups(topology: Topology, address: str, region: str = "") -> list[str]:
    """The backups that need a later key than this machine has."""
    return key_chain.needing_later_key(backup_places.vault_of(topology, address, region), topology.name)


def check_backups(topology: Topology, address: str, region: str = "", reporter: Reporter = SILENT) -> BackupCheck:
    """Read every file of every backup, and compare the newest backup with its ledger."""
    vault = backup_places.vault_of(topology, address, region)
    with reporter.stage("check"):
        damaged = _find_damage(topology, vault, reporter.progress)
        if not damaged:
            return BackupCheck(damaged, Verdict.not_proved("no backups"))
        locked = tuple(key_chain.needing_later_key(vault, topology.name))
        failures = []
        for name, files in damaged.items():
            if files:
                problem = "needs the new key" if name in locked else f"has {plural(len(files), 'damaged file')}"
                failures.append(f"{name} {problem}")
        compared = f"every file of {plural(len(damaged), 'backup')} with its checksum"
        verdicts = [Verdict((compared,), tuple(failures))]
        newest = max(damaged)
        if not damaged[newest]:
            verdicts.append(has_every_show(vault, backup_set.read(vault, topology.name, newest)))
    return BackupCheck(damaged, Verdict.combine(verdicts), locked)


def _find_damage(topology: Topology, vault: Vault, progress: Progress) -> dict[str, list[str]]:
    inventory = None
    if topology.in_group(job_hosts.GROUP) and isinstance(vault.place, Bucket):
        with suppress(PrimetimeError):  # a check needs no cluster
            inventory = live(topology)
    return _read_files(inventory, vault, progress) if inventory else backup_set.check(vault, topology.name, progress)


@beside_data()
def _read_files(inventory: Inventory, vault: Vault, progress: Progress) -> dict[str, list[str]]:
    """Runs on a host of the cluster, so that a bucket's files do not pass this machine."""
    return backup_set.check(vault, inventory.topology.name, progress)


def retire(topology: Topology, address: str) -> None:
    """Stop recording erasures in a place."""
    with changing(topology, "backup retire"), closing(hbase_of(live(topology))) as hbase:
        location = backup_places.find(backup_places.known_locations(topology, hbase), address)
        if (location.to if location else address) not in (known := erasures.places(hbase)):
            raise UsageError(
                f"{address} is not a known place of backups", f"the known ones are: {', '.join(known) or 'none'}"
            )
        locations.remove(hbase, location or locations.Location(address))
    if location in backup_places.earlier_locations(topology):
        notices.send(f"warning: also remove {address} from `earlier` in {topology.given}")


def export_drill(inventory: Inventory, tested_s: int) -> None:
    """Pass the time of the last tested backup to Prometheus, for the alert RestoreUntested."""
    if backup_places.scheduled_place(inventory.topology):  # the scheduled job exports it
        script = f"rm -f {METRIC_FILE}"
    else:
        script = f"echo '{drills.METRIC} {tested_s}' >{METRIC_FILE}.new && mv {METRIC_FILE}.new {METRIC_FILE}"
    for node in inventory.topology.in_group("monitoring"):
        with suppress(PrimetimeError):  # the next backup passes it again
            inventory.host(node.name).run(script)
