"""A vote counts in at most one round, the one in which it was cast."""

import csv
import io

import pytest

from primetime.data.storage.polls import in_hbase
from primetime.data.storage.polls.records import parse_windows
from primetime.shows.ledger.recount_from_hbase import is_void
from primetime.shows.polls.times import utc
from tests.support.poll_studio import Studio, instant
from tests.support.polls import ballot, nonzero, recount


@pytest.fixture
def studio(tmp_path, server, monkeypatch):
    with Studio(tmp_path, server, monkeypatch, "marked") as studio:
        yield studio


def send(studio, *votes, token_s=3600):
    instant()
    studio.send(votes, token_s=token_s)
    studio.ship()
    instant()


def test_a_vote_that_waits_or_is_repeated_does_not_count_in_the_next_round(studio, tmp_path):
    repeated, waiting = (ballot(user, "a", show=studio.show, poll_round=1) for user in ("ann", "bob"))
    of_old_client, once_unverified = (ballot(user, "a", show=studio.show) for user in ("cyd", "dan"))
    studio.poll("open")
    send(studio, repeated, of_old_client)
    send(studio, once_unverified, token_s=-5)
    studio.poll("close")
    assert studio.poll("result").data["votes"] == {"a": 2, "b": 0}

    studio.poll("open", "--again")
    send(studio, repeated, waiting, ballot("eve", "b", show=studio.show, poll_round=2))
    assert studio.live() == {"b": 1}
    windows = parse_windows(in_hbase.read(studio.hbase))
    assert is_void(studio.show, waiting, [instant()], windows, None)  # so `ledger reconcile` leaves it out too
    send(studio, of_old_client, once_unverified, ballot("fay", "b", show=studio.show))
    studio.poll("close")
    done = studio.poll("result", "--output", tmp_path / "notary")
    assert (done.code, done.data["early"]) == (0, 5)  # with the unverified copy
    assert nonzero(done.data["votes"]) == recount(tmp_path / "notary") == {"b": 2}
    table = studio.run("events", studio.show, "--csv", "--poll", "final").out.removeprefix("\ufeff")
    reasons = sorted((row["reason"], row["viewer"]) for row in csv.DictReader(io.StringIO(table)))
    assert reasons == [("", "eve"), ("", "fay"), *(("early", user) for user in ("ann", "bob", "cyd", "dan", "dan"))]


@pytest.mark.parametrize("is_first_closed", [True, False])
def test_a_closing_without_hbase_also_closes_a_round_that_has_begun_without_redis(studio, is_first_closed):
    studio.poll("open")
    if is_first_closed:
        studio.poll("close")
    studio.is_redis_away = True
    assert studio.poll("open", "--again", "--yes").data["round"] == 2
    studio.is_redis_away = False
    studio.send([ballot("ann", "a", show=studio.show)])
    instant()
    studio.hbase.down = True
    done = studio.poll("close")
    assert done.code == 0 and "for round 1 and any later one" in done.text
    studio.hbase.down = False
    send(studio, ballot("bob", "b", show=studio.show))
    result = studio.poll("result")
    assert (result.code, result.data["round"], nonzero(result.data["votes"]), result.data["late"]) == (
        0,
        2,
        {"a": 1},
        1,
    )
    assert studio.poll("open", "--again").data["closed_ms"] is None


def test_an_opening_that_is_set_back_takes_over_the_votes_of_the_round_before(studio):
    opened_ms = studio.poll("open").data["opened_ms"]
    send(studio, ballot("ann", "a", show=studio.show, poll_round=1))
    studio.poll("close")
    studio.poll("open", "--again")
    studio.poll("open", "--at", utc(opened_ms))
    studio.poll("close")
    assert nonzero(studio.poll("result").data["votes"]) == studio.live() == {"a": 1}
    assert "round 2 has taken over votes of this round" in studio.poll("result", "--round", 1, "--as-counted").text


def test_the_votes_of_a_final_round_count_again_only_on_purpose(studio):
    opened = utc(studio.poll("open").data["opened_ms"])
    send(studio, ballot("ann", "a", show=studio.show))
    studio.poll("close")
    assert studio.poll("result").code == 0
    refused = studio.poll("open", "--again", "--at", opened, "--yes")
    assert refused.code == 2 and "adds 1 vote of round 1, which has a final result" in refused.text
