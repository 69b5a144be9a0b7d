"""The jobs that count a poll. An operator waits for their start, so they import no workflow."""

from __future__ import annotations

import math
import time
from collections.abc import Callable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from contextvars import ContextVar
from dataclasses import replace
from functools import partial
from typing import NamedTuple

from primetime.core.messages.progress import SILENT, Progress
from primetime.core.processes.job_calls import on_controller
from primetime.core.records.verdict import Verdict
from primetime.core.waiting import pause
from primetime.data.storage.polls.records import Poll, Records
from primetime.inventory.model import Inventory
from primetime.jobs.marker import REDIS_GROUPS, beside_data
from primetime.shows.ledger import spool_survey
from primetime.shows.ledger.shipped import ShippingCheck, longest_commit_ms, shipped_beyond, wait_for_backlog
from primetime.shows.polls import clocks, cluster_stores, doubts, results, streams
from primetime.shows.polls.cluster_stores import LONG_TIMEOUT_S, SHORT_TIMEOUT_S
from primetime.shows.polls.count.following import Follower
from primetime.shows.polls.results import AS_COUNTED, Circumstances, Standing
from primetime.shows.polls.stores import HBASE, REDIS, Stores
from primetime.topology.shows import series

FOLLOW_EVERY_S = 0.2
HOSTS_EVERY_S = 2.0  # no new collector takes votes so soon
REPORT_EVERY_S = 0.05
RECENT_MS = 600_000

_find_hosts = ContextVar[Callable[[], Inventory]]("find_hosts")


class Readings(NamedTuple):
    """The state of `Stores`. A count must use the records that were read before the clocks, to notice a correction."""

    copies: dict[str, Records]
    failures: dict[str, str]

    @classmethod
    def take(cls, stores: Stores) -> Readings:
        return cls(stores.copies, stores.failures)


@contextmanager
def watching_hosts(find_hosts: Callable[[], Inventory]) -> Iterator[None]:
    """Around `count_finally`, which must notice a collector that joins while it follows a poll."""
    token = _find_hosts.set(find_hosts)
    try:
        yield
    finally:
        _find_hosts.reset(token)


def takes_votes(stores: Stores, poll: Poll, now_ms: int) -> bool:
    """Whether both stores answer, and show a round with an opening whose closing is still to come."""
    return stores.has_all_records and not stores.failures and bool(poll.opened_ms) and now_ms < poll.window.closed_ms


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
    """Run `record_result` for a poll that is due or `takes_votes`, once it is over and HBase has its votes.

    There is no verdict if HBase has failed.
    """
    verdict = held = None
    now = now.on_this_machine()
    until = time.monotonic() + wait_s
    with closing(cluster_stores.connect(inventory, poll.show, LONG_TIMEOUT_S)) as stores:
        stores.copies, stores.failures = readings
        with stores.recording_failure(HBASE), closing(stores.hbase.another()) as reader:
            cluster_stores.upgrade_tables(stores.hbase)
            follower = Follower(reader, stores, poll)
            verdict, held = _count(
                inventory, stores, poll, follower, now, until, progress, as_counted=as_counted, is_preview=is_preview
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


def await_events(inventory: Inventory, stores: Stores, poll: Poll) -> None:
    """Give the table `events` time to get the votes of a recent result, which may have been counted without it."""
    if not poll.result or clocks.Clocks().now_ms() > poll.result.at_ms + RECENT_MS:
        return
    opened_ms, closed_ms = poll.window[:2]
    check = partial(shipped_beyond, inventory, stores.hbase, poll.show, closed_ms, opened_ms)
    _await_shipping(stores, check(), check, math.inf, SILENT.progress)


def _count(
    inventory: Inventory,
    stores: Stores,
    poll: Poll,
    follower: Follower,
    now: clocks.Clocks,
    until: float,
    progress: Progress,
    *,
    as_counted: bool,
    is_preview: bool,
) -> tuple[Verdict, Standing | None]:
    """Follow the votes on their way: from streams to spools, and from there to HBase."""
    if now.now_ms() < poll.window.closed_ms:
        interruption = _follow(inventory, stores, poll, follower, now, until)
        poll = stores.refreshed(poll)
        if not interruption:
            now = _read_clocks(inventory, REDIS in stores.copies).on_this_machine()
        if reason := interruption or results.why_not_due(stores, poll, now.now_ms()):
            return Verdict.not_proved(reason), None
    written_ms = _await_writes(inventory, poll, now)
    deliveries = streams.check(inventory, poll.window)
    if deliveries.waiting and not as_counted:
        return Verdict.not_proved(f"{deliveries.waiting[0]}; to do without its votes, add {AS_COUNTED}"), None
    broadcast = series.broadcast_named(inventory.topology, poll.show)
    known = [*doubts.of_opening(poll, broadcast), *doubts.of_clocks(poll, now.off_ms), *deliveries.doubts]
    later_ms = {} if as_counted else doubts.later_receipts(poll, known)
    opened_ms, closed_ms = poll.window[:2]
    client = stores.client if REDIS in stores.copies else None
    check = partial(
        shipped_beyond, inventory, stores.hbase, poll.show, closed_ms, opened_ms, client, later_ms, written_ms
    )
    shipped = _check_while_reading(check, follower, poll, now)
    arrived = follower.complete(shipped, now.now_ms(), until)
    if not arrived:
        shipped = _await_shipping(stores, shipped, check, until, progress)
    shipped = replace(shipped, compared=(*shipped.compared, *deliveries.waiting))
    if arrived or shipped.verdict.is_proved:
        progress("counting the votes")
    circumstances = Circumstances(known, partial(spool_survey.received_in, inventory), is_preview)
    return results.record_result(stores, poll, now, shipped, circumstances, as_counted=as_counted, arrived=arrived)


def _follow(
    inventory: Inventory, stores: Stores, poll: Poll, follower: Follower, now: clocks.Clocks, until: float
) -> str:
    """Read a round's votes for as long as it takes them. Returns why the command must try again, if it must."""
    latest_round = stores.poll(poll.name, poll.spec).round
    checked_s = time.monotonic()
    while takes_votes(stores, poll, now.now_ms()) and time.monotonic() < until:
        follower.read(poll, now.now_ms())
        pause(max(0.0, min(FOLLOW_EVERY_S, (poll.window.closed_ms - now.now_ms()) / 1000)))
        stores.load()
        stores.sync()
        latest = stores.poll(poll.name, poll.spec)
        poll = stores.refreshed(poll)
        if poll.result or not latest.marks or latest.current(now.now_ms()).round != latest_round:
            return "another command has changed the poll"
        if time.monotonic() >= checked_s + HOSTS_EVERY_S:
            checked_s = time.monotonic()
            if not _has_same_hosts(inventory):
                return "the hosts have changed"
    return ""


@on_controller
def _has_same_hosts(inventory: Inventory) -> bool:
    def states(hosts: Inventory) -> dict[str, bool]:
        return {node.name: node.name in hosts.down for node in hosts.topology.nodes}

    return states(_find_hosts.get()()) == states(inventory)


@on_controller
def _read_clocks(inventory: Inventory, has_redis: bool) -> clocks.Clocks:
    collectors = clocks.ask_collectors(inventory)
    with closing(cluster_stores.connect(inventory, "", SHORT_TIMEOUT_S)) as stores:
        return collectors.agree_with(stores.client if has_redis else None)


def _await_writes(inventory: Inventory, poll: Poll, now: clocks.Clocks) -> Mapping[str, int]:
    """Wait until no collector still writes a vote from before the closing, and return their `written_ms`.

    If one does not tell, or has a wrong clock, this waits for as long as a write may take.
    """
    closed_ms = poll.window.closed_ms
    committed_ms = closed_ms + longest_commit_ms(inventory)
    collectors = {node.name for node in inventory.topology.in_group("collector")}
    written_ms = {} if doubts.of_clocks(poll, now.off_ms) else now.written_ms
    while written_ms.keys() >= collectors and now.now_ms() < committed_ms:
        if all(at_ms > closed_ms for at_ms in written_ms.values()):
            return written_ms
        pause(REPORT_EVERY_S)
        written_ms = _read_clocks(inventory, False).written_ms
    pause(max(0, committed_ms - now.now_ms()) / 1000)
    return written_ms


def _check_while_reading(
    check: Callable[[], ShippingCheck], follower: Follower, poll: Poll, now: clocks.Clocks
) -> ShippingCheck:
    """The collectors survey their spools while this host reads the votes."""
    with ThreadPoolExecutor(1) as pool:
        reading = pool.submit(follower.read, poll, now.now_ms())
        shipped = check()
        reading.result()
    return shipped


def _await_shipping(
    stores: Stores, shipped: ShippingCheck, check: Callable[[], ShippingCheck], until: float, progress: Progress
) -> ShippingCheck:
    """If the table `events` lacks some of a poll's votes, wait while the shippers advance, and `check` again."""
    read_before = -1
    until = min(until, time.monotonic() + LONG_TIMEOUT_S)  # the command then looks for new hosts and corrections
    while shipped.backlog and not shipped.lost and shipped.read > read_before and time.monotonic() < until:
        progress(f"waiting: {shipped.waiting[0]}")
        wait_for_backlog(stores.hbase, stores.show, shipped, until)
        read_before, shipped = shipped.read, check()
    return shipped
