"""The shipper's cache of the forgotten viewers: read from HBase, and passed to other lanes in a file."""

from __future__ import annotations

import time
from collections.abc import Callable
from pathlib import Path

from primetime.agents.shipper import lane_status
from primetime.storage.hbase import Hbase, HbaseUnavailable
from primetime.storage.tables.forgotten import FILE_POLL_S, TABLE_POLL_S, Forgotten, read

FILE = "forgotten.json"  # in the shipper's run folder
FIRST_LOAD_TIMEOUT_S = 60.0  # how long a lane waits for its first list; a store of an older version may have none


class ForgottenCache:
    """A process's copy of the list, reloaded every `every_s` seconds. A failed reload retains the previous copy."""

    def __init__(self, load: Callable[[], Forgotten | None], every_s: float) -> None:
        self._load, self._every_s = load, every_s
        self._list, self._read_s = Forgotten(), float("-inf")

    def now(self) -> Forgotten:
        """Return the list. May raise HbaseUnavailable until the first load succeeds."""
        if time.monotonic() >= self._read_s + self._every_s:
            self._list = self._load() or self._list
            self._read_s = time.monotonic()
        return self._list


def from_hbase(hbase: Hbase, run: Path) -> ForgottenCache:
    """Return the cache for an HBase lane, which also writes the list to a file for the other lanes."""
    written: Forgotten | None = None
    started = time.monotonic()

    def load() -> Forgotten | None:
        nonlocal written
        try:
            current = read(hbase)
        except HbaseUnavailable:
            if written is None and time.monotonic() < started + FIRST_LOAD_TIMEOUT_S:
                raise
            return None
        if current != written:
            content = {"salt": current.salt.hex(), "hashes": sorted(digest.hex() for digest in current.hashes)}
            lane_status.write(run / FILE, content)
            written = current
        return current

    return ForgottenCache(load, TABLE_POLL_S)


def from_file(run: Path) -> ForgottenCache:
    """Return the cache for any other lane, which reads that file."""
    file, loaded_mtime = run / FILE, 0

    def load() -> Forgotten | None:
        nonlocal loaded_mtime
        try:
            if (mtime := file.stat().st_mtime_ns) == loaded_mtime:
                return None
            content = lane_status.read(file)
        except FileNotFoundError:
            return None
        loaded_mtime = mtime
        return Forgotten(bytes.fromhex(content["salt"]), frozenset(map(bytes.fromhex, content["hashes"])))

    return ForgottenCache(load, FILE_POLL_S)
