"""Collects the digests of a segment's stored events, and records them before its ledger row ends."""

from __future__ import annotations

from collections.abc import Mapping

from primetime.data.storage.hbase import Hbase
from primetime.data.storage.spool.directory import SegmentId
from primetime.data.storage.spool.segment_reader import Live, SegmentReader
from primetime.data.storage.tables import digests, segment_polls
from primetime.data.storage.tables.batch import Batch
from primetime.data.storage.tables.digests import DigestList
from primetime.data.storage.tables.forgotten import ForgottenViewers
from primetime.data.storage.tables.ledger import Row

READ_EVENTS = 5000


class SegmentDigests:
    """The digests of one segment by show. One put for each segment costs less than one for each batch."""

    def __init__(self) -> None:
        self._shows: dict[str, DigestList] = {}
        self._start: int | None = None
        self._end = 0

    def add(self, start: int, end: int, shows: Mapping[str, DigestList]) -> None:
        """Add the digests of the bytes from `start` to `end`, unless an earlier attempt has."""
        if self._start is None:
            self._start = start
        if end > self._end:
            self._end = end
            self._extend(shows)

    def record(self, hbase: Hbase, segment: SegmentId, row: Row, fd: int, forgotten: ForgottenViewers) -> None:
        """Write the digests. Those of events that an earlier process has stored are read from `fd` again."""
        if fd < 0:  # the segment cannot be opened, and is kept
            return
        reader = SegmentReader(fd, error_timeout_s=0)
        while self._start and reader.offset < self._start:
            records = reader.read(Live(), READ_EVENTS)
            if not records:
                break
            batch = Batch(forgotten)
            batch.add(segment, [record for record in records if record.end <= self._start])
            self._extend(batch.progress[segment].digests)
        self._start = 0
        origin = digests.origin_of(segment, row.crc)
        digests.add(hbase, origin, row.table, self._shows, row.stored_by_show)
        polls = segment_polls.find_polls(fd, row.bytes)
        segment_polls.add(hbase, origin, self._shows, row.stored_by_show, polls)

    def _extend(self, shows: Mapping[str, DigestList]) -> None:
        for show, new in shows.items():
            collected = self._shows.setdefault(show, DigestList(new.first_ms))
            collected.extend(new.digests, new.first_ms, new.last_ms)
