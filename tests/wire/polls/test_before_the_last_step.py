"""An opening and a result are checked before they are recorded, and a poll is found by the name that people use."""

import re
import shlex

import pytest

from tests.support.poll_studio import Studio, instant, terminal
from tests.support.polls import ballot
from tests.support.viewers import viewer


@pytest.fixture
def studio(tmp_path, server, monkeypatch):
    with Studio(tmp_path, server, monkeypatch, "marked") as studio:
        yield studio


def vote(studio, choice, numbers, token_s=3600, show=None, **data):
    instant()
    studio.send([ballot(viewer(n), choice, show=show or studio.show, **data) for n in numbers], token_s=token_s)
    studio.ship()
    instant()


def last_line(done):
    return done.out.splitlines()[-1]


@pytest.mark.parametrize("is_redis_away", [False, True])
def test_a_repeated_opening_keeps_or_drops_the_votes_only_by_name(studio, is_redis_away):
    assert [studio.poll("open").code for _ in range(2)] == [0, 0]  # without votes, a repetition is harmless
    vote(studio, "a", range(5))
    studio.is_redis_away = is_redis_away
    refused = studio.poll("open", "--yes")
    assert refused.code == 2 and re.search("has 5 votes.*--keep-votes to keep them, or add --drop-votes", refused.text)
    assert studio.poll("open", console=terminal("n")).code
    assert studio.poll("open", "--keep-votes").data["round"] == 1
    studio.is_redis_away = False
    assert studio.poll("open", console=terminal("y")).data["round"] == 2
    vote(studio, "b", range(10, 13))
    studio.poll("close")
    assert last_line(studio.poll("result")).startswith("final: b wins with 3 of 3 votes")


def test_an_opening_can_be_repeated_for_the_store_that_has_missed_it(studio):
    studio.is_redis_away = True
    opened_ms = studio.poll("open").data["opened_ms"]
    vote(studio, "a", range(5))
    studio.is_redis_away = False
    studio.server.client().delete("polls")  # the shipper has copied it meanwhile
    assert studio.poll("open").data["opened_ms"] == opened_ms


@pytest.mark.parametrize(
    ("kinds", "others"),
    [
        ("faulty", [{"poll": "finale"}]),
        ("unverified", [{"token_s": -5}]),
        ("unverified and faulty", [{"poll": "finale"}, {"token_s": -5}]),  # neither kind is enough by itself
    ],
)
def test_a_stranger_s_votes_hold_a_result_back_only_until_the_operator_decides(studio, kinds, others):
    studio.poll("open")
    vote(studio, "a", range(10))
    for number, how in enumerate(others, start=1):
        vote(studio, "b", range(100 * number, 100 * number + 12 // len(others)), **how)
    studio.poll("close")
    held = studio.poll("result", "--wait", "--yes")
    assert (held.code, held.data["final"]) == (3, False)
    assert last_line(held).startswith(f"provisional: {kinds} votes could change the winner (12 for b)")
    vote(studio, "b", range(500, 600), **others[0])  # the stranger goes on
    words = shlex.split(re.search("as counted, run (.*--as-counted)", held.out)[1])
    for done in (studio.run(*words[words.index("poll") :]), studio.poll("result")):
        assert done.code == 0 and last_line(done).startswith("final: a wins with 10 of 10 votes")


@pytest.mark.parametrize(("early", "code"), [(2, 0), (3, 3)])
def test_votes_that_a_late_opening_left_out_hold_the_result_if_they_could_decide(studio, early, code):
    vote(studio, "b", range(early))
    vote(studio, "a", range(20, 29))
    studio.poll("open")
    vote(studio, "a", range(10, 13))
    studio.poll("close")
    done = studio.poll("result")
    assert done.code == code and ("early votes could change the winner" in last_line(done)) == bool(code)


def test_a_poll_that_was_never_opened_has_no_result_until_its_opening_is_stated(studio):
    vote(studio, "a", range(3))
    assert [studio.poll("close", *options).code for options in ((), ["--yes"])] == [2, 0]
    held = studio.poll("result", "--wait", "--as-counted")
    assert held.code == 3 and last_line(held).startswith("provisional: the poll was never opened")
    assert studio.poll("open", "--at", "1m").code == 0
    assert last_line(studio.poll("result")).startswith("final: a wins with 3 of 3")


def test_a_script_closes_a_poll_whose_opening_is_only_in_the_store_that_is_down(studio):
    studio.poll("open")
    studio.server.client().flushall()
    studio.hbase.down = True
    done = studio.poll("close")
    assert done.code == 0 and "warning: poll final has no opening in the store that answers" in done.text


def test_a_result_that_may_lack_votes_is_never_called_final(studio):
    studio.poll("open")
    vote(studio, "a", range(3))
    studio.send([ballot("bob", "b", show=studio.show)])
    studio.poll("close")
    studio.terminate("collector-1")
    studio.volumes.clear()
    studio.run("ledger", "accept", "--yes")
    held = studio.poll("result")
    assert (held.code, held.data["final"]) == (3, False) and "votes may be missing" in last_line(held)
    for done in (studio.poll("result", "--as-counted"), studio.poll("result")):
        assert done.code == 3 and re.match("not proved: a wins .* but votes may be missing: ", last_line(done))
    assert "recorded, but votes may be missing" in studio.run("poll", "list").out


def test_a_series_name_means_the_broadcast_on_air(studio):
    assert studio.poll("open", show="quiz").data["show"] == studio.show
    vote(studio, "a", range(3))
    vote(studio, "b", range(1), show="quiz")
    studio.poll("close", show="quiz")
    assert studio.poll("result", show="quiz").data["votes"] == {"a": 3, "b": 0}
    assert studio.run("events", "quiz").data == {"show": studio.show, "events": 3}
    assert studio.run("events", "quiz-undated").data == {"show": "quiz", "events": 1}
    assert "poll close quiz-undated final" in studio.poll("open", "--yes", show="quiz-undated").out


def test_the_list_has_stored_shows_and_the_state_of_each_poll(studio):
    vote(studio, "a", range(1), show=studio.last_week)
    studio.poll("open")
    done = studio.run("poll", "list")
    rows = [re.split(r"  +", line) for line in done.out.splitlines()[1:]]
    assert done.code == 0 and rows[0] == [studio.last_week, "no poll was opened"]
    assert [(*row[:3], row[3][:10]) for row in rows[1:]] == [
        (studio.show, "final", "1", "open since"),
        (studio.show, "semi", "1", "not opened"),
    ]
    assert studio.run("poll", "list", "quiz").data["shows"] == [studio.show]
    assert studio.run("poll", "list", "qiuz").code == 2
    studio.hbase.down = True
    done = studio.run("poll", "list")
    assert done.code == 3 and "open since" in done.out and last_line(done).startswith("not proved: HBase does not")
