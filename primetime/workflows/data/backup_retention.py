"""Decides how long backups are kept. A checkout that is behind must not delete what a colleague wants to keep."""

from __future__ import annotations

import sys

from primetime.core import notices
from primetime.core.errors import PrimetimeError
from primetime.data.backup.pruning import KEEP, KEEP_DAYS, Retention
from primetime.inventory import backup_places
from primetime.inventory.records import guard_record
from primetime.inventory.records.contents import FILE
from primetime.inventory.records.record_review import Review
from primetime.topology import Topology


def find_retention(topology: Topology, address: str, keep: int | None, keep_days: int | None) -> Retention:
    """The longer retention of the file and of the cluster's record. Without a readable record, nothing expires."""
    try:
        versions = (topology, guard_record.as_applied(topology))
    except PrimetimeError as error:
        notices.send(f"warning: no backup is deleted, because {error}")
        return Retention(sys.maxsize, 0)
    is_declared = not keep and address.rstrip("/") in backup_places.scheduled_place(topology)
    if is_declared and (file := _find_outdated_settings(topology)):
        notices.send(f"warning: no backup is deleted, because this checkout lacks a change of {file}: run git pull")
        return Retention(sys.maxsize, 0)
    declared, applied = (_declared_retention(version, address.rstrip("/"), keep, keep_days) for version in versions)
    return Retention(max(declared.count, applied.count), max(declared.days, applied.days))


def _find_outdated_settings(topology: Topology) -> str:
    """A file whose applied version may have a longer retention. The guard record has only the topology's own."""
    lacking = Review(topology, guard_record.read(topology)).lacking if topology.file else {}
    groups = [name for node in topology.in_group("backup") for name in (topology.group_of(node), node.name)]
    files = (f"group_data/{group}.py" for group in ("all", "base", "backup", *groups))
    return next((file for file in files if FILE + file in lacking), "")


def _declared_retention(topology: Topology, address: str, keep: int | None, keep_days: int | None) -> Retention:
    """The options, or else what the topology declares for this place, or else the defaults."""
    declared = topology.settings if address in backup_places.scheduled_place(topology) else {}
    days = 0 if keep else declared.get("backup_keep_days", KEEP_DAYS)
    return Retention(
        keep or declared.get("backup_keep", KEEP),
        days if keep_days is None else keep_days,
    )
