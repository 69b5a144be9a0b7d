"""Compares how far Redis has counted each source with how far HBase has stored it."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass

import redis

from primetime.core.errors import PrimetimeError
from primetime.core.event import ID_LENGTH
from primetime.core.waiting import attempts
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.spool.directory import SegmentId
from primetime.data.storage.spool.segment_stream import POSITION
from primetime.data.storage.tables import spool_records
from primetime.data.storage.tables.ledger import OPEN, Row, everything, merged_ranges
from primetime.data.storage.tables.spool_records import SpoolRecord, SpoolState

SILENCE_MS = 120_000  # a spool can take events for so long after its last record, if no store answers its shipper
SCAN_COUNT = 5000  # keys
WAIT_STEP_S = 0.5

Place = tuple[int, int]  # a segment's number, and an offset in it


@dataclass(frozen=True)
class Spools:
    """The spools that may have received events since some time, by their ULIDs."""

    hbase: Hbase
    client: redis.Redis
    names: frozenset[str]

    @classmethod
    def since(cls, hbase: Hbase, client: redis.Redis, since_ms: int) -> Spools:
        """A spool that was lost before that time must not hold up a repair."""
        in_hbase = spool_records.read_all(hbase)
        given_up = {name for name, record in in_hbase.items() if record.state is SpoolState.GIVEN_UP}
        records = [*in_hbase.items(), *_records_in_redis(client).items()]
        recent = {name for name, record in records if record.at_ms >= since_ms - SILENCE_MS}
        return cls(hbase, client, frozenset(recent - given_up))

    def counted(self) -> dict[str, str]:
        """Return Redis' valid positions by source."""
        keys = self.client.scan_iter("position:*", count=SCAN_COUNT)
        all_sources = (str(key).removeprefix("position:") for key in keys)
        sources = list(filter(self._has, all_sources))
        pipeline = self.client.pipeline(transaction=False)
        for source in sources:
            pipeline.get(f"position:{source}")
        positions = dict(zip(sources, pipeline.execute(), strict=True))
        return {source: position for source, position in positions.items() if POSITION.fullmatch(position or "")}

    def stored(self) -> dict[str, Place]:
        """Return how far HBase has stored each source."""
        places = {source: (number + 1, 0) for source, number in self.removed().items()}
        for segment, row in everything(self.hbase).items():
            if self._has(segment.source):
                places[segment.source] = max((segment.number, row.bytes), places.get(segment.source, (1, 0)))
        return places

    def removed(self) -> dict[str, int]:
        """Return source → the number up to which its segments have left their spool."""
        removed = spool_records.removed(spool_records.read_all(self.hbase))
        return {source: number for source, number in removed.items() if self._has(source)}

    def wait_for_hbase(self, wait_s: float, meanwhile: Callable[[], None] = lambda: None) -> None:
        """Wait until HBase has all events that Redis has counted by now. Raises PrimetimeError."""
        positions = self.counted()
        for _ in attempts(wait_s, WAIT_STEP_S):
            behind = find_unstored(self.hbase, positions)
            if not behind:
                return
            meanwhile()
        raise PrimetimeError(f"HBase has not stored all events that Redis has counted, from {', '.join(behind)}")

    def _has(self, source: str) -> bool:
        return source[:ID_LENGTH] in self.names


def _records_in_redis(client: redis.Redis) -> dict[str, SpoolRecord]:
    texts = client.hgetall(spool_records.IN_REDIS)
    return {str(name): spool_records.decode(str(text).encode()) for name, text in texts.items()}


def place_of(position: str | None) -> Place:
    number, _, offset = (position or "1:0").partition(":")
    return int(number), int(offset)


def find_unstored(hbase: Hbase, positions: Mapping[str, str]) -> list[str]:
    """Return the sources of which HBase lacks events before these positions of Redis."""
    rows = everything(hbase)
    return late_sources(rows, positions, spool_records.removed(spool_records.read_all(hbase)))


def late_sources(rows: Mapping[SegmentId, Row], positions: Mapping[str, str], removed: Mapping[str, int]) -> list[str]:
    """Sources of which Redis has counted more than HBase has stored. Segments that left the spool never arrive."""
    open_segments = {key for key, row in rows.items() if row.state == OPEN and key.number > removed.get(key.source, 0)}
    merged = merged_ranges(rows)
    reached = {source: max(merged.highest(source), removed.get(source, 0)) for source in positions}
    for segment, row in rows.items():
        last = row.last_number(segment.number)
        reached[segment.source] = max(last, reached.get(segment.source, 0))
    behind = []
    for source, position in positions.items():
        number, offset = place_of(position)
        current_row = rows.get(SegmentId(source, number), Row())
        has_earlier_open = any(segment.source == source and segment.number < number for segment in open_segments)
        is_partial = current_row.state == OPEN and current_row.bytes < offset and number > removed.get(source, 0)
        lacks_segments = reached.get(source, 0) < number - 1
        if has_earlier_open or lacks_segments or is_partial:
            behind.append(source)
    return behind
