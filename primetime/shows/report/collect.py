"""Gathers the data of a show's report: records of rehearsals, and data from the monitoring host."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import closing, suppress
from datetime import datetime
from functools import cache, partial
from pathlib import Path

import redis

from primetime.core import notices
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.paths import page
from primetime.core.records import run_log
from primetime.data.storage.polls.records import Poll
from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.clients.redis import client_of
from primetime.inventory.live import live
from primetime.inventory.model import Inventory
from primetime.jobs.marker import REDIS_GROUPS, beside_data
from primetime.maintenance import notifications
from primetime.rolespec.settings import value
from primetime.shows.events.empty_show import explain_empty_show, warn_of_empty_show
from primetime.shows.ledger import check
from primetime.shows.polls.stores import HBASE, NoStore, Stores
from primetime.shows.polls.vote_results import results
from primetime.shows.report import polls, stored, time_range
from primetime.shows.report.prometheus import Prometheus
from primetime.shows.report.summary import ReportData, certificates, size, summarise_rehearsal, watch
from primetime.topology import Topology
from primetime.topology.shows import series
from primetime.topology.shows.capacity import Load
from primetime.topology.shows.schedule import Broadcast, broadcasts

RESPONSE_TIMEOUT_S = 5.0
RequestedRange = tuple[datetime | None, datetime | None]


def gather(topology: Topology, show: str, asked: RequestedRange, records: Path, now: datetime) -> ReportData:
    """Gather everything about a show. `records`: folder of the topology's rehearsals; `asked`: (from, until)."""
    show = series.resolve_show(topology, show, now)
    every = list(certificates(records, show))
    begun = _latest_broadcast(topology, show, now)
    runs = [certificate for _, certificate in every]
    stored_show = cache(lambda: read_stored_show(live(topology), show))
    arrivals = partial(_arrivals, topology, stored_show, show, is_rehearsed=bool(runs), has_broadcast=bool(begun))
    try:
        span = time_range.report_window(show, asked, begun, runs, now, arrivals, topology.brand.texts)
    except time_range.UnknownPeriod as error:
        if series.declared_show(topology, show) or not (problem := explain_empty_show(topology, show)):
            raise
        raise UsageError(error.message, problem.hint or error.hint) from None
    evening = ReportData(show, topology.name, span, brand=topology.brand)
    routes = notifications.routes_of(topology)
    evening.can_page = bool(routes.page or routes.has_webhook)
    evening.rehearsals = [
        summarise_rehearsal(folder, each) for folder, each in every if span.has(time_range.start_of(each))
    ]
    size(evening, topology, _expected_load(topology, begun))
    try:
        inventory = live(topology)
    except PrimetimeError as error:
        evening.note_unknown("no_cluster", reason=error)
        return evening
    _totals(evening, inventory, stored_show)
    if evening.totals and not evening.totals.stored:
        warn_of_empty_show(topology, show)
    _votes(evening, inventory)
    _settle_polls(evening, inventory, asked)
    _watch(evening, inventory)
    return evening


@beside_data(*REDIS_GROUPS)
def read_stored_show(inventory: Inventory, show: str) -> stored.StoredShow:
    """Check the ledger, and read the show's keys once."""
    with closing(hbase_of(inventory)) as hbase:
        return stored.StoredShow.from_ledger(check.of_cluster(inventory, hbase, show=show, every_id=True))


def _arrivals(
    topology: Topology,
    stored_show: Callable[[], stored.StoredShow],
    show: str,
    is_rehearsed: bool,
    has_broadcast: bool = False,
) -> list[datetime]:
    if not topology.in_group("hbase_thrift"):
        return []
    try:
        return stored_show().arrivals
    except PrimetimeError as error:
        if has_broadcast:  # the report names the error with its totals
            return []
        if not is_rehearsed:
            raise UsageError(f"cannot determine when {show} took place: {error}", time_range.ADD_PERIOD) from None
        notices.send(f"warning: HBase was not read, so the report covers only rehearsals: {time_range.ADD_PERIOD}")
        return []


def _totals(evening: ReportData, inventory: Inventory, stored_show: Callable[[], stored.StoredShow]) -> None:
    """Add the ledger's result, if the topology has a store."""
    if not inventory.topology.in_group("hbase_thrift"):
        return
    try:
        evening.totals = stored_show().totals(evening.window.since)
    except PrimetimeError as error:
        evening.note_unknown("no_ledger", reason=error)
    else:
        for reason in evening.totals.ledger.unknowns:
            evening.note_unknown("no_ledger", reason=reason)


def _latest_broadcast(topology: Topology, show: str, now: datetime) -> list[Broadcast]:
    begun = broadcasts(topology.timed, datetime.min.replace(tzinfo=now.tzinfo), now)
    return [broadcast for broadcast in begun if show in (broadcast.name, broadcast.show.name)]


def _expected_load(topology: Topology, begun: Sequence[Broadcast]) -> Load | None:
    if not begun:
        return None
    show = max(begun, key=lambda each: each.begins).show
    return topology.sizing.load(show)


def _votes(evening: ReportData, inventory: Inventory) -> None:
    """Add the results of the show's polls, if the topology has a Redis."""
    try:
        if client := client_of(inventory, RESPONSE_TIMEOUT_S):
            if evening.totals:  # in this order, the tallies have at least what is counted here
                evening.uncounted = max(0, evening.totals.cells - int(client.get(f"total:{evening.show}") or 0))
            evening.polls = results(client, evening.show, inventory.topology.polls)
    except (PrimetimeError, redis.RedisError) as error:
        evening.note_unknown("no_counts", reason=error)


def _settle_polls(evening: ReportData, inventory: Inventory, asked: RequestedRange) -> None:
    if not inventory.topology.in_group("hbase_thrift"):
        return
    from_ms, until_ms = (round(time.timestamp() * 1000) if time else None for time in asked)
    with closing(
        Stores(evening.show, partial(hbase_of, inventory), client_of(inventory, RESPONSE_TIMEOUT_S))
    ) as stores:
        with suppress(NoStore):
            stores.load()
        evening.polls = polls.settle(
            evening.polls, stores, inventory.topology, (from_ms, until_ms), partial(count_votes, inventory)
        )
        if HBASE in stores.failures:
            evening.note_unknown("no_results", reason=stores.failures[HBASE])


@beside_data()
def count_votes(inventory: Inventory, poll: Poll) -> dict[str, int]:
    with closing(hbase_of(inventory)) as hbase:
        return polls.votes_in_window(hbase, poll)


def _watch(evening: ReportData, inventory: Inventory) -> None:
    topology = inventory.topology
    try:
        if not topology.in_group("monitoring"):
            evening.note_unknown("no_monitoring", topology=topology.name, page=page("run/monitoring.md"))
            return
        address, port = inventory.endpoint("monitoring", "prometheus")
        data = inventory.settings(topology.in_group("monitoring")[0])
        scrape_s = float(value("monitoring", "scrape_interval_s", data))
        watch(evening, Prometheus(f"http://{address}:{port}"), scrape_s, run_log.runs(topology.name))
    except PrimetimeError as error:
        evening.note_unknown("no_curves", reason=error)
