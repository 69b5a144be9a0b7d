"""The spool's record format (docs/architecture.md, "Spool"): one committed group, a header line and its event lines.

`parse` judges the bytes at one place of a segment; the tail decides what that means for a segment that is still
being written and for one that is finished.
"""

from __future__ import annotations

import re
from typing import NamedTuple
from zlib import crc32

# P2 has a number more: how many of its events are unverified
_HEADER = re.compile(
    rb"P(?:1|(2)) ([1-9][0-9]{0,9}) ([1-9][0-9]{0,11}) ([1-9][0-9]{0,9}) ([0-9]{1,15}) "
    rb"(?(1)([1-9][0-9]{0,9}) )([0-9a-f]{8})\n"
)
_TRAILER = re.compile(rb"E1 ([0-9]{1,10}) ([0-9]{1,12}) ([0-9]{1,12})\n")
LINE_MAX = 80  # longer than any header or trailer
_CRC_AND_NEWLINE = 9


class Record(NamedTuple):
    """One committed group. Offsets are absolute in the segment."""

    offset: int
    payload_at: int
    end: int
    received_ms: int
    events: list[bytes]  # read whole, all of them as one text, a line each
    crc: int = 0  # as its header says, which is right
    whole: int = 0  # how many events such a text has
    unverified: int = 0  # how many of the events, the last ones, came without a valid token

    @property
    def number(self) -> int:
        """How many events it has."""
        return self.whole or len(self.events)

    def has_verified(self, place: int) -> bool:
        """Whether the event at that place came with a valid token, or to a collector that marks none."""
        return place < len(self.events) - self.unverified


class Trailer(NamedTuple):
    """The `E1` line of a sealed segment."""

    records: int
    events: int
    bytes: int
    end: int


class Broken(NamedTuple):
    """Bytes that are no record: corruption in a finished segment, perhaps a write under way in an open one."""

    reason: str


class Cut(NamedTuple):
    """The written bytes end before the record does. Of a readable header: where its events begin, and their number."""

    payload_at: int = 0
    events: int = 0


def parse(buffer: bytes, at: int, base: int, seq: int, whole: bool = False) -> Record | Trailer | Broken | Cut:
    """What stands at `buffer[at]`, which is at `base + at` in its segment. `whole`: its events are not taken apart.

    `buffer` holds no zero bytes (not yet written); `seq` is the number that the next record must have.
    """
    header = _HEADER.match(buffer, at)
    if header is None:
        return _not_a_header(buffer, at, base)
    _, number, size, count, received_ms, unverified, checksum = header.groups(b"0")
    payload_at = header.end()
    end = payload_at + int(size)
    if int(number) != seq:
        return Broken(f"record {int(number)} where {seq} belongs")
    if end > len(buffer):
        return Cut(base + payload_at, int(count))
    crc, view = int(checksum, 16), memoryview(buffer)
    if crc32(view[payload_at:end], crc32(view[at : payload_at - _CRC_AND_NEWLINE])) != crc:
        return Broken("wrong checksum")
    if whole:  # its checksum is right, so it has as many as its header says
        return Record(
            base + at, base + payload_at, base + end, int(received_ms), [buffer[payload_at : end - 1]], crc, int(count)
        )
    events = buffer[payload_at:end].split(b"\n")
    if events.pop() or len(events) != int(count):
        return Broken(f"{len(events)} events where the header says {int(count)}")
    if int(unverified) > len(events):
        return Broken(f"{int(unverified)} unverified events of {len(events)}")
    return Record(base + at, base + payload_at, base + end, int(received_ms), events, crc, unverified=int(unverified))


def later_record(written: bytes, seq: int) -> bool:
    """Whether a whole record with a number above `seq` stands anywhere in `written`, or a line that ends a segment with
    as many: then record `seq` had been on disk, for its writer goes on only when it is."""
    for header in _HEADER.finditer(written):
        if int(header[2]) > seq and isinstance(parse(written, header.start(), 0, int(header[2])), Record):
            return True
    return any(int(trailer[1]) >= seq for trailer in _TRAILER.finditer(written))


def _not_a_header(buffer: bytes, at: int, base: int) -> Trailer | Broken | Cut:
    trailer = _TRAILER.match(buffer, at)
    if trailer:
        return Trailer(int(trailer[1]), int(trailer[2]), int(trailer[3]), base + trailer.end())
    line = buffer[at : at + LINE_MAX]
    if (
        b"\n" not in line
        and len(line) < LINE_MAX
        and any(kind.startswith(line[:3]) for kind in (b"P1 ", b"P2 ", b"E1 "))
    ):
        return Cut()
    return Broken("neither a record nor the end of a segment")


class Head(NamedTuple):
    """What a record's header says of it."""

    bytes: int  # of the record, this line included
    payload_bytes: int
    events: int
    received_ms: int
    crc: int


def head(line: bytes) -> Head | None:
    """The header that `line` begins with; None when there is none (yet)."""
    found = _HEADER.match(line)
    if found is None:
        return None
    payload = int(found[3])
    return Head(found.end() + payload, payload, int(found[4]), int(found[5]), int(found[7], 16))


def ends(line: bytes) -> bool:
    """Whether a trailer begins here, perhaps not yet whole: no event comes any more."""
    return line.startswith(b"E1 ")
