"""The spool directory: lists segments, reports their state and removes them. Each process scans it independently."""

from __future__ import annotations

import contextlib
import fcntl
import json
import os
import re
import struct
import sys
import time
from collections.abc import Iterator
from enum import Enum
from pathlib import Path
from typing import NamedTuple

from primetime.core.errors import PrimetimeError
from primetime.core.event import ULID, ulid
from primetime.core.files import sync_folder, try_lock
from primetime.data.storage.spool.segment_reader import Closed, Live, Sealed, State

ANSWERS_FILE = "polls.answers"  # of the polls, in the spool's folder, which only collector and shipper can enter
_NAME = re.compile(rf"({ULID.pattern}-w[0-9]{{2}})-([0-9]{{10}})\.(open|sealed|closed)")
UNDRAINED = "spool.undrained"  # exists while the spool's record in HBase may lack its drain
HANDED_OVER = ".handed-over"  # suffix of a file with the last numbers of a spool whose segments were moved here
COVERED = ".covered"  # suffix of a file that names a spool whose segments are hidden below this one's mount
_FLOCK = struct.Struct("hhqqi4x")  # Linux: type, whence, start, length, pid
LOCK_TIMEOUT_S = 5.0  # the longest that a killed shipper's lanes take to exit on a busy machine
_TICK_NS = 20_000_000  # a directory's mtime is coarse: two changes within one tick may look like one
_KEEP_RENAMED_S = 30 * 86_400  # until every sink has long passed that number
_RESCAN_S = 1.0  # for file systems with a longer tick


class SegmentId(NamedTuple):
    """A segment's name: its source (`<spool ULID>-w<WW>`) and its number in that source. Sorts in write order."""

    source: str
    number: int

    @classmethod
    def parse(cls, name: str) -> SegmentId:
        """Raises ValueError if the name does not end with a number."""
        source, _, number = name.rpartition("-")
        return cls(sys.intern(source), int(number))

    def __str__(self) -> str:
        return f"{self.source}-{self.number:010d}"

    @property
    def worker(self) -> int:
        return int(self.source[-2:])


class Kind(Enum):
    """A segment's state, according to its file names."""

    OPEN = "open"
    SEALED = "sealed"
    CLOSED = "closed"  # an .open file with a .closed sidecar: its writer died


class Spool:
    """A spool directory. `scan` is cheap while nothing is created, renamed or removed."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self._segments: dict[SegmentId, Kind] = {}
        self._changed_ns = -1
        self._scanned_s = float("-inf")

    def scan(self) -> dict[SegmentId, Kind]:
        """Return all segments, ordered by source and number. A concurrent rename may hide one until the next scan."""
        changed_ns = self.directory.stat().st_mtime_ns
        now = time.monotonic()
        if changed_ns != self._changed_ns or now > self._scanned_s + _RESCAN_S:
            is_same_tick = abs(time.time_ns() - changed_ns) < _TICK_NS
            self._segments = self._scan()
            self._changed_ns = -1 if is_same_tick else changed_ns
            self._scanned_s = now
        return self._segments

    def _scan(self) -> dict[SegmentId, Kind]:
        suffixes: dict[SegmentId, set[str]] = {}
        for segment, suffix in self._names():
            suffixes.setdefault(segment, set()).add(suffix)
        kinds = {}
        for segment in sorted(suffixes):
            kind = _kind(suffixes[segment])
            if kind:
                kinds[segment] = kind
        return kinds

    def ulid(self) -> str:
        """Return the spool's name, which is empty until a collector has started on it."""
        with contextlib.suppress(FileNotFoundError):
            return (self.directory / "spool.ulid").read_text().strip()
        return ""

    def has_collector(self) -> bool:
        """Return whether a collector's worker holds a lock on the spool."""
        with contextlib.suppress(FileNotFoundError), (self.directory / "spool.ulid").open("rb") as file:
            request = _FLOCK.pack(fcntl.F_RDLCK, os.SEEK_SET, 0, 0, 0)
            lock_type, *_ = _FLOCK.unpack(fcntl.fcntl(file, fcntl.F_GETLK, request))
            return bool(lock_type != fcntl.F_UNLCK)
        return False

    def is_undrained(self) -> bool:
        """Return whether `ledger` would report a possible loss if this spool disappeared."""
        return (self.directory / UNDRAINED).exists()

    def covered(self) -> list[str]:
        """Return the ULIDs of spools that this one was mounted over. Its own is among them if it is an older copy."""
        return sorted(path.stem for path in self.directory.glob(f"*{COVERED}"))

    def last_numbers(self) -> dict[str, int]:
        """Return, for each source, the number of the last segment that its worker created."""
        with contextlib.suppress(FileNotFoundError):
            ulid = (self.directory / "spool.ulid").read_text().strip()
            number_files = sorted(self.directory.glob("w[0-9][0-9].number"))
            last_segments = [_last_number(path, ulid) for path in number_files]
            return {segment.source: segment.number for segment in last_segments if segment}
        return {}

    def path(self, segment: SegmentId, suffix: str) -> Path:
        return self.directory / f"{segment}.{suffix}"

    def exists(self, segment: SegmentId) -> bool:
        """Check the disk, bypassing the scan cache. Tests .open first, because a rename goes from .open to .sealed."""
        return self.path(segment, "open").exists() or self.path(segment, "sealed").exists()

    def open(self, segment: SegmentId) -> int:
        """Return a read-only descriptor, which survives a rename. Raises FileNotFoundError if the segment is gone."""
        with contextlib.suppress(FileNotFoundError):
            return os.open(self.path(segment, "open"), os.O_RDONLY | os.O_CLOEXEC)
        return os.open(self.path(segment, "sealed"), os.O_RDONLY | os.O_CLOEXEC)

    @contextlib.contextmanager
    def opened(self, segment: SegmentId) -> Iterator[int]:
        """Like `open`, but closes the descriptor at the end of the block."""
        fd = self.open(segment)
        try:
            yield fd
        finally:
            os.close(fd)

    def state(self, segment: SegmentId, kind: Kind) -> State:
        """Return the reader state for a segment scanned as `kind`. A damaged sidecar guarantees no valid bytes."""
        if kind is Kind.CLOSED:
            try:
                sidecar = json.loads(self.path(segment, "closed").read_bytes())
                return Closed(int(sidecar["bytes"]))
            except (ValueError, TypeError, KeyError):
                return Closed()
        return Sealed() if kind is Kind.SEALED else Live()

    def remove(self, segment: SegmentId) -> None:
        """Delete a segment, then its sidecar. In the reverse order, the segment could be closed a second time."""
        for suffix in ("sealed", "open", "closed"):
            self.path(segment, suffix).unlink(missing_ok=True)
        self._changed_ns = -1

    def rename_to_new_source(self, segment: SegmentId) -> SegmentId:
        """Rename a segment that has no writer to number 1 of a new source, and return the new name."""
        new_ulid = ulid(time.time_ns() // 1_000_000, int.from_bytes(os.urandom(10)))
        renamed = SegmentId(f"{new_ulid}-w{segment.worker:02d}", 1)
        self.path(segment, "renamed").touch(0o640)
        # A crash between these renames leaves the sidecar behind as an orphan. It is then written again.
        for suffix in ("sealed", "open", "closed"):
            with contextlib.suppress(FileNotFoundError):
                self.path(segment, suffix).rename(self.path(renamed, suffix))
        sync_folder(self.directory)  # or a power cut would return the old name, after the stores have seen the new
        self._changed_ns = -1
        return renamed

    def was_renamed(self, segment: SegmentId) -> bool:
        """Return whether the segment's events are now in another source, so that its absence is no gap."""
        return self.path(segment, "renamed").exists() and not self.exists(segment)

    def declare_format(self) -> None:
        """Signal to the collector that this shipper reads P2 records (unverified events) and client reports."""
        for name in ("spool.P2", "spool.reports"):
            path = self.directory / name
            if not path.exists():
                path.touch(0o640)

    def remove_orphans(self) -> None:
        """Delete what a killed shipper left behind: half-written sidecars, sidecars without a segment, old marks."""
        for temporary in self.directory.glob("*.closed.tmp"):
            temporary.unlink()
        for mark in self.directory.glob("*.renamed"):
            if time.time() - mark.stat().st_mtime > _KEEP_RENAMED_S:
                mark.unlink()
        for segment, suffix in list(self._names()):
            if suffix == "closed" and not self.exists(segment):
                self.path(segment, "closed").unlink(missing_ok=True)

    def _names(self) -> Iterator[tuple[SegmentId, str]]:
        with os.scandir(self.directory) as entries:
            for entry in entries:
                matched = _NAME.fullmatch(entry.name)
                if matched:
                    yield SegmentId(matched[1], int(matched[2])), matched[3]


def _kind(suffixes: set[str]) -> Kind | None:
    if "sealed" in suffixes:
        return Kind.SEALED
    if "open" in suffixes:
        return Kind.CLOSED if "closed" in suffixes else Kind.OPEN
    return None


def adopted(directory: Path) -> list[Path]:
    """Return the spools that this host adopted from terminated instances. Each is on its own volume."""
    parent = directory.with_name(f"{directory.name}-adopted")
    if not parent.is_dir():
        return []
    return sorted(path for path in parent.iterdir() if path.is_dir())


@contextlib.contextmanager
def exclusive_lock(directory: Path, timeout_s: float = LOCK_TIMEOUT_S) -> Iterator[None]:
    """Lock the spool directory, because two shippers would overwrite each other's ledger rows.

    Raises PrimetimeError if the lock is not free within `timeout_s`. The wait is needed because the lanes of a killed
    shipper hold the lock until they exit.
    """
    fd = os.open(directory, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    deadline = time.monotonic() + timeout_s
    try:
        while not try_lock(fd):
            if time.monotonic() >= deadline:
                raise PrimetimeError(f"{directory}: another shipper is at work here", hint="stop it first")
            time.sleep(0.02)
        yield
    finally:
        os.close(fd)


def _last_number(path: Path, ulid: str) -> SegmentId | None:
    """Parse a worker's number file. If the file names no ULID, the spool's `ulid` applies."""
    number, _, worker_ulid = path.read_text().strip().partition(" ")
    if not number.isdecimal():
        return None
    source = f"{worker_ulid or ulid}-{path.stem}"
    with contextlib.suppress(FileNotFoundError):  # the number may be reserved for a segment that does not exist yet
        reserved = int(path.with_name(f"{path.stem}.next").stat().st_mtime)
        if reserved == int(number):
            return SegmentId(source, int(number) - 1)
    return SegmentId(source, int(number))
