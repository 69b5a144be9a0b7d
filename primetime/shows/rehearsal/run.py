"""Runs a rehearsal: sends the burst, records the responses, reads the events back and certifies them."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack, closing
from dataclasses import replace
from functools import partial
from pathlib import Path

from primetime.certificates.trust import Trust
from primetime.core import program
from primetime.core.errors import PrimetimeError
from primetime.core.plurals import plural
from primetime.core.waiting import deadline
from primetime.data.storage.hbase import Hbase, HbaseUnavailable
from primetime.data.storage.tables.events import with_retries
from primetime.shows.rehearsal import worker_pool
from primetime.shows.rehearsal.browsers import Browsers
from primetime.shows.rehearsal.ids import new_run
from primetime.shows.rehearsal.plan import Burst, Plan
from primetime.shows.rehearsal.read_back import ShippedCounter, StoredEvents, count_duplicates, wait_until_readable
from primetime.shows.rehearsal.record import Record
from primetime.shows.rehearsal.rehearsal_report import RehearsalReport, certify
from primetime.shows.rehearsal.worker_messages import ACKED, Tally

__all__ = ["Plan", "rehearse"]

PROBES = 8  # last acknowledged events, looked up before the whole run is read
READERS = 4  # parallel connections
BEFORE_S = 10.0  # wait for HBase before the burst


def rehearse(
    plan: Plan,
    collectors: Sequence[tuple[str, int]],
    thrift: tuple[str, int] | Hbase,
    run_dir: Path,
    progress: Callable[[str], None],
    trust: Trust | None = None,
    token: str | Browsers = "",
    remote: Sequence[worker_pool.Sender] = (),
) -> RehearsalReport:
    """Send a burst to the collectors and certify it. With `trust`, it uses HTTPS. `remote` machines send it.

    The record is saved in `run_dir`/<run>. Raises PrimetimeError if HBase or all collectors are unreachable at the
    start, or if HBase is unreachable for longer than the plan allows.
    """
    hbase = thrift if isinstance(thrift, Hbase) else Hbase(*thrift)
    try:
        shipped = with_retries(partial(ShippedCounter, hbase, plan.show), deadline(BEFORE_S), progress)
        burst = Burst(new_run(time.time_ns() // 1_000_000), plan)
        in_store = StoredEvents(burst)
        with shipped.keep_counting():
            tally = worker_pool.send(
                burst, collectors, progress, trust, token, meanwhile=in_store.prepare, remote=remote
            )
        record = Record.of(burst, tally, https=trust is not None)
        record.save(run_dir / burst.run)
        for sentence, requests in record.refusals.items():
            progress(f"collectors refused {plural(requests, 'request')}: {sentence}")
        try:
            record = _read_back(record, in_store, tally, shipped, hbase, progress)
        except HbaseUnavailable as error:
            raise PrimetimeError(
                f"{error}; the responses of run {burst.run} are saved",
                hint=f"when HBase is back, check them with {program.command('rehearse', '--check', burst.run)}",
            ) from error
    finally:
        hbase.close()
    record.save(run_dir / burst.run)
    certificate = certify(record, in_store)
    certificate.save(run_dir / burst.run / "certificate.json")
    return certificate


def _read_back(
    record: Record,
    in_store: StoredEvents,
    tally: Tally,
    shipped: ShippedCounter,
    hbase: Hbase,
    progress: Callable[[str], None],
) -> Record:
    """Wait until acknowledged events are readable. Returns the record with the duration."""
    probes = [record.burst.numbers(request)[-1] for _, request in tally.latest[:PROBES]]
    until = time.monotonic() + record.burst.plan.stored_deadline_s
    acked = record.numbers(ACKED)
    with ExitStack() as connections:
        beside = [connections.enter_context(closing(hbase.another())) for _ in range(READERS - 1)]
        readable_at = wait_until_readable(in_store, acked, probes, shipped, hbase, until, progress, beside)
    stored_seconds = None
    if readable_at is not None and tally.first_sent is not None and tally.latest:
        stored_seconds = round(readable_at - tally.first_sent, 3)
    duplicates = count_duplicates(in_store, shipped, progress)
    shipped_at = [(round(when - (tally.first_sent or when), 2), events) for when, events in shipped.seen]
    return replace(record, stored_seconds=stored_seconds, duplicates=duplicates, shipped=shipped_at)
