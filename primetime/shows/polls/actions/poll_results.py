"""Waits for a poll's result, records it, and copies it to the warehouse."""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import dataclass

from primetime.core import notices
from primetime.core.errors import PrimetimeError
from primetime.core.messages.progress import Progress
from primetime.core.records.verdict import Verdict
from primetime.core.waiting import pause
from primetime.data.storage.polls import in_warehouse
from primetime.data.storage.polls.records import Poll
from primetime.inventory.clients.warehouse import warehouse_of
from primetime.inventory.model import Inventory
from primetime.shows.polls import clocks, cluster_stores, count_notes, lifecycle, results
from primetime.shows.polls.actions.poll_target import PollTarget, read_clocks
from primetime.shows.polls.cluster_stores import LONG_TIMEOUT_S, SHORT_TIMEOUT_S
from primetime.shows.polls.count.count_jobs import Readings, count_finally, count_so_far, takes_votes, watching_hosts
from primetime.shows.polls.results import Standing
from primetime.shows.polls.stores import HBASE, NoStore, Stores

RETRY_S = 0.3


class NotRequested(PrimetimeError):
    """No request for the count stands any longer."""


@dataclass(frozen=True)
class ResultRequest:
    """One command's attempts at a result, until a monotonic time.

    If it `follows_note`, it counts only as the round's note requests, and raises NotRequested when that has ended.
    """

    target: PollTarget
    until: float
    progress: Progress
    announce: Callable[[Standing], None]
    as_counted: bool
    follows_note: bool = False

    def wait(self) -> Standing:
        began_s = time.monotonic()
        while True:
            is_last = time.monotonic() >= self.until
            try:
                if standing := self._attempt(is_last=is_last):
                    return standing
            except NoStore as error:
                if is_last:
                    raise
                self.progress(f"waiting: {error.message}")
            pause(min(RETRY_S + (time.monotonic() - began_s) / 30, SHORT_TIMEOUT_S))
            self.target.find_hosts_again()

    def _attempt(self, *, is_last: bool) -> Standing | None:
        """Try once to make the result final. None if it is worth trying again.

        The order matters. The poll's records come first, since they fix its window, then the clocks, which show that it
        is over. The spools are read before HBase is counted, because a vote only moves from a spool to HBase.
        """
        target = self.target
        collectors = clocks.ask_collectors(target.inventory)
        with cluster_stores.loaded(target.inventory, target.show, LONG_TIMEOUT_S) as stores:
            poll = lifecycle.settle(stores, target.selected_round(stores))
            if not poll.result:
                now = read_clocks(collectors, stores)
                verdict, held = self._finalize(stores, poll, now)
                poll = stores.refreshed(poll)
            if poll.result:
                return self._publish(stores, poll, is_last=is_last)
            if held:
                count_notes.add_outcome(stores, held)
                self.announce(held)
                return None if held.is_preview else held
            if is_last or verdict.is_failed:
                standing = count_so_far(target.inventory, poll, Readings.take(stores), verdict, now=now)
                if verdict.is_failed:
                    count_notes.add_outcome(stores, standing)
                self.announce(standing)
                return standing
            self.progress(f"waiting: {verdict.reasons[0]}")
            return None

    def _publish(self, stores: Stores, poll: Poll, *, is_last: bool) -> Standing | None:
        """Announce a recorded result. Only HBase knows for certain that its round is the latest."""
        unknowns = []
        if HBASE not in stores.copies and not self.target.round:
            unknowns.append(f"HBase does not answer, and may have a later round: start it, or add --round {poll.round}")
        if unknowns and not is_last:
            self.progress(f"waiting: {unknowns[0]}")
            return None
        standing = results.final_standing(poll, *unknowns)
        try:
            self.announce(standing)
        finally:
            _copy_to_warehouse(self.target.inventory, stores)
        return standing

    def _finalize(self, stores: Stores, poll: Poll, now: clocks.Clocks) -> tuple[Verdict, Standing | None]:
        """Count the poll and record its result, if it is due and shipped. Otherwise the verdict says why not.

        If there is time, the count begins while votes still arrive.
        """
        reason = results.why_not_due(stores, poll, now.now_ms(), self.target.zone)
        is_preview = False
        if self.follows_note:
            note = count_notes.latest(stores.records, poll)
            if not (note and note.is_pending) or poll.state(now.now_ms() + clocks.TOLERANCE_MS) != "closed":
                raise NotRequested(f"poll {poll.name} has changed during its count")
            is_preview = now.now_ms() < note.final_from_ms
            if is_preview and note.state == count_notes.PREVIEWED:
                reason = results.PREVIEW
        wait_s = self.until - time.monotonic()
        can_follow = wait_s > 0 and not self.follows_note and takes_votes(stores, poll, now.now_ms())
        if can_follow:
            self.progress(f"waiting: {reason}")
        if can_follow or not reason:
            with watching_hosts(self.target.find_hosts_again):
                verdict, held, readings = count_finally(
                    self.target.inventory,
                    poll,
                    Readings.take(stores),
                    self.as_counted,
                    is_preview,
                    now=now,
                    wait_s=wait_s,
                    progress=self.progress,
                )
            stores.copies, stores.failures = readings
            if verdict is not None:
                return verdict, held
        return Verdict.not_proved(results.why_not_due(stores, poll, now.now_ms(), self.target.zone) or reason), None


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
