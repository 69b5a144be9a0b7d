"""A result is final only if no known doubt could change its winner, and no warning comes before it."""

import re
import shlex

import pytest

from primetime.shows.polls.times import utc
from tests.support.past_evening import PastEvening
from tests.support.polls import ballot, nonzero
from tests.support.viewers import viewer

OPENS_S, CLOSES_S = 60, 120  # after the start of the broadcast


@pytest.fixture
def studio(tmp_path, server, monkeypatch):
    with PastEvening(tmp_path, server, monkeypatch, has_stream=True) as studio:
        yield studio


def at(studio, seconds):
    return studio.begins_ms + round(seconds * 1000)


def vote(studio, choice, numbers, seconds, node="collector-1", **options):
    for number in numbers:
        studio.members[node].receive(ballot(viewer(number), choice, show=studio.show), at(studio, seconds), **options)


def read_in_time(studio, first_s, last_s):
    for seconds in range(first_s, last_s + 1, 2):
        studio.read_stream(at(studio, seconds), at(studio, seconds))


def run_poll(studio, opens_s=OPENS_S, *options):
    assert studio.poll("open", "--at", utc(at(studio, opens_s)), *options).code == 0
    assert studio.poll("close", "--at", utc(at(studio, CLOSES_S))).code == 0


def result(studio, *options):
    studio.ship()
    done = studio.poll("result", *options)
    done.last = done.out.splitlines()[-1]
    assert done.last.startswith("final") == (done.code == 0)
    assert done.code or "warning" not in done.text
    return done


def follow(studio, done, advice):
    words = shlex.split(re.search(f"{advice}, run (.*?)(;| \\()", done.last)[1])
    return studio.run(*words[words.index("poll") :])


@pytest.mark.parametrize("is_sealed", [False, True])
@pytest.mark.parametrize(
    ("ahead_s", "seconds", "is_held"),
    [
        (5, CLOSES_S - 1, True),
        (5, OPENS_S - 1, True),
        (-5, OPENS_S + 1, True),
        (-5, CLOSES_S + 1, True),
        (5, CLOSES_S - 10, False),
        (-5, OPENS_S + 10, False),
    ],
)
def test_a_wrong_clock_holds_the_result_if_its_collectors_votes_could_decide(
    studio, ahead_s, seconds, is_held, is_sealed
):
    read_in_time(studio, -2, 130)
    studio.members["collector-2"].ahead_ms = ahead_s * 1000
    vote(studio, "b", range(3), seconds, "collector-2")
    vote(studio, "a", range(10, 12), OPENS_S + 1)  # these are as near, but their collector is right
    vote(studio, "a", range(20, 29), CLOSES_S + 1)
    for collector in studio.members.values() if is_sealed else ():
        collector.seal()
    run_poll(studio)
    done = result(studio)
    assert re.search(r"the clock of collector-2 was \d\.\d s (ahead|behind)", done.data["doubts"])
    if is_held:
        assert done.last.startswith("provisional: mistimed votes could change the winner (3 ")
    else:
        assert done.last.startswith("final: b wins with 3 of 5") and "harmless: the clock" in done.out


def test_the_votes_of_a_clock_that_is_ahead_are_waited_for(studio):
    read_in_time(studio, -2, 130)
    studio.members["collector-2"].ahead_ms = 5000
    run_poll(studio)
    vote(studio, "b", range(3), CLOSES_S - 1, "collector-2")
    assert "collector-2: 3 events wait in its spool" in studio.poll("result").text


def test_a_stream_is_waited_for_and_its_delayed_votes_hold_the_result(studio, tmp_path):
    read_in_time(studio, -2, 100)
    vote(studio, "a", range(2), 90)
    run_poll(studio)
    assert "the flow guests has not been read up to the closing" in result(studio).last
    vote(studio, "b", range(10, 13), 150, "intake-1")
    studio.read_stream(at(studio, 151), at(studio, 151))
    held = result(studio, "--wait", "--yes")
    assert "delayed votes could change the winner (3 for b); the flow guests was up to 31 s behind" in held.last
    accepted = follow(studio, held, "to record the result as counted")
    assert accepted.code == 0 and "recorded as counted, although delayed votes" in accepted.out
    assert result(studio, "--output", tmp_path / "notary").data["doubts_could_decide"]
    assert "Doubts could change the winner" in (tmp_path / "notary/result.html").read_text()


def test_a_reader_that_had_caught_up_by_the_closing_holds_nothing(studio):
    read_in_time(studio, -2, 70)
    read_in_time(studio, 100, 130)
    vote(studio, "a", range(2), 100, "intake-1")
    vote(studio, "b", range(10, 19), CLOSES_S + 5, "intake-1")
    run_poll(studio)
    assert result(studio).data.items() >= {"final": True, "doubts": ""}.items()


def test_a_result_without_the_readers_word_is_never_proved(studio):
    vote(studio, "a", range(2), 90)
    run_poll(studio)
    studio.reader_port = studio.members["intake-1"].settings.port
    studio.members["intake-1"].server.shutdown()
    studio.members["intake-1"].server.server_close()
    assert "the reader of streams does not say how far it has read" in result(studio).last
    assert re.match("not proved: a wins .* votes may be missing", result(studio, "--as-counted").last)


@pytest.mark.parametrize(("crew", "is_held"), [(4, True), (2, False)])
def test_votes_from_before_the_broadcast_hold_the_result_if_they_could_decide(studio, crew, is_held):
    read_in_time(studio, -700, 130)
    run_poll(studio, -600, "--yes")
    vote(studio, "a", range(crew), -500)
    vote(studio, "b", range(10, 13), 30)
    done = result(studio)
    assert f"off-air votes {'could' if is_held else 'cannot'} change the winner ({crew} against a)" in done.out
    if is_held:
        assert follow(studio, done, "to leave out the votes from before it").code == 0
        assert nonzero(result(studio).data["votes"]) == {"b": 3}
    assert result(studio).last.startswith("final: b wins")


@pytest.mark.parametrize("is_said_later", [False, True])
def test_they_count_if_the_opener_has_said_so(studio, is_said_later):
    read_in_time(studio, -700, 130)
    opened = studio.poll("open", "--at", utc(at(studio, -600)), "--yes" if is_said_later else "--keep-votes")
    assert ("may hold back the result" in opened.text) == is_said_later
    vote(studio, "a", range(4), -500)
    vote(studio, "b", range(10, 13), 30)
    studio.ship()
    if is_said_later:
        assert studio.poll("open", "--keep-votes").data["round"] == 1
    studio.poll("close", "--at", utc(at(studio, CLOSES_S)))
    assert result(studio).last.startswith("final: a wins with 4 of 7")


def test_an_unverified_change_of_mind_is_a_doubt(studio):
    read_in_time(studio, -2, 130)
    vote(studio, "a", range(3), 70)
    vote(studio, "b", range(2), 80, is_verified=False)
    run_poll(studio)
    assert "unverified votes could change the winner (2 for b, 2 against a)" in result(studio).last


def test_without_hbase_only_a_named_round_is_final(studio):
    read_in_time(studio, -2, 130)
    vote(studio, "a", range(3), 70)
    run_poll(studio)
    assert result(studio).code == 0
    studio.hbase.down = True
    unnamed = studio.poll("result")
    assert unnamed.code == 3 and re.search("not proved: a wins .* may have a later round", unnamed.out)
    assert studio.poll("result", "--round", 1).code == 0
