"""Finds the full disk after an error like "No space left on device"."""

from __future__ import annotations

import errno
import os
from pathlib import Path

from primetime.core import program
from primetime.core.paths import STATE, cache, home

FULL_MB = 32  # a failed write may leave up to this much free
ENOUGH_MB = 1000  # the most that a first demo writes to one place
_SIGNS = (os.strerror(errno.ENOSPC), os.strerror(errno.EDQUOT))


def is_meant(error: BaseException) -> bool:
    """Whether an error was caused by a full disk or quota, here or in a command that reported it."""
    if isinstance(error, OSError) and error.errno in (errno.ENOSPC, errno.EDQUOT):
        return True
    return any(word in str(error) for word in _SIGNS)


def hint(complaint: str) -> str:
    """The next step if a disk is full; empty if the error seems to have another cause."""
    return full_disk_hint() if _full() or is_meant(RuntimeError(complaint)) else ""


def full_disk_hint() -> str:
    """The full places on this machine, and the next step."""
    full = _full()
    if not full:
        return (
            "no disk of this machine is full: if the message names a host, check "
            f"{program.command('ssh', 'NODE', '--', 'df', '-h')}"
        )
    where = ", ".join(f"{path} ({free} MB left)" for path, free in full.items())
    return f"the disk is full at {where}: free {ENOUGH_MB:,} MB there, then run the same command again to continue"


def _full() -> dict[str, int]:
    """Full places, with their free MB."""
    import tempfile  # imported late: every command loads this module

    places = (cache(), STATE, home(), Path(tempfile.gettempdir()))
    free_by_place = {str(path): free_mb(path) for path in places}
    return {place: free for place, free in free_by_place.items() if free < FULL_MB}


def free_mb(path: Path) -> int:
    """Free MB at a path, or at its nearest existing parent."""
    existing = next(folder for folder in (path, *path.parents) if folder.exists())
    system = os.statvfs(existing)
    return system.f_bavail * system.f_frsize // 1_000_000
