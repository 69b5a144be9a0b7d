"""Settling and lookups with a PostgreSQL that lacks a show, is locked, refuses a query or ends the connection."""

import asyncio
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import msgspec
import psycopg
import pytest

from primetime.agents.audience import __main__ as audience
from primetime.agents.audience import lookup, parquet, swap
from primetime.agents.audience.settle import settle
from primetime.core.errors import PrimetimeError
from primetime.data.storage.warehouse.audiences import Audience
from tests.support.broadcasts import config, deliver, votes
from tests.support.servers.postgres_server import PostgresServer
from tests.support.waiting import TIMEOUT_S, sleep_of_this_test

LARGE = 1 << 20  # more than a socket's buffer, so it arrives in parts


@pytest.fixture(scope="module")
def warehouse() -> Iterator[PostgresServer]:
    server = PostgresServer()
    deliver(server, votes(anna="12"))
    yield server
    server.remove()


def test_an_unknown_show_gets_no_file(warehouse: PostgresServer, tmp_path: Path) -> None:
    with pytest.raises(PrimetimeError, match="the warehouse has no show quiz: it has quiz-1, quiz-2"):
        settle(config(warehouse, tmp_path), ["quiz-1", "quiz"])
    assert parquet.shows(tmp_path) == []


def test_a_file_is_not_replaced_if_postgresql_has_lost_its_show(warehouse: PostgresServer, tmp_path: Path) -> None:
    deliver(warehouse, votes(100, ben="3"))
    settle(config(warehouse, tmp_path), ["quiz-1", "quiz-2", "quiz-3"])
    before = parquet.file_of(tmp_path, "quiz-3").read_bytes()
    with warehouse.connect() as postgres:
        postgres.execute("DELETE FROM events WHERE show_id = 'quiz-3'")
        try:
            with pytest.raises(PrimetimeError, match="PostgreSQL has no events of quiz-3, so its file is unchanged"):
                settle(config(warehouse, tmp_path), ["quiz-3"])
        finally:
            postgres.execute("DELETE FROM settled; DELETE FROM shows WHERE show_id = 'quiz-3'")
    assert parquet.file_of(tmp_path, "quiz-3").read_bytes() == before


def test_a_lost_connection_ends_the_run_at_its_first_show(
    warehouse: PostgresServer, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def write(duck: Any, postgres: psycopg.Connection[Any], show: str, *_: Path) -> None:
        tried.append(show)
        postgres.execute("SELECT pg_advisory_unlock_all(), pg_terminate_backend(pg_backend_pid())")

    tried: list[str] = []
    monkeypatch.setattr(parquet, "write", write)
    with pytest.raises(psycopg.OperationalError):
        settle(config(warehouse, tmp_path), ["quiz-1", "quiz-2"])
    assert tried == ["quiz-1"]


def test_a_failed_audience_is_logged_and_gives_exit_code_3(
    warehouse: PostgresServer, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    declared = config(warehouse, tmp_path, audiences={"broken": Audience(sql="SELECT viewer FROM nowhere")})
    (file := tmp_path / "config.json").write_bytes(msgspec.json.encode(declared, enc_hook=str))
    monkeypatch.setattr("sys.argv", ["audience", "settle", "quiz-1", "quiz-2", "--config", str(file)])
    assert audience.main() == 3
    assert "audience broken retains its previous viewers" in caplog.text


def test_new_tables_are_published_when_a_long_query_has_ended(
    warehouse: PostgresServer, monkeypatch: pytest.MonkeyPatch
) -> None:
    def pause(seconds: float) -> None:
        pauses.append(seconds)
        analyst.rollback()

    pauses: list[float] = []
    with warehouse.connect("reader", autocommit=False) as analyst, warehouse.connect(autocommit=False) as postgres:
        analyst.execute("SELECT count(*) FROM viewer_shows")
        swap.create_new_tables(postgres)
        monkeypatch.setattr(time, "sleep", sleep_of_this_test(pause))
        swap.finish(postgres, ["reader"])
        assert postgres.execute("SELECT count(*) FROM viewer_shows").fetchall() == [(0,)]
    assert set(pauses) == {swap.WAIT_S}


FAULTS: dict[str, Callable[[Any], Any]] = {
    "cannot be sent": lambda connection: connection.send_query(b"SELECT 1"),
    "is refused": lambda connection: connection.exec_(b"DEALLOCATE ALL"),
}


@pytest.mark.parametrize("fault", FAULTS)
def test_a_failed_lookup_is_not_an_unknown_viewer_and_a_later_one_succeeds(
    warehouse: PostgresServer, fault: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def answers() -> list[bytes | None]:
        async def fetch() -> bytes | None:
            viewers.fetch(fault.encode(), (answer := asyncio.Future[bytes | None]()).set_result)
            return await answer

        viewers = lookup.Lookup(warehouse.conninfo(), lambda _: b"unknown")
        viewers.connect()
        FAULTS[fault](viewers._connection)
        first = await fetch()
        while viewers._connection is None:
            await asyncio.sleep(0.01)
        return [first, await fetch()]

    monkeypatch.setattr(lookup, "RECONNECT_S", 0)
    monkeypatch.setattr(lookup, "QUERY_TIMEOUT_S", 2 * TIMEOUT_S)
    large = f'"{"a" * LARGE}"'
    with warehouse.connect() as postgres:
        postgres.execute("INSERT INTO answers VALUES (%s, %s)", [fault, large])
    assert asyncio.run(asyncio.wait_for(answers(), TIMEOUT_S)) == [None, large.encode()]
