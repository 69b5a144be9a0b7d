"""The spool's record format. A record is one group commit: a header line, then one line per event.

`parse` classifies the bytes at one offset of a segment. The segment reader decides what the result means, which depends
on whether the segment is still being written.
"""

from __future__ import annotations

import re
from typing import NamedTuple
from zlib import crc32

from primetime.data.storage.spool.client_report import MARK

# A P2 header has one more field than P1: the number of unverified events.
_HEADER = re.compile(
    rb"P(?:1|(2)) ([1-9][0-9]{0,9}) ([1-9][0-9]{0,11}) ([1-9][0-9]{0,9}) ([0-9]{1,15}) "
    rb"(?(1)([1-9][0-9]{0,9}) )([0-9a-f]{8})\n"
)
_TRAILER = re.compile(rb"E1 ([0-9]{1,10}) ([0-9]{1,12}) ([0-9]{1,12})\n")
LINE_MAX = 80  # longer than any header or trailer
_CRC_AND_NEWLINE = 9


class Record(NamedTuple):
    """One group commit. Offsets are relative to the start of the segment."""

    offset: int
    payload_at: int
    end: int
    received_ms: int
    events: list[bytes]  # one item per event; if parsed with `unsplit`, a single item with one line per event
    crc: int = 0  # from the header, already checked
    unsplit_count: int = 0  # if parsed with `unsplit`, the number of events; otherwise 0
    unverified: int = 0  # number of events, at the end of the record, that had no valid token
    has_reports: bool = False  # some of `events` may be client reports, which count like events in the spool

    @property
    def number(self) -> int:
        """The number of events."""
        return self.unsplit_count or len(self.events)

    def has_verified(self, index: int) -> bool:
        """Return whether the event at `index` had a valid token, or came from a collector that marks no events."""
        return index < len(self.events) - self.unverified


class Trailer(NamedTuple):
    """The `E1` line of a sealed segment."""

    records: int
    events: int
    bytes: int
    end: int


class Malformed(NamedTuple):
    """Bytes that are not a record: corruption in a finished segment, possibly a write in progress in an open one."""

    reason: str


class Truncated(NamedTuple):
    """The written bytes end before the record does. The fields are set if the header is readable."""

    payload_at: int = 0
    events: int = 0


def parse(
    buffer: bytes, at: int, base: int, seq: int, unsplit: bool = False
) -> Record | Trailer | Malformed | Truncated:
    """Parse the item at `buffer[at]`, which is at offset `base + at` of its segment.

    `buffer` must contain no zero bytes (unwritten space). `seq` is the sequence number that the record must have. With
    `unsplit`, the payload is not split into events.
    """
    header = _HEADER.match(buffer, at)
    if header is None:
        return _not_a_header(buffer, at, base)
    _, number, size, count, received_ms, unverified, checksum = header.groups(b"0")
    payload_at = header.end()
    end = payload_at + int(size)
    if int(number) != seq:
        return Malformed(f"record {int(number)} where {seq} belongs")
    if end > len(buffer):
        return Truncated(base + payload_at, int(count))
    crc = int(checksum, 16)
    view = memoryview(buffer)
    header_crc = crc32(view[at : payload_at - _CRC_AND_NEWLINE])
    if crc32(view[payload_at:end], header_crc) != crc:
        return Malformed("wrong checksum")
    location = base + at, base + payload_at, base + end, int(received_ms)
    has_reports = buffer.find(MARK, payload_at, end) >= 0
    if unsplit:  # the checksum matches, so the header's event count can be trusted
        return Record(*location, [buffer[payload_at : end - 1]], crc, int(count), int(unverified), has_reports)
    events = buffer[payload_at:end].split(b"\n")
    after_last_newline = events.pop()
    if after_last_newline or len(events) != int(count):
        return Malformed(f"{len(events)} events where the header says {int(count)}")
    if int(unverified) > len(events):
        return Malformed(f"{int(unverified)} unverified events of {len(events)}")
    return Record(*location, events, crc, 0, int(unverified), has_reports)


def has_later_record(written: bytes, seq: int) -> bool:
    """Return whether `written` proves that record `seq` was once on disk.

    The proof is a complete record with a higher number, or a trailer that counts at least `seq` records: a writer
    continues only after the previous record is on disk.
    """
    for header in _HEADER.finditer(written):
        number = int(header[2])
        if number > seq and isinstance(parse(written, header.start(), 0, number), Record):
            return True
    return any(int(trailer[1]) >= seq for trailer in _TRAILER.finditer(written))


def _not_a_header(buffer: bytes, at: int, base: int) -> Trailer | Malformed | Truncated:
    trailer = _TRAILER.match(buffer, at)
    if trailer:
        return Trailer(int(trailer[1]), int(trailer[2]), int(trailer[3]), base + trailer.end())
    line = buffer[at : at + LINE_MAX]
    is_unfinished = b"\n" not in line and len(line) < LINE_MAX
    if is_unfinished and any(start.startswith(line[:3]) for start in (b"P1 ", b"P2 ", b"E1 ")):
        return Truncated()
    return Malformed("neither a record nor the end of a segment")


class Header(NamedTuple):
    """The fields of a record header."""

    bytes: int  # size of the record, including the header line
    payload_bytes: int
    events: int
    received_ms: int
    crc: int


def head(line: bytes) -> Header | None:
    """Parse the header at the start of `line`. Return None if there is no complete header."""
    match = _HEADER.match(line)
    if match is None:
        return None
    payload_bytes = int(match[3])
    return Header(
        bytes=match.end() + payload_bytes,
        payload_bytes=payload_bytes,
        events=int(match[4]),
        received_ms=int(match[5]),
        crc=int(match[7], 16),
    )


def ends(line: bytes) -> bool:
    """Return whether `line` starts with a trailer, possibly incomplete. No events follow a trailer."""
    return line.startswith(b"E1 ")
