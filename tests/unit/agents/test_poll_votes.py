"""The shipper's counters for open polls, from events to the lines of `status`."""

import json

import pytest

from primetime.agents.shipper import metrics, status
from primetime.agents.shipper.poll_votes import PollVotes
from primetime.core.parsing import metrics_text
from primetime.data.storage.counts.encoding import Outcomes, encode
from primetime.data.storage.polls.records import Window
from primetime.data.storage.spool.directory import Spool
from primetime.data.storage.spool.segment_stream import Move
from primetime.shows.flow import poll_gains
from tests.support.faulty_votes import MISTAKES
from tests.support.polls import ballot
from tests.support.shipping import SHOW

OPEN = Window(100, 900, frozenset({"a", "7"}), 2)
WINDOWS = {(SHOW, "final"): OPEN, (SHOW, "first"): OPEN._replace(closed_ms=200), ("talent", "final"): OPEN}


def count(events, unverified=(), at_ms=500, windows=WINDOWS):
    votes, outcomes = PollVotes(), Outcomes()
    votes.follow(windows, 500)
    move = Move("", "1:0", events, unverified=list(unverified), received_ms=at_ms)
    encode(move, "source", 1, windows, outcomes=outcomes)
    votes.add(outcomes, at_ms)
    return votes


def nonzero(votes):
    polls = votes.status(500)["polls"]
    counted = {}
    for poll in polls:
        counted[poll["show"], poll["poll"]] = {choice: count for choice, count in poll["votes"].items() if count}
    return counted


def spoiled(mistake):
    return json.dumps(MISTAKES[mistake][1](json.loads(ballot("ann", "a")))).encode()


@pytest.mark.parametrize("beside", [[], [b"{"]], ids=["fast", "slow"])
@pytest.mark.parametrize(
    ("vote", "outcome"),
    [
        (ballot("ann", "a"), "counted"),
        (ballot("ann", 7, place=2), "counted"),
        (ballot("ann", "A"), "choice"),
        (ballot("ann", 8), "choice"),
        (ballot("ann", "a", place=3), "place"),
        (ballot(None, "a"), "malformed"),
        *((spoiled(name), "malformed") for name in ("no poll", "misspelt type", "data as string", "choice as list")),
        (ballot("ann", "a", poll="made up"), "poll"),
        (ballot("ann", "a", show=f"{SHOW.split('-')[0]}-20270101"), "broadcast"),
        (ballot("ann", "a", poll="first"), None),
        (ballot("ann", "a", show="rehearsal"), None),
    ],
)
def test_a_vote_has_one_outcome_in_the_open_poll_of_its_show(vote, outcome, beside):
    assert nonzero(count([vote, *beside])) == {
        (SHOW, "final"): {outcome: 1} if outcome else {},
        ("talent", "final"): {},
    }


def test_unverified_and_early_votes_are_no_faults_and_a_closed_poll_has_no_series():
    assert nonzero(count([], [ballot("ann", "a"), ballot("ben", "A")]))[SHOW, "final"] == {"unverified": 2}
    assert nonzero(count([ballot("ann", "a")], at_ms=50))[SHOW, "final"] == {}
    assert count([ballot("ann", "a")]).status(900) == {}


def test_status_reads_the_metrics_of_a_poll_with_any_name(tmp_path):
    name = 'Größe "a\\b"},\n'
    votes = [ballot(user, choice, poll=name) for user, choice in zip("xyz", "aAA", strict=True)]
    lanes = {"redis-0": count(votes, windows={(SHOW, name): OPEN}).status(500)}
    after = metrics_text.read(
        metrics.render(status.compose(Spool(tmp_path), lanes, restarts=0, trouble="", started_ms=0))
    )
    total = {f'primetime_collector_open_poll_votes{{show="{SHOW}",poll={json.dumps(name, ensure_ascii=False)}}}': 1}
    clock = "primetime_shipper_report_timestamp_seconds"
    before = dict.fromkeys(after, 0) | {clock: after[clock] - 3.5}
    [poll] = poll_gains.read([(total, total), (before, after)])
    assert (poll.poll, poll.gain, poll.missed) == (name, 1, {"choice": 2})
    assert ": 1 vote, 1 counted in 3.5 s; 2 faulty so far, mostly because the choice" in poll.describe()
