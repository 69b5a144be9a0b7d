"""Closes the segments of dead writers, so that every sink knows where they end."""

from __future__ import annotations

import json
import logging
import os
import time
from pathlib import Path

from primetime.core.files import try_lock
from primetime.data.storage.spool.directory import Kind, SegmentId, Spool
from primetime.data.storage.spool.segment_reader import Closed, SegmentReader

log = logging.getLogger("shipper")

DEAD_AFTER_S = 1.0  # the lock must be free twice, this far apart: it is also briefly free while a writer seals


class OrphanCloser:
    """Watches the locks of a spool's open segments."""

    def __init__(self, spool: Spool) -> None:
        self._spool = spool
        self._free_since: dict[SegmentId, float] = {}

    def close_dead(self) -> list[SegmentId]:
        """Write the sidecar of every open segment whose writer is gone, and return those segments.

        Raises OSError if one cannot be closed, after all others have been closed.
        """
        segments = self._spool.scan()
        open_segments = [segment for segment, kind in segments.items() if kind is Kind.OPEN]
        self._free_since = {segment: since for segment, since in self._free_since.items() if segment in open_segments}
        closed = []
        failures = list[OSError]()
        for segment in open_segments:
            try:
                if self._close_if_dead(segment):
                    closed.append(segment)
            except OSError as error:
                failures.append(OSError(f"{segment}: its writer is dead, and it cannot be closed: {error}"))
        if failures:
            raise failures[0]
        return closed

    def _close_if_dead(self, segment: SegmentId) -> bool:
        try:
            fd = os.open(self._spool.path(segment, "open"), os.O_RDONLY | os.O_CLOEXEC)
        except FileNotFoundError:  # sealed or removed meanwhile
            return False
        try:
            if not try_lock(fd):
                self._free_since.pop(segment, None)
                return False
            now = time.monotonic()
            free_since = self._free_since.setdefault(segment, now)
            if now < free_since + DEAD_AFTER_S:
                return False
            if self._spool.ulid() in self._spool.covered():  # the writer went on in the original below the mount
                return False
            self._close(segment, fd)
            return True
        finally:
            os.close(fd)  # releases the lock

    def _close(self, segment: SegmentId, fd: int) -> None:
        """Sync a segment, read it to its last valid record, and write that position into its sidecar."""
        reason = "its writer is dead"
        try:
            os.fsync(fd)  # the sidecar must never claim more bytes than survive a power cut
        except OSError as error:  # no retry: a second fsync may report success for lost pages
            reason = f"cannot be synced: {error.strerror}"
        reader = SegmentReader(fd, error_timeout_s=0)
        while not reader.ended:
            reader.read(Closed(), 100_000)
        sidecar = {
            "bytes": reader.offset,
            "records": reader.records,
            "events": reader.events,
            "reason": reader.fault.reason if reader.fault else reason,
            "closed_ms": time.time_ns() // 1_000_000,
        }
        write_durably(self._spool.path(segment, "closed"), json.dumps(sidecar))
        log.info("%s: %s: closed at %d bytes, %d events", segment, sidecar["reason"], reader.offset, reader.events)


def write_durably(path: Path, text: str) -> None:
    """Write a file that is either absent or complete, even after a power cut."""
    temporary = path.with_name(f"{path.name}.tmp")
    with temporary.open("w") as file:
        file.write(text)
        file.flush()
        os.fsync(file.fileno())
    temporary.rename(path)
    directory = os.open(path.parent, os.O_RDONLY | os.O_DIRECTORY)
    try:
        os.fsync(directory)
    finally:
        os.close(directory)
