"""Records the polls for which a finished segment may have votes, so that a count can skip the rest of a show."""

from __future__ import annotations

import json
import os
import re
from collections.abc import Mapping, Set
from contextlib import suppress
from hashlib import sha256

import msgspec

from primetime.data.storage.hbase import Hbase
from primetime.data.storage.hbase.thrift_gateway import NoSuchTable
from primetime.data.storage.tables import evidence
from primetime.data.storage.tables.digests import POLLS, DigestList, key_of
from primetime.data.storage.tables.segment_ranges import SegmentRanges

BLOCK_BYTES = 256 * 1024  # fits in the CPU cache
MAX_POLLS = 200  # phones can invent names
_POLL = re.compile(rb'"poll"\s*:\s*("(?:[^"\\\n]|\\.)*+"|[-+.\deE]+)')
_ESCAPED_KEY = re.compile(rb"\\u00(?:70|6[cCfF])")  # a letter of "poll"


class Summary(msgspec.Struct, frozen=True):
    """The `stored` events of one show in one segment. `polls` has hashes of names, and is None if they are unknown."""

    first_ms: int
    last_ms: int
    stored: int
    polls: list[str] | None

    def may_have(self, poll: str) -> bool:
        return self.polls is None or name_hash(poll) in self.polls


def name_hash(poll: str) -> str:
    """Hash a poll's name. The name is a phone's text, which must not outlive the erasure of its event."""
    return sha256(poll.encode(errors="replace")).hexdigest()[:16]


def find_polls(fd: int, size: int) -> list[str] | None:
    """Search a segment's first bytes for all keys `poll`. That costs far less than parsing each event's data."""
    values = set[bytes]()
    rest = b""
    try:
        for offset in range(0, size, BLOCK_BYTES):
            wanted_bytes = min(BLOCK_BYTES, size - offset)
            block = os.pread(fd, wanted_bytes, offset)
            lines, _, rest = (rest + block).rpartition(b"\n")
            values.update(_poll_values(lines))
            if len(block) < wanted_bytes or len(values) > MAX_POLLS:
                return None
            if b"\\" in lines and _ESCAPED_KEY.search(lines):
                return None
        names = (str(json.loads(value, parse_float=str)) for value in values)
        return sorted({name_hash(name) for name in names})
    except (OSError, ValueError):
        return None


def _poll_values(lines: bytes) -> list[bytes]:
    """Return the JSON values of the keys `poll`. Nearly always all are the same, which is faster to count."""
    mentions = lines.count(b"poll")
    if not mentions:
        return []
    first = _POLL.search(lines)
    if first is None:
        return []
    is_string = first[1].endswith(b'"')  # a number could be the start of a longer one
    if is_string and lines.count(first[0]) == mentions:
        return [first[1]]
    return _POLL.findall(lines)


def add(
    hbase: Hbase, origin: str, shows: Mapping[str, DigestList], stored: Mapping[str, int], polls: list[str] | None
) -> None:
    """Record a segment's summaries. Call it after `digests.add` with the same `origin`."""
    rows = {}
    for show, digest_list in shows.items():
        summary = msgspec.json.encode(Summary(digest_list.first_ms, digest_list.last_ms, stored.get(show, 0), polls))
        rows[key_of(POLLS, show) + origin.encode()] = [(b"summary", summary, digest_list.first_ms)]
    if rows:
        with suppress(NoSuchTable):  # a shipper may be converged before the store
            hbase.put(evidence.TABLE, rows)


def read(hbase: Hbase, show: str, without: SegmentRanges | None = None) -> dict[str, Summary]:
    """Return a show's summaries by origin, except those of the segments in `without`."""
    prefix = key_of(POLLS, show)
    summaries = {}
    with evidence.if_table_exists(hbase):
        skipped = without.row_ranges(prefix) if without else []
        for row, _, value, _ in hbase.scan_except(evidence.TABLE, prefix, prefix[:-1] + b"\1", skipped):
            summaries[row.removeprefix(prefix).decode()] = msgspec.json.decode(value, type=Summary)
    return summaries


def polls_of(hbase: Hbase, origins: Mapping[tuple[str, str], Set[str]]) -> set[str] | None:
    """Return the hashes of all polls that segments name, or None if unknown. `origins` are by show and source."""
    polls = set[str]()
    for (show, _), source_origins in origins.items():
        prefix = key_of(POLLS, show)
        missing = set(source_origins)
        first_segment = min(source_origins).partition("/")[0]
        last_segment = max(source_origins).partition("/")[0]
        start = prefix + first_segment.encode()
        stop = prefix + last_segment.encode() + b"\xff"
        for row, _, value, _ in hbase.scan(evidence.TABLE, start, stop):
            missing.discard(row.removeprefix(prefix).decode())
            try:
                segment_polls = msgspec.json.decode(value, type=Summary).polls
            except msgspec.DecodeError:
                return None
            if segment_polls is None:
                return None
            polls.update(segment_polls)
        if missing:
            return None
    return polls if len(polls) <= MAX_POLLS else None
