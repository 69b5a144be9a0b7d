"""Replaces finished ledger rows by one row with their sums and ranges, so that the ledger stays small.

The merged row is written first and never changes. It sorts after all segments, so a scan that misses a deleted row
finds the merged one. Readers skip rows that a merged row covers, so a merge may be interrupted at any point.
"""

from __future__ import annotations

import json
import os
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field

from primetime.core.event import ulid
from primetime.data.storage.hbase import Hbase, HbaseUnavailable
from primetime.data.storage.hbase.encoding import ConditionalPut, split_into_puts
from primetime.data.storage.spool.directory import SegmentId
from primetime.data.storage.tables import digests, erasures, evidence, ledger, segment_polls, spool_records
from primetime.data.storage.tables.ledger import DONE, LOST, MERGED, POLLS, RANGES, RESTORED, SEGMENTS, Row
from primetime.data.storage.tables.segment_ranges import SegmentRanges
from primetime.data.storage.tables.spool_records import SpoolRecord, SpoolState

HOUR_MS = 3_600_000
EVERY_MS = 120_000  # also during a show, because each result reads the whole ledger
LEASE_MS = 6 * HOUR_MS  # after a merge that has not ended, because two at once would count rows twice
MIN_AGE_MS = 120_000
WITNESS_AGE_MS = HOUR_MS  # for a drained spool's record, and for a row whose time tells when a loss before it had ended
UNRECORDED_AGE_MS = 7 * 24 * HOUR_MS  # without a record, only its age suggests that a segment has left its spool
MIN_ROWS = 2500  # fewer are read in a fraction of a second, and each merged row stays
MAX_ROWS = 100_000  # in one pass, which limits the memory and the size of the ranges
DELETE_ROWS = 2000
_SUMMED = ("bytes", "records", "read", "stored", "dead", "gated", "forgotten", "probes")
_LEASE = b"merge"  # the lease's row in the table `evidence`
_HOLDER = b"holder"  # its cell
_FREE = b"nobody"  # starts the cell's value while no merge runs


class _UnconfirmedWrite(HbaseUnavailable):
    """The put of a merged row has failed.

    A merged row may still arrive, so no other merge may begin.
    """


@dataclass
class _Sum:
    """Rows of one table `events`. A cell keeps the time of its latest part, which tells when a show was stored."""

    keys: list[bytes] = field(default_factory=list)
    ranges: SegmentRanges = field(default_factory=SegmentRanges)
    counts: Counter[str] = field(default_factory=Counter)
    times_ms: dict[str, int] = field(default_factory=dict)
    origins: dict[tuple[str, str], set[str]] = field(default_factory=dict)  # by show and source

    def add(self, segment: SegmentId, row: Row, written_ms: int) -> None:
        self.keys.append(str(segment).encode())
        self.ranges.add(segment.source, segment.number, segment.number)
        for show in row.stored_by_show:
            self.origins.setdefault((show, segment.source), set()).add(digests.origin_of(segment, row.crc))
        for name, text in row.texts().items():
            if name in _SUMMED or name.startswith(("read:", "stored:")):
                self.counts[name] += int(text)
                self.times_ms[name] = max(written_ms, self.times_ms.get(name, 0))

    def write(self, hbase: Hbase, table: str, polls: set[str] | None, now_ms: int) -> None:
        notes = {} if polls is None else {POLLS: json.dumps(sorted(polls))}
        # The ranges come last: a row with hundreds of shows takes several puts, and counts only when it has them.
        texts = {**self.counts, **notes, "table": table, "state": DONE, SEGMENTS: len(self.keys), RANGES: self.ranges}
        cells = [(name.encode(), str(text).encode(), self.times_ms.get(name, now_ms)) for name, text in texts.items()]
        merge_id = ulid(now_ms, int.from_bytes(os.urandom(10)))
        key = str(SegmentId(f"{MERGED}{merge_id}-w00", 1)).encode()
        for _, part in split_into_puts({key: cells}):
            try:
                hbase.put(ledger.TABLE, {key: part})
            except HbaseUnavailable as error:
                raise _UnconfirmedWrite(error.message) from error


def merge_if_due(hbase: Hbase, now_ms: int, min_rows: int = MIN_ROWS, *, is_quick: bool = False) -> int:
    """Merge, unless any shipper has begun a merge within EVERY_MS. Return the number of rows that were removed.

    A quick merge leaves out the tidying, and the spools without a record: their shippers may be of version 0.3.0, which
    takes merged segments for lost.
    """
    lease = _take_lease(hbase, now_ms)
    if lease is None:
        return 0
    holder, since_ms = lease
    total = 0
    release = [ConditionalPut(_LEASE, [(_HOLDER, _FREE + holder, since_ms + 1)], _HOLDER, holder)]
    try:
        records = spool_records.read_all(hbase)
        while True:
            removed = _merge_some(hbase, records, holder, now_ms, min_rows, is_quick)
            total += removed
            if removed < MAX_ROWS // 2:
                break
    except HbaseUnavailable as error:
        if not isinstance(error, _UnconfirmedWrite):
            hbase.put_if(evidence.TABLE, release)
        raise
    hbase.put_if(evidence.TABLE, release)
    if is_quick:
        return total
    _retire_records(hbase, now_ms)
    for show, until_ms in erasures.read(hbase).shows.items():
        digests.delete(hbase, show, until_ms)
    return total


def _take_lease(hbase: Hbase, now_ms: int) -> tuple[bytes, int] | None:
    """Return the new holder's token and the time of its cell, or None if no merge is due or another has begun."""
    hbase.put(evidence.TABLE, {_LEASE: [(_HOLDER, _FREE, 0)]})  # any real holder is newer
    for _, _, previous, since_ms in list(hbase.scan(evidence.TABLE, _LEASE, _LEASE + b"\0")):
        wait_ms = EVERY_MS if previous.startswith(_FREE) else LEASE_MS
        if abs(now_ms + 1 - since_ms) >= wait_ms:
            holder = os.urandom(8).hex().encode()
            taken_ms = max(now_ms, since_ms + 1)
            put = ConditionalPut(_LEASE, [(_HOLDER, holder, taken_ms)], _HOLDER, previous)
            refused = hbase.put_if(evidence.TABLE, [put])
            return None if refused else (holder, taken_ms)
    return None


def _merge_some(
    hbase: Hbase, records: Mapping[str, SpoolRecord], holder: bytes, now_ms: int, min_rows: int, is_quick: bool
) -> int:
    """Merge up to MAX_ROWS rows, and delete the rows that are covered. Return the number of deleted rows."""
    identity = hbase.identity()
    merged = ledger.read_merged(hbase)
    removed = spool_records.removed(records)
    sums = defaultdict[str, _Sum](_Sum)  # by the identity of the table `events`
    covered_keys: list[bytes] = []
    summed_rows = 0
    for segment, row, written_ms in _old_rows(hbase, removed, merged, now_ms):
        if is_quick and segment.source not in removed:
            continue
        if segment in merged:
            if row.state != LOST:  # a lost range may reach further
                covered_keys.append(str(segment).encode())
        elif row.state == DONE and row.is_balanced and RESTORED not in row.notes:
            sums[row.table].add(segment, row, written_ms)
            summed_rows += 1
        if summed_rows + len(covered_keys) >= MAX_ROWS:
            break
    has_enough_rows = summed_rows >= min_rows
    polls = {}
    if has_enough_rows:
        polls = {table: segment_polls.polls_of(hbase, table_sum.origins) for table, table_sum in sums.items()}
    # After a return to a snapshot, the rows that were read describe events that are gone.
    if hbase.get(evidence.TABLE, _LEASE).get(_HOLDER) != holder or hbase.identity() != identity:
        return 0
    if has_enough_rows:
        for table, table_sum in sums.items():
            table_sum.write(hbase, table, polls[table], now_ms)
            covered_keys += table_sum.keys
    for start in range(0, len(covered_keys), DELETE_ROWS):
        hbase.delete_rows(ledger.TABLE, covered_keys[start : start + DELETE_ROWS])
    return len(covered_keys)


def _old_rows(
    hbase: Hbase, removed: Mapping[str, int], merged: SegmentRanges, now_ms: int
) -> Iterator[tuple[SegmentId, Row, int]]:
    """Yield the rows that are old enough, and whose segments have left their spools."""
    last_finished = None
    for segment, row, written_ms in ledger.scan_rows(hbase, stop=MERGED.encode()):
        previous = SegmentId(segment.source, segment.number - 1)
        follows_loss = previous.number and previous != last_finished and previous not in merged
        last_finished = segment if row.state == DONE and row.is_balanced else None
        min_age_ms = WITNESS_AGE_MS if follows_loss else MIN_AGE_MS
        if segment.source not in removed:
            min_age_ms = UNRECORDED_AGE_MS
        is_old = now_ms - written_ms >= min_age_ms
        has_left_spool = segment.number <= removed.get(segment.source, segment.number)
        if is_old and has_left_spool:
            yield segment, row, written_ms


def _retire_records(hbase: Hbase, now_ms: int) -> None:
    """Delete the records of drained spools whose segments are all merged. The merged rows name their sources."""
    merged = ledger.read_merged(hbase)

    def is_finished(record: SpoolRecord) -> bool:
        has_rows = any(any(merged.gaps(source, 1, last)) for source, last in record.last.items())
        return record.state is SpoolState.DRAINED and now_ms - record.at_ms >= WITNESS_AGE_MS and not has_rows

    records = spool_records.read_all(hbase)
    spool_records.delete(hbase, [spool for spool, record in records.items() if is_finished(record)])
