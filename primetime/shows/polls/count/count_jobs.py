"""The jobs that count a poll. An operator waits for their start, so they import no workflow."""

from __future__ import annotations

import time
from collections.abc import Mapping
from contextlib import closing
from dataclasses import replace
from functools import partial
from typing import NamedTuple

from primetime.core.messages.progress import Progress
from primetime.core.records.verdict import Verdict
from primetime.core.waiting import pause
from primetime.data.storage.polls.records import Poll, Records
from primetime.inventory.model import Inventory
from primetime.jobs.marker import REDIS_GROUPS, beside_data
from primetime.shows.ledger import spool_survey
from primetime.shows.ledger.shipped import ShippingCheck, longest_commit_ms, shipped_beyond, wait_for_backlog
from primetime.shows.polls import clocks, cluster_stores, doubts, results, streams
from primetime.shows.polls.cluster_stores import LONG_TIMEOUT_S
from primetime.shows.polls.results import AS_COUNTED, Circumstances, Standing
from primetime.shows.polls.stores import HBASE, REDIS, Stores
from primetime.topology.shows import series

COUNTING = "counting the votes"


class Readings(NamedTuple):
    """The state of `Stores`. A count must use the records that were read before the clocks, to notice a correction."""

    copies: dict[str, Records]
    failures: dict[str, str]

    @classmethod
    def take(cls, stores: Stores) -> Readings:
        return cls(stores.copies, stores.failures)


@beside_data(*REDIS_GROUPS)
def count_finally(
    inventory: Inventory,
    poll: Poll,
    readings: Readings,
    as_counted: bool,
    is_preview: bool = False,
    *,
    now: clocks.Clocks,
    wait_s: float,
    progress: Progress,
) -> tuple[Verdict | None, Standing | None, Readings]:
    """Run `record_result` for a poll that is due, once it is shipped. There is no verdict if HBase has failed.

    A preview does not wait for the votes that collectors are still writing, and have not acknowledged yet.
    """
    verdict = held = None
    now = now.on_this_machine()
    until = time.monotonic() + wait_s
    with closing(cluster_stores.connect(inventory, poll.show, LONG_TIMEOUT_S)) as stores:
        stores.copies, stores.failures = readings
        with stores.recording_failure(HBASE):
            cluster_stores.upgrade_tables(stores.hbase)
            verdict, held = _count(
                inventory, stores, poll, now, until, progress, as_counted=as_counted, is_preview=is_preview
            )
        if stores.refreshed(poll).result:  # a job that was killed may have written it only to HBase
            stores.sync()
        return verdict, held, Readings.take(stores)


@beside_data(*REDIS_GROUPS)
def count_so_far(
    inventory: Inventory, poll: Poll, readings: Readings, verdict: Verdict, *, now: clocks.Clocks
) -> Standing:
    with closing(cluster_stores.connect(inventory, poll.show, LONG_TIMEOUT_S)) as stores:
        stores.copies, stores.failures = readings
        return results.provisional_standing(stores, poll, now.on_this_machine(), verdict)


def _count(
    inventory: Inventory,
    stores: Stores,
    poll: Poll,
    now: clocks.Clocks,
    until: float,
    progress: Progress,
    *,
    as_counted: bool,
    is_preview: bool,
) -> tuple[Verdict, Standing | None]:
    """Follow the votes on their way: from streams to spools, and from there to HBase."""
    commit_ms = 0 if is_preview else longest_commit_ms(inventory)
    # A check during the last commits would only say "wait", and takes as long as waiting for them.
    pause(max(0, poll.window.closed_ms + commit_ms - now.now_ms()) / 1000)
    deliveries = streams.check(inventory, poll.window)
    if deliveries.waiting and not as_counted:
        return Verdict.not_proved(f"{deliveries.waiting[0]}; to do without its votes, add {AS_COUNTED}"), None
    broadcast = series.broadcast_named(inventory.topology, poll.show)
    known = [*doubts.of_opening(poll, broadcast), *doubts.of_clocks(poll, now.off_ms), *deliveries.doubts]
    later_ms = {} if as_counted else doubts.later_receipts(poll, known)
    shipped = _await_shipping(inventory, stores, poll, later_ms, commit_ms, until, progress)
    shipped = replace(shipped, compared=(*shipped.compared, *deliveries.waiting))
    if shipped.verdict.is_proved:
        progress(COUNTING)
    circumstances = Circumstances(known, partial(spool_survey.received_in, inventory), is_preview)
    return results.record_result(stores, poll, now, shipped, circumstances, as_counted=as_counted)


def _await_shipping(
    inventory: Inventory,
    stores: Stores,
    poll: Poll,
    later_ms: Mapping[str, int],
    commit_ms: int,
    until: float,
    progress: Progress,
) -> ShippingCheck:
    """Check that the poll's votes have left the spools. If some have not, wait while the shippers advance."""
    opened_ms, closed_ms = poll.window[:2]
    client = stores.client if REDIS in stores.copies else None
    check = partial(
        shipped_beyond, inventory, stores.hbase, poll.show, closed_ms, opened_ms, client, later_ms, commit_ms
    )
    shipped, read_before = check(), -1
    until = min(until, time.monotonic() + LONG_TIMEOUT_S)  # the command then looks for new hosts and corrections
    while shipped.backlog and not shipped.lost and shipped.read > read_before and time.monotonic() < until:
        progress(f"waiting: {shipped.waiting[0]}")
        wait_for_backlog(stores.hbase, poll.show, shipped, until)
        read_before, shipped = shipped.read, check()
    return shipped
