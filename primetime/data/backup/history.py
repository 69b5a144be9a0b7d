"""The copy of a cluster's history in a place of backups. It outlives the cluster, and is never pruned."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable
from pathlib import Path

from libcloud.common.types import LibcloudError

from primetime.core import error_text
from primetime.core.errors import PrimetimeError
from primetime.core.records import history
from primetime.core.records.history import Entry
from primetime.data.archive.places import open_destination
from primetime.data.backup.vault import Cold, Damaged, Vault

Source = Callable[[Collection[str]], Iterable[Entry]]  # returns at least the entries with other ids than these


def read(vault: Vault, topology: str) -> list[Entry]:
    """The entries in a place, oldest first. Raises Damaged."""
    if _file(topology) not in vault.place.names(f"history/{topology}/"):
        return []
    return history.decode(vault.read(_file(topology)).decode())


def add(vault: Vault, topology: str, source: Source) -> list[str]:
    """Add a cluster's new entries to a place whose key was checked. Returns warnings, since events matter more."""
    warnings = []
    try:
        try:
            copied = read(vault, topology)
        except Cold:  # it may have entries of an earlier cluster
            raise
        except Damaged:
            copied = []
            warnings = [f"{_file(topology)} was damaged, and now has only the history of this cluster"]
        copied_ids = {entry.id for entry in copied}
        new = [entry for entry in source(copied_ids) if entry.id not in copied_ids]
        if new or warnings:
            vault.write(_file(topology), history.encode([*copied, *new]).encode())
    except (PrimetimeError, LibcloudError, OSError) as error:
        return [f"the history was not copied: {error_text.describe(error)}"]
    return warnings


def on_host(folder: Path, address: str, region: str) -> Source:
    """The history for a scheduled backup: the objects at `address` on EC2, otherwise the copy in the job's folder."""

    def entries(copied_ids: Collection[str]) -> list[Entry]:
        if not address:
            copy = folder / history.JOB_FILE
            return history.decode(copy.read_text(errors="replace")) if copy.exists() else []
        place = open_destination(address, region)
        contents = [place.read(name) for name in place.names("") if name not in copied_ids]
        return history.decode(b"\n".join(contents).decode(errors="replace"))

    return entries


def _file(topology: str) -> str:
    return f"history/{topology}/entries"
