"""The state that the page draws. It decides which buttons there are, and the page only translates it.

The cluster's own messages are in English, and are meant for operators. So only the operator's link gets `details`.
"""

import time
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any

from primetime.core import vote_verdicts
from primetime.core.messages.masking import masked
from primetime.data.storage.polls.records import Poll
from primetime.shows.polls import count_notes, times
from primetime.shows.stage.desk.counts import Counts
from primetime.shows.stage.desk.links import Link
from primetime.shows.stage.desk.orders import DONE, FAILED, OPENINGS, RUNNING, Order
from primetime.shows.stage.desk.poll_view import Round
from primetime.shows.stage.desk.readings import POLLS_VALID_S, Polls, Readings
from primetime.topology import Topology
from primetime.topology.shows import series

WARNING_MS = 600_000  # before a link ends
EXTENSION = "30m"
ORDER_SHOWN_S = 30.0  # after its end


@dataclass(frozen=True)
class View:
    """The desk as one link sees it. `orders` are that link's own."""

    readings: Readings
    counts: Counts
    link: Link
    orders: list[Order]
    is_operator: bool

    def state(self) -> dict[str, Any]:
        """`polls` is None until they have been read.

        Outdated polls keep their buttons, because an outage must not keep a poll open, and an order names its round.
        """
        readings = self.readings
        topology = readings.topology
        now = datetime.now(UTC)
        now_ms = readings.now_ms()
        zone = times.zone_of(topology, readings.show)
        broadcast = series.broadcast_named(topology, readings.show)
        current = readings.polls.current
        read = current or readings.polls.last
        rounds = [self._round(poll, read, now_ms) for poll in read.polls.values()] if read else []
        on_air = max(rounds, key=_claim_to_screen, default=None)
        ends_ms = round(self.link.end(topology).timestamp() * 1000)
        is_ending = ends_ms - now.timestamp() * 1000 <= WARNING_MS
        problems = self._problems()
        return {
            "show": readings.show,
            "zone": zone and zone.key,
            "now_ms": now_ms,
            "is_on_air": not times.why_not_on_air(topology, readings.show, now),
            "has_begun": not broadcast or broadcast.begins <= now,
            "person": self.link.person,
            "may_run": self.link.may_run,
            "ends_ms": ends_ms,
            "renewal": renewal(topology, self.link) if is_ending else None,
            "verdict": self._verdict(),
            "live_age_s": readings.live_age_s(),
            "polls": [self._poll(each, read) for each in rounds] if read else None,
            "current": on_air and on_air.poll.name,
            "next": on_air and _next_poll(rounds, on_air),
            "are_polls_current": current is not None,
            "is_partly_read": bool(problems),
            "questions": [question for question in map(_question, self.orders) if question],
            "details": [*self._evidence(), *problems, *self._reasons(rounds)] if self.is_operator else [],
        }

    def _round(self, poll: Poll, read: Polls, now_ms: int) -> Round:
        live = read.live.get(poll.name) if read is self.readings.polls.current else None
        if poll.current(now_ms) is not poll:  # the live counts are those of the rehearsal
            poll = poll.current(now_ms)
            live = None
        note = read.note_of(poll)
        order = _last_order(poll, self.orders)
        if order and order.recorded and _is_unread(order, read) and _keeps_live_counts(order, live):
            poll = order.recorded  # the next reading may take a second
            note = count_notes.latest({}, poll)
        return Round(poll, now_ms, series.broadcast_named(self.readings.topology, poll.show), note, live)

    def _poll(self, shown: Round, read: Polls) -> dict[str, Any]:
        poll = shown.poll
        order = _last_order(poll, self.orders)
        earlier = [Round(each, shown.now_ms, shown.broadcast, read.note_of(each)) for each in reversed(poll.earlier)]
        return {
            **shown.to_json(),
            "gap": read.gaps.get(poll.name),
            "rate": None if shown.live is None else self.readings.rate_of(poll),
            "earlier": [each.to_json() for each in earlier],
            "actions": shown.actions if self.link.may_run else [],
            "order": order and _order(poll, order, read),
        }

    def _verdict(self) -> dict[str, Any]:
        """The answer to "Do votes count?" is the worst step of `status`."""
        overview = self.readings.votes.current
        states = {name: step.state for name, step in overview.votes.items()} if overview else {}
        return {
            "state": min(states.values(), key=vote_verdicts.STATES.index, default=vote_verdicts.UNKNOWN),
            "steps": states,
            "alerts": len(overview.alerts.firing) if overview else 0,
        }

    def _problems(self) -> list[str]:
        readings = self.readings
        current = readings.polls.current
        problems = [readings.hosts.problem, readings.polls.problem]
        if current:
            problems += [masked(f"{store}: {cause}") for store, cause in current.failures.items()]
        return [problem for problem in dict.fromkeys(problems) if problem]

    def _evidence(self) -> list[str]:
        overview = self.readings.votes.current
        if not overview:
            return [self.readings.votes.problem] if self.readings.votes.problem else []
        steps = [masked(f"{name}: {step.detail}") for name, step in overview.votes.items()]
        return [*steps, *(f"{alert.name}: {alert.says}" for alert in overview.alerts.firing)]

    def _reasons(self, rounds: list[Round]) -> list[str]:
        """Why each count that has begun is not final."""
        reasons = []
        for each in rounds:
            if each.note and each.poll.window.closed_ms <= each.now_ms:
                reason = masked(each.note.reason) or self.counts.progress_of(each.poll)
                reasons.append(f"poll {each.poll.name}: {reason}")
        return reasons


def renewal(topology: Topology, link: Link) -> str:
    """The command with which an operator lets a person go on after the end of their link."""
    if series.broadcast_named(topology, link.show):
        return topology.command("show", "extend", link.show, EXTENSION)
    return topology.command("stage", "--desk", link.show, "--producer" if link.may_run else "--watcher", link.person)


def _claim_to_screen(shown: Round) -> tuple[bool, bool, int]:
    """An open poll comes first, and a real one before a rehearsal. Then the latest opening or closing decides."""
    poll = shown.poll
    is_open = shown.state in ("open", "closing")
    past_ms = [at_ms for at_ms in (poll.opened_ms, poll.closed_ms) if at_ms and at_ms <= shown.now_ms]
    return is_open, is_open and not poll.is_rehearsal, max(past_ms, default=0)


def _next_poll(rounds: list[Round], on_air: Round) -> str | None:
    """The first poll after the one on air that has had no real round."""
    place = rounds.index(on_air)
    others = rounds[place + 1 :] + rounds[:place]
    return next((each.poll.name for each in others if each.state in ("unopened", "rehearsed")), None)


def _question(order: Order) -> dict[str, Any] | None:
    question = order.question
    return {"id": question.id, "poll": order.wish.poll, "topic": question.topic} if question else None


def _last_order(poll: Poll, orders: list[Order]) -> Order | None:
    """The last order for the round on the page."""
    for order in reversed(orders):
        wish = order.wish
        rounds = (wish.round, wish.round + 1) if wish.action in OPENINGS else (wish.round,)
        if wish.poll == poll.name and poll.round in rounds:
            return order
    return None


def _is_unread(order: Order, read: Polls) -> bool:
    is_recent = time.monotonic() - order.finished_s < POLLS_VALID_S
    return order.state == DONE and is_recent and read.began_s < order.finished_s


def _keeps_live_counts(order: Order, live: dict[str, int] | None) -> bool:
    """Whether the counts from before an order still fit. An opening deletes them, and may change the choices."""
    if not (order.recorded and live and live.keys() == order.recorded.spec.choices.keys()):
        return False
    return order.wish.action == "close" or not any(live.values())


def _order(poll: Poll, order: Order, read: Polls) -> dict[str, Any] | None:
    """An order counts as running until the poll shows its effect, so that its button does not return for a moment."""
    is_too_late = order.state == FAILED and poll.result is not None and order.wish.action == "undo"
    if order.finished_s and time.monotonic() - order.finished_s > ORDER_SHOWN_S:
        return None
    return {
        "action": order.wish.action,
        "state": RUNNING if _is_unread(order, read) and poll is not order.recorded else order.state,
        "cause": "too_late" if is_too_late else order.cause,
    }
