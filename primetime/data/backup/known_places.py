"""Notices that a known place has lost its backups, as a folder does while its disk is not mounted.

The backups that then start again in such a folder are another *set*, and get a file with a random name. The store lists
the sets of each place. So backups beside an unmounted disk are never taken for those on the disk.
"""

from __future__ import annotations

import re
import secrets
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from primetime.core import notices
from primetime.data.archive.places import Bucket, Destination, Folder
from primetime.data.backup import locations, manifest
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.tables import erasures
from primetime.data.storage.tables.erasures import FIRST_SET

OTHER_SETS = "it also had other backups, which this machine does not see now, as on a disk that is not mounted"
_SET = re.compile(r"[0-9a-f]{16}")


def visible_set(place: Destination, topology: str) -> str | None:
    """The name of the set of backups that the place has now; None if it has no backup."""
    return _set_name(place, topology) if manifest.names_in(place, topology) else None


def check(hbase: Hbase, place: Destination, topology: str, address: str, on_empty: Callable[[str], None]) -> None:
    """Call this before a backup. If the place had backups and has none, `on_empty` gets that problem, and may raise."""
    address = locations.address_of(address)
    if isinstance(place, Bucket) and locations.is_new_server(hbase, locations.of_bucket(place, address)):
        return
    known_sets = erasures.backup_sets(hbase, address)
    visible = visible_set(place, topology)
    if known_sets and visible is None:
        on_empty(f"{address} had backups of {topology}, and has none now")
        if isinstance(place, Folder):  # nothing is hidden behind an empty bucket
            place.write(f"sets/{topology}/{secrets.token_hex(8)}", b"\n")
    elif known_sets - {visible}:
        notices.send(f"warning: {address}: {OTHER_SETS}")


@contextmanager
def recording(hbase: Hbase, place: Destination, topology: str, address: str, region: str) -> Iterator[None]:
    """Record the place before a backup, so that it misses no erasure, and a new set once it exists."""
    record(hbase, place, topology, address, region)
    yield
    record(hbase, place, topology, address, region)


def record(hbase: Hbase, place: Destination, topology: str, name: str, region: str) -> None:
    """Record a place in the store. Once it has backups, also record their set and their server."""
    address = locations.address_of(name)
    visible = visible_set(place, topology)
    erasures.add_place(hbase, address, region, visible)
    if visible and isinstance(place, Bucket):
        locations.record(hbase, locations.of_bucket(place, address))


def _set_name(place: Destination, topology: str) -> str:
    files = place.names(f"sets/{topology}/") if isinstance(place, Folder) else ()
    names = (file.rpartition("/")[2] for file in files)
    return min(filter(_SET.fullmatch, names), default=FIRST_SET)
