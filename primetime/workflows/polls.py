"""Opens, closes and counts a poll of a running cluster. Nothing here takes the cluster's lock."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from dataclasses import replace
from datetime import UTC, datetime
from functools import cached_property
from pathlib import Path

from primetime.core import notices, urgency
from primetime.core.confirmation import confirm
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.poll_spec import PollSpec
from primetime.core.progress import SILENT, Progress
from primetime.core.suggestions import suggestion
from primetime.core.verdict import Verdict
from primetime.core.waiting import pause
from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.clients.warehouse import warehouse_of
from primetime.inventory.model import Inventory
from primetime.inventory.records.applied_polls import find_newer_spec
from primetime.shows.polls import clocks, cluster_stores, doubts, lifecycle, results, times
from primetime.shows.polls.cluster_stores import LONG_TIMEOUT_S, SHORT_TIMEOUT_S
from primetime.shows.polls.count_jobs import Readings, count_finally, count_so_far
from primetime.shows.polls.lifecycle import Order
from primetime.shows.polls.results import Standing
from primetime.shows.polls.stores import HBASE, REDIS, NoStore, Stores
from primetime.shows.polls.table import VoteTable
from primetime.shows.vote_results import spec_of
from primetime.storage.classify import MAX_POLL
from primetime.storage.polls import in_hbase, in_warehouse
from primetime.storage.polls.records import CLOSED, OPENED, Poll, parse_polls
from primetime.topology.shows import series
from primetime.workflows import live_counts
from primetime.workflows.changing import changing

RETRY_S = 0.3


def _ignore(answer: object) -> None:
    pass


class PollControl:
    """One poll of a broadcast. `current` returns the inventory, which may change while a result is awaited.

    `spec` describes a poll that the topology does not declare. `number` chooses a round other than the latest. `yes`
    answers the questions about a doubtful opening or closing, and lets a repeated opening keep the earlier votes.

    An action passes its answer to `announce` as soon as that is recorded, and then does the work that can wait.
    """

    def __init__(
        self,
        current: Callable[[], Inventory],
        show: str,
        name: str,
        spec: PollSpec | None = None,
        *,
        number: int | None = None,
        yes: bool = False,
    ) -> None:
        if len(name) > MAX_POLL:
            raise UsageError(f"no vote can name poll {name}", hint=f"give it a name of up to {MAX_POLL} characters")
        self._current_inventory, self._show, self._name = current, show, name
        self._round, self._yes = number, yes
        self._inventory = current()
        self._topology = self._inventory.topology
        self._given_spec = spec
        self.zone = times.zone_of(self._topology, show)

    @cached_property
    def _spec(self) -> PollSpec | None:
        return self._given_spec or find_newer_spec(self._topology, self._name) or spec_of(self._topology, self._name)

    def open(
        self,
        at: str | None = None,
        *,
        again: bool = False,
        keep_round: bool = False,
        given_s: float | None = None,
        announce: Callable[[Poll], None] = _ignore,
    ) -> Poll:
        """Open the poll at `at`, or at the monotonic time `given_s`, or now. UsageError if it was closed.

        If it is open and has votes, this asks whether to begin a new round, unless it is to `keep_round`. With a chosen
        round, `again` begins the one after it at most once, however often it is repeated.
        """
        is_new_round = again

        def write(stores: Stores, poll: Poll, order: Order) -> Poll:
            nonlocal is_new_round
            latest = stores.poll(poll.name, poll.spec)
            if again and poll.round < latest.round:
                return lifecycle.complete_new_round(stores, latest)
            if not (is_new_round or keep_round):
                is_new_round = self._confirm_new_round(stores, poll, order)
            if is_new_round:
                return lifecycle.open_again(stores, poll, self._spec or poll.spec, order)
            return lifecycle.open_poll(stores, poll, order)

        with self._giving_order("open", write, at, given_s, again=again) as (before, poll, order):
            new_round = self._command("open", "--again")
            if (poll.round, poll.opened) == (before.round, before.opened):
                state = lifecycle.describe(
                    replace(poll, closed=None) if at is None else poll, order.clocks.now_ms(), self.zone
                )
                notices.send(f"warning: poll {poll.name} is already {state}: for a new round, run {new_round}")
            if self._spec and poll.spec != self._spec:
                notices.send(
                    f"warning: poll {poll.name} was opened with another declaration: for today's, run {new_round}"
                )
            announce(poll)
        return poll

    def _confirm_new_round(self, stores: Stores, poll: Poll, order: Order) -> bool:
        """Whether a repeated opening is to begin a new round. Raises NotConfirmed."""
        earlier = "" if self._yes else doubts.describe_earlier_votes(stores, poll, order)
        if earlier:
            confirm(f"{earlier}, so this needs a new round without them", "add --yes to keep them", option="--again")
        return bool(earlier)

    def close(
        self,
        grace_s: float = 0,
        at: str | None = None,
        *,
        given_s: float | None = None,
        announce: Callable[[Poll], None] = _ignore,
    ) -> Poll:
        """Close the poll `grace_s` after `at`, or after the monotonic time `given_s`, or from now."""

        def write(stores: Stores, before: Poll, order: Order) -> Poll:
            if not before.marks:
                known = "was never opened" if stores.has_all_records else "has no opening in the store that answers"
                others = [name for (_, name), other in parse_polls(stores.records).items() if not other.closed]
                problem = f"poll {before.name} {known}{f', unlike {others[0]}' if others else ''}"
                hint = f"its result will need the time of the opening, from {self._command('open', '--at', 'TIME')}"
                # The silent store may have the opening, and an outage must not keep a poll open.
                confirm(problem, hint, yes=self._yes or not stores.has_all_records)
            return lifecycle.close_poll(stores, before, order)

        with self._giving_order("close", write, at, given_s, grace_s=grace_s) as (before, poll, order):
            if poll.closed == before.closed:
                wanted = self._command("close", "--at", times.utc(order.at_ms))
                move = "" if poll.result or at else f": to move that, run {wanted}"
                state = lifecycle.describe(poll, order.clocks.now_ms(), self.zone)
                notices.send(f"warning: poll {poll.name} is already {state}{move}")
            announce(poll)
        return poll

    @contextmanager
    def _giving_order(
        self,
        action: str,
        write: Callable[[Stores, Poll, Order], Poll],
        at: str | None,
        given_s: float | None,
        *,
        again: bool = False,
        grace_s: float = 0,
    ) -> Iterator[tuple[Poll, Poll, Order]]:
        """Record an opening or closing. Yields (poll before, poll after, order). Delays do not move its time."""
        # Rounded up, so that a vote from just before the command is before it by its millisecond too.
        local_ms = int((time.time() - (time.monotonic() - given_s if given_s else 0)) * 1000) + 1
        zone, order, doubted = self.zone, None, None
        at_ms = local_ms if at is None else times.parse_time(at, zone, local_ms)
        with changing(self._topology, f"poll {action}"):
            # A show may outlast its overrun. Only one that is on air can have been meant instead.
            is_plain_closing = action == "close" and not times.is_any_on_air(self._topology, datetime.now(UTC))
            self._check_on_air(yes=self._yes or is_plain_closing)
            for timeout_s in (SHORT_TIMEOUT_S, LONG_TIMEOUT_S):
                collectors = self._ask_collectors()
                try:
                    with cluster_stores.loaded(self._inventory, self._show, timeout_s) as stores:
                        before = self._selected_round(stores)
                        if not order:
                            now = _read_clocks(collectors, stores)
                            given_ms = local_ms + now.ahead_ms
                            at_ms = given_ms if at is None else times.parse_time(at, zone, given_ms)
                            order = Order(at_ms + round(grace_s * 1000), given_ms, now, at is not None, zone)
                        if doubted is None and HBASE not in stores.failures:  # without HBase, such orders fail
                            doubted = self._confirm_order(stores, before, action, order, again=again)
                        is_first = action == "open" and not before.marks
                        live_votes = doubts.count_unopened(stores, before) if is_first else 0
                        poll = write(stores, before, order)
                        if doubted:
                            undo = self._command(action, "--at", times.utc(doubted[0].undo_ms))
                            notices.send(f"if that was a mistake, run {undo}")
                        self._warn_of_failures(stores, poll)
                        try:
                            yield before, poll, order
                        finally:  # also if the answer's reader has exited
                            live_counts.follow_order(self._inventory, stores, poll, now, zone)
                            _upgrade_tables(stores)
                        if action == "close":
                            _warn_of_uncounted(stores, poll)
                        self._warn_of_left_out(stores, poll, order, live_votes)
                        return
                except NoStore as error:
                    cause = error.message
                    if urgency.relax():
                        self._inventory = self._current_inventory()
            raise NoStore(cause, f"start the store, then run the command again with --at '{times.utc(at_ms)}'")

    def _confirm_order(
        self, stores: Stores, poll: Poll, action: str, order: Order, *, again: bool
    ) -> list[doubts.Doubt]:
        """Ask before a doubtful `poll open` or `poll close`, and return the doubts. Raises NotConfirmed."""
        changed = Poll(poll.show, poll.name, self._spec or poll.spec) if again else poll
        kind, broadcast = OPENED if action == "open" else CLOSED, series.broadcast_named(self._topology, self._show)
        checks = (
            doubts.check_new_round(stores, poll, order) if again else None,
            doubts.check_stated_time(stores, changed, kind, order, broadcast),
        )
        found = [doubt for doubt in checks if doubt]
        for doubt in found:
            confirm(doubt.problem, doubt.hint, yes=self._yes)
        return found

    def _warn_of_left_out(self, stores: Stores, poll: Poll, order: Order, live_votes: int | None) -> None:
        broadcast = series.broadcast_named(self._topology, self._show)
        if left_out := doubts.find_left_out(stores, poll, order, broadcast, live_votes):
            since = times.format_time(left_out.since_ms, self.zone)
            keep = self._command("open", "--at", times.utc(left_out.since_ms))
            notices.send(f"warning: this opening leaves out {left_out.votes} since {since}: to keep them, run {keep}")

    def result(
        self,
        wait_s: float = 0,
        progress: Progress = SILENT.progress,
        announce: Callable[[Standing], None] = _ignore,
        *,
        yes: bool = False,
    ) -> Standing:
        """Return the final result, and record it if it is new. After `wait_s` or a loss, return a provisional one.

        Without `yes`, it also stays provisional if uncounted votes could change the winner.
        """
        began_s = time.monotonic()
        with changing(self._topology, "poll result"):
            self._check_on_air(yes=True)
            while True:
                is_last = time.monotonic() >= began_s + wait_s
                try:
                    if standing := self._attempt_result(began_s + wait_s, progress, announce, yes=yes):
                        return standing
                except NoStore as error:
                    if is_last:
                        raise
                    progress(f"waiting: {error.message}")
                pause(min(RETRY_S + (time.monotonic() - began_s) / 30, SHORT_TIMEOUT_S))
                self._inventory = self._current_inventory()

    def _attempt_result(
        self, until: float, progress: Progress, announce: Callable[[Standing], None], *, yes: bool
    ) -> Standing | None:
        """Try once to make the result final. None if it is worth trying again.

        The order matters. The poll's records come first, since they fix its window, then the clocks, which show that it
        is over. The spools are read before HBase is counted, because a vote only moves from a spool to HBase.
        """
        is_last, collectors = time.monotonic() >= until, self._ask_collectors()
        with cluster_stores.loaded(self._inventory, self._show, LONG_TIMEOUT_S) as stores:
            poll = lifecycle.settle(stores, self._selected_round(stores))
            if not poll.result:
                now = _read_clocks(collectors, stores)
                verdict, held = self._finalize(stores, poll, now, until, progress, yes=yes)
                poll = stores.refreshed(poll)
            if poll.result:
                return self._publish_result(stores, poll, announce)
            if held:
                announce(held)
                return held
            if is_last or verdict.is_failed:
                announce(standing := count_so_far(self._inventory, poll, Readings.take(stores), verdict, now=now))
                return standing
            progress(f"waiting: {verdict.reasons[0]}")
            return None

    def _publish_result(self, stores: Stores, poll: Poll, announce: Callable[[Standing], None]) -> Standing:
        if HBASE not in stores.copies and not self._round:
            notices.send(f"warning: HBase does not answer, and may have a later round than round {poll.round}")
        try:
            announce(standing := results.final_standing(poll))
        finally:
            _copy_to_warehouse(self._inventory, stores)
        return standing

    def _finalize(
        self, stores: Stores, poll: Poll, now: clocks.Clocks, until: float, progress: Progress, *, yes: bool
    ) -> tuple[Verdict, Standing | None]:
        """Count the poll and record its result, if it is due and shipped. Otherwise the verdict says why not."""
        if not (reason := results.why_not_due(stores, poll, now.now_ms(), self.zone)):
            verdict, held, readings = count_finally(
                self._inventory,
                poll,
                Readings.take(stores),
                yes,
                now=now,
                wait_s=until - time.monotonic(),
                progress=progress,
            )
            stores.copies, stores.failures = readings
            if verdict is not None:
                return verdict, held
        return Verdict.not_proved(reason or results.why_not_due(stores, poll, now.now_ms())), None

    @contextmanager
    def table(self, *, exact: bool = False) -> Iterator[VoteTable]:
        """The poll's votes as a table, which can be read during the block. This changes nothing."""
        with closing(cluster_stores.connect(self._inventory, self._show, LONG_TIMEOUT_S)) as stores:
            stores.load()
            if HBASE in stores.failures:
                raise NoStore(f"HBase does not answer ({stores.failures[HBASE]})", hint="start it")
            poll = self._selected_round(stores)
            yield VoteTable(stores.hbase, poll, stores.open_polls(poll), exact=exact)

    def export(self, standing: Standing, output: Path) -> Path:
        """Write the files for a notary, and return the page's path. The result must be final."""
        from primetime.shows.polls import notary  # imported late: its templates would delay `poll close`

        assert standing.poll.result
        with closing(hbase_of(self._inventory)) as hbase:
            pieces = in_hbase.read_ballots(hbase, self._show, standing.poll.result.ballots_sha256)
            return notary.write(standing, pieces, self._topology.brand, output, self.zone or UTC)

    def _selected_round(self, stores: Stores) -> Poll:
        latest = self._latest_round(stores)
        for poll in latest.rounds:
            if poll.round == (self._round or latest.round):
                return poll
        stores.require_hbase()
        raise UsageError(f"poll {self._name} has no round {self._round}", hint=f"its latest is round {latest.round}")

    def _latest_round(self, stores: Stores) -> Poll:
        """The latest recorded round, even if the poll is no longer declared, or else a new poll as declared."""
        if recorded := parse_polls(stores.records).get((self._show, self._name)):
            return recorded
        series.require_show(self._topology, self._show)
        if not self._spec:
            hint = suggestion(self._name, self._topology.polls) or "declare it, as in polls: {final: [a, b]}"
            raise UsageError(f"{self._topology.given} declares no poll {self._name}", hint=hint)
        return Poll(self._show, self._name, self._spec)

    def _ask_collectors(self) -> clocks.CollectorClocks:
        inventory = self._inventory
        nodes = [node for node in inventory.topology.in_group("collector") if node.name not in inventory.down]
        addresses = {node.name: inventory.endpoints_on([node], "collector", "http")[0] for node in nodes}
        return clocks.CollectorClocks(addresses)

    def _command(self, action: str, *options: str) -> str:
        number = ("--round", str(self._round)) if self._round and "--again" not in options else ()
        show = series.argument_for(self._topology, self._show)
        return self._topology.command("poll", action, show, self._name, *number, *options)

    def _check_on_air(self, *, yes: bool) -> None:
        if problem := times.why_not_on_air(self._topology, self._show, datetime.now(UTC)):
            confirm(problem.message, problem.hint, yes=yes)

    def _warn_of_failures(self, stores: Stores, poll: Poll) -> None:
        command = self._topology.command
        effects = {
            HBASE: f"Redis has it for round {poll.round}, and {self._command('result')} copies it",
            REDIS: "HBase has it, and the live counts follow when Redis is back",
        }
        if any(mark.revision and "" in mark.tokens for _, mark in poll.marks[-1:]):
            notices.send(f"warning: phones and live counts ignore corrections and rounds until {command('converge')}")
        for store, cause in stores.failures.items():
            notices.send(f"warning: {store} has not recorded the time ({cause}). {effects[store]}")


def _read_clocks(collectors: clocks.CollectorClocks, stores: Stores) -> clocks.Clocks:
    return collectors.agree_with(stores.client if REDIS in stores.copies else None)


def _upgrade_tables(stores: Stores) -> None:
    if HBASE not in stores.failures:
        try:
            cluster_stores.upgrade_tables(stores.hbase)
        except PrimetimeError as error:
            notices.send(f"warning: HBase's tables were not checked ({error.message}). The result will check them")


def _warn_of_uncounted(stores: Stores, poll: Poll) -> None:
    for check in (doubts.check_live_counts, doubts.check_faulty_votes):
        if warning := check(stores, poll):
            notices.send(warning)


def _copy_to_warehouse(inventory: Inventory, stores: Stores) -> None:
    """Copy the show's final results to the warehouse, if there is one. A failure only warns."""
    topology = inventory.topology
    if topology.in_group("warehouse"):
        try:
            with warehouse_of(inventory) as postgres:
                if not in_warehouse.copy_results(postgres, stores.records):
                    raise PrimetimeError(f"it needs {topology.command('converge')}")
        except PrimetimeError as error:
            notices.send(f"warning: the warehouse lacks the result ({error.message}): run this again later")
