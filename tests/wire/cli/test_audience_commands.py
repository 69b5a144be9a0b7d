"""The output of the audience commands with a settled warehouse."""

import json
from collections.abc import Iterator
from contextlib import nullcontext
from pathlib import Path
from random import Random
from typing import Any

import psycopg
import pytest

from primetime.agents.audience.settle import settle
from primetime.cli import audience, show_audience, suggest
from primetime.core.errors import UsageError
from primetime.core.terminal.console import Console
from primetime.shows.audience import friends, questions
from primetime.shows.audience.rundown import Part
from primetime.workflows.data import warehouse
from tests.support.broadcasts import config, deliver, event, opened, votes
from tests.support.servers.postgres_server import PostgresServer

PARTS = [Part(0, 60_000, "Hello"), Part(60_000, 120_000, "Round")]


@pytest.fixture(scope="module")
def postgres(tmp_path_factory: pytest.TempPathFactory) -> Iterator[psycopg.Connection[Any]]:
    """Anna and Ben are loyal but away in quiz-4; each opens what the other has not."""
    server = PostgresServer()
    late = [
        event(500 + number, "quiz-4", user, "answer", 70_000) for number, user in enumerate(["cleo", "cleo", "dora"])
    ]
    deliver(server, [*votes(anna="12", ben="123", cleo="4"), *opened(cleo="xy", dora="x"), *late])
    settle(config(server, tmp_path_factory.mktemp("shows")), [f"quiz-{week}" for week in "1234"])
    with server.connect() as connection:
        yield connection
    server.remove()


def result(capsys: pytest.CaptureFixture[str]) -> Any:
    return json.loads(capsys.readouterr().out.splitlines()[-1])


def test_a_show_s_viewers_are_shown_by_part(
    postgres: psycopg.Connection[Any], capsys: pytest.CaptureFixture[str]
) -> None:
    assert show_audience.print_audience(postgres, "quiz-4", PARTS, Console(as_json=True)) == 0
    report = result(capsys)
    assert [(part["part"], part["events"], part["viewers"], part["a_minute"]) for part in report["parts"]] == [
        ("Hello", 4, 2, 4.0),
        ("Round", 3, 2, 3.0),
    ]
    assert report["retention"][0] == {"show": "quiz-4", "viewers": 2, "also_here": 2}
    assert report["retention"][1] == {"show": "quiz-3", "viewers": 1, "also_here": 0}
    assert report["audiences"] == {"loyal": {"viewers": 2, "here": 0}}


def test_a_rundown_stays_until_there_is_another(
    postgres: psycopg.Connection[Any], capsys: pytest.CaptureFixture[str]
) -> None:
    show_audience.print_audience(postgres, "quiz-3", PARTS, Console())
    show_audience.print_audience(postgres, "quiz-3", PARTS[:1], Console())
    capsys.readouterr()
    show_audience.print_audience(postgres, "quiz-3", [], Console())
    assert capsys.readouterr().out.splitlines()[:2] == [
        "position   events  per minute  viewers  part",
        "0:00-1:00  1       1           1        Hello",
    ]


def test_a_show_without_a_rundown_is_shown_in_parts_of_ten_minutes(
    postgres: psycopg.Connection[Any], capsys: pytest.CaptureFixture[str]
) -> None:
    show_audience.print_audience(postgres, "quiz-1", [], Console(as_json=True))
    assert [(part["from_ms"], part["to_ms"], part["events"]) for part in result(capsys)["parts"]] == [(0, 600_000, 2)]


def test_a_show_that_was_dropped_keeps_its_curve(
    postgres: psycopg.Connection[Any], capsys: pytest.CaptureFixture[str]
) -> None:
    with postgres.transaction(force_rollback=True):
        postgres.execute("UPDATE shows SET dropped = now() WHERE show_id = 'quiz-4'")
        show_audience.print_audience(postgres, "quiz-4", PARTS, Console(as_json=True))
        assert [(part["events"], part["viewers"]) for part in result(capsys)["parts"]] == [(4, None), (3, None)]


def test_a_show_without_viewers_is_reported(postgres: psycopg.Connection[Any]) -> None:
    with pytest.raises(UsageError, match="the warehouse has no events of quiz-9: choose from quiz-"):
        show_audience.print_audience(postgres, "quiz-9", [], Console())
    with pytest.raises(UsageError, match="the rundown is saved, but"), postgres.transaction():
        show_audience.print_audience(postgres, "quiz-9", PARTS, Console())


def test_an_exported_audience_has_one_viewer_per_line(
    postgres: psycopg.Connection[Any], capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    audience.export(postgres, "loyal", None, Console())
    assert capsys.readouterr().out == "anna\nben\n"
    audience.export(postgres, "loyal", str(tmp_path / "loyal.csv"), Console())
    assert (tmp_path / "loyal.csv").read_text() == "anna\nben\n"


def test_the_history_of_an_audience_is_shown(
    postgres: psycopg.Connection[Any], capsys: pytest.CaptureFixture[str]
) -> None:
    audience.print_one(postgres, "loyal", {"loyal": 2}, Console(as_json=True))
    assert result(capsys)["shows"] == {
        "quiz-3": {"viewers": 1, "events": 1, "votes": 1},
        "quiz-2": {"viewers": 2, "events": 2, "votes": 2},
        "quiz-1": {"viewers": 2, "events": 2, "votes": 2},
    }


def test_a_suggestion_has_its_reason(postgres: psycopg.Connection[Any], capsys: pytest.CaptureFixture[str]) -> None:
    assert suggest.print_suggestions(postgres, "dora", Console()) == 0
    assert capsys.readouterr().out.splitlines() == ["audiences: none", "1. y: viewers who used x also used it"]
    assert suggest.print_suggestions(postgres, "nobody", Console()) == 3
    assert "no answer for this viewer" in capsys.readouterr().err


@pytest.mark.parametrize("content", [b"viewer,friend\na,b\nb,a\na,b\n", "\ufeffa;b\r\nb;a\r\n".encode()])
def test_files_of_friends_are_read_in_all_common_formats(postgres: psycopg.Connection[Any], content: bytes) -> None:
    audience.import_friends(postgres, friends.read(content, "friends.csv").pairs, Console())
    assert postgres.execute("SELECT viewer, friend FROM friends ORDER BY 1").fetchall() == [("a", "b"), ("b", "a")]


def test_a_much_shorter_file_of_friends_replaces_nothing_unless_allowed(postgres: psycopg.Connection[Any]) -> None:
    pairs = [("a", str(number)) for number in range(6)]
    with postgres.transaction(force_rollback=True):
        friends.store(postgres, pairs)
        for fewer in (friends.read(b"viewer,friend\n", "friends.csv").pairs, pairs[:2]):
            with pytest.raises(UsageError, match=r"would replace 6: .* --allow-fewer"):
                friends.store(postgres, fewer)
            assert postgres.execute("SELECT * FROM friends ORDER BY friend").fetchall() == pairs
        assert friends.store(postgres, pairs[:3]).stored == 3
        assert friends.store(postgres, [], allow_fewer=True).stored == 0


def test_an_old_file_of_friends_brings_no_forgotten_viewer_back(postgres: psycopg.Connection[Any]) -> None:
    with postgres.transaction(force_rollback=True):
        postgres.execute("INSERT INTO forgotten (hash) VALUES (lane.viewer_hash('a'))")
        assert friends.store(postgres, [("a", "b"), ("c", "a"), ("b", "c")])[:2] == (1, 2)
        assert postgres.execute("SELECT * FROM friends").fetchall() == [("b", "c")]


def test_a_rundown_that_misses_most_events_is_reported(
    postgres: psycopg.Connection[Any], capsys: pytest.CaptureFixture[str]
) -> None:
    with postgres.transaction(force_rollback=True):
        show_audience.print_audience(postgres, "quiz-4", PARTS[:1], Console())
        assert capsys.readouterr().err == ""
        show_audience.print_audience(postgres, "quiz-4", PARTS[1:], Console())
        assert "57 % of the events are in no part" in capsys.readouterr().err


def test_an_exported_name_is_no_formula_unless_it_must_be_exact(
    postgres: psycopg.Connection[Any], capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    with postgres.transaction(force_rollback=True):
        postgres.execute("INSERT INTO audience_members VALUES ('odd', '=1+1'), ('odd', E'u\\r2')")
        audience.export(postgres, "odd", None, Console())
        audience.export(postgres, "odd", str(tmp_path / "odd.csv"), Console(), exact=True)
    assert capsys.readouterr().out.startswith('\'=1+1\n"u\r2"\n')
    assert (tmp_path / "odd.csv").read_bytes() == b'=1+1\n"u\r2"\n'


@pytest.mark.parametrize(
    ("pairs", "mutual", "stored", "has_hint"),
    [
        (["ab"], False, ["ab"], True),
        (["ab", "aa"], True, ["aa", "ab", "ba"], False),
        (["ab", "ba"], False, ["ab", "ba"], False),
    ],
)
def test_the_direction_of_friends_is_named_or_doubled(postgres, capsys, pairs, mutual, stored, has_hint):
    with postgres.transaction(force_rollback=True):
        audience.import_friends(postgres, map(tuple, pairs), Console(), True, mutual)
        assert sorted(map("".join, postgres.execute("TABLE friends"))) == stored
    assert ("a gets suggestions from b" in capsys.readouterr().out) == has_hint


def test_a_mistake_after_the_first_batch_replaces_no_friends(postgres):
    friends.store(postgres, [("x", "y")], allow_fewer=True)
    with pytest.raises(UsageError, match="not a pair"):
        friends.store(postgres, friends.read(b"a,b\n" * (friends.COPY_PAIRS + 1) + b"c", "f.csv").pairs)
    assert postgres.execute("TABLE friends").fetchall() == [("x", "y")]


def test_100_parts_with_gaps_and_overlaps_are_counted_in_one_pass(postgres):
    chance = Random(1)
    events = [(chance.randrange(1000) * 500, chance.choice([None, *"abcdefgh"])) for _ in range(1000)]
    starts = sorted(chance.sample(range(0, 600_000, 1000), 100))
    parts = [Part(start, start + chance.randrange(1000, 12_000, 1000), "part") for start in starts]
    scanned = "SELECT sum(seq_tup_read + idx_tup_fetch) FROM pg_stat_xact_user_tables WHERE relname LIKE 'events%'"
    with postgres.transaction(force_rollback=True):
        postgres.execute("SELECT lane.open_show('long')")
        rows = [(f"{number:026}", *event) for number, event in enumerate(events)]
        postgres.cursor().executemany("INSERT INTO events VALUES ('long', %s, %s, 0, %s, 'vote')", rows)
        questions.store_rundown(postgres, "long", parts)
        [before] = postgres.execute(scanned).fetchone()
        counted = [(part.events, part.viewers) for part in questions.by_part(postgres, "long")]
        assert postgres.execute(scanned).fetchone()[0] - before == len(events)
        outside = sum(not any(part.from_ms <= at < part.to_ms for part in parts) for at, _ in events)
        assert questions.coverage(postgres, "long") == (len(events), outside)
    inside = []
    for part in parts:
        inside.append([viewer for at, viewer in events if part.from_ms <= at < part.to_ms])
    assert counted == [(len(viewers), len(set(viewers) - {None})) for viewers in inside]


@pytest.fixture
def reader(postgres, monkeypatch):
    with psycopg.connect(postgres.info.dsn, user="reader", password=postgres.info.password, autocommit=True) as reader:
        monkeypatch.setattr(warehouse, "warehouse_of", lambda *_: nullcontext(reader))
        yield reader


@pytest.mark.parametrize(
    "sql",
    [
        "SELECT * FROM events WHERE type LIKE '%e' ORDER BY id; -- all",
        "SELECT 1 AS a, 2 AS a WHERE false",
        "SELECT generate_series(1, 10001)",
        "SHOW jit",
        "SELECT 1; SELECT 2",
        "SET jit = off",
    ],
)
def test_a_streamed_query_has_the_same_rows(reader, sql):
    with warehouse.query(None, sql) as (head, rows):
        whole = head, list(rows)
    with warehouse.query(None, sql, streams=True) as (head, rows):
        assert (head, list(rows)) == whole


@pytest.mark.parametrize(
    ("sql", "message"),
    [("SELECT 1 / (20000 - n) FROM generate_series(1, 20000) AS n", "division by zero"), ("SELEC", "syntax error")],
)
def test_a_streamed_query_fails_before_its_first_row(reader, sql, message):
    with pytest.raises(UsageError, match=message), warehouse.query(None, sql, streams=True):
        pytest.fail("rows were offered")


def test_streamed_rows_wait_in_postgresql_without_a_lock(reader, postgres):
    with warehouse.query(None, "SELECT id FROM events, generate_series(1, 2000)", streams=True) as (_, rows):
        next(iter(rows))
        assert reader.execute("FETCH 1 FROM result").rowcount == 1
        assert postgres.execute("SELECT FROM pg_locks WHERE pid = %s", [reader.info.backend_pid]).rowcount == 0
