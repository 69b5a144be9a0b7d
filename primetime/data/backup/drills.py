"""The time of the newest backup that a drill has restored. It is kept in the place, which outlives the cluster."""

from __future__ import annotations

from contextlib import suppress

import msgspec

from primetime.data.backup import manifest
from primetime.data.backup.selection import Sample
from primetime.data.backup.vault import Damaged, Vault

METRIC = "primetime_restore_tested_timestamp_seconds"
DRILL_METRIC = "primetime_restore_drill_timestamp_seconds"


def tested_s(vault: Vault, topology: str) -> int:
    """Start time of the newest tested backup, in epoch seconds.

    Before the first drill it is the time of the first backup, and without backups it is 0.
    """
    if recorded := _read_time(vault, topology):
        return recorded
    names = manifest.names(vault, topology)
    if not names:
        return 0
    return record(vault, topology, manifest.time_ms(names[0]) // 1000)


def record(vault: Vault, topology: str, began_s: int) -> int:
    """Record a drill of the backup that began then, and return `tested_s`. A drill of an older one changes nothing."""
    newest = max(began_s, _read_time(vault, topology))
    vault.write(f"drills/{topology}/newest", b"%d" % newest)
    return newest


def record_drill(vault: Vault, topology: str, began_s: int, sample: Sample | None = None) -> int:
    """Like `record`, but for a drill that has really taken place."""
    if began_s >= drilled_s(vault, topology) and (sample or last_sample(vault, topology)):
        vault.write(f"drills/{topology}/sample", msgspec.json.encode(sample))
    vault.write(f"drills/{topology}/drilled", b"%d" % max(began_s, drilled_s(vault, topology)))
    return record(vault, topology, began_s)


def drilled_s(vault: Vault, topology: str) -> int:
    """Start time of the newest backup that passed a restore test, in epoch seconds; 0 if none has."""
    return _read_time(vault, topology, "drilled")


def last_sample(vault: Vault, topology: str) -> Sample | None:
    """The extent of the last test of the backup of `drilled_s`; None if that test has restored everything."""
    sample: Sample | None = msgspec.json.decode(_read(vault, topology, "sample") or b"null", type=Sample | None)
    if not sample:
        return None
    # A drill by an earlier version leaves this file as it is.
    is_current = manifest.time_ms(sample.backup) // 1000 >= drilled_s(vault, topology)
    return sample if is_current else None


def _read_time(vault: Vault, topology: str, file: str = "newest") -> int:
    return int(_read(vault, topology, file) or 0)


def _read(vault: Vault, topology: str, file: str) -> bytes:
    if f"drills/{topology}/{file}" in vault.place.names(f"drills/{topology}/"):
        with suppress(Damaged):
            return vault.read(f"drills/{topology}/{file}")
    return b""
