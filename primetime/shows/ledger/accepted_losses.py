"""Gives up events that are permanently lost. The loss stays on record, but is no longer a problem."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Sequence
from dataclasses import replace

import msgspec

from primetime.core import notices
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.event import DIGEST_LENGTH
from primetime.core.native.loops import cut
from primetime.data.backup.cells import scanned
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.spool.directory import SegmentId
from primetime.data.storage.tables import arrivals, digests, forgotten, spool_records
from primetime.data.storage.tables.batch import Batch
from primetime.data.storage.tables.ledger import ACCEPTED, CORRUPT, LOST, TABLE, Ledger, Row
from primetime.data.storage.tables.spool_records import SpoolState
from primetime.shows.ledger.segment_status import LEFT_BEHIND, LOSS_KINDS, POSSIBLY_LOST, UNREAD_SPOOL, Discrepancy
from primetime.shows.ledger.spool_survey import SurveyedSpool
from primetime.shows.ledger.stored_events import Comparison


def select(problems: Sequence[Discrepancy], name: str | None) -> list[Discrepancy]:
    """The losses among the problems. With `name`, only the loss of this segment, spool or show."""
    for problem in problems:
        if problem.what == UNREAD_SPOOL:
            raise PrimetimeError(f"the spool of {problem.name} was not read, and may have these events", problem.why)
    losses = [problem for problem in problems if problem.what in LOSS_KINDS or problem.segment]
    chosen = [loss for loss in losses if name in (None, str(loss.segment or loss.name))]
    if name is not None and not chosen:
        raise UsageError(
            f"{name!r} is neither lost nor left behind nor corrupt", hint="leave out the name to list those that are"
        )
    return chosen


def require_no_adoption(losses: Sequence[Discrepancy], volumes: Sequence[SurveyedSpool]) -> None:
    """Refuse to give up events that one of these volumes may have."""
    if volumes and any(loss.what in (LOST, LEFT_BEHIND, POSSIBLY_LOST) for loss in losses):
        raise PrimetimeError(f"{volumes[0].node} may have these events", volumes[0].trouble)


def accept(hbase: Hbase, losses: Sequence[Discrepancy], date: str, comparisons: Sequence[Comparison] = ()) -> None:
    """Record the losses as accepted on `date`. `comparisons` name the missing events of each show."""
    ledger = Ledger(hbase)
    shows_to_list = _store_copies(hbase, losses)  # first, since nothing leads here again afterwards
    for loss in losses:
        if loss.segment:
            row = _give_up_segments(hbase, ledger, loss.segment, loss.last, date)
            shows_to_list.update(row.stored_by_show)
        elif loss.what == POSSIBLY_LOST:
            _give_up_spool(hbase, loss.name)
    for comparison in comparisons:
        if comparison.problem in losses:
            _give_up_events(hbase, comparison)
            if comparison.stored:
                shows_to_list.add(comparison.show)
    for show in shows_to_list:  # so that a further loss is noticed, also among the events that had no digests
        digests.add_cells(hbase, f"accepted/{time.time_ns()}", show, scanned(hbase, "events", show))


def _store_copies(hbase: Hbase, losses: Sequence[Discrepancy]) -> set[str]:
    """Store the events of lost segments and spools that the table `arrivals` still has. Returns their shows."""
    keys = [key for key in arrivals.all_keys(hbase) if any(_includes(loss, key.segment) for loss in losses)]
    if not keys:
        return set()
    viewers = forgotten.read(hbase)
    stored = Counter[str]()
    for key, copies in arrivals.read(hbase, keys):
        batch = Batch(viewers)
        batch.add(key.segment, [copy.as_record() for copy in copies])
        hbase.put("events", batch.rows)
        stored += batch.progress[key.segment].stored
    if stored:
        notices.send(f"stored the recent copies that HBase had of lost votes of {', '.join(sorted(stored))}")
    return set(stored)


def _includes(loss: Discrepancy, segment: SegmentId) -> bool:
    if loss.segment:
        return segment.source == loss.segment.source and loss.segment.number <= segment.number <= loss.last
    return loss.what == POSSIBLY_LOST and segment.source.startswith(loss.name)


def _give_up_segments(hbase: Hbase, ledger: Ledger, first: SegmentId, last: int, date: str) -> Row:
    """Mark the segments from `first` to the number `last`, and return their earlier row."""
    source, number = first
    row = ledger.load(source, number, number).get(number, Row())
    if row.state in (LOST, CORRUPT):  # the time of the other cells tells a poll how old the loss is
        cell = (ACCEPTED.encode(), date.encode(), time.time_ns() // 1_000_000)
        hbase.put(TABLE, {str(first).encode(): [cell]})
    else:
        accepted_row = replace(row, state=LOST).with_notes(last=str(last), **{ACCEPTED: date})
        ledger.write({first: accepted_row})
    return row


def _give_up_spool(hbase: Hbase, name: str) -> None:
    record = spool_records.read(hbase, name)
    now_ms = time.time_ns() // 1_000_000
    given_up = msgspec.structs.replace(record, state=SpoolState.GIVEN_UP, at_ms=now_ms, removed=record.last)
    spool_records.write(hbase, name, given_up)


def _give_up_events(hbase: Hbase, comparison: Comparison) -> None:
    show = comparison.show
    missing = comparison.missing
    notes = digests.read_notes(hbase)[show]
    given_up = notes.given_up + comparison.short + comparison.doubtful
    accepted = notes.accepted + comparison.short + len(missing) // DIGEST_LENGTH
    listed = max(notes.listed, comparison.stored)
    digests.write_notes(hbase, show, {"given_up": given_up, "accepted": accepted, "listed": listed})
    batch_bytes = 100 * digests.ROW_BYTES
    for start in range(0, len(missing), batch_bytes):
        digests.write_off(hbase, show, cut(missing[start : start + batch_bytes], DIGEST_LENGTH))
