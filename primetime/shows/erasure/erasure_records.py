"""Keeps the record of erasures outside the store too: on this machine, and in every known backup place."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import NamedTuple

from libcloud.common.types import LibcloudError

from primetime.core import error_text
from primetime.core.errors import PrimetimeError
from primetime.core.files import write_json
from primetime.core.filesystem import file_lock
from primetime.core.paths import home
from primetime.core.plurals import plural
from primetime.data.archive.places import VERSIONS_END, keeps_versions
from primetime.data.backup import backup_set, erasure_log, locations, manifest
from primetime.data.backup.known_places import OTHER_SETS, visible_set
from primetime.data.backup.locations import Location, address_of
from primetime.data.backup.vault import Vault
from primetime.data.storage.hbase import Hbase, admin
from primetime.data.storage.tables import erasures, forgotten
from primetime.data.storage.tables.erasures import Erasures
from primetime.inventory import backup_places
from primetime.inventory.clients.hbase import gateway_of
from primetime.inventory.model import Inventory
from primetime.topology import Topology

_LIST_IT = "you list the place in `earlier` of the topology's `backup`"


class Place(NamedTuple):
    """`sets`: the names of the sets of backups that were taken to it (data/backup/known_places.py)."""

    region: str
    sets: frozenset[str] = frozenset()
    location: Location | None = None


def create_table(inventory: Inventory) -> None:
    """Create the table of erasures if it is missing, so that a failed read is never taken for an empty list."""
    admin.create_table(*gateway_of(inventory), forgotten.TABLE, [])


def read_local(topology: Topology) -> Erasures:
    try:
        return erasures.from_json(json.loads(_file(topology).read_text()))
    except FileNotFoundError:
        return Erasures()
    except (ValueError, KeyError, TypeError) as error:
        raise PrimetimeError(f"{_file(topology)} is damaged", hint="restore it, or remove it") from error


def add_local(topology: Topology, erased: Erasures) -> None:
    if erased or erased.tokens:
        file = _file(topology)
        file.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
        with file_lock.locked(file.with_suffix(".lock"), "recording an erasure", timeout_s=30):
            write_json(file, (read_local(topology) | erased).to_json())


def known_places(topology: Topology, hbase: Hbase | None) -> dict[str, Place]:
    """The places that this store was backed up to or restored from, and the topology's, by name."""
    store = hbase if hbase is not None and hbase.has_table(forgotten.TABLE) else None
    buckets = backup_places.known_locations(topology, store)
    if store is None:
        return {name: Place(location.region, location=location) for name, location in buckets.items()}
    regions = erasures.places(store) | {name: location.region for name, location in buckets.items()}
    return {
        name: Place(region, frozenset(_sets(store, name, buckets.get(name))), buckets.get(name))
        for name, region in regions.items()
    }


def _sets(hbase: Hbase, name: str, location: Location | None) -> set[str]:
    is_new = location is not None and locations.is_new_server(hbase, location)
    return set() if is_new else erasures.backup_sets(hbase, address_of(name))


def publish(topology: Topology, places: Mapping[str, Place], erased: Erasures) -> tuple[list[str], list[str]]:
    """Write erasures to this machine and the places. Return what the places still hold, and the failures."""
    add_local(topology, erased)
    remains, listed = [], backup_places.known_locations(topology)

    def write(address: str, vault: Vault) -> None:
        erasure_log.add(vault, topology.name, erased)
        if newest := manifest.newest_readable(vault, topology.name):
            days = f", and {plural(newest.keep_days, 'day')} after the next one" if newest.keep_days else ""
            until = f"{plural(newest.keep, 'more backup')} exist{days}" if newest.keep else "`backup` prunes them"
            if places[address].location and listed and address not in listed:
                until += f" there, or {_LIST_IT}"
            remains.append(f"backups in {address}: encrypted, and left out by every restore; until {until}")
        elif manifest.names(vault, topology.name):
            remains.append(f"backups in {address}: encrypted, and in cold storage or damaged; until they are pruned")
        if keeps_versions(vault.place):
            remains.append(f"earlier versions in {address}, also of pruned backups: encrypted; {VERSIONS_END}")
        if places[address].sets - {visible_set(vault.place, topology.name)}:
            raise PrimetimeError(OTHER_SETS)

    failures = _in_each(topology, places, write)
    hint = f"run this command again, or {topology.command('backup', 'retire', '--to', 'PLACE')} if the place is gone"
    if listed:
        hint += f". A bucket on another server opens once {_LIST_IT}"
    return remains, [
        f"not recorded in {failure}. A restore from there could bring it back: {hint}" for failure in failures
    ]


def gather(topology: Topology, places: Mapping[str, Place]) -> tuple[Erasures, list[str]]:
    """Return the erasures that this machine and the places know, and the failures."""
    erased = read_local(topology)

    def read(_: str, vault: Vault) -> None:
        nonlocal erased
        erased |= erasure_log.of_place(vault, topology.name)

    failures = _in_each(topology, places, read)
    return erased, [f"erasures were not read from {failure}" for failure in failures]


def _in_each(topology: Topology, places: Mapping[str, Place], action: Callable[[str, Vault], None]) -> list[str]:
    """Call `action` for each place, and return `address: reason` for those that fail."""
    failures = []
    for address, place in places.items():
        try:
            vault = backup_places.vault_of(topology, address, place.region, place.location)
            # An empty folder may be a disk that is not mounted, or a path of another machine.
            if address not in backup_places.known_locations(topology) and not manifest.names(vault, topology.name):
                raise PrimetimeError(f"this machine sees no backups of {topology.name} there")
            backup_set.require_key(vault, topology.name)
            action(address, vault)
        except (PrimetimeError, LibcloudError, OSError) as error:
            failures.append(f"{address}: {error_text.describe(error)}")
    return failures


def _file(topology: Topology) -> Path:
    return home() / "erasures" / f"{topology.name}.json"
