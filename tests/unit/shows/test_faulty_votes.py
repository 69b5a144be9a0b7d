"""Whatever looks like a vote is in a number of the result, and other events are in none."""

import json

import pytest

from primetime.shows.polls.count import partitions
from tests.support.faulty_votes import MISTAKES
from tests.support.ledger_checks import ship
from tests.support.polls import CLOSED_MS, OPENED_MS, Operator, ballot, nonzero
from tests.support.shipping import Writer


def result_of(spool, *events, times_ms=(OPENED_MS, CLOSED_MS - 1)):
    """The final result, after phones have sent all events at each time."""
    operator, writer = Operator(None), Writer(spool)
    for at_ms in times_ms:
        writer.write(*events, received_ms=at_ms)
    writer.seal()
    ship(spool, operator.hbase)
    operator.open()
    operator.close()
    result = operator.result()
    assert result.is_final
    return result


def changed(vote, change):
    return json.dumps(change(json.loads(vote))).encode()


@pytest.mark.parametrize("mistake", MISTAKES)
def test_a_faulty_vote_is_in_one_number_and_puts_a_close_result_in_doubt(tmp_path, monkeypatch, mistake):
    monkeypatch.setattr(partitions, "MAX_BUFFERED_RECEIPTS", 2)
    kind, change = MISTAKES[mistake]
    result = result_of(tmp_path, ballot("ann", "a"), changed(ballot("bob", "b"), change))
    assert nonzero(result.tally.votes | result.tally.uncounted) == {"a": 1, kind: 1}
    assert result.faulty.gains == {"" if kind == "invalid" or mistake == "no data" else "b": 1}
    assert result.faulty_could_decide


def test_votes_with_an_empty_user_are_invalid(tmp_path):
    result = result_of(tmp_path, ballot("", "a"), ballot("", "a"))
    assert (nonzero(result.tally.votes | result.tally.uncounted), result.faulty.gains) == ({"invalid": 2}, {"a": 2})


def test_other_events_are_in_no_number(tmp_path):
    others = [
        {"type": "answer", "data": {"question": "q1", "choice": "a"}},
        {"type": "vote_page_opened", "data": {"poll": "final"}},
        {"type": "open", "data": {"page": "vote", "text": "{poll"}},
    ]
    result = result_of(tmp_path, *(json.dumps(json.loads(ballot("ann", "a")) | other).encode() for other in others))
    assert (nonzero(result.tally.uncounted), result.faulty_could_decide) == ({}, False)


def test_faulty_votes_of_other_times_raise_no_doubt(tmp_path):
    votes = [changed(ballot("ann", "a"), change) for _, change in MISTAKES.values()]
    result = result_of(tmp_path, *votes, times_ms=(OPENED_MS - 1, CLOSED_MS))
    assert (nonzero(result.tally.uncounted), result.faulty_could_decide) == ({"invalid": 2}, False)


@pytest.mark.parametrize(
    ("user", "choice", "pos_ms", "could_decide"),
    [("ann", "b", 2000, True), ("ann", "b", 500, False), ("ann", "a", 2000, False), ("eve", "b", 2000, False)],
)
def test_a_faulty_change_of_mind_would_also_take_a_vote_away(tmp_path, user, choice, pos_ms, could_decide):
    faulty = [ballot(user, choice, pos_ms, poll="finale") for _ in range(5)]
    assert result_of(tmp_path, ballot("ann", "a"), ballot("bob", "a"), *faulty).faulty_could_decide == could_decide
