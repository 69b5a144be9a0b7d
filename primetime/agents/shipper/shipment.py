"""The state of one segment while the HBase sink ships it."""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field

from primetime.agents.shipper.segment_digests import SegmentDigests
from primetime.data.storage.spool.directory import SegmentId, Spool
from primetime.data.storage.spool.segment_reader import SegmentReader
from primetime.data.storage.tables.ledger import Row

BACKLOG_BYTES = 64 * 1024  # more than a small batch has


@dataclass
class Shipment:
    """A segment being shipped: its current ledger row and its reader."""

    row: Row
    stored: Row | None = None  # the row as the ledger has it; None until it has one at the same position
    reader: SegmentReader | None = None
    fd: int = -1
    open_failed: bool = False
    digests: SegmentDigests = field(default_factory=SegmentDigests)

    @property
    def ended(self) -> bool:
        """Whether the segment has been read to its end. It may not be stored yet."""
        return self.open_failed or (self.reader is not None and self.reader.ended)

    def has_backlog(self) -> bool:
        """Return whether more than a small batch is written after the reader's position."""
        return self.reader is not None and has_backlog_after(self.fd, self.reader.offset)

    def open(self, spool: Spool, segment: SegmentId) -> SegmentReader:
        if self.reader is None:
            self.fd = spool.open(segment)
            self.reader = SegmentReader(self.fd, self.row.bytes, self.row.records, self.row.read)
        return self.reader

    def close(self) -> None:
        if self.fd >= 0:
            os.close(self.fd)
        self.fd = -1


def in_turns(segments: Iterable[SegmentId], turn: int) -> Iterator[SegmentId]:
    """Yield each source's segments in order. Another source comes first with each `turn`."""
    ordered = sorted(segments)
    sources = list(dict.fromkeys(segment.source for segment in ordered))
    for index in range(len(sources)):
        source = sources[(turn + index) % len(sources)]
        yield from (segment for segment in ordered if segment.source == source)


def has_backlog_after(fd: int, offset: int) -> bool:
    """Return whether a segment has BACKLOG_BYTES after `offset`. It has only zeros after its last record."""
    return bool(os.pread(fd, 1, offset + BACKLOG_BYTES).strip(b"\0"))
