"""Opens, closes and counts a poll of a running cluster. Nothing here takes the cluster's lock."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

from primetime.core import notices
from primetime.core.errors import PrimetimeError
from primetime.core.guards import confirmation
from primetime.core.guards.confirmation import YES, confirm
from primetime.core.guards.refusals import NotConfirmed
from primetime.core.hosts import urgency
from primetime.core.messages.progress import SILENT, Progress
from primetime.core.poll_spec import PollSpec
from primetime.data.storage.polls import in_hbase
from primetime.data.storage.polls.records import CLOSED, OPENED, Poll, parse_polls
from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.model import Inventory
from primetime.shows.polls import clocks, cluster_stores, doubts, lifecycle, questions, times
from primetime.shows.polls.actions import live_count_update
from primetime.shows.polls.actions.poll_results import ResultRequest
from primetime.shows.polls.actions.poll_target import PollTarget, read_clocks
from primetime.shows.polls.cluster_stores import LONG_TIMEOUT_S, SHORT_TIMEOUT_S
from primetime.shows.polls.count import count_jobs
from primetime.shows.polls.exports.table import VoteTable
from primetime.shows.polls.lifecycle import Order
from primetime.shows.polls.questions import DROP_VOTES, KEEP_VOTES, NEVER_OPENED, OFF_AIR, Question
from primetime.shows.polls.results import Standing
from primetime.shows.polls.stores import HBASE, REDIS, Conflict, NoStore, Stores
from primetime.workflows.guards.changing import changing

Write = Callable[[Stores, Poll, Order], Poll]


def _ignore(answer: object) -> None:
    pass


class PollControl:
    """The actions on one poll. The arguments up to `number` are those of `PollTarget`.

    `yes` answers the questions about an order that move no vote. `keep_votes` answers those that let votes count, and
    `drop_votes` those that leave votes out. With `undo_s`, a closing asks the desks to count the round, and to
    record its result only after that time.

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
        keep_votes: bool = False,
        drop_votes: bool = False,
        undo_s: float = 0,
    ) -> None:
        self._target = PollTarget(current, show, name, spec, number)
        self._topology = self._target.topology
        self._answers = {YES: yes, KEEP_VOTES: keep_votes, DROP_VOTES: drop_votes}
        self._undo_ms = round(undo_s * 1000)
        self.zone = self._target.zone

    def open(
        self,
        at: str | None = None,
        *,
        again: bool = False,
        rehearsal: bool | None = False,
        keep_round: bool = False,
        lasts_s: int = 0,
        given_s: float | None = None,
        announce: Callable[[Poll], None] = _ignore,
    ) -> Poll:
        """Open the poll at `at`, or at the monotonic time `given_s`, or now. UsageError if it was closed.

        If it is open and has votes, this asks whether to begin a new round, unless it is to `keep_round`. With a chosen
        round, `again` begins the one after it at most once, however often it is repeated. With `rehearsal=None`, the
        operator is offered one before the broadcast. `lasts_s` also sets the closing, which needs HBase.
        """
        target = self._target
        given_s = given_s or time.monotonic()
        is_rehearsal = self._confirm_broadcast(rehearsal)
        is_new_round = again

        def select(stores: Stores) -> Poll:
            """The opening after a rehearsal is an ordinary one, also with `again`."""
            nonlocal is_new_round
            poll = target.selected_round(stores) if is_rehearsal else target.real_round(stores)
            is_after_rehearsal = poll.earlier and (not poll.marks or poll.round > (target.round or poll.round))
            if is_after_rehearsal and not is_rehearsal:
                is_new_round = False
            return poll

        def prepare(order: Order) -> Order:
            if is_rehearsal:
                return replace(order, is_rehearsal=True, ends_ms=times.end_of_rehearsal(target.broadcast, order.at_ms))
            return replace(order, keeps_votes=self._answers[KEEP_VOTES])

        def ask(stores: Stores, poll: Poll, order: Order) -> list[Question | None]:
            opening = poll.following(target.spec or poll.spec) if is_new_round else poll
            return [
                questions.check_new_round(stores, poll, order) if is_new_round else None,
                questions.check_overlap(stores, opening, order),
                questions.check_stated_time(stores, opening, OPENED, order, target.broadcast),
            ]

        def write(stores: Stores, poll: Poll, order: Order) -> Poll:
            nonlocal is_new_round
            latest = stores.poll(poll.name, poll.spec)
            if (is_new_round or is_rehearsal) and poll.round < latest.round:
                return lifecycle.complete_new_round(stores, latest)
            if is_rehearsal:
                is_new_round = is_new_round or self._confirm_rehearsal(poll, order)
            elif not (is_new_round or keep_round):
                is_new_round = self._confirm_new_round(stores, poll, order)
            if is_new_round:
                return lifecycle.open_again(stores, poll, target.spec or poll.spec, order)
            opened = lifecycle.open_poll(stores, poll, order)
            if order.keeps_votes and doubts.off_air_until(opened, target.broadcast) and HBASE not in stores.failures:
                return lifecycle.keep_votes(stores, opened, order)
            return opened

        def write_with_timer(stores: Stores, poll: Poll, order: Order) -> Poll:
            stores.require_hbase()
            return lifecycle.set_timer(stores, write(stores, poll, order), order, lasts_s * 1000, self._undo_ms)

        steps = select, prepare, ask, write_with_timer if lasts_s else write
        with self._recording_transition("open", at, given_s, *steps) as (before, poll, order):
            self._warn_of_opening(before, poll, order)
            announce(poll)
        return poll

    def _confirm_broadcast(self, rehearsal: bool | None) -> bool:
        """Ask before an opening off air, unless it is a rehearsal. Returns whether it is one. Raises NotConfirmed."""
        now = datetime.now(UTC)
        problem = times.why_not_on_air(self._topology, self._target.show, now)
        if not problem:
            return bool(rehearsal)
        if not times.is_ahead(self._topology, self._target.show, now):
            confirm(problem.message, problem.hint, yes=self._answers[YES], topic=OFF_AIR)
            return bool(rehearsal)
        if rehearsal or self._answers[KEEP_VOTES]:
            return bool(rehearsal)
        if rehearsal is None and confirmation.can_ask() and not self._answers[YES]:
            try:
                confirm(f"{problem.message}, so this opens a rehearsal", "")
            except NotConfirmed:
                confirm(f"{problem.message}, and this opens a real round", "add --rehearsal to practise")
                return False
            return True
        hint = f"add --rehearsal to practise, or {KEEP_VOTES} for a real round whose votes count from now on"
        confirm(problem.message, hint, yes=self._answers[YES], topic=OFF_AIR)
        return False

    def _confirm_rehearsal(self, poll: Poll, order: Order) -> bool:
        """Whether a rehearsal is to begin a new round. It replaces a real one only on purpose. Raises NotConfirmed."""
        if poll.is_rehearsal:
            return poll.window.closed_ms <= order.given_ms
        if poll.marks:
            state = lifecycle.describe(poll, order.given_ms, self.zone)
            problem = f"round {poll.round} of poll {poll.name} is a real one and {state}"
            confirm(f"{problem}, but phones would show the rehearsal instead", "check the name", option="--again")
        return True

    def _confirm_new_round(self, stores: Stores, poll: Poll, order: Order) -> bool:
        """Whether a repeated opening is to begin a new round. Raises NotConfirmed."""
        earlier = "" if self._answers[KEEP_VOTES] else questions.describe_earlier_votes(stores, poll, order)
        if earlier:
            problem = f"{earlier}, so this needs a new round without them"
            confirm(problem, f"add {KEEP_VOTES} to keep them", yes=self._answers[DROP_VOTES], option=DROP_VOTES)
        return bool(earlier)

    def _warn_of_opening(self, before: Poll, poll: Poll, order: Order) -> None:
        target = self._target
        new_round = target.command("open", "--again", *(["--rehearsal"] if poll.is_rehearsal else []))
        if (poll.round, poll.opened) == (before.round, before.opened):
            shown = poll if order.is_stated else replace(poll, closed=None)
            state = lifecycle.describe(shown, order.clocks.now_ms(), self.zone)
            notices.send(f"warning: poll {poll.name} is already {state}: for a new round, run {new_round}")
        if target.spec and poll.spec != target.spec:
            notices.send(f"warning: poll {poll.name} was opened with another declaration: for today's, run {new_round}")
        if begins_ms := doubts.off_air_until(poll, target.broadcast):
            begins = times.format_time(begins_ms, self.zone)
            keep = target.command("open", KEEP_VOTES, poll=poll)
            notices.send(f"warning: votes before {begins} may hold back the result: if they count, run {keep}")

    def close(
        self,
        grace_s: float = 0,
        at: str | None = None,
        *,
        replaces_ms: int | None = None,
        given_s: float | None = None,
        announce: Callable[[Poll], None] = _ignore,
    ) -> Poll:
        """Close the poll `grace_s` after `at`, or after the monotonic time `given_s`, or from now.

        With `replaces_ms`, this raises Conflict unless the closing still has that time, where 0 stands for none.
        """
        target = self._target
        is_checked = False

        def select(stores: Stores) -> Poll:
            nonlocal is_checked
            poll = target.selected_round(stores)
            problem = times.why_not_on_air(self._topology, target.show, datetime.now(UTC))
            if problem and not (poll.is_rehearsal or is_checked):
                # A show may outlast its overrun. Only one that is on air can have been meant instead.
                is_plain = not times.is_any_on_air(self._topology, datetime.now(UTC))
                confirm(problem.message, problem.hint, yes=self._answers[YES] or is_plain, topic=OFF_AIR)
            is_checked = True
            return poll

        def prepare(order: Order) -> Order:
            return replace(order, at_ms=order.at_ms + round(grace_s * 1000), undo_ms=self._undo_ms)

        def ask(stores: Stores, poll: Poll, order: Order) -> list[Question | None]:
            return [questions.check_stated_time(stores, poll, CLOSED, order, target.broadcast)]

        def write(stores: Stores, poll: Poll, order: Order) -> Poll:
            if replaces_ms is not None and (poll.closed_ms or 0) not in (replaces_ms, order.at_ms):
                raise Conflict(f"another order has moved the closing of poll {poll.name} meanwhile")
            return self._close(stores, poll, order)

        with self._recording_transition("close", at, given_s, select, prepare, ask, write) as (before, poll, order):
            if poll.closed == before.closed:
                wanted = target.command("close", "--at", times.utc(order.at_ms))
                move = "" if poll.result or at else f": to move that, run {wanted}"
                state = lifecycle.describe(poll, order.clocks.now_ms(), self.zone)
                notices.send(f"warning: poll {poll.name} is already {state}{move}")
            announce(poll)
        return poll

    def _close(self, stores: Stores, before: Poll, order: Order) -> Poll:
        if not before.marks:
            known = "was never opened" if stores.has_all_records else "has no opening in the store that answers"
            others = [name for (_, name), other in parse_polls(stores.records).items() if not other.closed]
            problem = f"poll {before.name} {known}{f', unlike {others[0]}' if others else ''}"
            state_time = self._target.command("open", "--at", "TIME")
            hint = f"its result will need the time of the opening, from {state_time}"
            # The silent store may have the opening, and an outage must not keep a poll open.
            confirm(problem, hint, yes=self._answers[YES] or not stores.has_all_records, topic=NEVER_OPENED)
        poll = lifecycle.close_poll(stores, before, order)
        if not self._target.round:
            lifecycle.close_later_rounds(stores, poll, order)
        return poll

    @contextmanager
    def _recording_transition(
        self,
        action: str,
        at: str | None,
        given_s: float | None,
        select: Callable[[Stores], Poll],
        prepare: Callable[[Order], Order],
        ask: Callable[[Stores, Poll, Order], list[Question | None]],
        write: Write,
    ) -> Iterator[tuple[Poll, Poll, Order]]:
        """Record an opening or closing. Yields (poll before, poll after, order). Delays do not move its time."""
        target = self._target
        # Rounded up, so that a vote from just before the command is before it by its millisecond too.
        local_ms = int((time.time() - (time.monotonic() - given_s if given_s else 0)) * 1000) + 1
        at_ms = local_ms if at is None else times.parse_time(at, self.zone, local_ms)
        order = None
        asked = None
        with changing(self._topology, f"poll {action}"):
            for timeout_s in (SHORT_TIMEOUT_S, LONG_TIMEOUT_S):
                collectors = clocks.ask_collectors(target.inventory)
                try:
                    with cluster_stores.loaded(target.inventory, target.show, timeout_s) as stores:
                        if not order:
                            now = read_clocks(collectors, stores)
                            given_ms = local_ms + now.ahead_ms
                            at_ms = given_ms if at is None else times.parse_time(at, self.zone, given_ms)
                            order = prepare(Order(at_ms, given_ms, now, at is not None, self.zone))
                        before = select(stores)
                        if asked is None and HBASE not in stores.failures:  # without HBase, such orders fail
                            asked = self._confirm_all(ask(stores, before, order))
                            if any(question.option == KEEP_VOTES for question in asked):
                                order = replace(order, keeps_votes=True)
                        is_first = action == "open" and not (before.marks or order.is_rehearsal)
                        live_votes = questions.count_unopened(stores, before) if is_first else 0
                        poll = write(stores, before, order)
                        if asked:
                            undo = target.command(action, "--at", times.utc(asked[0].undo_ms))
                            notices.send(f"if that was a mistake, run {undo}")
                        self._warn_of_failures(stores, poll, action)
                        try:
                            yield before, poll, order
                        finally:  # also if the answer's reader has exited
                            is_result_awaited = action == "close" and poll.opened_ms and not order.is_stated
                            if not is_result_awaited:  # a recount would delay it
                                live_count_update.follow_order(target.inventory, stores, poll, now, self.zone)
                            _upgrade_tables(stores)
                        if action == "close" and not order.undo_ms:  # otherwise a count follows, which is exact
                            _warn_of_uncounted(stores, poll)
                        self._warn_of_left_out(stores, poll, order, live_votes)
                        return
                except NoStore as error:
                    cause = error.message
                    if urgency.relax():
                        target.find_hosts_again()
            raise NoStore(cause, f"start the store, then run the command again with --at '{times.utc(at_ms)}'")

    def _confirm_all(self, checks: list[Question | None]) -> list[Question]:
        """Ask the questions about an order, and return them. Raises NotConfirmed."""
        asked = [question for question in checks if question]
        for question in asked:
            # An option that could move votes also answers where none are moved.
            is_answered = any(self._answers.values()) if question.option == YES else self._answers[question.option]
            confirm(question.problem, question.hint, yes=is_answered, option=question.option, topic=question.topic)
        return asked

    def _warn_of_left_out(self, stores: Stores, poll: Poll, order: Order, live_votes: int | None) -> None:
        if left_out := questions.find_left_out(stores, poll, order, self._target.broadcast, live_votes):
            since = times.format_time(left_out.since_ms, self.zone)
            keep = self._target.command("open", "--at", times.utc(left_out.since_ms), KEEP_VOTES, poll=poll)
            notices.send(f"warning: this opening leaves out {left_out.votes} since {since}: to keep them, run {keep}")

    def _warn_of_failures(self, stores: Stores, poll: Poll, action: str) -> None:
        command = self._topology.command
        later = " and any later one" if action == "close" and not self._target.round else ""
        effects = {
            HBASE: f"Redis has it for round {poll.round}{later}, and {self._target.command('result')} copies it",
            REDIS: "HBase has it, and the live counts follow when Redis is back",
        }
        if any(mark.revision and "" in mark.tokens for _, mark in poll.marks[-1:]):
            notices.send(f"warning: phones and live counts ignore corrections and rounds until {command('converge')}")
        for store, cause in stores.failures.items():
            notices.send(f"warning: {store} has not recorded the time ({cause}). {effects[store]}")

    def result(
        self,
        wait_s: float = 0,
        progress: Progress = SILENT.progress,
        announce: Callable[[Standing], None] = _ignore,
        *,
        as_counted: bool = False,
    ) -> Standing:
        """Return the final result, and record it if it is new. After `wait_s` or a loss, return a provisional one.

        Unless it is to be recorded `as_counted`, it also stays provisional if a doubt could change the winner.
        """
        request = ResultRequest(self._target, time.monotonic() + wait_s, progress, announce, as_counted)
        with changing(self._topology, "poll result"):
            if problem := times.why_not_on_air(self._topology, self._target.show, datetime.now(UTC)):
                notices.send(f"{problem.message}: {problem.hint}")
            return request.wait()

    @contextmanager
    def table(self, *, exact: bool = False) -> Iterator[VoteTable]:
        """The poll's votes as a table, which can be read during the block. This changes nothing."""
        target = self._target
        with closing(cluster_stores.connect(target.inventory, target.show, LONG_TIMEOUT_S)) as stores:
            stores.load()
            if HBASE in stores.failures:
                raise NoStore(f"HBase does not answer ({stores.failures[HBASE]})", hint="start it")
            poll = target.selected_round(stores)
            count_jobs.await_events(target.inventory, stores, poll)
            yield VoteTable(stores.hbase, poll, stores.open_polls(poll), exact=exact)

    def export(self, standing: Standing, output: Path) -> Path:
        """Write the files for a notary, and return the page's path. The result must be recorded."""
        from primetime.shows.polls.exports import notary  # imported late: its templates would delay `poll close`

        assert standing.poll.result
        with closing(hbase_of(self._target.inventory)) as hbase:
            pieces = in_hbase.read_ballots(hbase, self._target.show, standing.poll.result.ballots_sha256)
            return notary.write(standing, pieces, self._topology.brand, output, self.zone or UTC)


def _upgrade_tables(stores: Stores) -> None:
    if HBASE not in stores.failures:
        try:
            cluster_stores.upgrade_tables(stores.hbase)
        except PrimetimeError as error:
            notices.send(f"warning: HBase's tables were not checked ({error.message}). The result will check them")


def _warn_of_uncounted(stores: Stores, poll: Poll) -> None:
    for check in (questions.check_live_counts, questions.check_faulty_votes):
        if warning := check(stores, poll):
            notices.send(warning)
