"""Finds the data in HBase, HDFS and the warehouse that the newest backup lacks."""

from __future__ import annotations

from collections.abc import Callable, Collection
from contextlib import closing
from functools import partial

from primetime.core import notices
from primetime.core.errors import PrimetimeError
from primetime.data.archive.hadoop import FS_SHELL
from primetime.data.backup import coverage, left_out, manifest
from primetime.data.backup.vault import Vault
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.tables import erasures, forgotten
from primetime.inventory import backup_places
from primetime.inventory.clients.answering import answering
from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.clients.warehouse import warehouse_of
from primetime.inventory.model import Inventory
from primetime.inventory.only_copies import OnlyCopy, is_in_own_bucket
from primetime.jobs.marker import beside_data
from primetime.shows.rehearsal import invented
from primetime.topology import Topology

ANSWER_S = 30.0
LISTED_S = 120.0
HBASE = "hbase_regionserver"
HDFS = "hdfs_namenode"
WAREHOUSE = "warehouse"
_COPY_ELSEWHERE = "no backup has your own tables and files, so copy them elsewhere"


def find_unsaved(inventory: Inventory, stores: Collection[str]) -> list[OnlyCopy]:
    """The data that another backup would save, and HBase's other tables. `stores` has the groups that are asked."""
    remedy = f"to keep stored events, first run {inventory.topology.command('backup', '--to', 'PLACE')}"
    vault = None
    copies = []
    if HBASE in stores:
        try:
            with closing(hbase_of(inventory, ANSWER_S)) as hbase:
                vault = _find_newest_place(inventory.topology, hbase)
        except PrimetimeError as error:
            return [_unknown("the store", error)]
        copies += _ask("the store", partial(_list_lacking, inventory, vault), remedy)
    if WAREHOUSE in stores:
        remedy = remedy if HBASE in stores else _COPY_ELSEWHERE
        copies += _ask("the warehouse", partial(_list_lacking_imports, inventory, vault), remedy)
    return copies


def find_left_out(inventory: Inventory, stores: Collection[str]) -> list[OnlyCopy]:
    """The team's own files in HDFS and tables in the warehouse, which no backup has."""

    def list_files() -> list[str]:
        host = inventory.host(answering(inventory, HDFS)[0].name)
        folders = left_out.list_files(lambda arguments: host.run(f"{FS_SHELL} {arguments}", LISTED_S))
        return [f"{folder} in HDFS" for folder in folders]

    def list_tables() -> list[str]:
        with warehouse_of(inventory) as postgres:
            return [f"{name} of the warehouse" for name in left_out.list_in_warehouse(postgres)]

    copies = []
    if HDFS in stores:
        copies += _ask("HDFS", list_files, _COPY_ELSEWHERE)
    if WAREHOUSE in stores:
        copies += _ask("the warehouse", list_tables, _COPY_ELSEWHERE)
    return copies


def _ask(store: str, list_data: Callable[[], list[str]], remedy: str) -> list[OnlyCopy]:
    try:
        return [OnlyCopy(data, remedy) for data in list_data()]
    except PrimetimeError as error:
        return [_unknown(store, error)]


def _unknown(store: str, error: PrimetimeError) -> OnlyCopy:
    return OnlyCopy(f"whatever is in {store}, which cannot be asked", f"to have it asked, repair this: {error.message}")


def _find_newest_place(topology: Topology, hbase: Hbase) -> Vault | None:
    """The place with the newest backup that this machine can read. A folder on a host goes with the cluster."""
    known = erasures.places(hbase) if hbase.has_table(forgotten.TABLE) else {}
    newest: Vault | None = None
    newest_ms = 0
    for address, region in known.items():
        if is_in_own_bucket(topology, address):
            continue
        try:
            vault = backup_places.vault_of(topology, address, region)
            backup = manifest.newest_readable(vault, topology.name)
        except PrimetimeError as error:
            notices.send(f"warning: the backups in {address} do not count, because {error.message}")
            continue
        if backup and backup.began_ms > newest_ms:
            newest = vault
            newest_ms = backup.began_ms
    return newest


@beside_data()
def _list_lacking(inventory: Inventory, vault: Vault | None) -> list[str]:
    backup = _read_newest(inventory.topology, vault)
    with closing(hbase_of(inventory)) as hbase:
        return coverage.list_lacking(hbase, vault, backup, invented.list_shows(inventory.topology), invented.EVENT)


@beside_data("warehouse")
def _list_lacking_imports(inventory: Inventory, vault: Vault | None) -> list[str]:
    backup = _read_newest(inventory.topology, vault)
    with warehouse_of(inventory) as postgres:
        return coverage.list_lacking_imports(postgres, vault, backup, invented.list_shows(inventory.topology))


def _read_newest(topology: Topology, vault: Vault | None) -> manifest.Backup:
    backup = manifest.newest_readable(vault, topology.name) if vault else None
    return backup or manifest.Backup(topology.name, 0)
