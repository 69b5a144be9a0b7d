"""Opens, closes and counts a poll of a running cluster. Nothing here takes the cluster's lock."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from datetime import UTC, datetime
from functools import cache, partial
from pathlib import Path

from primetime.core import notices
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.poll_spec import PollSpec
from primetime.core.progress import SILENT, Progress
from primetime.core.suggestions import suggestion
from primetime.core.verdict import Verdict
from primetime.core.waiting import pause
from primetime.inventory.hbase_client import hbase_of
from primetime.inventory.model import Inventory
from primetime.inventory.redis_client import client_of
from primetime.inventory.warehouse_client import warehouse_of
from primetime.ledger.shipped import longest_commit_ms, shipped_beyond, wait_for_backlog
from primetime.ledger.stored_events import ReadDigests
from primetime.shows.polls import clocks, lifecycle, notary, read_tokens
from primetime.shows.polls.lifecycle import Standing
from primetime.shows.polls.stores import HBASE, REDIS, NoStore, Stores
from primetime.shows.vote_results import spec_of
from primetime.storage.classify import MAX_POLL
from primetime.storage.hbase import Hbase, HbaseUnavailable, admin
from primetime.storage.polls import in_hbase, in_warehouse
from primetime.storage.polls.records import Poll, parse_polls
from primetime.topology import series
from primetime.workflows.changing import changing

QUICK_S = 2.0  # on air, a store that hangs must not hold up the other one
PATIENT_S = 30.0
RETRY_S = 0.3


class PollControl:
    """One poll of a broadcast. `current` returns the inventory, which may change while a result is awaited.

    `spec` describes a poll that the topology does not declare.
    """

    def __init__(self, current: Callable[[], Inventory], show: str, name: str, spec: PollSpec | None = None) -> None:
        if len(name) > MAX_POLL:
            raise UsageError(f"no vote can name poll {name}", hint=f"give it a name of up to {MAX_POLL} characters")
        self._current, self._show, self._name = current, show, name
        self._inventory = current()
        self._topology = self._inventory.topology
        self._spec = spec or spec_of(self._topology, name)

    def open(self) -> Poll:
        """Returns when votes count. UsageError if the poll was closed."""
        return self._mark("poll open", lifecycle.open_poll)

    def close(self, grace_s: float = 0) -> Poll:
        """Votes count for another `grace_s`. A second call changes nothing."""
        return self._mark("poll close", lambda stores, poll, now: lifecycle.close_poll(stores, poll, now, grace_s))

    def _mark(self, action: str, write: Callable[[Stores, Poll, clocks.Clocks], Poll]) -> Poll:
        def attempt(timeout_s: float) -> Poll:
            with _stores(self._inventory, self._show, timeout_s) as stores:
                poll, now = self._poll(stores), self._clocks(stores)
                effective_s = time.monotonic() + lifecycle.LEAD_MS / 1000 + 0.01
                poll = write(stores, poll, now)
                pause(max(0.0, effective_s - time.monotonic()))
                self._warn(stores)
                return poll

        with changing(self._topology, action):
            with suppress(NoStore):
                return attempt(QUICK_S)
            return attempt(PATIENT_S)

    def result(self, wait_s: float = 0, progress: Progress = SILENT.progress) -> Standing:
        """The final result, which the first call records, or after `wait_s` or a loss a provisional one."""
        began_s = time.monotonic()
        with changing(self._topology, "poll result"):
            while True:
                is_last = time.monotonic() >= began_s + wait_s
                try:
                    if standing := self._look(began_s + wait_s, progress):
                        return standing
                except NoStore as error:
                    if is_last:
                        raise
                    progress(f"waiting: {error.message}")
                pause(min(RETRY_S + (time.monotonic() - began_s) / 30, QUICK_S))
                self._inventory = self._current()

    def _look(self, until: float, progress: Progress) -> Standing | None:
        is_last = time.monotonic() >= until
        with _stores(self._inventory, self._show, PATIENT_S) as stores:
            poll, read_clocks = self._poll(stores), cache(lambda: self._clocks(stores))

            def is_shipped(until_ms: int, scan: ReadDigests) -> Verdict:
                # A look during the last commits would only say "wait", and takes as long as waiting for them.
                commit_ms = longest_commit_ms(self._inventory)
                pause(min(max(0, until_ms + commit_ms - read_clocks().now_ms()), commit_ms) / 1000)
                period, client = (until_ms, poll.window.opened_ms), stores.client if REDIS in stores.copies else None
                look = partial(
                    shipped_beyond, self._inventory, stores.hbase, self._show, *period, every_id=True, scan=scan
                )
                shipped = look(client=client)
                if shipped.backlog and not (is_last or shipped.lost):
                    progress(f"waiting: {shipped.waiting[0]}")
                    wait_for_backlog(stores.hbase, self._show, shipped, min(until, time.monotonic() + PATIENT_S))
                    shipped = look(client=client)
                return shipped.verdict

            verdict = lifecycle.finalize(stores, poll, read_clocks, is_shipped)
            if verdict.is_proved:
                _copy_to_warehouse(self._inventory, stores)
            elif not (is_last or verdict.is_failed):
                progress(f"waiting: {verdict.reasons[0]}")
                return None
            return lifecycle.standing(stores, poll, read_clocks, verdict)

    def export(self, standing: Standing, output: Path) -> Path:
        """Write the files for a notary, and return the page's path. The result must be final."""
        assert standing.poll.result
        with closing(hbase_of(self._inventory)) as hbase:
            pieces = in_hbase.read_ballots(hbase, self._show, standing.poll.result.ballots_sha256)
            return notary.write(standing, pieces, self._topology.brand, output)

    def _poll(self, stores: Stores) -> Poll:
        """A recorded poll stays readable when its declaration is gone."""
        if recorded := parse_polls(stores.records).get((self._show, self._name)):
            return recorded
        series.require_show(self._topology, self._show)
        if not self._spec:
            hint = suggestion(self._name, self._topology.polls) or "declare it, as in polls: {final: [a, b]}"
            raise UsageError(f"{self._topology.given} declares no poll {self._name}", hint=hint)
        return Poll(self._show, self._name, self._spec)

    def _clocks(self, stores: Stores) -> clocks.Clocks:
        inventory = self._inventory
        nodes = [node for node in inventory.topology.in_group("collector") if node.name not in inventory.down]
        addresses = {node.name: inventory.endpoints_on([node], "collector", "http")[0] for node in nodes}
        return clocks.read(addresses, stores.client if REDIS in stores.copies else None)

    def _warn(self, stores: Stores) -> None:
        command, upcoming = self._topology.command, series.next_broadcast(self._topology, self._show, datetime.now(UTC))
        if upcoming and upcoming.name != self._show:
            notices.send(f"warning: this applies to votes for the name {self._show}, and not for {upcoming.name}")
        effects = {
            HBASE: f"Redis has it, and {command('poll', 'result', self._show, self._name)} copies it",
            REDIS: f"HBase has it; live counts may be off until {command('ledger', 'reconcile', '--apply')}",
        }
        for store, cause in stores.failures.items():
            notices.send(f"warning: {store} has not recorded the time ({cause}). {effects[store]}")


def create_token(inventory: Inventory, show: str) -> str:
    """A token that reads the polls of a show, or of all broadcasts of a series."""
    series.require_show(inventory.topology, show)
    with changing(inventory.topology, "poll token"), _stores(inventory, show, PATIENT_S) as stores:
        return read_tokens.create(stores)


def revoke_tokens(inventory: Inventory, show: str) -> int:
    """Revoke the read tokens that were created for this name, and return their number."""
    with changing(inventory.topology, "poll token"), _stores(inventory, show, PATIENT_S) as stores:
        if not stores.records:
            series.require_show(inventory.topology, show)
        try:
            return read_tokens.revoke_all(stores)
        finally:  # also while HBase is lost, which a restore will follow
            read_tokens.keep_out_of_restores(inventory.topology, stores)


def _copy_to_warehouse(inventory: Inventory, stores: Stores) -> None:
    """A warehouse that is down does not hold up a result."""
    topology = inventory.topology
    if topology.in_group("warehouse"):
        try:
            with warehouse_of(inventory) as postgres:
                if not in_warehouse.copy_results(postgres, stores.records):
                    raise PrimetimeError(f"it needs {topology.command('converge')}")
        except PrimetimeError as error:
            notices.send(f"warning: the warehouse lacks the result ({error.message}): run this again later")


@contextmanager
def _stores(inventory: Inventory, show: str, timeout_s: float) -> Iterator[Stores]:
    if not inventory.topology.in_group("hbase_thrift"):
        raise UsageError(f"polls need HBase, which {inventory.topology.given} lacks", hint="choose another topology")
    with closing(Stores(show, lambda: _connect(inventory, timeout_s), client_of(inventory, QUICK_S))) as stores:
        stores.load()
        if HBASE in stores.copies:
            with stores.trying(HBASE):
                upgrade_tables(stores.hbase)
        yield stores


def _connect(inventory: Inventory, timeout_s: float) -> Hbase:
    """A client that has moved on to a gateway that answers, if there is one."""
    hbase = hbase_of(inventory, timeout_s)
    for _ in inventory.running("hbase_thrift")[1:]:
        with suppress(HbaseUnavailable):
            hbase.has_table(in_hbase.TABLE)
            break
    return hbase


def upgrade_tables(hbase: Hbase) -> None:
    """Change a store of version 0.3.0, or one that has returned to a snapshot of it, as a converge would."""
    is_outdated = False
    with suppress(HbaseUnavailable):  # only this question needs the master
        is_outdated = not admin.keeps_receipts(*hbase.address, QUICK_S)
    if is_outdated:
        admin.keep_receipts(*hbase.address)
    if not hbase.has_table(in_hbase.TABLE):
        admin.create_table(*hbase.address, in_hbase.TABLE, [])
