"""The ballots that a shipper hands to Redis for the live counts. tests/wire/agents has the counting in Redis."""

import json
from collections import Counter

import pytest

from primetime.data.storage.classify import select
from primetime.data.storage.counts.encoding import Outcomes, encode
from primetime.data.storage.polls.records import Window
from primetime.data.storage.spool.segment_stream import Move
from tests.support.polls import ballot
from tests.support.shipping import SHOW

OPEN = Window(100, 900, frozenset({"a", "b", "a:b", "7"}))
WINDOWS = {(SHOW, "final"): OPEN, (SHOW, "top"): OPEN._replace(votes_per_viewer=2), (SHOW, "5"): OPEN}


def changed(line, **fields):
    return json.dumps(json.loads(line) | fields).encode()


@pytest.fixture(params=[[], [b"{"]], ids=["fast", "slow"])
def cast(request):
    """Returns (key of the votes, user) → choice, and the outcomes. A broken event forces the slow way."""

    def cast(*events, at_ms=500, windows=WINDOWS):
        for event in events:
            select(event)  # only a show that was seen before takes the fast way
        outcomes = Outcomes()
        move = Move("", "1:0", [*events, *request.param], received_ms=at_ms)
        polls = json.loads(encode(move, "source", 1, windows, outcomes=outcomes))["polls"]
        choices = {}
        for poll in polls:
            for user, vote in zip(poll["users"], poll["votes"], strict=True):
                choices[poll["vote"].removeprefix("vote:").replace(SHOW, ""), user] = vote.split(":", 2)[2]
        return choices, Counter((poll, outcome) for _, poll, outcome in outcomes.elements())

    return cast


@pytest.mark.parametrize("positions", [(9, 10), (10, 9)])
def test_of_a_viewers_ballots_the_one_with_the_latest_position_wins(cast, positions):
    votes = [ballot("ann", "a:b" if pos_ms == 10 else "b", pos_ms) for pos_ms in positions]
    assert cast(*votes) == ({(":final", "ann"): "a:b"}, {("final", "counted"): 1})


def test_each_show_poll_and_place_has_its_own_ballots(cast):
    votes = [
        ballot("ann", "a", place=2),
        ballot("ann", "b", show="talent"),
        ballot("ann", "c", show="talent", poll="top", place=2),
        *(ballot("ann", choice, poll="top", place=place) for place, choice in ((2, "a"), (1, "b"))),
        ballot("ann", 7, poll=5),
    ]
    choices, outcomes = cast(*votes)
    assert {key: choice for (key, _), choice in choices.items()} == {
        ":final": "a",
        "talent:final": "b",
        "talent:top": "c",
        "/2:top": "a",
        ":top": "b",
        ":5": "7",
    }
    assert outcomes["top", "counted"] == 3


@pytest.mark.parametrize(
    ("faulty", "fault"),
    [
        (ballot("ann", "c"), ("final", "choice")),
        (ballot("ann", 8), ("final", "choice")),
        (ballot("ann", "a", poll="top", place=3), ("top", "place")),
        (ballot("ann", 7, poll="top", place=3), ("top", "place")),
        (ballot("", "a"), ("final", "malformed")),
        (ballot("ann", None), ("final", "malformed")),
        (ballot("ann", "a", poll=None), ("", "malformed")),
        (changed(ballot("ann", "a"), data="text"), ("", "malformed")),
        (changed(ballot("ann", "a"), type="Vote"), ("final", "malformed")),
        (changed(ballot("ann", "a", poll="other"), type="Vote"), None),
        (changed(ballot("ann", None), type="open"), None),
        (changed(ballot("ann", "a"), type="open", data="text"), None),
    ],
)
def test_each_faulty_vote_is_noted_and_the_next_one_counts(cast, faulty, fault):
    choices, outcomes = cast(faulty, faulty, ballot("bob", "a"))
    assert choices == {(":final", "bob"): "a"}
    assert outcomes == {("final", "counted"): 1} | ({fault: 2} if fault else {})


@pytest.mark.parametrize(("at_ms", "windows", "counts"), [(99, WINDOWS, False), (900, WINDOWS, False), (99, {}, True)])
def test_a_vote_outside_the_window_counts_only_while_the_poll_has_none(cast, at_ms, windows, counts):
    assert len(cast(ballot("ann", "a"), ballot("bob", 7), at_ms=at_ms, windows=windows)[0]) == 2 * counts


def test_an_unverified_ballot_has_its_own_keys_and_names_the_verified_ones():
    move = Move("", "1:0", unverified=[ballot("ann", "a", poll="top", place=2)], received_ms=500)
    [poll] = json.loads(encode(move, "source", 1, WINDOWS))["polls"]
    assert poll["vote"] == f"vote:{SHOW}/unverified/2:top"
    assert poll["other"] == [f"vote:{SHOW}/2:top", f"tally:{SHOW}:top"]


def test_the_same_poll_of_the_next_show_has_its_own_ballots(cast):
    choices, _ = cast(ballot("ann", "a"), ballot("bob", "b", show="talent"))
    assert choices == {(":final", "ann"): "a", ("talent:final", "bob"): "b"}
