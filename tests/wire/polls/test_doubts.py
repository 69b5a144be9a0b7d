"""No correction, missing token or mistake of an app voids votes without a word to the operator."""

import re
import shlex

import pytest

from primetime.data.storage.polls.tally import Tally
from primetime.shows.ledger import redis_progress
from primetime.shows.polls import questions
from primetime.shows.polls.actions import orders
from primetime.shows.polls.count.ballots import Sample
from primetime.shows.polls.times import utc
from tests.support.poll_studio import Studio, instant, terminal
from tests.support.polls import ballot
from tests.support.viewers import viewer


@pytest.fixture
def studio(tmp_path, server, monkeypatch):
    with Studio(tmp_path, server, monkeypatch, "marked", "Africa/Lagos") as studio:  # UTC+1 all year
        yield studio


def vote(studio, choice, numbers, token_s=3600, **data):
    instant()
    studio.send([ballot(viewer(number), choice, show=studio.show, **data) for number in numbers], token_s=token_s)
    studio.ship()
    instant()


def undo(studio, done, advice="if that was a mistake"):
    """Run the command that an output names as the way back."""
    words = shlex.split(re.search(f"{advice}, run (.*)", done.text)[1])
    undone = studio.run(*words[words.index("poll") :])
    assert undone.code == 0 and "warning" not in undone.text


@pytest.mark.parametrize("is_redis_away", [False, True])
def test_a_repeated_new_round_asks_first_and_can_be_undone(studio, is_redis_away):
    for words in (["open"], ["close"], ["open", "--again"]):
        assert studio.poll(*words, console=terminal("")).code == 0
    vote(studio, "a", range(100))
    studio.is_redis_away = is_redis_away
    stopped = studio.poll("open", "--again", console=terminal(""))
    assert re.search("stopped, because round 2 of poll final has been open for .* leaves out 100 votes", stopped.text)
    studio.is_redis_away = False
    refused = studio.poll("open", "--again", "--yes")
    assert refused.code == 2 and "add --drop-votes" in refused.text
    done = studio.poll("open", "--again", "--drop-votes")
    assert (done.code, done.data["round"]) == (0, 3) and re.search("warning: .* 100 votes", done.text)
    vote(studio, "b", range(100, 105))
    undo(studio, done)
    studio.poll("close")
    assert studio.poll("result").data["votes"] == studio.live() == {"a": 100, "b": 5}


def test_a_time_before_the_broadcast_asks_first_and_can_be_undone(studio):
    vote(studio, "b", range(50))
    in_utc = re.search(r"from [\d:]{8} WAT \(\S+ (\S+) UTC\)", studio.poll("open").text)[1]
    vote(studio, "a", range(50, 60))
    stopped = studio.poll("open", "--at", in_utc, console=terminal(""))
    assert re.search(f"stopped, because .* before the start of {studio.show}, .* adds 50 votes", stopped.text)
    done = studio.poll("open", "--at", in_utc, console=terminal("y"))
    assert "1 h earlier" in done.text and studio.live() == {"a": 10, "b": 50}
    undo(studio, done)
    assert studio.live() == {"a": 10}
    assert re.search("warning: .* after the end", studio.poll("close", "--at", "+20h", "--yes").text)


@pytest.mark.parametrize("is_redis_away", [False, True])
def test_a_late_opening_says_what_it_leaves_out_and_how_to_keep_it(studio, is_redis_away):
    vote(studio, "b", range(40))
    vote(studio, "b", range(40, 50), poll="semi")
    studio.is_redis_away = is_redis_away
    done = studio.poll("open", console=terminal(""))
    studio.is_redis_away = False
    assert done.code == 0 and "leaves out 40 votes since" in done.text
    vote(studio, "a", range(50, 55))
    undo(studio, done, "to keep them")
    studio.poll("close")
    assert studio.poll("result").data["votes"] == studio.live() == {"a": 5, "b": 40}


def test_an_opening_in_time_does_not_warn(studio):
    vote(studio, "b", range(3), poll="semi")
    assert "warning" not in studio.poll("open").text


def test_a_large_late_opening_projects_from_a_sample_and_still_keeps_all(studio, monkeypatch):
    monkeypatch.setattr(questions, "SAMPLE", Sample(100, 3600))
    for first in range(0, 400, 100):
        vote(studio, "b", range(first, first + 100))
    done = studio.poll("open")
    assert 200 < int(re.search(r"leaves out about (\d+) votes", done.text)[1]) < 800
    undo(studio, done, "to keep them")
    assert studio.live() == {"b": 400}


def test_an_opening_without_hbase_has_live_counts_at_once(studio):
    vote(studio, "b", range(40))
    studio.hbase.down = True
    done = studio.poll("open")
    studio.hbase.down = False
    assert "leaves out up to 40 votes" in done.text
    assert studio.live() == {} and not redis_progress.find_poll_gaps(studio.server.client("controller"), {})
    undo(studio, done, "to keep them")
    assert studio.live() == {"b": 40}


def test_a_gap_in_the_live_counts_does_not_affect_the_result(studio, monkeypatch):
    vote(studio, "b", range(40))
    monkeypatch.setattr(orders.live_count_update, "follow_order", lambda *_: None)
    studio.poll("open", "--at", utc(instant()))
    vote(studio, "a", range(5))
    studio.poll("close")
    assert f"poll:{studio.show}:final" in studio.run("ledger").text
    done = studio.poll("result", "--as-counted")  # the early votes could decide
    assert (done.code, done.data["votes"]) == (0, {"a": 5, "b": 0})


def test_a_grace_period_after_a_planned_closing_has_the_state_closing(studio):
    studio.poll("open")
    assert "warning" not in studio.poll("close", "--at", "+30m").text
    studio.poll("close", "--grace", "5m")
    assert studio.poll("result").data["state"] == "closing"


@pytest.mark.parametrize(("unverified", "is_warned"), [(2, False), (3, True)])
def test_close_and_result_warn_if_unverified_votes_could_change_the_winner(studio, unverified, is_warned):
    studio.poll("open")
    vote(studio, "b", range(2), token_s=-5)  # their verified votes follow
    vote(studio, "a", range(3))
    vote(studio, "b", range(3, 3 + unverified), token_s=-5)
    for action in ("result", "close", "result", "result"):
        done = studio.poll(action)
        assert (f"could change the winner ({unverified} for b)" in done.text) == is_warned
    assert done.code == (3 if is_warned else 0)
    assert done.data["unverified_voters"] == {"a": 0, "b": unverified}
    assert done.data["unverified_could_decide"] == is_warned


@pytest.mark.parametrize(
    ("a", "b", "more", "could"),
    [(3, 1, {"a": 9}, False), (2, 2, {"a": 1}, True), (2, 2, {"a": 0}, False), (0, 0, {"b": 1}, True)],
)
def test_further_votes_matter_only_if_they_change_the_leaders(a, b, more, could):
    assert Tally({"a": a, "b": b}).could_change_with(more) == could


@pytest.mark.parametrize(("stray", "is_warned"), [(9, False), (73, True)])
def test_close_and_result_warn_if_votes_for_a_misspelt_poll_could_change_the_winner(studio, stray, is_warned):
    studio.poll("open")
    vote(studio, "a", range(10))
    vote(studio, "b", range(100, 100 + stray), poll="finale")
    for action in ("result", "close", "result", "close", "result"):
        done = studio.poll(action)
        assert (f"faulty votes could change the winner ({stray} for b)" in done.text) == is_warned
    assert (done.code, done.data["stray"], done.data["faulty_could_decide"]) == (3 * is_warned, stray, is_warned)


def test_a_large_poll_s_closing_projects_from_a_sample(studio, monkeypatch):
    monkeypatch.setattr(questions, "SAMPLE", Sample(100, 3600))
    studio.poll("open")
    vote(studio, "a", range(64))
    for first in range(100, 400, 100):
        vote(studio, "b", range(first, first + 100), poll="finale")
    assert 150 < int(re.search(r"winner \(about (\d+) for b", studio.poll("close").text)[1]) < 600


def test_a_vote_for_another_poll_is_stray_only_before_its_opening_or_with_a_choice_that_it_lacks(studio):
    vote(studio, "b", range(1), poll="semi")
    assert studio.poll("result").data["stray"] == 0  # this operator opens no polls
    studio.poll("open")
    vote(studio, "b", range(1), poll="semi")
    assert studio.poll("result").data["stray"] == 1
    studio.poll("open", name="semi")
    vote(studio, "b", range(2), poll="semi")
    studio.poll("close", name="semi")
    vote(studio, "b", range(4), poll="semi")  # late votes of that poll
    vote(studio, "c", range(8), poll="semi")
    assert [studio.poll("result").data["stray"], studio.poll("result", name="semi").data["late"]] == [9, 4]


def test_votes_for_the_poll_of_a_rehearsal_are_stray_only_in_a_real_broadcast(studio, monkeypatch):
    studio.poll("open")
    vote(studio, "b", range(2), poll="q1")
    vote(studio, "b", range(1), poll="finale")
    assert studio.poll("result").data["stray"] == 3
    monkeypatch.setattr("primetime.topology.shows.series.rehearsal_show", lambda topology: studio.show)
    assert studio.poll("result").data["stray"] == 1


def test_a_missing_or_swapped_name_gets_the_whole_command(studio):
    for names, problem, poll in (
        (["final"], "the show is missing", "final"),
        (["final", studio.show], "the show comes before the poll", "final"),
        ([studio.show], "the poll is missing", "POLL.* one of final, semi"),
    ):
        done = studio.run("poll", "open", *names)
        assert done.code == 2 and re.search(f"(?s){problem}.*poll open {studio.show} {poll}", done.text)
