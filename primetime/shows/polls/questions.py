"""Finds orders that look like mistakes, and warns early of the votes that may hold back a result."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from typing import NamedTuple

import redis

from primetime.core.errors import PrimetimeError
from primetime.core.guards.confirmation import YES
from primetime.core.paths import page
from primetime.core.plurals import plural
from primetime.data.storage.polls.records import OPENED, Poll, parse_polls
from primetime.data.storage.polls.tally import FaultyVotes, Tally
from primetime.shows.polls import live_counts
from primetime.shows.polls.count.ballots import Sample, Scan, by_voter
from primetime.shows.polls.count.counting import sample_faulty
from primetime.shows.polls.doubts import by_choice
from primetime.shows.polls.lifecycle import Order, window_after
from primetime.shows.polls.stores import HBASE, REDIS, Stores
from primetime.shows.polls.times import format_length, format_time, start_of_recent
from primetime.topology.shows.schedule import Broadcast

SAMPLE = Sample(events=10_000, seconds=2.0)  # a closing must not take as long as a count
KEEP_VOTES = "--keep-votes"
DROP_VOTES = "--drop-votes"
_NO_VOTES = plural(0, "vote")

# The topics of the questions that an order at the desk can meet.
OFF_AIR = "off_air"
NEW_ROUND = "new_round"
NEVER_OPENED = "never_opened"
OUTSIDE_SHOW = "outside_show"


@dataclass(frozen=True)
class Question:
    """A reason to ask before an order. The same command with `--at` and the time `undo_ms` takes back its effect.

    `option` answers it. That is `--yes` only if the answer moves no vote.
    """

    problem: str
    hint: str
    option: str
    undo_ms: int
    topic: str = ""


class LeftOut(NamedTuple):
    """The recent votes before a first opening, in words. An opening at `since_ms` keeps them."""

    votes: str
    since_ms: int


def count_unopened(stores: Stores, poll: Poll) -> int | None:
    """The live votes of a poll that nobody has opened, which its opening will delete. None if Redis cannot tell."""
    live = _read_live(stores, poll, verified=True)
    return None if live is None else sum(live.values())


def find_left_out(
    stores: Stores, poll: Poll, order: Order, broadcast: Broadcast | None, live_votes: int | None
) -> LeftOut | None:
    """The votes that a first opening leaves out, since the start of the broadcast or else of the last hour.

    `live_votes` is the result of `count_unopened`. It stands in if HBase lacks votes.
    """
    until_ms = min(poll.window.opened_ms, order.given_ms)
    since_ms = max(start_of_recent(broadcast, order.given_ms, until_ms), poll.window.previous_ms)
    if live_votes == 0 or since_ms >= until_ms:
        return None
    if HBASE not in stores.failures:
        with suppress(PrimetimeError, redis.RedisError):
            if live_votes:
                live_counts.wait_for_hbase(stores, since_ms)
            return _find_stored(stores, poll, since_ms, until_ms)
    return LeftOut(f"up to {plural(live_votes, 'vote')}" if live_votes else "an unknown number of votes", since_ms)


def _find_stored(stores: Stores, poll: Poll, since_ms: int, until_ms: int) -> LeftOut | None:
    scan = Scan(poll, sample=SAMPLE, only_votes=True)
    votes = 0
    first_ms = until_ms
    for part in scan.parts(stores.hbase, [(since_ms, until_ms)]):
        places = set()
        for _, user, place, _, _, choice, _, _, received_ms, verified in part.receipts():
            if choice and verified:
                places.add((user, place))
                first_ms = min(first_ms, received_ms)
        votes += len(places)
    if scan.share < 1:  # the sample may lack the first vote, or all
        return LeftOut(
            f"about {plural(round(votes / scan.share), 'vote')}" if votes else "a few votes, if any", since_ms
        )
    return LeftOut(plural(votes, "vote"), first_ms) if votes else None


def describe_earlier_votes(stores: Stores, poll: Poll, order: Order) -> str:
    """The votes that a repeated opening would keep, as a sentence. Empty if there are none.

    It is also empty while a store lacks the opening, because the repetition then serves to copy it.
    """
    if order.is_stated or not poll.opened_ms or not poll.window.includes(order.given_ms):
        return ""
    if any((poll.show, poll.name) not in parse_polls(records) for records in stores.copies.values()):
        return ""
    live = sum((_read_live(stores, poll, verified=True) or {}).values())
    votes = plural(live, "vote") if live else _count_stored(stores, poll, poll.opened_ms, order.at_ms)
    if votes == _NO_VOTES:
        return ""
    return f"poll {poll.name} has been open for {format_length(order.given_ms - poll.opened_ms)}, and has {votes}"


def check_new_round(stores: Stores, poll: Poll, order: Order) -> Question | None:
    """Question a new round if it ends an open one and leaves out a part of its time."""
    if not poll.opened_ms or not poll.window.includes(order.given_ms) or order.at_ms <= poll.opened_ms:
        return None
    if poll.is_rehearsal:
        return None
    live = None if order.is_stated else _read_live(stores, poll, verified=True)  # faster than HBase
    votes = plural(sum(live.values()), "vote") if live else _count_stored(stores, poll, poll.opened_ms, order.at_ms)
    age = format_length(order.given_ms - poll.opened_ms)
    return Question(
        f"round {poll.round} of poll {poll.name} has been open for {age}, and a new round leaves out {votes} so far",
        "each --again ends the open round",
        YES if votes == _NO_VOTES else DROP_VOTES,
        poll.opened_ms,
        NEW_ROUND,
    )


def check_overlap(stores: Stores, poll: Poll, order: Order) -> Question | None:
    """Question an opening that takes in the votes of a rehearsal, or of a round with a result."""
    present_ms = poll.opened_ms or order.given_ms
    if not order.is_stated or poll.result:
        return None
    for earlier in reversed(poll.earlier):
        since_ms = max(order.at_ms, earlier.window.opened_ms)
        until_ms = min(earlier.window.closed_ms, present_ms)
        if since_ms >= until_ms or not (earlier.result or earlier.is_rehearsal):
            continue
        votes = _count_stored(stores, earlier, since_ms, until_ms)
        if votes != _NO_VOTES:
            kind = "was a rehearsal" if earlier.is_rehearsal else "has a final result"
            problem = f"that time adds {votes} of round {earlier.round}, which {kind}"
            return Question(problem, "a vote should count in one round only", KEEP_VOTES, present_ms)
    return None


def check_stated_time(
    stores: Stores, poll: Poll, kind: str, order: Order, broadcast: Broadcast | None
) -> Question | None:
    """Question a time of `--at` before the broadcast, or after its longest overrun."""
    present_ms = (poll.opened_ms if kind == OPENED else poll.closed_ms) or order.given_ms
    opened_ms, closed_ms = window_after(poll, kind, order)
    is_refused = poll.result or closed_ms <= opened_ms
    if not (order.is_stated and broadcast) or order.at_ms == present_ms or is_refused:
        return None
    if poll.is_rehearsal or order.is_rehearsal:
        return None
    begins_ms, ends_ms, until_ms = (
        round(at.timestamp() * 1000) for at in (broadcast.begins, broadcast.ends, broadcast.until)
    )
    if order.at_ms < begins_ms:
        distance = f"{format_length(begins_ms - order.at_ms)} before the start"
    elif order.at_ms > until_ms:
        distance = f"{format_length(order.at_ms - ends_ms)} after the end"
    else:
        return None
    is_longer = (order.at_ms < present_ms) == (kind == OPENED)
    effect, option = ("adds", KEEP_VOTES) if is_longer else ("leaves out", DROP_VOTES)
    votes = _count_stored(stores, poll, min(order.at_ms, present_ms), max(order.at_ms, present_ms))
    return Question(
        f"{format_time(order.at_ms, order.zone)} is {distance} of {poll.show}, and that time {effect} {votes} so far",
        f"--at reads a time of day in {order.zone}",
        YES if votes == _NO_VOTES else option,
        present_ms,
        OUTSIDE_SHOW,
    )


def check_live_counts(stores: Stores, poll: Poll) -> str | None:
    """The warning if unverified votes could change the winner, by the live counts."""
    unverified = _read_live(stores, poll, verified=False)
    if not (unverified and any(unverified.values())):
        return None
    votes = _read_live(stores, poll, verified=True)
    is_doubtful = votes and Tally(votes).could_change_with(unverified)
    return unverified_warning(unverified) if is_doubtful else None


def check_faulty_votes(stores: Stores, poll: Poll) -> str | None:
    """The warning if faulty votes could change the winner, by a sample of the events that HBase has so far."""
    if result := poll.result:
        return faulty_warning(result.faulty) if result.faulty and result.faulty.could_decide(result.tally) else None
    if HBASE in stores.failures or poll.window.opened_ms >= poll.window.closed_ms:
        return None
    try:
        tally, faulty, is_estimate = sample_faulty(stores.hbase, poll, stores.open_polls(poll), SAMPLE)
    except PrimetimeError as error:
        return f"warning: faulty votes were not looked for ({error.message}). The result will list them"
    if is_estimate and (live := _read_live(stores, poll, verified=True)):
        tally = Tally(live)
    return faulty_warning(faulty, is_estimate=is_estimate) if faulty.could_decide(tally) else None


def faulty_warning(faulty: FaultyVotes, *, is_estimate: bool = False) -> str:
    return (
        f"warning: faulty votes could change the winner ({'about ' if is_estimate else ''}{by_choice(faulty.gains)}). "
        "They do not count, because their user, type, poll or choice is missing or wrong: "
        f"see {page('run/poll-rules.md')}"
    )


def unverified_warning(voters: Mapping[str, int] | None) -> str:
    numbers = by_choice(voters or {})
    return (
        f"warning: unverified votes could change the winner{f' ({numbers})' if numbers else ''}. They had no valid "
        f"token and do not count: see {page('runbooks/EventsUnverified.md')}"
    )


def _read_live(stores: Stores, poll: Poll, *, verified: bool) -> dict[str, int] | None:
    if stores.client and REDIS not in stores.failures and poll.round == stores.poll(poll.name, poll.spec).round:
        with suppress(PrimetimeError, redis.RedisError):
            return live_counts.read(stores.client, poll, verified=verified)
    return None


def _count_stored(stores: Stores, poll: Poll, since_ms: int, until_ms: int) -> str:
    """The valid votes that HBase has from a period, one for each viewer and place, in words."""
    try:
        parts = by_voter(stores.hbase, poll, [(since_ms, until_ms)])
        votes = 0
        for part in parts:
            valid = ((user, place) for _, user, place, _, _, choice, *_, verified in part if choice and verified)
            votes += len(set(valid))
        return plural(votes, "vote")
    except PrimetimeError:  # a slow scan must not prevent the order
        return "an unknown number of votes"
