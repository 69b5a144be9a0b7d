"""Detects a segment that reuses the name of an earlier segment, which is already stored.

Numbers are never reused, but a file system can go back in time: a volume restored from a snapshot, a clone, or a repair
that dropped a file. New events then appear under a name whose ledger row says that it is fully stored.
"""

from __future__ import annotations

import logging
import os
from collections.abc import Mapping
from dataclasses import replace
from typing import NamedTuple
from zlib import crc32

from primetime.data.storage.spool.directory import Kind, SegmentId, Spool
from primetime.data.storage.spool.record import LINE_MAX, head
from primetime.data.storage.spool.segment_reader import SegmentReader, State
from primetime.data.storage.tables.ledger import DONE, Row

log = logging.getLogger("shipper")


class Prefix(NamedTuple):
    """A summary of the records before some offset of a segment."""

    records: int
    events: int
    crc: int  # over the records' checksums, 4 bytes each


def read_prefix(fd: int, end: int) -> Prefix | None:
    """Summarize the records before offset `end` from their headers. Return None if no record ends there."""
    offset = events = 0
    crcs = bytearray()
    while offset < end:
        header = head(os.pread(fd, LINE_MAX, offset))
        if header is None:
            return None
        offset += header.bytes
        events += header.events
        crcs += header.crc.to_bytes(4)
    if offset != end:
        return None
    return Prefix(len(crcs) // 4, events, crc32(crcs))


def matching_row(fd: int, row: Row, state: State) -> Row | None:
    """Return `row` if it describes this segment, otherwise None.

    A row does not match if its position is not in the segment, or if it is done and the segment has more records. Rows
    written by the first version have no `crc`: they are matched by their counts, and are given one.
    """
    prefix = read_prefix(fd, row.bytes)
    if prefix is None or (prefix.records, prefix.events) != (row.records, row.read) or row.crc not in (0, prefix.crc):
        return None
    if row.state == DONE:
        reader = SegmentReader(fd, row.bytes, row.records, row.read, error_timeout_s=0)
        later_records = reader.read(state, 1)
        if later_records:
            return None
    return replace(row, crc=prefix.crc)


class ReusedNames:
    """Segments that reuse the name of a stored segment. Each is renamed once its writer has finished.

    After the rename, all sinks treat it as a new segment.
    """

    def __init__(self, spool: Spool) -> None:
        self._spool = spool
        self._segments: set[SegmentId] = set()

    def __contains__(self, segment: SegmentId) -> bool:
        return segment in self._segments

    def add(self, segment: SegmentId) -> None:
        log.warning("%s: a segment with this name is already stored: shipping this one under a new name", segment)
        self._segments.add(segment)

    def rename(self, scanned: Mapping[SegmentId, Kind]) -> None:
        """Rename the segments that no longer have a writer."""
        for segment in list(self._segments):
            if scanned.get(segment) in (Kind.SEALED, Kind.CLOSED):
                renamed = self._spool.rename_to_new_source(segment)
                log.info("%s: renamed to %s", segment, renamed)
            if scanned.get(segment) is not Kind.OPEN:
                self._segments.discard(segment)
