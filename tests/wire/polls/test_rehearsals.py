"""A rehearsal is a round that needs no confirmation, is never final, and gives way to the show."""

import re
from datetime import timedelta

import pytest

from primetime.core.terminal.console import Console
from primetime.data.storage.polls import in_hbase
from primetime.data.storage.polls.records import parse_polls
from primetime.shows.polls.times import utc
from primetime.shows.ready.polls import list_polls
from primetime.topology.shows import series
from tests.support.poll_studio import Studio, instant
from tests.support.polls import ballot, nonzero


@pytest.fixture
def studio(tmp_path, server, monkeypatch):
    with Studio(tmp_path, server, monkeypatch) as studio:
        yield studio


@pytest.fixture
def afternoon(studio):
    """The broadcast begins in five hours. Its date may be another one then, so the collector's shows follow."""
    studio.start += timedelta(hours=5)
    studio.last_week, studio.show = (f"quiz-{studio.start + timedelta(days):%Y%m%d}" for days in (0, 7))
    studio.declare("[a, b]")
    studio.terminate("collector-1")
    studio.adopt()
    studio.launch("collector-1")
    return studio


def vote(studio, show=None, **choices):
    instant()
    studio.send([ballot(user, choice, show=show or studio.show) for user, choice in choices.items()])
    studio.ship()
    instant()


def recorded(studio):
    return parse_polls(in_hbase.read(studio.hbase))[studio.show, "final"]


def last_line(done):
    return done.out.splitlines()[-1]


def test_a_rehearsal_asks_nothing_and_is_marked_everywhere(afternoon, tmp_path):
    opened = afternoon.poll("open", "--rehearsal", show="quiz")
    since = series.broadcast_named(afternoon.topology, afternoon.show).since
    assert (opened.code, opened.data["rehearsal"], opened.data["closed_ms"]) == (0, True, since.timestamp() * 1000)
    vote(afternoon, ann="a")
    assert afternoon.live() == {"a": 1} and recorded(afternoon).state(instant()) == "open"
    assert "already a rehearsal" in afternoon.poll("open", "--rehearsal").text
    closed = afternoon.poll("close", show="quiz")
    done = afternoon.poll("result", "--wait", "--output", tmp_path / "notary", show="quiz")
    assert (closed.code, done.code, done.data["final"]) == (0, 3, False)
    assert "warning" not in opened.text + closed.text + done.text
    assert re.fullmatch(r"rehearsal: a wins with 1 of 1 vote \(.*, a rehearsal\)", last_line(done))
    page = (tmp_path / "notary/result.html").read_text()
    assert "Rehearsal, not a result" in page and "Final result" not in page
    assert "a rehearsal, closed since" in afternoon.run("poll", "list").out
    assert "warning" not in list_polls(afternoon.inventory(afternoon.topology), afternoon.show)
    answer = recorded(afternoon).answer(instant(), None, has_token=True)
    assert (answer["state"], answer["final"], answer["rehearsal"]) == ("closed", False, True)
    assert afternoon.poll("open", "--rehearsal").data.items() >= {"round": 2, "rehearsal": True}.items()


def test_phones_see_an_unopened_poll_once_the_show_is_on_air(afternoon):
    ends_ms = afternoon.poll("open", "--rehearsal").data["closed_ms"]
    before, after = (recorded(afternoon).answer(ms, {"a": 4}, has_token=True) for ms in (ends_ms - 1, ends_ms))
    assert (before["state"], before["rehearsal"]) == ("open", True)
    assert (after["state"], after["round"], after["rehearsal"], after["votes"]) == ("unopened", 2, False, None)
    assert after["revision"] > before["revision"]


@pytest.mark.parametrize("has_ended", [False, True])
@pytest.mark.parametrize(("options", "away"), [((), ""), (("--again",), ""), ((), "HBase"), ((), "Redis")])
def test_the_real_opening_after_it_is_an_ordinary_one(studio, has_ended, options, away):
    assert studio.poll("open", "--rehearsal", *("--at", "10m") * has_ended).code == 0  # the show has begun since
    if not has_ended:
        vote(studio, ann="a", bob="a")
    revision = recorded(studio).answer(instant(), None, has_token=True)["revision"]
    studio.hbase.down, studio.is_redis_away = away == "HBase", away == "Redis"
    opened = studio.poll("open", *options)
    studio.hbase.down = studio.is_redis_away = False
    assert (opened.code, opened.data["round"], opened.data["rehearsal"]) == (0, 2, False), opened.text
    assert away or "warning" not in opened.text
    vote(studio, cyd="b")
    studio.poll("close")
    assert last_line(studio.poll("result")).startswith("final: b wins with 1 of 1 vote")
    assert recorded(studio).revision >= revision + (not has_ended)
    assert recorded(studio).earlier[0].closed_ms <= opened.data["opened_ms"]


def test_on_air_a_rehearsal_that_has_ended_is_not_taken_for_the_vote(studio):
    studio.poll("open", "--rehearsal", "--at", "10m")
    assert "was never opened" in studio.poll("close").text
    assert last_line(studio.poll("result")).startswith("provisional: the poll is not closed")


def test_a_rehearsal_replaces_a_real_round_only_on_purpose(studio):
    studio.poll("open")
    vote(studio, ann="a")
    refused = studio.poll("open", "--rehearsal", "--yes")
    assert refused.code == 2 and re.search("(?s)is a real one.*add --again", refused.text)
    assert "--drop-votes" in studio.poll("open", "--rehearsal", "--again", "--yes").text
    assert recorded(studio).round == 1


def test_the_votes_of_a_rehearsal_become_real_ones_only_on_purpose(studio):
    opened = utc(studio.poll("open", "--rehearsal").data["opened_ms"])
    studio.send([ballot("ann", "a", show=studio.show, poll_round=1)])
    studio.ship()
    instant()
    refused = studio.poll("open", "--at", opened, "--yes")
    assert refused.code == 2 and re.search("(?s)adds 1 vote of round 1.*add --keep-votes", refused.text)
    assert studio.poll("open", "--at", opened, "--keep-votes").code == 0
    studio.poll("close")
    assert last_line(studio.poll("result")).startswith("final: a wins with 1 of 1 vote")


@pytest.mark.parametrize(("answers", "is_rehearsal"), [("y", True), ("ny", False), ("nn", None)])
def test_off_air_the_question_offers_a_rehearsal_first(afternoon, answers, is_rehearsal):
    assert re.search("(?s)add --rehearsal.*--keep-votes.*--yes", afternoon.poll("open").text)
    console, remaining = Console(quiet=True), iter(answers)
    console.can_ask = lambda: True
    console.ask = lambda _: next(remaining)
    assert afternoon.poll("open", console=console).data.get("rehearsal") is is_rehearsal


def test_for_an_order_a_series_name_never_means_a_broadcast_that_is_over(afternoon):
    old = afternoon.last_week
    afternoon.poll("open", "--yes", show=old)
    vote(afternoon, old, ann="a")
    refused = afternoon.poll("close", "--yes", show="quiz")
    assert refused.code == 2 and re.search(f"(?s){old} is over.*poll close {old} final .*--at", refused.text)
    afternoon.poll("close", show=old)
    announced = afternoon.poll("result", show="quiz")
    assert (announced.code, announced.data["show"]) == (0, old) and "warning" not in announced.text
    assert afternoon.poll("open", "--again", "--yes", show="quiz").data["show"] == afternoon.show
    assert nonzero(afternoon.poll("result", show=old).data["votes"]) == {"a": 1}
    assert afternoon.poll("result", show="quiz").data["show"] == afternoon.show


def test_a_vote_for_another_poll_s_rehearsal_is_stray_only_after_that_has_ended(afternoon):
    afternoon.poll("open", "--keep-votes")
    afternoon.poll("open", "--rehearsal", name="semi")
    instant()
    afternoon.send([ballot(user, "b", poll="semi", show=afternoon.show) for user in ("ann", "ben")])
    instant()
    afternoon.poll("close", name="semi")
    instant()
    afternoon.send([ballot("carl", "b", poll="semi", show=afternoon.show)])
    afternoon.ship()
    assert afternoon.poll("result").data["stray"] == 1


def test_advice_after_a_rehearsal_names_the_round_that_was_opened(afternoon):
    afternoon.poll("open", "--rehearsal")
    instant()
    opened = afternoon.poll("open", "--round", "1", "--yes")
    assert opened.data["round"] == 2 and "--round 2 --keep-votes" in opened.text
