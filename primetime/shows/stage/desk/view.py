"""The state that the page draws. It decides which buttons there are, and the page only translates it."""

import time
from datetime import UTC, datetime
from typing import Any

from primetime.core import vote_verdicts
from primetime.core.messages.masking import masked
from primetime.data.storage.polls.records import Mark, Poll
from primetime.shows.polls import doubts, times
from primetime.shows.stage.desk.links import Link
from primetime.shows.stage.desk.orders import DONE, PROVISIONAL, RUNNING, Order
from primetime.shows.stage.desk.readings import POLLS_VALID_S, Readings
from primetime.topology.shows import series
from primetime.topology.shows.schedule import Broadcast

# The usual next step comes first. An open poll can have been opened by mistake, so it can begin again too.
ACTIONS = {
    "unopened": ("open",),
    "open": ("close", "again"),
    "closing": (),
    "closed": ("result", "again"),
    "final": ("again",),
}
REHEARSAL_ACTIONS = {
    "unopened": ("open",),
    "open": ("close", "open"),
    "closing": ("open",),
    "closed": ("result", "rehearse", "open"),
    "rehearsed": ("rehearse", "open"),
}


def state(readings: Readings, link: Link, orders: list[Order]) -> dict[str, Any]:
    """The state for one link, with the orders that it sees. `polls` is None until they have been read.

    Outdated polls keep their buttons, because an outage must not keep a poll open, and an order names its round.
    """
    topology = readings.topology
    zone = times.zone_of(topology, readings.show)
    current = readings.polls.current
    read = current or readings.polls.last
    live = current.live if current else {}
    broadcast = series.broadcast_named(topology, readings.show)
    polls = None
    if read:
        polls = [_poll(poll, live.get(name), link, orders, broadcast) for name, poll in read.polls.items()]
    for poll in polls or ():
        poll["gap"] = current.gaps.get(poll["name"]) if current else None
    problems = [readings.hosts.problem, readings.polls.problem]
    problems += [masked(f"{store}: {cause}") for store, cause in current.failures.items()] if current else []
    questions = [(order.wish.poll, order.question) for order in orders if order.link == link]
    return {
        "show": readings.show,
        "zone": zone and zone.key,
        "is_on_air": not times.why_not_on_air(topology, readings.show, datetime.now(UTC)),
        "has_begun": not broadcast or broadcast.begins <= datetime.now(UTC),
        "person": link.person,
        "may_run": link.may_run,
        "ends_ms": round(link.end(topology).timestamp() * 1000),
        "verdict": _verdict(readings),
        "polls": polls,
        "are_polls_current": current is not None,
        "problems": [problem for problem in dict.fromkeys(problems) if problem],
        "questions": [{"id": asked.id, "poll": poll, "text": asked.text} for poll, asked in questions if asked],
    }


def _verdict(readings: Readings) -> dict[str, Any]:
    """The answer to "Do votes count?" is the worst step of `status`."""
    overview = readings.votes.current
    steps = overview.votes if overview else {}
    states = [step.state for step in steps.values()]
    return {
        "state": min(states, key=vote_verdicts.STATES.index, default=vote_verdicts.UNKNOWN),
        "steps": [{"name": name, "state": step.state, "detail": masked(step.detail)} for name, step in steps.items()],
        "alerts": [f"{alert.name}: {alert.says}" for alert in overview.alerts.firing] if overview else [],
        "problem": readings.votes.problem,
    }


def _poll(
    poll: Poll, live: dict[str, int] | None, link: Link, orders: list[Order], broadcast: Broadcast | None
) -> dict[str, Any]:
    now_ms = time.time_ns() // 1_000_000
    if poll.current(now_ms) is not poll:  # the live counts are those of the rehearsal
        poll = poll.current(now_ms)
        live = None
    order = _last_order(poll, orders)
    if order and order.recorded and _is_unread(poll, order) and _keeps_live_counts(order, live):
        poll = order.recorded  # the next reading may take a second
    poll_state = "rehearsed" if poll.is_rehearsal and poll.result else poll.state(now_ms)
    votes = poll.result.tally.votes if poll.result else live
    return {
        "name": poll.name,
        "question": poll.spec.question,
        "round": poll.round,
        "state": poll_state,
        "is_rehearsal": poll.is_rehearsal,
        "is_from_before": bool(doubts.off_air_until(poll, broadcast)) and not poll.result,
        "choices": [{"label": label, "votes": votes and votes[choice]} for choice, label in poll.spec.choices.items()],
        "total": votes and sum(votes.values()),
        "opened": _mark(poll.opened),
        "closed": _mark(poll.closed),
        "result": _result(poll),
        "actions": _actions(poll, poll_state, broadcast) if link.may_run else (),
        "order": order and _order(poll, order),
    }


def _actions(poll: Poll, poll_state: str, broadcast: Broadcast | None) -> tuple[str, ...]:
    """Before the broadcast, a rehearsal comes first. During it there is none, and a show without a time has both."""
    is_ahead = broadcast is not None and datetime.now(UTC) < broadcast.begins
    if poll.is_rehearsal:
        actions = REHEARSAL_ACTIONS[poll_state]
    elif poll.marks:
        return ACTIONS[poll_state]
    else:
        actions = ("rehearse", "open") if is_ahead else ("open", "rehearse")
    can_rehearse = is_ahead or not broadcast
    return tuple(action for action in actions if can_rehearse or action != "rehearse")


def _mark(mark: Mark | None) -> dict[str, Any] | None:
    return {"at_ms": mark.at_ms, "by": mark.by} if mark and mark.at_ms else None


def _result(poll: Poll) -> dict[str, Any] | None:
    result = poll.result
    if not result:
        return None
    return {
        "is_proved": not result.reservations,
        "leaders": [poll.spec.choices[choice] for choice in result.tally.leaders],
        "uncounted": {kind: number for kind, number in result.tally.uncounted.items() if number},
        "is_authenticated": poll.is_authenticated,
        "clocks": result.clocks if result.doubts is None else {},
        "doubts": result.doubts,
        "doubts_could_decide": result.doubts_could_decide,
        "compared": result.compared,
        "ballots_sha256": result.ballots_sha256,
    }


def _last_order(poll: Poll, orders: list[Order]) -> Order | None:
    """The last order for the round on the page. A provisional result is left out once there is a final one."""
    for order in reversed(orders):
        wish = order.wish
        rounds = (wish.round, wish.round + 1) if wish.action in ("open", "rehearse", "again") else (wish.round,)
        if wish.poll == poll.name and poll.round in rounds:
            is_overtaken = order.state == PROVISIONAL and poll.result
            return None if is_overtaken else order
    return None


def _has_effect(poll: Poll, order: Order) -> bool:
    recorded = order.recorded
    if not recorded:
        return poll.result is not None
    if poll.round != recorded.round:
        return poll.round > recorded.round
    return poll.result is not None or all(mark in poll.marks for mark in recorded.marks)


def _is_unread(poll: Poll, order: Order) -> bool:
    is_recent = time.monotonic() - order.finished_s < POLLS_VALID_S
    return order.state == DONE and is_recent and not _has_effect(poll, order)


def _keeps_live_counts(order: Order, live: dict[str, int] | None) -> bool:
    """Whether the counts from before an order still fit. An opening deletes them, and may change the choices."""
    if not (order.recorded and live and live.keys() == order.recorded.spec.choices.keys()):
        return False
    return order.wish.action == "close" or not any(live.values())


def _order(poll: Poll, order: Order) -> dict[str, Any]:
    """An order counts as running until the poll shows its effect, so that its button does not return for a moment."""
    return {
        "action": order.wish.action,
        "state": RUNNING if _is_unread(poll, order) else order.state,
        "detail": order.detail,
        "warnings": order.warnings,
    }
