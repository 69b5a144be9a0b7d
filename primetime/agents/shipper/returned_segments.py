"""Tells a segment from an earlier one of its name, which the stores know already.

A number is used once, but a file system can go back in time: a volume restored from a snapshot, a clone, a repair that
dropped a file. Then new events stand under a name whose ledger row says that all of it is stored.
"""

from __future__ import annotations

import logging
import os
from collections.abc import Mapping
from dataclasses import replace
from typing import NamedTuple
from zlib import crc32

from primetime.storage.spool.directory import Kind, SegmentId, Spool
from primetime.storage.spool.record import LINE_MAX, head
from primetime.storage.spool.segment_reader import SegmentReader, State
from primetime.storage.tables.ledger import DONE, Row

log = logging.getLogger("shipper")


class Beginning(NamedTuple):
    """The records before some byte of a segment."""

    records: int
    events: int
    crc: int  # of their own checksums, 4 bytes each


def beginning(fd: int, end: int) -> Beginning | None:
    """What lies before byte `end`, by the headers alone; None when no record ends there."""
    offset = events = 0
    crcs = bytearray()
    while offset < end:
        found = head(os.pread(fd, LINE_MAX, offset))
        if found is None:
            return None
        offset += found.bytes
        events += found.events
        crcs += found.crc.to_bytes(4)
    return Beginning(len(crcs) // 4, events, crc32(crcs)) if offset == end else None


def continued(fd: int, row: Row, state: State) -> Row | None:
    """`row`, if it is about this very segment: None when its position is not in it, or it says done and there is more.

    Rows of the first version have no `crc`; they are known by their counts, and get one.
    """
    found = beginning(fd, row.bytes)
    if found is None or found[:2] != (row.records, row.read) or row.crc not in (0, found.crc):
        return None
    if row.state == DONE and SegmentReader(fd, row.bytes, row.records, row.read, patience_s=0).read(state, 1):
        return None
    return replace(row, crc=found.crc)


class Returned:
    """Segments under the names of others that are stored: each gets a name of its own once its writer is through.

    So HBase and Redis both take it for what it is, a new one.
    """

    def __init__(self, spool: Spool) -> None:
        self._spool = spool
        self._found: set[SegmentId] = set()

    def __contains__(self, segment: SegmentId) -> bool:
        return segment in self._found

    def add(self, segment: SegmentId) -> None:
        log.warning("%s: another segment of this name was stored before: this one is shipped as a new one", segment)
        self._found.add(segment)

    def rename(self, found: Mapping[SegmentId, Kind]) -> None:
        """Rename those that nobody writes to any more."""
        for segment in list(self._found):
            if found.get(segment) in (Kind.SEALED, Kind.CLOSED):
                log.info("%s: is %s now", segment, self._spool.rename_to_new_source(segment))
            if found.get(segment) is not Kind.OPEN:
                self._found.discard(segment)
