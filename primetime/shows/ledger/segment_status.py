"""Compares the ledger's rows with the segments in the spools, and finds problems.

A pure function. It works while the cluster is running, because positions are read first, then the spools, then the
ledger: a segment that is in neither of the last two is lost, and one that moved on meanwhile is never reported.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from primetime.core.event import ID_LENGTH
from primetime.core.plurals import plural
from primetime.data.storage.spool.directory import SegmentId
from primetime.data.storage.tables.ledger import (
    ACCEPTED,
    CORRUPT,
    DONE,
    GATED,
    LOST,
    OPEN,
    RESTORED,
    SEGMENTS,
    Row,
    is_merged,
    merged_words,
)
from primetime.data.storage.tables.segment_ranges import SegmentRanges
from primetime.data.storage.tables.spool_records import SpoolRecord
from primetime.shows.ledger.spool_survey import SurveyedSegment, SurveyedSpool

# Kinds of problems, besides the states LOST, CORRUPT and GATED. They are the values of `what` in JSON.
LEFT_BEHIND = "left behind"
POSSIBLY_LOST = "possibly lost"
GONE_FROM_HBASE = "disappeared"
UNCERTAIN_LOSS = "uncertain"
BAD_POSITION = "position"
COUNT_GAP = "not counted"
UNREAD_SPOOL = "not looked at"
# These can be given up, like a corrupt segment.
LOSS_KINDS = (LOST, LEFT_BEHIND, POSSIBLY_LOST, GONE_FROM_HBASE, UNCERTAIN_LOSS)
_NO_ROW = Row()


@dataclass(frozen=True)
class Discrepancy:
    """Something that is or may be missing: its kind, the name of a segment, spool, show, event or node, and why."""

    what: str
    name: str
    why: str
    segment: SegmentId | None = None  # the first of the lost segments, which end with the number `last`
    last: int = 0
    events: int = 0  # the best known count; 0 if there is none

    @classmethod
    def of_range(cls, what: str, first: SegmentId, last: int, why: str) -> Discrepancy:
        name = f"{first} to {last}" if last > first.number else str(first)
        return cls(what, name, why, first, last)

    def __str__(self) -> str:
        names_its_host = self.what == UNREAD_SPOOL and self.why.startswith((f"{self.name}: ", f"{self.name} "))
        if names_its_host:
            return f"{self.what}: {self.why}"
        return f"{self.what}: {self.name}: {self.why}"


@dataclass(frozen=True, slots=True)
class Account:
    """One segment, a range of lost ones up to `last`, or a merged row. `waiting`: events that are not stored yet."""

    segment: SegmentId
    last: int
    node: str  # the collector whose spool has it; empty after its removal, which is normal for a completed segment
    row: Row
    waiting: int = 0
    oldest_ms: int | None = None  # when the oldest waiting event was received

    @property
    def width(self) -> int:
        """The number of segments."""
        return int(self.row.notes.get(SEGMENTS, self.last - self.segment.number + 1))


@dataclass(frozen=True)
class Accounts:
    """All segments in order, and their problems."""

    segments: list[Account]
    problems: list[Discrepancy] = field(default_factory=list)
    sources: Collection[str] = ()  # of past ones, only the oldest
    elsewhere: Sequence[str] = ()  # hosts with a working shipper that were not surveyed
    given_up: Mapping[str, SpoolRecord] = field(default_factory=dict)
    records: int = 0  # of spools
    only_witness: str = ""  # the restored backup, if nothing else is left of one of its spools


def reconcile_segments(
    rows: Mapping[SegmentId, Row],
    spools: Sequence[SurveyedSpool],
    counted: Mapping[str, int] | None = None,
    recorded: Mapping[str, int] | None = None,
    elsewhere: Collection[str] = (),
) -> Accounts:
    """Account for each segment, and find the discrepancies between the ledger and the spools.

    `rows`: the complete ledger, read after `spools`. `elsewhere`: ULIDs of spools on hosts that were not surveyed.
    `counted` and `recorded`: source → its last segment according to Redis, and to the record of spools.
    """
    files = {SegmentId.parse(name): (spool.node, file) for spool in spools for name, file in spool.segments.items()}
    last_in_spool = {source: number for spool in spools for source, number in spool.last.items()}
    problems = [Discrepancy(UNREAD_SPOOL, spool.node, spool.trouble) for spool in spools if spool.trouble]
    counted = counted or {}
    recorded = recorded or {}
    if problems:  # a spool that was not read may still have the segments that only these witnesses know
        counted = {}
        recorded = {}
    segments = sorted({*rows, *files})
    current_sources = {segment.source for segment in segments} | {*last_in_spool, *recorded}
    known, counted = _without_past_sources(rows, current_sources, counted)
    accounts = []
    for segment in segments:
        node, file = files.get(segment, ("", None))
        account = _account(segment, rows.get(segment, _NO_ROW), node, file)
        accounts.append(account)
        is_open_elsewhere = account.row.state == OPEN and segment.source[:ID_LENGTH] in elsewhere
        if not is_open_elsewhere:
            problems += _problems(account, file, last_in_spool)
        if not is_merged(segment):
            known.add(segment.source, segment.number, account.last)
    sources = {*known.by_source, *last_in_spool, *counted, *recorded}
    for source in sorted(sources):
        if source[:ID_LENGTH] in elsewhere:
            continue
        highest = last_in_spool.get(source)
        if highest is None:
            highest = max(known.highest(source), counted.get(source, 0))
        problems += _gaps(known, source, max(highest, recorded.get(source, 0)))
    return Accounts(accounts, problems, sources)


def _without_past_sources(
    rows: Mapping[SegmentId, Row], current: set[str], counted: Mapping[str, int]
) -> tuple[SegmentRanges, dict[str, int]]:
    """The merged ranges and `counted`, without past sources that one range covers: most sources of an old cluster."""
    # A range has the form SOURCE:FIRST:LAST.
    with_gaps = {text.partition(":")[0] for text in merged_words(rows) if ":1:" not in text}
    oldest_source = min(merged_words(rows), default="").partition(":")[0]
    kept_sources = {*current, *with_gaps, oldest_source}
    kept_ranges = []
    kept_counted = dict(counted)
    for text in merged_words(rows):
        source, _, last = text.partition(":1:")
        if source not in kept_sources and last.isdecimal() and counted.get(source, 0) <= int(last):
            kept_counted.pop(source, None)
        else:
            kept_ranges.append(text)
    return SegmentRanges(kept_ranges), kept_counted


def _account(segment: SegmentId, row: Row, node: str, file: SurveyedSegment | None) -> Account:
    last = row.last_number(segment.number)
    if file is None or row.state != OPEN or file.events <= row.read:
        return Account(segment, last, node, row)
    begun = [received_ms for received_ms, before in file.seconds if before <= row.read]
    later = [received_ms for received_ms, before in file.seconds if before > row.read]  # the clock may have gone back
    oldest_ms = min(begun[-1:] + later, default=None)
    return Account(segment, last, node, row, file.events - row.read, oldest_ms)


def _problems(
    account: Account, file: SurveyedSegment | None, last_in_spool: Mapping[str, int]
) -> Iterator[Discrepancy]:
    row = account.row
    name = str(account.segment)
    is_removed = not file and not is_merged(account.segment)  # so its damaged row can only be given up
    if row.state == LOST:
        if ACCEPTED not in row.notes:
            reason = f"disappeared from the spool when {row.read} of its events were stored"
            yield Discrepancy.of_range(LOST, account.segment, account.last, reason)
    elif row.state == CORRUPT:
        at_offset = f" at byte {row.notes['offset']}" if "offset" in row.notes else ""
        reason = f"{row.notes.get('reason', 'unreadable')}{at_offset}; everything before it is stored"
        if "unreadable" in row.notes and not is_removed:
            yield Discrepancy(CORRUPT, name, reason)
        elif not row.is_given_up:
            yield Discrepancy.of_range(CORRUPT, account.segment, account.last, reason)
    elif row.state == GATED:
        events = plural(row.gated, "event")
        reason = f"{events} can neither be stored nor become dead letters, because their limit is reached"
        yield Discrepancy(GATED, name, reason)
    elif row.state == OPEN and not file:
        yield from _missing_file_problems(account, last_in_spool)
    if file and row.state != CORRUPT:
        if file.fault:
            reason = f"{file.fault.reason} at byte {file.fault.offset} of the file in the spool"
            yield Discrepancy(CORRUPT, name, reason)
        elif reason := _position_error(row, file):
            yield Discrepancy(BAD_POSITION, name, reason)
    if row.state != LOST and not (row.is_balanced or row.is_given_up):
        reason = f"read {plural(row.read, 'event')}, stored {row.stored}, dead letters {row.dead}"
        yield Discrepancy(BAD_POSITION, name, reason, account.segment if is_removed else None, account.last)


def _missing_file_problems(account: Account, last_in_spool: Mapping[str, int]) -> Iterator[Discrepancy]:
    source, number = account.segment
    if source not in last_in_spool and RESTORED in account.row.notes:
        reason = (
            f"it was open during backup {account.row.notes[RESTORED]}, with {plural(account.row.read, 'event')} "
            "stored, so later ones may be lost: bring its host or volume back, or give them up with `ledger accept`"
        )
        yield Discrepancy.of_range(LEFT_BEHIND, account.segment, number, reason)
    elif source not in last_in_spool:
        reason = (
            f"{account.row.read} of its events are stored, but no collector has its spool: "
            "bring its host or volume back"
        )
        yield Discrepancy.of_range(LEFT_BEHIND, account.segment, number, reason)
    elif number <= last_in_spool[source]:
        reason = f"disappeared from the spool when {plural(account.row.read, 'event was', 'events were')} stored"
        yield Discrepancy.of_range(LOST, account.segment, number, reason)


def _position_error(row: Row, file: SurveyedSegment) -> str:
    """The reason why a position is impossible, or an empty string."""
    if "hbase" in file.misplaced:
        return (
            f"the ledger's position ({row.bytes} bytes, {plural(row.records, 'record')}, "
            f"{plural(row.read, 'event')}) does not match the segment"
        )
    if "redis" in file.misplaced:
        return "Redis' position does not match an event of the segment"
    if file.kind == "open":
        return ""  # an open segment still grows
    recorded = (row.records, row.read)
    actual = (file.records, file.events)
    is_beyond_end = row.bytes > file.bytes or recorded > actual
    if is_beyond_end or (row.state == DONE and recorded != actual):
        return (
            f"the ledger has {plural(row.records, 'record')} and {plural(row.read, 'event')}, but the segment "
            f"has {file.records} and {file.events}"
        )
    return ""


def _gaps(known: SegmentRanges, source: str, highest: int) -> Iterator[Discrepancy]:
    for first, last in known.gaps(source, 1, highest):
        yield Discrepancy.of_range(LOST, SegmentId(source, first), last, "neither in the spool nor in the ledger")
