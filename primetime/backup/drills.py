"""The time of the newest backup that a drill has restored. It is kept in the place, which outlives the cluster."""

from __future__ import annotations

from contextlib import suppress

from primetime.backup import manifest
from primetime.backup.vault import Damaged, Vault

METRIC = "primetime_restore_tested_timestamp_seconds"
DRILL_METRIC = "primetime_restore_drill_timestamp_seconds"


def tested_s(vault: Vault, topology: str) -> int:
    """In epoch seconds. Before the first drill it is the time of the first backup; 0 without backups."""
    if recorded := _recorded(vault, topology):
        return recorded
    names = manifest.names(vault, topology)
    return record(vault, topology, manifest.time_ms(names[0]) // 1000) if names else 0


def record(vault: Vault, topology: str, began_s: int) -> int:
    """Record a drill of the backup that began then, and return `tested_s`. A drill of an older one changes nothing."""
    newest = max(began_s, _recorded(vault, topology))
    vault.write(f"drills/{topology}/newest", b"%d" % newest)
    return newest


def record_drill(vault: Vault, topology: str, began_s: int) -> int:
    """As `record`, for a drill that has really taken place."""
    vault.write(f"drills/{topology}/drilled", b"%d" % max(began_s, drilled_s(vault, topology)))
    return record(vault, topology, began_s)


def drilled_s(vault: Vault, topology: str) -> int:
    """Start time of the newest backup that passed a restore test, in epoch seconds; 0 if none has."""
    return _recorded(vault, topology, "drilled")


def _recorded(vault: Vault, topology: str, file: str = "newest") -> int:
    if f"drills/{topology}/{file}" in vault.place.names(f"drills/{topology}/"):
        with suppress(Damaged):
            return int(vault.read(f"drills/{topology}/{file}"))
    return 0
