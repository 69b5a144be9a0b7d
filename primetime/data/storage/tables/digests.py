"""The digests of all stored events, 8 bytes each, and notes about their shows.

The ledger counts a repeated event twice, so its numbers cannot tell a repeat from a deleted event. Digests can.
"""

from __future__ import annotations

import time
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from hashlib import blake2b
from itertools import count, islice
from typing import Literal

from primetime.core.event import DIGEST_LENGTH
from primetime.data.storage.hbase import Cell, Hbase
from primetime.data.storage.hbase.thrift_gateway import NoSuchTable
from primetime.data.storage.spool.directory import SegmentId
from primetime.data.storage.tables import evidence

ROW_BYTES = 4096 * DIGEST_LENGTH  # keeps the pages of a scan small
PUT_EVENTS = 50_000
# Prefixes of row keys.
_DIGESTS = b"digests:"
_GONE = b"gone:"
_SHOW = b"show:"
_SWEPT = b"swept:"
POLLS = b"polls:"  # the rows of segment_polls.py


@dataclass
class DigestList:
    """Concatenated digests of one show's events, and when the first and the last of them were received."""

    first_ms: int
    digests: bytearray = field(default_factory=bytearray)
    last_ms: int = 0

    def extend(self, digests: bytes | bytearray, first_ms: int, last_ms: int) -> None:
        self.digests += digests
        self.first_ms = min(self.first_ms, first_ms)
        self.last_ms = max(self.last_ms, last_ms)


@dataclass
class ShowNotes:
    tables: set[str] = field(default_factory=set)  # identities of the tables `events` that have had its events
    compared: int = 0  # a checksum of the tables' history at the last comparison that found all events
    listed: int = 0  # the part of the ledger's count `stored` that a restore or `ledger accept` has listed
    uncounted: int = 0  # the amount by which `ledger reconcile` has lowered Redis' total; negative if it was raised
    given_up: int = 0  # missing events without a digest that `ledger accept` has given up
    accepted: int = 0  # all events that it has given up
    accepted_ms: int = 0  # when it last did so


Note = Literal["compared", "listed", "uncounted", "given_up", "accepted"]


def add(hbase: Hbase, origin: str, table: str, shows: Mapping[str, DigestList], stored: Mapping[str, int]) -> None:
    """Record events that are stored in the table `events` with the identity `table`. Safe to retry.

    `origin` is unique for this list. `stored` is the part of the ledger's counts that the list accounts for.
    """
    rows: dict[bytes, list[Cell]] = {}
    for show in {*shows, *stored}:
        digest_list = shows.get(show, DigestList(0))
        key = key_of(_DIGESTS, show) + origin.encode()
        rows[_SHOW + show.encode()] = [(b"table:" + table.encode(), b"yes", time.time_ns() // 1_000_000)]
        rows[key] = [(b"stored", b"%d" % stored.get(show, 0), digest_list.first_ms)]
        for index, part in enumerate(_split(digest_list.digests)):
            rows[key + b"/%d" % index] = [(b"digests", part, digest_list.first_ms)]
    if rows:
        with suppress(NoSuchTable):  # a shipper may be converged before the store
            hbase.put(evidence.TABLE, rows)


def add_cells(hbase: Hbase, origin: str, show: str, cells: Iterable[tuple[bytes, bytes, bytes, int]]) -> None:
    """Record cells of the present table `events` that no shipper has listed."""
    table = hbase.identity()
    remaining = iter(cells)
    for index in count():
        chunk = list(islice(remaining, PUT_EVENTS))
        if not chunk:
            return
        joined = bytearray().join([qualifier[-DIGEST_LENGTH:] for _, qualifier, _, _ in chunk])
        first_ms = min(received_ms for _, _, _, received_ms in chunk)
        add(hbase, f"{origin}/{index}", table, {show: DigestList(first_ms, joined)}, {})


def read(hbase: Hbase, show: str, after_ms: int) -> Iterator[tuple[bytes, int]]:
    """Yield (digests, share of the ledger's count) of the lists whose events were all received after this time."""
    for _, name, value, first_ms in evidence.scan(hbase, key_of(_DIGESTS, show)):
        if first_ms > after_ms:
            yield (value, 0) if name == b"digests" else (b"", int(value))


def read_lists(hbase: Hbase, show: str, first_ms: Mapping[str, int]) -> Iterator[bytes]:
    """Yield the digests of some lists, with one scan. `first_ms`: origin → the time of its list."""
    if not first_ms:
        return
    prefix = key_of(_DIGESTS, show)
    period = (min(first_ms.values()), max(first_ms.values()) + 1)
    for page in hbase.versions(evidence.TABLE, prefix, prefix[:-1] + b"\1", *period):
        for row, name, value, _ in page.cells():
            if name != b"digests":
                continue
            origin, _, _ = row.removeprefix(prefix).rpartition(b"/")
            if origin.decode() in first_ms:
                yield value


def origin_of(segment: SegmentId, crc: int) -> str:
    return f"{segment}/{crc:08x}"


def delete(hbase: Hbase, show: str, until_ms: int) -> None:
    """Delete the lists and summaries of a show that was deleted at this time."""
    rows = []
    for prefix in (key_of(POLLS, show), key_of(_DIGESTS, show)):
        cells = evidence.scan(hbase, prefix, keys_only=True)
        rows += [prefix + row for row, *_, first_ms in cells if first_ms <= until_ms]
    for start in range(0, len(rows), 2000):
        hbase.delete_rows(evidence.TABLE, rows[start : start + 2000])


def write_off(hbase: Hbase, show: str, qualifiers: Iterable[bytes]) -> None:
    """Record that these events may be absent. Call it before they are deleted."""
    now_ms = time.time_ns() // 1_000_000
    digests = b"".join(qualifier[-DIGEST_LENGTH:] for qualifier in qualifiers)
    rows = {}
    for part in _split(digests):
        row = key_of(_GONE, show) + blake2b(part, digest_size=16).digest()
        rows[row] = [(b"digests", part, now_ms)]
    if rows:
        with evidence.if_table_exists(hbase):
            hbase.put(evidence.TABLE, rows)


def written_off(hbase: Hbase, show: str) -> bytes:
    return b"".join(value for _, _, value, _ in evidence.scan(hbase, key_of(_GONE, show)))


def write_offs(hbase: Hbase) -> Iterator[tuple[str, bytes]]:
    """Yield (show, a unique value) for every write-off."""
    for row, *_ in evidence.scan(hbase, _GONE, keys_only=True):
        show, _, name = row.partition(b"\0")
        yield show.decode(), name


def mark_swept(hbase: Hbase, viewer_hashes: Iterable[bytes]) -> None:
    """Record that all events of these forgotten viewers are written off and deleted."""
    now_ms = time.time_ns() // 1_000_000
    with evidence.if_table_exists(hbase):
        hbase.put(evidence.TABLE, {_SWEPT + viewer: [(b"swept", b"yes", now_ms)] for viewer in viewer_hashes})


def swept(hbase: Hbase) -> set[bytes]:
    return {row for row, *_ in evidence.scan(hbase, _SWEPT)}


def read_notes(hbase: Hbase) -> defaultdict[str, ShowNotes]:
    notes = defaultdict[str, ShowNotes](ShowNotes)
    for row, qualifier, value, written_ms in evidence.scan(hbase, _SHOW):
        show_notes = notes[row.decode()]
        name = qualifier.decode()
        if name.startswith("table:"):
            show_notes.tables.add(name.removeprefix("table:"))
        elif hasattr(show_notes, name):
            setattr(show_notes, name, int(value))
        if name == "accepted":
            show_notes.accepted_ms = written_ms
    return notes


def write_notes(hbase: Hbase, show: str, notes: Mapping[Note, int]) -> None:
    evidence.update(hbase, _SHOW + show.encode(), {name.encode(): b"%d" % value for name, value in notes.items()})


def restore_notes(hbase: Hbase, show: str, notes: Mapping[Note, int], at_ms: int) -> None:
    """Write notes with their original time, which tells a poll whether a loss can concern it."""
    cells = [(name.encode(), b"%d" % value, at_ms) for name, value in notes.items()]
    hbase.put(evidence.TABLE, {_SHOW + show.encode(): cells})


def key_of(prefix: bytes, show: str) -> bytes:
    return prefix + show.encode() + b"\0"


def _split(digests: bytes | bytearray) -> Iterator[bytes]:
    return (bytes(digests[start : start + ROW_BYTES]) for start in range(0, len(digests), ROW_BYTES))
