"""A viewer's votes for several places, through the command `poll`."""

import json

import pytest

from primetime.data.storage.spool.directory import ANSWERS_FILE
from tests.support.poll_studio import Studio, instant
from tests.support.polls import ballot, nonzero, recount


@pytest.fixture
def studio(tmp_path, server, monkeypatch):
    with Studio(tmp_path, server, monkeypatch, "marked") as studio:
        declare(studio, 3)
        yield studio


def declare(studio, votes):
    studio.declare(f"{{choices: [a, b, 7], votes_per_viewer: {votes}}}")


def vote(studio, choice, *places, token_s=3600):
    instant()
    studio.send([ballot("ann", choice, show=studio.show, place=place) for place in places], token_s=token_s)
    studio.ship()
    instant()


def final(studio, votes):
    studio.poll("close")
    result = studio.poll("result", "--as-counted", "--output", studio.folder / "notary").data
    assert nonzero(result["votes"]) == studio.live() == recount(studio.folder / "notary") == votes
    return result


def test_the_last_valid_vote_of_each_place_counts_up_to_the_number_of_the_opening(studio):
    assert "each viewer has 3 votes" in studio.poll("open").text
    declare(studio, 5)
    vote(studio, "b", 2, 3, token_s=-5)
    vote(studio, "b", None, 2.0)
    vote(studio, "a", 1, 0, 4, -1, 1.5, True, "", [2], {})
    vote(studio, 7, "2", 4)
    published = (studio.members["collector-1"].spool / ANSWERS_FILE).read_text().splitlines()[0].split("\t")[4]
    result = final(studio, {"a": 1, "7": 1})
    assert result["votes_per_viewer"] == json.loads(published)["votes_per_viewer"] == 3
    assert (result["replaced"], result["invalid"], nonzero(result["unverified_voters"])) == (2, 9, {"b": 1})
    assert "Each voter has 3 numbered votes" in (studio.folder / "notary/result.html").read_text()


def test_a_poll_with_one_vote_ignores_the_place(studio):
    declare(studio, 1)
    studio.poll("open")
    vote(studio, "a", 1, 2)
    vote(studio, "b", {"city": "Berlin"})
    assert final(studio, {"b": 1})["replaced"] == 2


def test_a_new_round_empties_all_places_and_a_correction_fills_them_again(studio):
    studio.poll("open")
    vote(studio, "a", 1, 2, 3)
    declare(studio, 2)
    assert "leaves out 3 votes" in studio.poll("open", "--again", "--drop-votes").text
    assert studio.server.client().keys("vote:*") == []
    vote(studio, "b", 2)
    studio.poll("open", "--at", "4m")
    final(studio, {"a": 1, "b": 1})


def test_a_poll_that_was_never_opened_has_all_places_when_it_closes(studio):
    vote(studio, "a", 1, 2, 3, 4)
    assert studio.live() == {"a": 1}
    studio.poll("close", "--yes")
    assert studio.live() == {"a": 3}
    studio.poll("open", "--at", "1m")
    final(studio, {"a": 3})
