"""Counting the table of `events --csv` gives the result that was announced, and that the notary recounts."""

import csv
import io
import json
import random
import re
from collections import Counter
from datetime import UTC, datetime

import duckdb
import pytest

from primetime.artifacts import loops as compiler
from primetime.core.native import loops
from primetime.core.paths import REPO
from primetime.data.storage.polls.tally import KINDS
from primetime.shows.erasure import forget_viewer
from tests.support.faulty_votes import MISTAKES
from tests.support.poll_studio import Studio, instant
from tests.support.polls import ballot, nonzero, recount
from tests.support.viewers import viewer

AWKWARD = ("=1+1", "+4917012345", 'Ann "Q", Jr.', "a;b", "two\nlines", "Zoë", "李", "NA")


@pytest.fixture
def studio(tmp_path, server, monkeypatch):
    with Studio(tmp_path, server, monkeypatch, "marked") as studio:
        yield studio


def table(studio, *options, show=None):
    done = studio.run("events", show or studio.show, "--csv", *options)
    done.rows = list(csv.DictReader(io.StringIO(done.out.removeprefix("\ufeff"), newline="")))
    return done


def counted(rows):
    return Counter(row["choice"] for row in rows if row["counted"] == "1")


def forget(studio, *names):
    forget_viewer.from_hbase(studio.hbase, forget_viewer.find_events(studio.hbase, frozenset(names), print))


def hold_random_poll(studio, chance, places):
    """Votes before, during and after the poll, with each mistake, repeats and forgotten viewers."""
    viewers = [*AWKWARD, *map(viewer, range(30))]
    sent = []

    def draw(number, show=studio.show):
        data = [{"place": chance.randint(1, places)} if places > 1 else {} for _ in range(number)]
        return [ballot(chance.choice(viewers), chance.choice("ab"), chance.randrange(3), show=show, **d) for d in data]

    def send_some(number):
        sent.extend(votes := draw(number))
        studio.send([*votes, *chance.sample(sent, 5)])
        studio.ship()
        instant()

    studio.declare(f"{{choices: [a, b], votes_per_viewer: {places}}}")
    send_some(20)
    studio.poll("open")
    instant()
    send_some(90)
    studio.send(draw(10), token_s=-5)
    studio.send(draw(4, studio.last_week))
    spoilt = [json.dumps(spoil(json.loads(draw(1)[0]))).encode() for _, spoil in MISTAKES.values()]
    for _ in range(2):
        studio.send([*spoilt, ballot(None, "a", show=studio.show), ballot("gone", "b", show=studio.show)])
        instant()
    studio.poll("close")
    instant()
    send_some(20)
    forget(studio, "gone", viewer(0))


@pytest.mark.parametrize("seed", range(4))
def test_table_result_and_recount_agree(studio, tmp_path, monkeypatch, seed):
    compiler.ensure()
    loops.library.cache_clear()
    hold_random_poll(studio, random.Random(seed), places=1 + seed % 2 * 2)
    result = studio.poll("result", "--as-counted", "--output", tmp_path / "notary")
    done = table(studio, "--poll", "final")
    assert (result.code, done.code) == (0, 0)
    assert counted(done.rows) == nonzero(result.data["votes"]) == recount(tmp_path / "notary")
    reasons = Counter(row["reason"] for row in done.rows if row["counted"] == "0")
    assert reasons == {kind: result.data[kind] for kind in KINDS} and all(reasons[kind] for kind in KINDS)

    (file := tmp_path / "votes.csv").write_text(done.out, newline="")
    in_duckdb = duckdb.read_csv(str(file))
    monkeypatch.chdir(tmp_path)
    [query] = re.findall(r"SELECT .* FROM 'votes.csv'.*", (REPO / "docs/data/export.md").read_text())
    assert dict(duckdb.sql(query).fetchall()) == counted(done.rows)
    assert (in_duckdb.columns[0], str(in_duckdb.types[0])) == ("received_utc", "TIMESTAMP")

    monkeypatch.setattr(loops, "library", lambda: None)
    assert sorted(table(studio, "--poll", "final").out.splitlines()) == sorted(done.out.splitlines())


def test_a_row_has_the_time_and_a_name_that_no_spreadsheet_runs(studio):
    studio.poll("open")
    before_ms = instant()
    studio.vote(**dict.fromkeys(AWKWARD, "a"))
    after_ms = instant()
    for options in ((), ("--poll", "final")):
        done = table(studio, *options)
        assert done.out.startswith("\ufeffreceived_utc,viewer,")
        assert {row["viewer"] for row in done.rows} == {"'=1+1", "+4917012345", *AWKWARD[2:]}
        received = datetime.fromisoformat(done.rows[0]["received_utc"]).replace(tzinfo=UTC)
        assert before_ms < received.timestamp() * 1000 < after_ms
        exact = table(studio, *options, "--exact")
        assert exact.out.startswith("received_utc") and {row["viewer"] for row in exact.rows} == set(AWKWARD)


def test_all_events_have_one_row_each_and_say_whether_they_are_verified(studio):
    repeated = ballot("ann", "a", 61_000, show=studio.show, note='a, "b" 📺')
    studio.send([repeated])
    first_ms = instant()
    studio.send([repeated])
    studio.send([ballot("bob", 1989, show=studio.show)], token_s=-5)
    studio.ship()
    bob, ann = table(studio).rows
    assert [bob[name] for name in ("type", "poll", "choice", "verified")] == ["vote", "final", "1989", "0"]
    assert (ann["verified"], json.loads(ann["data"])) == ("1", json.loads(repeated)["data"])
    assert datetime.fromisoformat(f"{ann['received_utc']}Z").timestamp() * 1000 < first_ms
    assert table(studio, "--from", "1:00").rows == [ann]


def test_a_forgotten_viewer_still_counts_without_a_name_but_a_lost_vote_fails_the_table(studio):
    studio.poll("open")
    studio.vote(ann="a", bob="a", cyd="b")
    early = table(studio, "--poll", "final")
    assert early.code == 3 and "has no final result yet" in early.text and len(early.rows) == 3
    studio.poll("close")
    studio.poll("result")
    forget(studio, "ann")
    done = table(studio, "--poll", "final")
    assert (done.code, counted(done.rows), len(done.rows)) == (0, {"a": 2, "b": 1}, 3) and "ann" not in done.text
    studio.hbase.tables["events"].clear()
    done = table(studio, "--poll", "final")
    assert done.code == 3 and "failed: the table has 0 votes for a, and the result has 2" in done.text


def test_an_earlier_round_has_a_table_of_its_own(studio):
    studio.poll("open")
    studio.vote(crew="a")
    instant()
    studio.poll("open", "--again", "--drop-votes")
    instant()
    studio.vote(ann="b")
    assert counted(table(studio, "--poll", "final").rows) == {"b": 1}
    assert counted(table(studio, "--poll", "final", "--round", 1).rows) == {"a": 1}


@pytest.mark.parametrize(
    "options",
    [
        "--poll final",
        "--exact",
        "--csv --follow",
        "--csv --round 1",
        "--csv --poll final --to 1:00",
        "--csv --poll fnal",
    ],
)
def test_options_that_do_not_fit_print_no_table(studio, options):
    done = studio.run("events", studio.show, *options.split())
    assert (done.code, done.out) == (2, "")
