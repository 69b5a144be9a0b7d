"""The shipper's cache of the forgotten viewers: read from HBase, and passed to other lanes in a file.

No lane writes before it has a list. A second file in the spool lets the other lanes start while HBase is down.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from primetime.agents.shipper import lane_status
from primetime.core import files
from primetime.data.storage.hbase import Hbase, HbaseUnavailable
from primetime.data.storage.tables.forgotten import FILE, FILE_POLL_S, TABLE, TABLE_POLL_S, ForgottenViewers, read

log = logging.getLogger("shipper")

FRESH_WITHIN_S = 5.0  # after a start, lanes wait this long for HBase's list, since the spool's may be outdated


class NoList(HbaseUnavailable):
    """No HBase lane has read the list yet."""


class ForgottenCache:
    """A process's copy of the list, reloaded every `every_s` seconds. A failed reload retains the previous copy."""

    def __init__(self, load: Callable[[], ForgottenViewers], every_s: float) -> None:
        self._load = load
        self._every_s = every_s
        self._read_s = 0.0
        self._list: ForgottenViewers | None = None

    def now(self) -> ForgottenViewers:
        """Return the list. Raises HbaseUnavailable until the first load succeeds."""
        if self._list is None:
            self._list = self._load()
            self._read_s = time.monotonic()
        elif time.monotonic() >= self._read_s + self._every_s:
            with suppress(HbaseUnavailable):
                self._list = self._load()
            self._read_s = time.monotonic()
        return self._list


def from_hbase(hbase: Hbase, run: Path, spool: Path | None = None) -> ForgottenCache:
    """Return the cache for an HBase lane, which also writes the list to the files for the other lanes."""
    published: ForgottenViewers | None = None
    saved = _read_file(spool) if spool else None

    def load() -> ForgottenViewers:
        nonlocal published, saved
        try:
            current = read(hbase)
        except HbaseUnavailable:
            if published or hbase.has_table(TABLE):
                raise
            current = saved or ForgottenViewers()  # a store that is new, or of a version without the table
        if current != published:
            lane_status.write(run / FILE, current.to_json())
            published = current
        if spool and current != saved:
            saved = _save(spool, current)
        return current

    return ForgottenCache(load, TABLE_POLL_S)


def from_file(run: Path, spool: Path | None = None) -> ForgottenCache:
    """Return the cache for any other lane."""
    loaded: ForgottenViewers | None = None
    loaded_mtime = 0
    started = time.monotonic()
    has_warned = False

    def load() -> ForgottenViewers:
        nonlocal loaded, loaded_mtime, has_warned
        with suppress(FileNotFoundError):
            mtime = (run / FILE).stat().st_mtime_ns
            if mtime != loaded_mtime:
                loaded = _read_file(run)
                loaded_mtime = mtime
        if not loaded and spool and time.monotonic() >= started + FRESH_WITHIN_S:
            loaded = _read_file(spool)
            if not loaded and not has_warned:
                log.warning("waiting for HBase: this shipper has never read the list of forgotten viewers")
                has_warned = True
        if not loaded:
            raise NoList("the list of forgotten viewers has not been read yet")
        return loaded

    return ForgottenCache(load, FILE_POLL_S)


def _read_file(folder: Path) -> ForgottenViewers | None:
    """Return the list in a folder's file, or None if the file is missing or damaged."""
    try:
        return ForgottenViewers.from_json(files.read_json(folder / FILE) or {})
    except (KeyError, TypeError, ValueError):
        return None


def _save(spool: Path, current: ForgottenViewers) -> ForgottenViewers | None:
    """Return the saved list. A full disk must not stop the lane that frees it, and no list is safer than an old one."""
    try:
        files.write_json(spool / FILE, current.to_json())
    except OSError as error:
        log.warning("cannot save the list of forgotten viewers: %s", error)
        with suppress(OSError):
            (spool / FILE).unlink()
        return None
    return current
