"""Carries out a producer's orders with the code of `poll`, each in a thread of its own.

An order names the round that its page has shown, and the stores decide whether it is still due. So no repetition
begins another round, whether it comes from the same page, another desk, or after a restart. An order that moves
a closing names that closing too.
"""

import secrets
import shlex
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from queue import Empty, SimpleQueue
from typing import Annotated, Literal

import msgspec

from primetime.core import error_text, notices
from primetime.core.errors import UsageError
from primetime.core.guards import confirmation
from primetime.core.guards.refusals import NotConfirmed
from primetime.core.hosts import urgency
from primetime.core.messages.masking import masked
from primetime.core.records import identity
from primetime.data.storage.polls.records import Poll
from primetime.shows.polls.actions import requested_counts
from primetime.shows.polls.actions.orders import PollControl
from primetime.shows.polls.actions.poll_target import PollTarget
from primetime.shows.polls.stores import Conflict, NoStore
from primetime.shows.polls.times import utc
from primetime.shows.stage.desk.links import Link
from primetime.shows.stage.desk.poll_view import open_end_ms
from primetime.shows.stage.desk.readings import Readings
from primetime.topology.shows import series
from primetime.workflows.guards.history_entry import adding_entry

ANSWER_S = 60.0  # then the answer is no, because an order counts from the moment at which it was given
UNDO_S = 10.0  # from a closing until its result is recorded
END_S = 10.0
MAX_GRACE_S = 60
MAX_TIMER_S = 3600
MAX_MS = 10**13

# The states of an order.
RUNNING = "running"
DONE = "done"
DECLINED = "declined"
FAILED = "failed"

OPENINGS = {"open": "", "rehearse": " --rehearsal", "again": " --again"}  # action → the option of `poll open`
_REQUESTS = ("result", "finalize")  # of a count


class Wish(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The body of a request. `round` and `closed_ms` are as the page has shown them.

    `again` begins the round after `round`. `timer` moves the closing to `at_ms`, `cut` to now, and `untime` and `undo`
    to the end of the show.
    """

    action: Literal["open", "rehearse", "again", "close", "timer", "cut", "untime", "undo", "result", "finalize"]
    poll: str
    round: Annotated[int, msgspec.Meta(ge=1)]
    closed_ms: Annotated[int, msgspec.Meta(ge=0, le=MAX_MS)] = 0
    lasts_s: Annotated[int, msgspec.Meta(ge=0, le=MAX_TIMER_S)] = 0
    grace_s: Annotated[int, msgspec.Meta(ge=0, le=MAX_GRACE_S)] = 0
    at_ms: Annotated[int, msgspec.Meta(ge=0, le=MAX_MS)] = 0


class TimePassed(UsageError):
    """Only an operator may close a poll in the past, because that leaves out votes."""


_CAUSES: dict[type, str] = {NoStore: "store", Conflict: "changed", TimePassed: "passed"}


@dataclass(frozen=True)
class Question:
    """A guard's question, which waits for a person."""

    topic: str
    id: str = field(default_factory=secrets.token_hex)
    answers: SimpleQueue[bool] = field(default_factory=SimpleQueue)


@dataclass
class Order:
    """`detail` says why it is not done, and `cause` names that for the page. `outcome` is a note for the history."""

    link: Link
    wish: Wish
    given_s: float = field(default_factory=time.monotonic)
    finished_s: float = 0.0
    state: str = RUNNING
    detail: str = ""
    cause: str = ""
    at: str = ""  # of a closing
    warnings: tuple[str, ...] = ()
    question: Question | None = None
    recorded: Poll | None = None  # after an opening or a closing
    outcome: str = ""
    exit_code: int = 0

    def ask(self, problem: str, topic: str) -> bool:
        if not topic:  # the page has no words for it, so an operator must judge it
            raise UsageError(problem, hint="give this order in a terminal")
        self.question = question = Question(topic)
        is_confirmed = False
        with suppress(Empty):
            is_confirmed = question.answers.get(timeout=ANSWER_S)
        self.question = None
        return is_confirmed

    def warn(self, text: str) -> None:
        self.warnings = tuple(dict.fromkeys((*self.warnings, masked(text))))

    def finish(self, state: str, detail: str = "") -> None:
        self.detail = masked(detail)
        self.finished_s = time.monotonic()
        self.state = state

    def command(self, show: str) -> str:
        """The command line with the same effect."""
        wish = self.wish
        if wish.action in OPENINGS:
            line = f"poll open {show} {wish.poll}{OPENINGS[wish.action]}"
        else:
            line = f"poll {'result' if wish.action in _REQUESTS else 'close'} {show} {wish.poll}"
        if wish.grace_s and wish.action == "close":
            line += f" --grace {wish.grace_s}s"
        if self.at:
            line += f" --at {shlex.quote(self.at)}"
        return f"{line}  # {self.outcome}" if self.outcome else line


class Orders:
    """The orders of all links. `report` gets a line for each one that has ended."""

    def __init__(self, readings: Readings, report: Callable[[str], None]) -> None:
        self._readings = readings
        self.report = report
        self._orders: list[Order] = []
        self._threads: list[threading.Thread] = []
        self._lock = threading.Lock()

    def give(self, link: Link, wish: Wish) -> None:
        """Start an order, unless the same one is running."""
        with self._lock:
            if any(order.wish == wish and order.state == RUNNING for order in self.of(link)):
                return
            order = Order(link, wish)
            self._orders = [*self._orders, order]
            thread = threading.Thread(target=self._run, args=(order,), daemon=True)
            self._threads = [*filter(threading.Thread.is_alive, self._threads), thread]
            thread.start()

    def of(self, link: Link) -> list[Order]:
        """A link's orders, oldest first."""
        return [order for order in self._orders if order.link == link]

    def answer(self, link: Link, question_id: str, is_confirmed: bool) -> bool:
        """Answer a question about the link's own order. False if it is no longer asked."""
        for question in [order.question for order in self.of(link)]:
            if question and question.id == question_id:
                question.answers.put(is_confirmed)
                return True
        return False

    def end(self) -> None:
        """Decline all questions, and give the running orders a little time."""
        for question in [order.question for order in self._orders]:
            if question:
                question.answers.put(False)
        until_s = time.monotonic() + END_S
        for thread in self._threads:
            thread.join(max(0.0, until_s - time.monotonic()))

    def _run(self, order: Order) -> None:
        show = self._readings.show
        with (
            identity.acting_for(order.link.person),
            confirmation.asking(order.ask),
            notices.diverted_to(order.warn),
            adding_entry(self._readings.topology, lambda: order.command(show), lambda: order.exit_code),
        ):
            try:
                self._call_poll(order)
            except Exception as error:
                order.exit_code = getattr(error, "exit_code", 1)
                _note_failure(order, error)
            self._readings.hurry()
        self.report(f"{order.link.person}: {order.command(show)}{f' ({order.detail})' if order.exit_code else ''}")
        for warning in order.warnings:
            self.report(warning)

    def _call_poll(self, order: Order) -> None:
        readings = self._readings
        wish = order.wish
        control = PollControl(lambda: readings.inventory, readings.show, wish.poll, number=wish.round, undo_s=UNDO_S)

        def announce(poll: Poll) -> None:
            order.recorded = poll
            order.outcome = _describe_marks(poll)
            order.finish(DONE)
            readings.hurry()

        if wish.action in _REQUESTS:
            target = PollTarget(lambda: readings.inventory, readings.show, wish.poll, None, wish.round)
            requested_counts.request(target, wish.closed_ms, readings.now_ms())
            order.outcome = f"asked for the count of round {wish.round}"
            order.finish(DONE)
            return
        with urgency.urgent():
            if wish.action in OPENINGS:
                control.open(
                    again=wish.action == "again",
                    rehearsal=wish.action == "rehearse",
                    keep_round=True,
                    lasts_s=wish.lasts_s,
                    given_s=order.given_s,
                    announce=announce,
                )
            elif wish.action == "close":
                control.close(wish.grace_s, given_s=order.given_s, announce=announce)
            else:
                order.at = self._choose_closing(wish)
                control.close(at=order.at, replaces_ms=wish.closed_ms, given_s=order.given_s, announce=announce)

    def _choose_closing(self, wish: Wish) -> str:
        """The value of `--at` for an order that moves a closing."""
        readings = self._readings
        now_ms = readings.now_ms()
        if wish.action == "cut":
            if wish.closed_ms <= now_ms:
                raise Conflict(f"poll {wish.poll} is closed already")
            return "now"
        if wish.action == "timer":
            if wish.at_ms <= now_ms:
                raise TimePassed(f"{utc(wish.at_ms)} has passed")
            return utc(wish.at_ms)
        poll = readings.polls.last.polls.get(wish.poll) if readings.polls.last else None
        if not poll or poll.round != wish.round:
            raise Conflict(f"round {wish.round} of poll {wish.poll} is not the present one")
        return utc(open_end_ms(poll, series.broadcast_named(readings.topology, readings.show), now_ms))


def _note_failure(order: Order, error: Exception) -> None:
    cause = error_text.describe(error)
    if order.state != RUNNING:  # it is recorded, and only the work that can wait has failed
        order.warn(cause)
    elif isinstance(error, NotConfirmed):
        order.finish(DECLINED, error.message)
    else:
        order.cause = _CAUSES.get(type(error), "other")
        order.finish(FAILED, cause)


def _describe_marks(poll: Poll) -> str:
    """The recorded times with their authors, who may be others than the person that has repeated an order."""
    marks = {"opened": poll.opened, "closed": poll.closed}
    parts = [f"{verb} {utc(mark.at_ms)} by {mark.by}" for verb, mark in marks.items() if mark and mark.at_ms]
    return f"{'rehearsal ' if poll.is_rehearsal else ''}round {poll.round} {', '.join(parts)}"
