"""Chooses the times that a count must read, and checks that it has seen every vote that was stored.

The proof compares events by their ids. Only the events of a segment that is still open, usually those of the last
10 s, are compared by the ledger's position instead. A result does not wait for a collector that is still launching,
nor for the repair of damage that is known to be older than the opening.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Mapping, Sequence
from contextlib import suppress
from itertools import pairwise
from typing import NamedTuple

from primetime.core.event import DIGEST_LENGTH
from primetime.core.plurals import plural
from primetime.core.records.verdict import Verdict
from primetime.data.storage.hbase import Hbase, HbaseUnavailable
from primetime.data.storage.hbase.encoding import Period
from primetime.data.storage.polls.records import NEVER_MS, Poll
from primetime.data.storage.spool.directory import SegmentId
from primetime.data.storage.tables import digests, ledger, segment_polls
from primetime.data.storage.tables.ledger import OPEN, POLLS, Row, is_merged
from primetime.data.storage.tables.segment_polls import Summary
from primetime.shows.ledger.segment_status import GONE_FROM_HBASE, UNCERTAIN_LOSS
from primetime.shows.ledger.shipped import ShippingCheck
from primetime.shows.ledger.stored_events import Digests, StoredEvents
from primetime.shows.polls.count.ballots import IsOpen, Scan
from primetime.shows.polls.count.counting import ALL_TIME, Count

MAX_PERIODS = 3  # each takes 64 scans


class Arrived(NamedTuple):
    """The votes that a `scan` has from the table `arrivals`. They include all of these `segments` of the spools.

    `summaries` are those of the show's other finished segments, or None if the ledger has no event of the show.
    """

    scan: Scan
    segments: Container[SegmentId]
    summaries: dict[str, Summary] | None


def count_and_compare(
    hbase: Hbase, poll: Poll, shipped: ShippingCheck, is_open: IsOpen | None = None, arrived: Arrived | None = None
) -> tuple[Count, Verdict]:
    """Count a closed poll whose spools are shipped, or have `arrived`. The verdict adds `events` to `shipped`'s."""
    stored = StoredEvents(hbase, shipped.accounts, shipped.totals)
    rows = {account.segment: account.row for account in shipped.accounts}
    scan = arrived.scan if arrived else None
    summaries = arrived.summaries if arrived else read_summaries(hbase, poll, rows)
    if poll.show not in stored.erased.shows and summaries is not None:
        own = {origin: summary for origin, summary in summaries.items() if summary.may_have(poll.name)}
        open_starts = _open_segment_starts(poll.show, shipped, arrived.segments if arrived else ())
        in_time = _uncopied_times(poll, summaries.values()) if arrived else [poll.window[:2]]
        count = Count(hbase, poll, _periods_to_scan(in_time, own.values(), open_starts), is_open, scan=scan)
        losses, unknowns, may_lack_votes = _compare_segments(hbase, poll, own, count, open_starts)
    else:
        listed = stored.read_listed(poll.show)  # first: an event is stored before it is listed
        count = Count(hbase, poll, ALL_TIME, is_open, scan=scan)
        comparison = stored.compare_with(poll.show, listed, Digests(count.identities))
        stored.remember(comparison)
        problems = [comparison.problem] if comparison.problem else []
        losses = [str(problem) for problem in problems if problem.what != UNCERTAIN_LOSS]
        unknowns = [str(problem) for problem in problems if problem.what == UNCERTAIN_LOSS]
        may_lack_votes = True
    if hbase.identity() != shipped.table:
        return count, Verdict.not_proved("the table events was replaced during the count")
    compared = list(shipped.compared)
    notes = stored.notes[poll.show]
    opened_ms = poll.window.opened_ms
    if may_lack_votes and notes.accepted and notes.accepted_ms >= opened_ms:
        compared.append(f"the loss of {plural(notes.accepted, 'stored event')} was accepted")
    if stored.erased.shows.get(poll.show, -1) >= opened_ms:
        compared.append("earlier events of the show were deleted")
    return count, Verdict(tuple(compared), tuple(losses), tuple(unknowns))


def count_so_far(hbase: Hbase, poll: Poll, is_open: IsOpen) -> Count:
    """Count the stored votes of a poll, also the early and late ones, without asking the collectors."""
    return Count(hbase, poll, periods_with_votes(hbase, poll), is_open, only_votes=True)


def periods_with_votes(hbase: Hbase, poll: Poll) -> Sequence[Period]:
    """The times of receipt that HBase must be asked for, to get all of a poll's votes."""
    summaries = None
    with suppress(HbaseUnavailable):  # the table `events` may answer without the others
        summaries = read_summaries(hbase, poll, rows := ledger.stored_counts(hbase))
    if summaries is None:
        return ALL_TIME
    began_ms = {origin.partition("/")[0]: summary.first_ms for origin, summary in summaries.items()}
    starts = [  # a worker writes one segment at a time
        began_ms.get(str(SegmentId(source, number - 1)), 0)
        for (source, number), row in rows.items()
        if row.state == OPEN and row.stored_by_show.get(poll.show)
    ]
    own = [summary for summary in summaries.values() if summary.may_have(poll.name)]
    return _periods_to_scan([poll.window[:2]], own, starts)


def read_summaries(
    hbase: Hbase, poll: Poll, rows: Mapping[SegmentId, Row], wanted: Container[SegmentId] = ()
) -> dict[str, Summary] | None:
    """The show's summaries, except those of merged rows that neither name the poll nor are `wanted`.

    None if a finished segment lacks its summary. Version 0.4.0 wrote none, and backups have none.
    """
    of_show = {segment: row for segment, row in rows.items() if poll.show in row.stored_by_show}
    if not of_show:
        return None  # no shipper has stored its events, if it has any
    name = segment_polls.name_hash(poll.name)
    optional = {key: row for key, row in of_show.items() if is_merged(key) and key not in wanted}
    unrelated = {key: row for key, row in optional.items() if name not in row.notes.get(POLLS, name)}
    summaries = segment_polls.read(hbase, poll.show, without=ledger.merged_ranges(unrelated))
    merged = 0
    for segment, row in of_show.items():
        events = row.stored_by_show[poll.show]
        if is_merged(segment):
            merged += 0 if segment in unrelated else events
        elif events and row.state != OPEN and digests.origin_of(segment, row.crc) not in summaries:
            return None
    # Segments that have ended since the rows were read have summaries too, which must not make up for missing ones.
    ranges = ledger.merged_ranges({key: row for key, row in of_show.items() if key not in unrelated})
    covered = (summary for origin, summary in summaries.items() if SegmentId.parse(origin.partition("/")[0]) in ranges)
    return summaries if sum(summary.stored for summary in covered) >= merged else None


def _uncopied_times(poll: Poll, summaries: Iterable[Summary]) -> list[Period]:
    """The parts of the window in which these segments were written. Any of them may have faulty votes."""
    opened_ms, closed_ms = poll.window[:2]
    return [(max(opened_ms, summary.first_ms), min(closed_ms, summary.last_ms + 1)) for summary in summaries]


def _periods_to_scan(
    in_time: Iterable[Period], summaries: Iterable[Summary], open_starts: Iterable[int]
) -> list[Period]:
    """The times `in_time`, and those of all segments that may have the poll's early or late votes."""
    wanted = [*in_time, *((summary.first_ms, summary.last_ms + 1) for summary in summaries)]
    wanted += [(first_ms, NEVER_MS) for first_ms in open_starts]
    periods: list[Period] = []
    for start, end in sorted(period for period in wanted if period[0] < period[1]):
        if periods and start <= periods[-1][1]:
            periods[-1] = periods[-1][0], max(end, periods[-1][1])
        else:
            periods.append((start, end))
    while len(periods) > MAX_PERIODS:
        gaps = [later[0] - earlier[1] for earlier, later in pairwise(periods)]
        at = gaps.index(min(gaps))
        periods[at : at + 2] = [(periods[at][0], periods[at + 1][1])]
    return periods


def _open_segment_starts(show: str, shipped: ShippingCheck, copied: Container[SegmentId]) -> list[int]:
    """The first time of receipt in each unfinished segment that has stored events of the show, unless `copied`."""
    starts_ms = []
    for account in shipped.accounts:
        if account.row.state != OPEN or not account.row.stored_by_show.get(show) or account.segment in copied:
            continue
        file = shipped.files.get(str(account.segment))
        if file and file.seconds:
            first_ms, _ = min(file.seconds)
            starts_ms.append(first_ms)
    return starts_ms


def _compare_segments(
    hbase: Hbase, poll: Poll, summaries: dict[str, Summary], count: Count, open_starts: Sequence[int]
) -> tuple[list[str], list[str], bool]:
    """Return (losses, unknowns, whether events were written off) for the segments that overlap the window."""
    window = poll.window
    overlapping = {
        origin: summary.first_ms
        for origin, summary in summaries.items()
        if summary.first_ms < window.closed_ms and summary.last_ms >= window.opened_ms
    }
    listed = Digests(b"".join(digests.read_lists(hbase, poll.show, overlapping)))
    absent = Digests(listed.without(Digests(count.identities))) if listed else listed
    if missing := len(absent.without(Digests(digests.written_off(hbase, poll.show)))) // DIGEST_LENGTH:
        digests.write_notes(hbase, poll.show, {"compared": -1})  # so `ledger` compares this show too
        events = plural(missing, "event of the poll's time is", "events of the poll's time are")
        hint = "run `restore`, or without protect_data `snapshot restore`, or give them up with `ledger accept`"
        return [f"{GONE_FROM_HBASE}: {poll.show}: {events} no longer in HBase: {hint}"], [], True
    if not count.identities and open_starts:
        return [], ["HBase returns no event of the open segments, which are compared when they are sealed"], True
    return [], [], len(absent) > 0
