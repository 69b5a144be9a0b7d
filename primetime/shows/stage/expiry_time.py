"""Reads when a demo is deleted, cheaply enough for each snapshot."""

import time
from pathlib import Path

from primetime.providers.local import expiry


class Expiry:
    """The time at which a topology's hosts are deleted automatically.

    It is read when its file changes, and every READ_S, since a killed process leaves its file behind.
    """

    READ_S = 30.0

    def __init__(self, topology: str) -> None:
        self._topology = topology
        self._seen: tuple[int, ...] | None = None
        self._read_s = -self.READ_S
        self._at_s: float | None = None

    def at_ms(self) -> int | None:
        """The time in epoch milliseconds, or None."""
        seen = _version(expiry.waiting(self._topology).file)
        now = time.monotonic()
        if seen != self._seen or (seen and now > self._read_s + self.READ_S):
            self._at_s = expiry.expires_at(self._topology)
            self._seen = seen
            self._read_s = now
        return None if self._at_s is None else round(self._at_s * 1000)


def _version(path: Path) -> tuple[int, ...] | None:
    """A value that changes with each change of a file; None if it does not exist."""
    try:
        status = path.stat()
    except OSError:
        return None
    return status.st_ino, status.st_mtime_ns, status.st_size
