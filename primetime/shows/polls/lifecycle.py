"""Opens and closes a poll, corrects these times, and begins a new round."""

from __future__ import annotations

from dataclasses import dataclass, replace
from datetime import UTC, tzinfo

import msgspec

from primetime.core import program
from primetime.core.errors import UsageError
from primetime.core.poll_spec import PollSpec
from primetime.core.records import identity
from primetime.data.storage.polls.records import CLOSED, ENDED, NEVER_MS, OPENED, Mark, Poll, Records
from primetime.shows.polls.clocks import Clocks
from primetime.shows.polls.stores import HBASE, REDIS, Stores
from primetime.shows.polls.times import format_time


@dataclass(frozen=True)
class Order:
    """An order to open or close at `at_ms`, which was given at `given_ms`. `is_stated`: the operator named the time."""

    at_ms: int
    given_ms: int
    clocks: Clocks
    is_stated: bool = False
    zone: tzinfo | None = UTC  # for messages
    is_rehearsal: bool = False
    ends_ms: int = 0  # of a rehearsal, if its show has a time
    keeps_votes: bool = False  # from before the broadcast
    undo_ms: int = 0  # of a closing that desks are to count: how long the result then stays a preview


def describe(poll: Poll, now_ms: int, zone: tzinfo | None) -> str:
    """A poll's state and its time, as in "open since ..."."""
    state = _describe_state(poll, now_ms, zone)
    return f"a rehearsal, {state}" if poll.is_rehearsal else state


def _describe_state(poll: Poll, now_ms: int, zone: tzinfo | None) -> str:
    state = poll.state(now_ms)
    if poll.closed:
        words = {"closing": "closing at", "closed": "closed since", "final": "final, and closed since"}
        return f"{words.get(state, 'set to close at')} {format_time(poll.closed.at_ms, zone)}"
    if poll.opened:
        return f"{'open since' if state == 'open' else 'set to open at'} {format_time(poll.opened.at_ms, zone)}"
    return "not opened"


def open_poll(stores: Stores, poll: Poll, order: Order) -> Poll:
    """Record or move the opening. A repeated order changes nothing."""
    is_decision = order.is_stated or _is_scheduled(poll.opened, order)
    if poll.closed and not (is_decision or _is_scheduled(poll.closed, order)):
        again = program.command("poll", "open", stores.argument, poll.name, "--again")
        closed = format_time(poll.closed.at_ms, order.zone)
        raise UsageError(
            f"poll {poll.name} of {poll.show} was closed at {closed}, and cannot open again",
            hint=f"begin a new round with {again}{'' if poll.result else ', or move the closing with close --at TIME'}",
        )
    if poll.earlier and poll.earlier[-1].is_rehearsal:
        _end_rehearsal(stores, poll.earlier[-1], order)
    if is_decision or (poll.closed and not poll.opened_ms):
        _correct_time(stores, poll, OPENED, order)
    elif not poll.opened:
        stores.save(_mark_records(stores, poll, OPENED, order))
    stores.sync()
    return stores.refreshed(poll)


def close_poll(stores: Stores, poll: Poll, order: Order) -> Poll:
    """Record or move the closing. A repeated order changes nothing."""
    if order.is_stated or _is_scheduled(poll.closed, order):
        _correct_time(stores, poll, CLOSED, order)
    elif not poll.closed:
        _require_close_after_open(poll, CLOSED, order)
        stores.save(_mark_records(stores, poll, CLOSED, order))
    return settle(stores, poll)


def close_later_rounds(stores: Stores, poll: Poll, order: Order) -> None:
    """Without HBase, also close any later round, which may have begun while Redis was away."""
    if HBASE not in stores.copies:
        stores.save(_mark_records(stores, poll, ENDED, order))


def set_timer(stores: Stores, poll: Poll, opening: Order, lasts_ms: int, undo_ms: int) -> Poll:
    """Set the closing of a round that this order has opened. A repeated order changes nothing."""
    if not poll.opened or poll.opened.given_ms != opening.given_ms:
        return poll
    at_ms = min(poll.opened.at_ms + lasts_ms, opening.ends_ms or NEVER_MS)
    return close_poll(stores, poll, replace(opening, at_ms=at_ms, is_stated=True, undo_ms=undo_ms))


def open_again(stores: Stores, poll: Poll, spec: PollSpec, order: Order) -> Poll:
    """Begin the next round with `spec`, and close the present one if it is open. It may be a rehearsal."""
    stores.require_hbase()
    is_unused = not poll.marks and stores.has_all_records
    if is_unused and not order.is_rehearsal:
        return open_poll(stores, poll, order)
    is_new = order.is_rehearsal if poll.is_rehearsal else poll.round > 1 and not poll.closed
    if is_new and poll.opened_ms == order.at_ms:  # only HBase's answer was lost
        return complete_new_round(stores, poll)
    following = replace(poll, spec=spec) if is_unused else poll.following(spec)
    revision = stores.next_revision(poll)
    records = _mark_records(stores, following, OPENED, order, revision)
    if order.ends_ms:
        planned_end = replace(order, at_ms=order.ends_ms, is_stated=True)
        records |= _mark_records(stores, following, CLOSED, planned_end, revision)
    if not is_unused and poll.window.closed_ms > order.given_ms:
        records |= _mark_records(stores, poll, CLOSED, _end_by(poll, order), revision if poll.closed else 0)
    stores.decide(poll, records)
    return stores.refreshed(following)


def keep_votes(stores: Stores, poll: Poll, order: Order) -> Poll:
    """Record that the votes of an open round count, although they came before the broadcast."""
    same_time = replace(order, at_ms=poll.window.opened_ms)
    stores.decide(poll, _mark_records(stores, poll, OPENED, same_time, stores.next_revision(poll)))
    return stores.refreshed(poll)


def _end_rehearsal(stores: Stores, rehearsal: Poll, order: Order) -> None:
    """Close it for a real opening. That needs no decision, because the earliest closing of a revision counts."""
    if rehearsal.window.closed_ms > order.given_ms:
        revision = rehearsal.closed.revision if rehearsal.closed else 0
        stores.save(_mark_records(stores, rehearsal, CLOSED, _end_by(rehearsal, order), revision))


def _end_by(poll: Poll, order: Order) -> Order:
    """The closing of a round that an order for the next one implies."""
    return replace(order, at_ms=max(poll.window.opened_ms, min(order.at_ms, order.given_ms)))


def complete_new_round(stores: Stores, poll: Poll) -> Poll:
    """Give Redis a round that only HBase may have so far."""
    stores.sync()
    return poll


def settle(stores: Stores, poll: Poll) -> Poll:
    """Sync both stores. If neither has an opening of a closed poll, record that it was never opened."""
    stores.sync()
    poll = stores.refreshed(poll)
    if poll.closed and not poll.opened and stores.has_all_records:
        stores.save(poll.record(f"{OPENED}-0", Mark(0, poll.spec)))
    return stores.refreshed(poll)


def _is_scheduled(mark: Mark | None, order: Order) -> bool:
    """Whether the mark was set with --at to a time that is still ahead. An order without --at replaces it."""
    return mark is not None and mark.revision > 0 and mark.at_ms > max(order.at_ms, mark.given_ms)


def _correct_time(stores: Stores, poll: Poll, kind: str, order: Order) -> None:
    stores.require_hbase()
    present = poll.opened if kind == OPENED else poll.closed
    if present and present.at_ms == order.at_ms and (present.is_certain or poll.result):
        return
    if poll.result:
        raise UsageError(
            f"the result of poll {poll.name} of {poll.show} is {'final' if poll.is_final else 'recorded'}, "
            "so its times cannot change",
            hint=f"begin a new round with {program.command('poll', 'open', stores.argument, poll.name, '--again')}",
        )
    _require_close_after_open(poll, kind, order)
    records = _mark_records(stores, poll, kind, order, stores.next_revision(poll))
    stores.decide(poll, records)


def window_after(poll: Poll, kind: str, order: Order) -> tuple[int, int]:
    """The times of the opening and the closing, if the order sets the mark of this `kind`."""
    return (order.at_ms, poll.window.closed_ms) if kind == OPENED else (poll.window.opened_ms, order.at_ms)


def _require_close_after_open(poll: Poll, kind: str, order: Order) -> None:
    opened_ms, closed_ms = window_after(poll, kind, order)
    if closed_ms <= opened_ms:
        closed, opened = format_time(closed_ms, order.zone), format_time(opened_ms, order.zone)
        raise UsageError(
            f"the closing at {closed} would not be after the opening at {opened}",
            hint="check the time and its zone, or first move the other one with --at TIME",
        )


def _mark_records(stores: Stores, poll: Poll, kind: str, order: Order, revision: int = 0) -> Records:
    unread = tuple(store for store in (HBASE, REDIS) if store in stores.failures and store not in stores.copies)
    clocks, by = order.clocks, identity.operator()
    grace = kind != OPENED and not order.is_stated and order.at_ms > order.given_ms
    mark = Mark(order.at_ms, poll.spec, by, clocks.off_ms, order.given_ms, revision, unread, clocks.tokens, grace)
    if kind == OPENED:
        purpose = {"rehearsal": order.is_rehearsal, "ends_ms": order.ends_ms, "keeps_votes": order.keeps_votes}
        mark = msgspec.structs.replace(mark, **purpose)
    elif order.undo_ms:
        mark = msgspec.structs.replace(mark, final_from_ms=order.at_ms + order.undo_ms)
    return poll.record(f"{kind}-{mark.at_ms}{f'-{revision}' if revision else ''}", mark)
