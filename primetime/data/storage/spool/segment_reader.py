"""Reads one spool segment from an offset to its end, even while the segment is being written.

In an open segment, the reader waits at incomplete or invalid bytes. It decides between a torn tail and corruption only
after the segment has lost its writer.
"""

from __future__ import annotations

import os
import time
from dataclasses import dataclass
from typing import NamedTuple

from primetime.data.storage.spool.record import Malformed, Record, Trailer, Truncated, has_later_record, parse

UNREADABLE_S = 10.0  # a transient volume error ends within this time; a bad block does not

_CHUNK_MIN = 16 * 1024  # small, because an idle segment is polled many times a second
_CHUNK_MAX = 256 * 1024  # larger chunks do not fit in the CPU cache
_COUNT_LINES_FROM = 1 << 20  # larger than one group commit in most bursts
MAX_READ_BYTES = 16 << 20  # per read: a lane holds several copies, and one event may be 256 KB


@dataclass(frozen=True)
class Live:
    """The segment may still grow."""


@dataclass(frozen=True)
class Sealed:
    """The writer finished the segment, so it must end with an `E1` trailer."""


@dataclass(frozen=True)
class Closed:
    """The writer is dead. The sidecar guarantees that at least `bytes` bytes are valid."""

    bytes: int = 0


State = Live | Sealed | Closed


class Fault(NamedTuple):
    """The offset at which a segment becomes unreadable, and the reason."""

    offset: int
    reason: str


class SegmentReader:
    """A cursor in a segment. Call `read` until `finished` or `fault` is set.

    I/O errors that last for `error_timeout_s` become a fault of the segment. With `unsplit`, records are not split into
    events.
    """

    def __init__(
        self,
        fd: int,
        offset: int = 0,
        records: int = 0,
        events: int = 0,
        *,
        error_timeout_s: float = UNREADABLE_S,
        unsplit: bool = False,
    ) -> None:
        self.offset = offset
        self.records = records
        self.events = events
        self._error_timeout_s = error_timeout_s
        self._unreadable_since = float("inf")
        self.finished = False
        self.fault: Fault | None = None
        self._fd = fd
        self.unsplit = unsplit
        # The reader's verdict is final only if it began at the start, and never read the segment while it was live.
        self._from_start = offset == 0
        self._buffer = b""
        self._base = offset  # the offset of the buffer in the segment
        self._at = 0  # the cursor in the buffer
        self._chunk = _CHUNK_MIN
        self._is_final = False

    @property
    def ended(self) -> bool:
        """Whether the reader will return no more records."""
        return self.finished or self.fault is not None

    def read(self, state: State, max_events: int) -> list[Record]:
        """Return the next records, stopping after the one that reaches `max_events` events or 16 MB.

        `state` must have been observed before the call.
        """
        records: list[Record] = []
        try:
            self._read(state, max_events, records)
            self._unreadable_since = float("inf")
        except OSError as error:
            now = time.monotonic()
            self._unreadable_since = min(self._unreadable_since, now)
            if now >= self._unreadable_since + self._error_timeout_s:
                self.fault = Fault(self.offset, f"cannot be read: {error.strerror}")
        return records

    def _read(self, state: State, max_events: int, records: list[Record]) -> None:
        """Append to `records`. An appended record counts as read, even if a later read raises."""
        count = 0
        stop_offset = self.offset + MAX_READ_BYTES
        self._update_state(state)
        while count < max_events and self.offset < stop_offset and not self.ended:
            item = parse(self._buffer, self._at, self._base, self.records + 1, self.unsplit)
            if isinstance(item, Record):
                records.append(item)
                count += item.number
                self._advance(item)
            elif isinstance(item, Truncated) and not self._is_overlong(item) and self._fill():
                continue
            elif self._is_final:
                self._finish(item, state)
            else:
                break

    def skip_to(self, state: State, offset: int) -> Record | None:
        """Advance to `offset`. Return the record that contains it, or None at a boundary or if it is not reached."""
        while self.offset < offset:
            records = self.read(state, 1)
            if not records:
                return None
            if records[0].payload_at <= offset < records[0].end:
                return records[0]
        return None

    def _update_state(self, state: State) -> None:
        """Once the segment is final, drop buffered bytes: the writer may have rolled them back after a failed write."""
        is_live = isinstance(state, Live)
        if not is_live and not self._is_final:
            self._is_final = True
            self._buffer = b""
            self._base = self.offset
            self._at = 0
        self._from_start = self._from_start and not is_live

    def _is_overlong(self, item: Truncated) -> bool:
        """Return whether a damaged header claims more bytes than its record has. Slow, so only for large records."""
        return len(self._buffer) - self._at > _COUNT_LINES_FROM and self._has_all_lines(item)

    def _has_all_lines(self, item: Truncated) -> bool:
        """Return whether all lines of a truncated record are present. A real truncation loses the last newline."""
        return item.events > 0 and self._buffer.count(b"\n", item.payload_at - self._base) >= item.events

    def _advance(self, record: Record) -> None:
        self._at = record.end - self._base
        self.offset = record.end
        self.records += 1
        self.events += record.number

    def _fill(self) -> bool:
        """Read another chunk into the buffer. Return False if nothing more has been written."""
        data = os.pread(self._fd, self._chunk, self._base + len(self._buffer))
        is_full = len(data) == self._chunk
        unwritten = data.find(0)
        if unwritten >= 0:
            data = data[:unwritten]
            is_full = False
        self._chunk = min(self._chunk * 4, _CHUNK_MAX) if is_full else _CHUNK_MIN
        self._buffer = self._buffer[self._at :] + data
        self._base += self._at
        self._at = 0
        return bool(data)

    def _finish(self, item: Trailer | Malformed | Truncated, state: State) -> None:
        """Set `finished` or `fault` at the end of the records of a segment that has no writer."""
        reason = self._fault_reason(item, state)
        if reason is None:
            self.finished = True
        elif self._from_start:
            self.fault = Fault(self.offset, reason)
        else:
            self._verify_from_start(state, reason)

    def _fault_reason(self, item: Trailer | Malformed | Truncated, state: State) -> str | None:
        """Return why the segment is damaged at `item`, or None if it may end there."""
        if isinstance(item, Malformed):
            return item.reason
        if isinstance(item, Trailer):
            return self._trailer_fault_reason(item, state)
        if self._has_all_lines(item):
            return "shorter than its header says"
        if not isinstance(state, Closed):
            return "a sealed segment without its last line"
        if self._was_acknowledged():
            return "data after bytes that were never written"
        if self.offset < state.bytes:
            return f"closed at {state.bytes} bytes, valid to {self.offset} only"
        return None  # a torn tail

    def _was_acknowledged(self) -> bool:
        """Return whether the partial record at this offset was acknowledged, which a later record proves."""
        end = _written_end(self._fd, self.offset)
        if end <= self.offset:
            return False
        rest = os.pread(self._fd, end - self.offset, self.offset)
        return has_later_record(rest, self.records + 1)

    def _trailer_fault_reason(self, item: Trailer, state: State) -> str | None:
        declared = (item.records, item.events, item.bytes)
        actual = (self.records, self.events, self.offset)
        if declared != actual:
            return "its last line says {} records, {} events, {} bytes; found {}, {}, {}".format(*declared, *actual)
        if isinstance(state, Sealed) and _written_end(self._fd, item.end) > item.end:
            return "data after its last line"
        return None  # a writer that dies before truncating the file may leave a rolled-back record here

    def _verify_from_start(self, state: State, reason: str) -> None:
        """Decide by reading from the start, because this offset was resumed from or reached while the segment was live.

        If the segment is intact and ends at or before the offset, its writer (or a power cut) rolled back data that was
        never acknowledged. But a cursor that counts fewer records or events than the segment has is wrong.
        """
        reread = SegmentReader(self._fd, error_timeout_s=0)
        while not reread.ended:
            reread.read(state, 100_000)
        if reread.fault:
            self.fault = reread.fault
        elif reread.offset <= self.offset and self._has_consistent_counts(reread):
            self.finished = True
        else:
            self.fault = Fault(self.offset, f"no record begins at this position ({reason})")

    def _has_consistent_counts(self, reread: SegmentReader) -> bool:
        if reread.offset == self.offset:
            return self.records == reread.records and self.events == reread.events
        return self.records >= reread.records and self.events >= reread.events


def _written_end(fd: int, offset: int) -> int:
    """Return the end of the last non-zero bytes after `offset`. Zeros are preallocated, unwritten space."""
    end = offset
    while data := os.pread(fd, _CHUNK_MAX, offset):
        offset += len(data)
        written = len(data.rstrip(b"\0"))
        if written:
            end = offset - len(data) + written
    return end
