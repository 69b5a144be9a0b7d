"""Carries out a producer's orders with the code of `poll`, each in a thread of its own.

An order names the round that its page has shown, and the stores decide whether it is still due. So no repetition
begins another round, whether it comes from the same page, another desk, or after a restart.
"""

import secrets
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from queue import Empty, SimpleQueue
from typing import Annotated, Literal

import msgspec

from primetime.core import error_text, notices
from primetime.core.guards import confirmation
from primetime.core.guards.refusals import NotConfirmed
from primetime.core.hosts import urgency
from primetime.core.messages.masking import masked
from primetime.core.records import identity
from primetime.data.storage.polls.records import Poll
from primetime.shows.polls.actions.orders import PollControl
from primetime.shows.polls.results import Standing
from primetime.shows.polls.times import utc
from primetime.shows.stage.desk.links import Link
from primetime.shows.stage.desk.readings import Readings
from primetime.workflows.guards.history_entry import adding_entry

ANSWER_S = 60.0  # then the answer is no, because an order counts from the moment at which it was given
RESULT_S = 120.0
END_S = 10.0
MAX_GRACE_S = 60

# The states of an order.
RUNNING = "running"
DONE = "done"
PROVISIONAL = "provisional"
DECLINED = "declined"
FAILED = "failed"

_OPENINGS = {"open": "", "rehearse": " --rehearsal", "again": " --again"}  # action → the option of `poll open`


class Wish(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The body of a request. `again` begins the round after `round`."""

    action: Literal["open", "rehearse", "again", "close", "result"]
    poll: str
    round: Annotated[int, msgspec.Meta(ge=1)]
    grace_s: Annotated[int, msgspec.Meta(ge=0, le=MAX_GRACE_S)] = 0


@dataclass(frozen=True)
class Question:
    """A guard's question, which waits for a person."""

    text: str
    id: str = field(default_factory=secrets.token_hex)
    answers: SimpleQueue[bool] = field(default_factory=SimpleQueue)


@dataclass
class Order:
    """`detail` is its progress, or the reason why it is not done. `outcome` follows its command in the history."""

    link: Link
    wish: Wish
    given_s: float = field(default_factory=time.monotonic)
    finished_s: float = 0.0
    state: str = RUNNING
    detail: str = ""
    warnings: tuple[str, ...] = ()
    question: Question | None = None
    recorded: Poll | None = None  # after an opening or a closing
    outcome: str = ""
    exit_code: int = 0

    def ask(self, problem: str, topic: str) -> bool:
        self.question = question = Question(problem)
        is_confirmed = False
        with suppress(Empty):
            is_confirmed = question.answers.get(timeout=ANSWER_S)
        self.question = None
        return is_confirmed

    def warn(self, text: str) -> None:
        self.warnings = tuple(dict.fromkeys((*self.warnings, masked(text))))

    def note_progress(self, text: str) -> None:
        self.detail = masked(text)

    def finish(self, state: str, detail: str = "") -> None:
        self.detail = masked(detail)
        self.finished_s = time.monotonic()
        self.state = state

    def command(self, show: str) -> str:
        """The command line with the same effect."""
        wish = self.wish
        option = _OPENINGS.get(wish.action)
        line = f"poll {wish.action if option is None else 'open'} {show} {wish.poll}{option or ''}"
        if wish.grace_s and wish.action == "close":
            line += f" --grace {wish.grace_s}s"
        return f"{line}  # {self.outcome}" if self.outcome else line


class Orders:
    """The orders of all links. `report` gets a line for each one that has ended."""

    def __init__(self, readings: Readings, report: Callable[[str], None]) -> None:
        self._readings = readings
        self._report = report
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

    def seen_by(self, link: Link) -> list[Order]:
        """A link's orders and everybody's counts, oldest first. Why a result is not final concerns all."""
        return [order for order in self._orders if order.link == link or order.wish.action == "result"]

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
        self._report(f"{order.link.person}: {order.command(show)}{f' ({order.detail})' if order.exit_code else ''}")
        for warning in order.warnings:
            self._report(warning)

    def _call_poll(self, order: Order) -> None:
        readings = self._readings
        wish = order.wish
        control = PollControl(lambda: readings.inventory, readings.show, wish.poll, number=wish.round)

        def announce(poll: Poll) -> None:
            order.recorded = poll
            order.outcome = _describe_marks(poll)
            order.finish(DONE)

        if wish.action == "result":
            control.result(RESULT_S, order.note_progress, lambda standing: _announce_result(order, standing))
            return
        with urgency.urgent():
            if wish.action == "close":
                control.close(wish.grace_s, given_s=order.given_s, announce=announce)
            else:
                control.open(
                    again=wish.action == "again",
                    rehearsal=wish.action == "rehearse",
                    keep_round=True,
                    given_s=order.given_s,
                    announce=announce,
                )


def _announce_result(order: Order, standing: Standing) -> None:
    order.exit_code = standing.verdict.exit_code()
    if result := standing.poll.result:
        state = "is final" if standing.is_final else "was a rehearsal"
        order.outcome = f"round {standing.poll.round} {state}; ballots {result.ballots_sha256}"
        order.finish(DONE, "; ".join(standing.verdict.reasons))
    else:
        order.finish(PROVISIONAL, "; ".join(standing.verdict.reasons))


def _note_failure(order: Order, error: Exception) -> None:
    cause = error_text.describe(error)
    if order.state != RUNNING:  # it is recorded, and only the work that can wait has failed
        order.warn(cause)
    elif isinstance(error, NotConfirmed):
        order.finish(DECLINED, error.message)
    else:
        order.finish(FAILED, cause)


def _describe_marks(poll: Poll) -> str:
    """The recorded times with their authors, who may be others than the person that has repeated an order."""
    marks = {"opened": poll.opened, "closed": poll.closed}
    parts = [f"{verb} {utc(mark.at_ms)} by {mark.by}" for verb, mark in marks.items() if mark and mark.at_ms]
    return f"{'rehearsal ' if poll.is_rehearsal else ''}round {poll.round} {', '.join(parts)}"
