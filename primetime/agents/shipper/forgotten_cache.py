"""A shipper's copy of the list of forgotten viewers: read from HBase, and passed to other lanes in a file."""

from __future__ import annotations

import time
from collections.abc import Callable
from pathlib import Path

from primetime.agents.shipper import lane_status
from primetime.storage.hbase import Hbase, HbaseUnavailable
from primetime.storage.tables.forgotten import FILE_POLL_S, TABLE_POLL_S, Forgotten, read

FILE = "forgotten.json"  # in the shipper's run folder
FIRST_S = 60.0  # how long a lane waits for its first list; a store of an older version may have none


class Kept:
    """The list as a process has it: read anew when it is `every_s` old. What cannot be read stays as it was."""

    def __init__(self, load: Callable[[], Forgotten | None], every_s: float) -> None:
        self._load, self._every_s = load, every_s
        self._list, self._read_s = Forgotten(), float("-inf")

    def now(self) -> Forgotten:
        """The list; HbaseUnavailable before there is a first one."""
        if time.monotonic() >= self._read_s + self._every_s:
            self._list = self._load() or self._list
            self._read_s = time.monotonic()
        return self._list


def from_hbase(hbase: Hbase, run: Path) -> Kept:
    """For a lane of HBase, which writes the list down for the others."""
    written: Forgotten | None = None
    begun = time.monotonic()

    def load() -> Forgotten | None:
        nonlocal written
        try:
            found = read(hbase)
        except HbaseUnavailable:
            if written is None and time.monotonic() < begun + FIRST_S:
                raise
            return None
        if found != written:
            plain = {"salt": found.salt.hex(), "hashes": sorted(each.hex() for each in found.hashes)}
            lane_status.write(run / FILE, plain)
            written = found
        return found

    return Kept(load, TABLE_POLL_S)


def from_file(run: Path) -> Kept:
    """For every other lane."""
    file, seen = run / FILE, 0

    def load() -> Forgotten | None:
        nonlocal seen
        try:
            if (changed := file.stat().st_mtime_ns) == seen:
                return None
            plain = lane_status.read(file)
        except FileNotFoundError:
            return None
        seen = changed
        return Forgotten(bytes.fromhex(plain["salt"]), frozenset(map(bytes.fromhex, plain["hashes"])))

    return Kept(load, FILE_POLL_S)
