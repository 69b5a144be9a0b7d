"""Lists dead letters with their reasons, prints their contents, and replays them.

A replay stores and counts a letter as its shipper would have, with the same keys and receive time. So it can be
interrupted and repeated at any point.
"""

from __future__ import annotations

import struct
from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from itertools import islice

import redis

from primetime.core.errors import UsageError
from primetime.data.storage.classify import Rejected, select
from primetime.data.storage.counts import encoding
from primetime.data.storage.counts.client import FENCED, RETENTION_S, script
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.spool.directory import SegmentId
from primetime.data.storage.spool.record import Record
from primetime.data.storage.spool.segment_stream import QUARTER_MS, Move
from primetime.data.storage.tables import dead_letters
from primetime.data.storage.tables.batch import Batch
from primetime.data.storage.tables.dead_letters import REPLAYED, UNVERIFIED, DeadLetter

REPLAY_BATCH = 500


@dataclass(frozen=True)
class Letter:
    """A dead letter in HBase. Its name is `<source>/<segment number>:<offset>/<index>`."""

    letter: DeadLetter
    replayed: bool

    @property
    def name(self) -> str:
        return f"{self.source}/{self.letter.segment.number}:{self.letter.offset}/{self.letter.index}"

    @property
    def source(self) -> str:
        return self.letter.segment.source


@dataclass
class SourceSummary:
    """The letters of one writer. Waiting ones count towards the limit of dead letters."""

    waiting: int = 0
    replayed: int = 0
    reasons: Counter[str] = field(default_factory=Counter)


@dataclass(frozen=True)
class Replay:
    """Result of a replay: letters `stored` now, replayed `before`, and `left` because they are still invalid."""

    stored: int
    before: int
    left: list[Letter]


def select_rows(selection: str) -> tuple[bytes, bytes]:
    """The row range of a selection: all letters, those of a source, or one by its name. Raises UsageError."""
    if not selection:
        return b"", b""
    source, _, position = selection.partition("/")
    if not position:
        return dead_letters.rows_of(source)
    try:
        number, offset, index = (int(part) for part in position.replace("/", ":").split(":"))
        row = DeadLetter(SegmentId(source, number), offset, index, 0, b"", "").row()
    except (ValueError, struct.error) as error:
        raise UsageError(
            f"{selection!r}", hint="use SOURCE or SOURCE/NUMBER:OFFSET/INDEX, as printed by `list`"
        ) from error
    return row, row + b"\0"


def read(hbase: Hbase, selection: str = "") -> Iterator[Letter]:
    """The selected letters, in order."""
    row = b""
    cells = dict[bytes, bytes]()
    for key, name, value, _ in hbase.scan(dead_letters.TABLE, *select_rows(selection)):
        if key != row and cells:
            yield _letter(row, cells)
            cells = {}
        row = key
        cells[name] = value
    if cells:
        yield _letter(row, cells)


def _letter(row: bytes, cells: Mapping[bytes, bytes]) -> Letter:
    segment, offset, index = dead_letters.parse_row_key(row)
    reason = cells.get(b"reason", b"").decode(errors="replace")
    received_ms = int(cells.get(b"received_ms", b"0"))
    is_verified = UNVERIFIED not in cells
    letter = DeadLetter(segment, offset, index, received_ms, cells.get(b"event", b""), reason, is_verified)
    return Letter(letter, REPLAYED in cells)


def by_source(letters: Iterator[Letter]) -> dict[str, SourceSummary]:
    """Number of letters of each source, and the reasons of the waiting ones."""
    summaries: dict[str, SourceSummary] = {}
    for letter in letters:
        summary = summaries.setdefault(letter.source, SourceSummary())
        if letter.replayed:
            summary.replayed += 1
        else:
            summary.waiting += 1
            summary.reasons[letter.letter.reason] += 1
    return summaries


def replay(hbase: Hbase, client: redis.Redis | None, selection: str, progress: Callable[[str], None]) -> Replay:
    """Process the selected letters again: store them in `events`, count them, then mark them as replayed."""
    letters = read(hbase, selection)
    stored = 0
    replayed_before = 0
    invalid: list[Letter] = []
    while chunk := list(islice(letters, REPLAY_BATCH)):
        valid: list[Letter] = []
        for letter in chunk:
            if letter.replayed:
                replayed_before += 1
            elif isinstance(select(letter.letter.event), Rejected):
                invalid.append(letter)
            else:
                valid.append(letter)
        if valid:
            _store(hbase, client, valid)
        if client:  # also for letters that an interrupted replay has marked
            client.delete(*[_position_key(letter) for letter in chunk])
        stored += len(valid)
        progress(f"{stored} stored, {len(invalid)} cannot be stored")
    return Replay(stored, replayed_before, invalid)


def _store(hbase: Hbase, client: redis.Redis | None, letters: list[Letter]) -> None:
    batch = Batch()
    for entry in letters:
        letter = entry.letter
        end = letter.offset + len(letter.event)
        record = Record(letter.offset, letter.offset, end, letter.received_ms, [letter.event])
        if not letter.verified:
            record = record._replace(unverified=1)
        batch.add(letter.segment, [record])
    hbase.put("events", batch.rows)
    if client:
        _count(client, letters)
    marks = {entry.letter.row(): [(REPLAYED, b"yes", entry.letter.received_ms)] for entry in letters}
    hbase.put(dead_letters.TABLE, marks)


def _count(client: redis.Redis, letters: list[Letter]) -> None:
    """Count letters in Redis. Each has its own position there, so it counts once even after an interruption."""
    apply = script(client)
    for entry in letters:
        letter = entry.letter
        move = Move("", "counted", [letter.event], letter.received_ms // QUARTER_MS)
        if not letter.verified:
            move = replace(move, events=[], unverified=[letter.event])
        answer = apply(keys=[_position_key(entry)], args=[encoding.encode(move, entry.source, RETENTION_S)])
        if answer[0] == FENCED:
            raise redis.RedisError("`ledger reconcile` is running: replay again when it has finished")


def _position_key(letter: Letter) -> str:
    return f"position:deadletter-{letter.name}"
