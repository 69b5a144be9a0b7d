"""The job after a show, with a real PostgreSQL: files, audiences and suggestions match the events or stay unchanged."""

import json
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator
from datetime import datetime
from pathlib import Path
from typing import Any

import duckdb
import msgspec
import psycopg
import pytest

from primetime.agents.audience import parquet, swap
from primetime.agents.audience.settle import settle
from primetime.core.errors import PrimetimeError
from primetime.core.shows.latest_shows import CalendarEntry
from primetime.data.storage.warehouse.audiences import FRIENDS, SIMILAR, Audience, Shows, Suggestions
from primetime.shows.audience import friends
from primetime.shows.rehearsal.seeding import seed_items
from tests.support.broadcasts import WEEKS, config, deliver, event, opened, votes
from tests.support.servers.postgres_server import PostgresServer

pytestmark = pytest.mark.release


@pytest.fixture(scope="module")
def server() -> Iterator[PostgresServer]:
    server = PostgresServer()
    yield server
    server.remove()


@pytest.fixture
def warehouse(server: PostgresServer) -> PostgresServer:
    server.empty()
    return server


def rows(server: PostgresServer, query: str) -> list[Any]:
    with server.connect("reader") as connection:
        return connection.execute(query).fetchall()


def answer(server: PostgresServer, viewer: str) -> dict[str, Any]:
    """What the app would get, or nothing."""
    with server.connect("app") as connection:
        found = connection.execute("SELECT answer FROM answers WHERE viewer = %s", [viewer]).fetchone()
    return json.loads(found[0]) if found else {}


def test_a_show_s_file_has_each_of_its_events(warehouse: PostgresServer, tmp_path: Path) -> None:
    odd = ['a "quote"', "two\nlines", "a,comma", "", "\\N", "NULL", "Ünï 👍", None]
    deliver(warehouse, [event(number, "quiz-1", user, "say", text=user) for number, user in enumerate(odd)])
    assert settle(config(warehouse, tmp_path), ["quiz-1"]).shows == {"quiz-1": len(odd)}
    found = duckdb.execute(
        "SELECT viewer, data->>'text' FROM read_parquet(?) ORDER BY id", [str(parquet.file_of(tmp_path, "quiz-1"))]
    ).fetchall()
    assert found == [(user, user) for user in odd]
    assert [path.name for path in tmp_path.iterdir()] == ["show_id=quiz-1"]


def test_an_audience_has_viewers_with_an_action_in_a_number_of_shows(warehouse: PostgresServer, tmp_path: Path) -> None:
    deliver(warehouse, votes(anna="12", ben="123", cleo="124", dora="1", emil="3"))
    settle(config(warehouse, tmp_path), list(WEEKS))
    assert rows(warehouse, "SELECT viewer FROM audience_members WHERE audience = 'loyal'") == [("anna",), ("ben",)]
    assert answer(warehouse, "anna") == {"viewer": "anna", "audiences": ["loyal"], "suggestions": []}


@pytest.mark.parametrize(("test", "crowd"), [("quiz-29991231", 1), ("quiz", 1), ("drill", 1), ("typo", 1001)])
def test_a_test_vote_does_not_become_the_latest_show(
    warehouse: PostgresServer, tmp_path: Path, test: str, crowd: int
) -> None:
    declared = config(
        warehouse,
        tmp_path,
        audiences={"tonight": Audience(within=Shows(this=True)), "named": Audience(within=Shows(named=(test,)))},
        calendar=(CalendarEntry("quiz", datetime(2020, 1, 1, 20), "Europe/Berlin", 1),),
    )
    members = "SELECT audience, viewer FROM audience_members ORDER BY 1"
    deliver(warehouse, [event(0, "quiz-4", "tester", "vote").replace("quiz-4", test)])
    settle(declared, [test])
    assert rows(warehouse, members) == [("named", "tester"), ("tonight", "tester")]
    deliver(warehouse, [event(n, "quiz-1", "anna", "vote").replace("quiz-1", "quiz-20200103") for n in range(crowd)])
    deliver(warehouse, [event(n, "quiz-2", "late", "vote").replace("quiz-2", "quiz-20200102") for n in range(crowd)])
    settle(declared, ["quiz-20200102", "quiz-20200103"])
    assert rows(warehouse, members) == [("named", "tester"), ("tonight", "anna")]


def test_suggestions_are_new_items_of_friends_and_similar_viewers(warehouse: PostgresServer, tmp_path: Path) -> None:
    deliver(warehouse, opened(anna="x", ben="xy", cleo="xy", dora="z"))
    with warehouse.connect() as connection:
        connection.execute("INSERT INTO friends VALUES ('anna', 'dora'), ('anna', 'ben')")
    settle(config(warehouse, tmp_path), [WEEKS[-1]])
    assert answer(warehouse, "anna")["suggestions"] == [
        {"item": "y", "friends": 1, "goes_with": "x"},
        {"item": "z", "friends": 1},
    ]
    assert answer(warehouse, "ben") == {}


def test_each_seeded_viewer_with_items_gets_suggestions_of_both_kinds(
    warehouse: PostgresServer, tmp_path: Path
) -> None:
    declared = Suggestions("tap", ("page", "name"))
    deliver(warehouse, [each.decode() for each in seed_items.events("quiz-1", 1, declared)])
    with warehouse.connect() as connection:
        friends.store(connection, seed_items.friends("quiz-1", 1))
    settle(config(warehouse, tmp_path, suggestions=declared), ["quiz-1"])
    answers = {viewer: json.loads(text) for viewer, text in rows(warehouse, "SELECT viewer, answer FROM answers")}
    assert answers.keys() == {viewer.user for viewer in seed_items.viewers("quiz-1", 1)}
    for each in answers.values():
        assert {key for suggested in each["suggestions"] for key in suggested} == {"item", "friends", "goes_with"}


@pytest.mark.parametrize(("source", "items"), [(SIMILAR, ["y"]), (FRIENDS, ["z"])])
def test_suggestions_are_made_from_the_declared_source_alone(
    warehouse: PostgresServer, tmp_path: Path, source: str, items: list[str]
) -> None:
    deliver(warehouse, opened(anna="x", ben="xy", dora="z"))
    with warehouse.connect() as connection:
        connection.execute("INSERT INTO friends VALUES ('anna', 'dora')")
    declared = config(warehouse, tmp_path, suggestions=Suggestions("open", ("item",), (source,)))
    settle(declared, [WEEKS[-1]])
    assert [each["item"] for each in answer(warehouse, "anna")["suggestions"]] == items


@pytest.mark.parametrize("name", ["it's'); DROP TABLE friends; --", '$price "\\" in €', "/a", "$"])
def test_names_may_contain_any_character(warehouse: PostgresServer, tmp_path: Path, name: str) -> None:
    deliver(warehouse, [event(1, "quiz-1", name, name, **{name: {name: name}})])
    declared = config(
        warehouse, tmp_path, audiences={name: Audience(did=(name,))}, suggestions=Suggestions(name, (name, name))
    )
    settle(declared, ["quiz-1"])
    assert rows(warehouse, "SELECT audience, viewer FROM audience_members") == [(name, name)]
    assert rows(warehouse, "SELECT viewer, item FROM viewer_items") == [(name, name)]


def test_an_interrupted_run_keeps_the_old_tables(warehouse: PostgresServer, tmp_path: Path) -> None:
    deliver(warehouse, votes(anna="12", ben="3"))
    settle(config(warehouse, tmp_path), list(WEEKS[:3]))
    before = _tables(warehouse)
    deliver(warehouse, votes(100, cleo="12"))
    for step in ("writing the file of quiz-2", "computing suggested", "bringing viewer_shows", "bringing answers"):
        with pytest.raises(KeyboardInterrupt):
            settle(config(warehouse, tmp_path), ["quiz-1", "quiz-2"], _interrupt_at(step))
        assert _tables(warehouse) == before
    settle(config(warehouse, tmp_path), ["quiz-1", "quiz-2"])
    assert answer(warehouse, "cleo")["audiences"] == ["loyal"]


def _interrupt_at(step: str) -> Callable[[str], None]:
    def say(line: str) -> None:
        if line.startswith(step):
            raise KeyboardInterrupt

    return say


def _tables(server: PostgresServer) -> dict[str, list[Any]]:
    return {table: rows(server, f"SELECT * FROM {table} ORDER BY 1, 2") for table in swap.TABLES}


def test_a_run_that_is_killed_leaves_nothing_that_stops_the_next_one(warehouse: PostgresServer, tmp_path: Path) -> None:
    deliver(warehouse, votes(anna="12"))
    declared = tmp_path / "audience.json"
    declared.write_bytes(msgspec.json.encode(config(warehouse, tmp_path / "shows"), enc_hook=str))
    command = [sys.executable, "-m", "primetime.agents.audience", "settle", "--config", str(declared), "quiz-1"]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as job:
        assert job.stderr
        for line in job.stderr:
            if "bringing" in line:
                break
        job.kill()
    assert job.returncode == -signal.SIGKILL
    assert rows(warehouse, "SELECT count(*) FROM viewer_shows") == [(0,)]
    subprocess.run([*command, "quiz-2"], check=True, stderr=subprocess.DEVNULL)
    assert rows(warehouse, "SELECT count(*) FROM viewer_shows") == [(2,)]


def test_a_long_query_holds_the_new_tables_up_and_no_other_reader(warehouse: PostgresServer, tmp_path: Path) -> None:
    deliver(warehouse, votes(anna="12"))
    with warehouse.connect("reader", autocommit=False) as analyst:
        analyst.execute("SELECT count(*) FROM viewer_shows")
        with warehouse.connect(autocommit=False) as connection:
            swap.create_new_tables(connection)
            with pytest.raises(PrimetimeError, match="queries on viewer_shows"):
                swap.finish(connection, ["reader"], timeout_s=0)
            assert rows(warehouse, "SELECT count(*) FROM answers") == [(0,)]
            analyst.rollback()
            swap.finish(connection, ["reader"], timeout_s=0)


def test_a_query_that_fails_keeps_its_audience_and_stops_no_other(warehouse: PostgresServer, tmp_path: Path) -> None:
    deliver(warehouse, votes(anna="1", ben="2"))
    good = Audience(sql="SELECT viewer, show_id FROM events WHERE show_id = 'quiz-1'; -- the first\n")
    settle(config(warehouse, tmp_path, audiences={"first": good}), ["quiz-1", "quiz-2"])
    queries = {
        "first": "SELECT viewer FROM event",
        "host": "SELECT column0 AS viewer FROM read_csv('/etc/passwd')",
        "more": "SELECT 1 AS viewer; COPY (SELECT 1) TO '/tmp/x'",
        "write": "COPY (SELECT 1) TO '/tmp/x'",
        "nobody": "SELECT show_id FROM events",
    }
    declared = {name: Audience(sql=sql) for name, sql in queries.items()}
    done = settle(config(warehouse, tmp_path, audiences={**declared, "all": Audience()}), ["quiz-1"])
    assert done.wrong.keys() == queries.keys()
    assert "no column viewer" in done.wrong["nobody"]
    assert rows(warehouse, "SELECT audience, viewer FROM audience_members") == [
        ("all", "anna"),
        ("all", "ben"),
        ("first", "anna"),
    ]


def test_only_finished_shows_are_settled_automatically(warehouse: PostgresServer, tmp_path: Path) -> None:
    deliver(warehouse, votes(anna="12"))
    live, over = config(warehouse, tmp_path, quiet_s=3600), config(warehouse, tmp_path, quiet_s=0)
    assert settle(live).shows == {}
    assert settle(over).shows == {"quiz-1": 1, "quiz-2": 1}
    assert settle(over).rows == {}
    assert settle(config(warehouse, tmp_path, quiet_s=0, audiences={})).rows["viewer_shows"] == 2
    deliver(warehouse, votes(100, ben="2"))
    assert settle(over).shows == {"quiz-2": 2}
    deliver(warehouse, [event(200, "quiz-1", "anna", "join").replace("quiz-1", "drill")])
    assert settle(over).shows == {}


def test_the_file_of_a_show_whose_events_are_gone_from_postgresql_stays(
    warehouse: PostgresServer, tmp_path: Path
) -> None:
    deliver(warehouse, votes(anna="1"))
    settle(config(warehouse, tmp_path), ["quiz-1"])
    with warehouse.connect() as connection:
        connection.execute("DROP TABLE events_1")
        with pytest.raises(PrimetimeError, match="PostgreSQL has no events of quiz-1"):
            settle(config(warehouse, tmp_path), ["quiz-1"])
        connection.execute("UPDATE shows SET dropped = now()")
    with pytest.raises(PrimetimeError, match="in its file only"):
        settle(config(warehouse, tmp_path), ["quiz-1"])
    assert parquet.shows(tmp_path) == ["quiz-1"]


def test_only_one_process_settles_at_a_time(warehouse: PostgresServer, tmp_path: Path) -> None:
    deliver(warehouse, votes(anna="1"))

    def second(_: str) -> None:
        settle(config(warehouse, tmp_path), ["quiz-1"])

    with pytest.raises(PrimetimeError, match="another run"):
        settle(config(warehouse, tmp_path), ["quiz-1"], second)


def test_new_tables_have_the_old_permissions(warehouse: PostgresServer, tmp_path: Path) -> None:
    deliver(warehouse, votes(anna="12"))
    settle(config(warehouse, tmp_path), ["quiz-1"])
    with warehouse.connect("shipper") as stranger, pytest.raises(psycopg.errors.InsufficientPrivilege):
        stranger.execute("SELECT * FROM answers")
    assert rows(warehouse, "SELECT count(*) FROM answers") == [(0,)]


def test_an_old_show_is_dropped_only_when_its_file_is_written(warehouse: PostgresServer, tmp_path: Path) -> None:
    deliver(warehouse, votes(anna="12"))
    settle(config(warehouse, tmp_path, quiet_s=3600))
    warehouse.run("tidy.sh.j2", keep=1)
    assert rows(warehouse, "SELECT count(DISTINCT show_id) FROM events") == [(2,)]
    settle(config(warehouse, tmp_path), ["quiz-1"])
    warehouse.run("tidy.sh.j2", keep=1)
    assert rows(warehouse, "SELECT show_id FROM events") == [("quiz-2",)]
    settle(config(warehouse, tmp_path), ["quiz-2"])
    assert rows(warehouse, "SELECT count(*) FROM viewer_shows") == [(2,)]


def test_an_unreachable_postgresql_is_a_clear_error(tmp_path: Path) -> None:
    declared = tmp_path / "audience.json"
    declared.write_text(json.dumps({"database": f"host={tmp_path} dbname=warehouse", "parquet": str(tmp_path)}))
    command = [sys.executable, "-m", "primetime.agents.audience", "settle", "--config", str(declared)]
    done = subprocess.run(command, capture_output=True, text=True)
    assert (done.returncode, len(done.stderr.splitlines())) == (1, 1)
    assert done.stderr.startswith("PostgreSQL: ")
