"""Steps that open, close and check a poll.

A poll closes only once, and a real one must not close in a drill. So each run uses a new poll for the named one.
"""

import json
import secrets
from collections import Counter
from collections.abc import Callable
from typing import TYPE_CHECKING

from primetime.core.errors import NotAsDeclared
from primetime.core.plurals import plural
from primetime.core.poll_spec import PollSpec
from primetime.shows.drills import checks
from primetime.shows.drills.checks import STORED_S, Observations
from primetime.shows.polls.times import utc

if TYPE_CHECKING:
    from primetime.shows.polls.actions.orders import PollControl
    from primetime.shows.polls.results import Standing

SPEC = PollSpec({choice: choice for choice in "abcd"})  # the choices of invented viewers


def new_name(poll: str) -> str:
    return f"{poll[:23]}-{secrets.token_hex(4)}"


def open_poll(seen: Observations, poll: str) -> str:
    return f"as {poll}, at {utc(_control(seen, poll).open().window.opened_ms)}"


def close_poll(seen: Observations, poll: str, duration: float = 0) -> str:
    return f"as {poll}, at {utc(_control(seen, poll).close(duration).window.closed_ms)}"


def has_votes(seen: Observations, poll: str, number: int) -> str:
    standing = _result(seen, poll, 0)
    if sum(standing.tally.votes.values()) != number:
        raise NotAsDeclared(_describe(standing))
    return _describe(standing)


def is_final(seen: Observations, poll: str) -> str:
    """The result must also account for each acknowledged vote: by choice, unless some were early or late."""
    standing = _result(seen, poll, STORED_S)
    if not standing.verdict.is_proved:
        raise NotAsDeclared(f"{'not proved' if standing.is_final else 'provisional'}: {standing.verdict.reasons[0]}")
    traffic = [part for part in seen.traffic if part.burst.plan.poll == poll]
    tally = standing.tally
    votes = [json.loads(event) for part in traffic for event in part.burst.events(part.acknowledged)]
    unanswered = sum(part.burst.plan.updates for part in traffic) - len(votes)  # these may be stored too
    # An invented viewer's choice is the same in every burst.
    expected = Counter({vote["user"]: vote["data"]["choice"] for vote in votes}.values())
    lacking = expected - Counter(tally.votes)
    surplus = Counter(tally.votes) - expected
    if lacking.total() > tally.early + tally.late or surplus.total() > unanswered:
        raise NotAsDeclared(f"{_describe(standing)}, but acknowledged were {_by_choice(expected)}")
    return _describe(standing)


STEPS: tuple[Callable[..., str], ...] = (open_poll, close_poll, has_votes, is_final)


def _result(seen: Observations, poll: str, wait_s: float) -> Standing:
    checks.none_is_missing(seen)  # also waits for the late votes
    return _control(seen, poll).result(wait_s, seen.progress, as_counted=True)  # other traffic has stray votes


def _control(seen: Observations, poll: str) -> PollControl:
    from primetime.shows.polls.actions.orders import PollControl  # imported late: `check` only reads the steps

    assert seen.cluster.inventory
    return PollControl(seen.cluster.inventory, seen.cluster.show, poll, SPEC, yes=True, keep_votes=True)


def _describe(standing: Standing) -> str:
    tally = standing.tally
    others = "".join(f", {number:,} {name}" for name, number in tally.uncounted.items() if number)
    return f"{plural(sum(tally.votes.values()), 'vote')} ({_by_choice(tally.votes)}){others}"


def _by_choice(votes: dict[str, int]) -> str:
    return " ".join(f"{choice}={number:,}" for choice, number in sorted(votes.items()))
