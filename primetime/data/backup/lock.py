"""A lock for the backups of one topology, in their place. It needs only that a listing shows what was written.

A run writes its own file and then lists all. If there is another one, it removes its own and stops, so two runs
never both continue. A holder whose file was removed as stale notices that before it commits or deletes anything.
"""

from __future__ import annotations

import json
import os
import re
import secrets
import socket
import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from primetime.core import notices
from primetime.core.errors import PrimetimeError
from primetime.core.processes import job_calls
from primetime.core.processes.subprocesses import is_running
from primetime.core.waiting import pause
from primetime.data.archive.places import Destination, InColdStorage

RENEW_S = 60
STALE_S = 30 * 60  # also allows for clocks that differ by some minutes
_FILE = re.compile(r".*/[0-9a-f]{32}")


class Busy(PrimetimeError):
    """Another run holds the lock."""


class Lock:
    """A lock that is held. A run takes over from another with the same `owner`, whose host the command has lost."""

    def __init__(self, place: Destination, topology: str, owner: str = "") -> None:
        self._owner = owner
        self._place = place
        self._folder = f"locks/{topology}/"
        self.name = self._folder + secrets.token_hex(16)
        self._written_s = 0.0

    def acquire(self) -> None:
        self._write()
        for name in filter(_FILE.fullmatch, self._place.names(self._folder)):
            if name == self.name:
                continue
            holder = self._holder(name)
            is_own_run = holder and self._owner and holder.get("owner") == self._owner
            if holder and not is_own_run:
                raise Busy(
                    f"another backup is running on {holder['host']} (pid {holder['pid']})",
                    hint=f"wait for it; if it was killed, its lock ends within {STALE_S // 60} minutes",
                )
            self._place.remove(name)
            if holder and not job_calls.have_lost_runs_ended():  # it then stops at its next renewal
                notices.send(f"waiting {2 * RENEW_S} s, because the backup on {holder['host']} may only be cut off")
                pause(2 * RENEW_S)
                return self.acquire()

    def renew(self) -> None:
        """Show that the holder still works. Call it often."""
        if abs(time.time() - self._written_s) > RENEW_S:
            self.confirm()

    def confirm(self) -> None:
        """Renew the lock now. Raises PrimetimeError if another run has taken it over, or may do so at any moment."""
        is_nearly_stale = time.time() - self._written_s > STALE_S / 2
        if is_nearly_stale or self.name not in self._place.names(self._folder):
            raise PrimetimeError("this backup was paused for too long and lost its lock", hint="run it again")
        self._write()

    def _write(self) -> None:
        self._written_s = time.time()
        holder = {"host": socket.gethostname(), "pid": os.getpid(), "time": self._written_s, "owner": self._owner}
        self._place.write(self.name, json.dumps(holder).encode())

    def _holder(self, name: str) -> dict[str, Any] | None:
        """The content of another lock file, or None if it is stale."""
        try:
            holder: dict[str, Any] = json.loads(self._place.read(name))
        except (FileNotFoundError, InColdStorage, ValueError):
            return None
        has_ended = holder["host"] == socket.gethostname() and not is_running(holder["pid"])
        is_stale = has_ended or abs(time.time() - holder["time"]) > STALE_S
        return None if is_stale else holder


@contextmanager
def hold_lock(place: Destination, topology: str, owner: str = "") -> Iterator[Lock]:
    """Hold the lock, or raise Busy."""
    lock = Lock(place, topology, owner)
    try:
        lock.acquire()
        yield lock
    finally:
        place.remove(lock.name)
