"""After a loss or a fault, a show's file keeps its events, and the other shows are still settled."""

import os
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import duckdb
import pytest

from primetime.agents.audience import parquet
from primetime.agents.audience.forget import forget
from primetime.agents.audience.settle import settle
from primetime.core.errors import PrimetimeError
from primetime.shows.ledger.warehouse.rebuild import rebuild
from primetime.shows.ledger.warehouse.status import unsettled_shows
from tests.support.broadcasts import config, deliver, event, votes
from tests.support.servers.postgres_server import PostgresServer

pytestmark = pytest.mark.release


@pytest.fixture(scope="module")
def server() -> Iterator[PostgresServer]:
    server = PostgresServer()
    yield server
    server.remove()


@pytest.fixture
def warehouse(server: PostgresServer, tmp_path: Path) -> PostgresServer:
    """Anna has voted in two settled shows, and Ben in the first."""
    server.empty()
    deliver(server, votes(anna="12", ben="1"))
    settle(config(server, tmp_path), ["quiz-1", "quiz-2"])
    return server


def run(server: PostgresServer, statement: str, *values: object) -> list[Any]:
    with server.connect() as connection:
        cursor = connection.execute(statement.encode(), values or None)
        return cursor.fetchall() if cursor.description else []


def viewers(folder: Path, show: str) -> list[str]:
    return [
        row[0]
        for row in duckdb.execute(f"SELECT viewer FROM {parquet.source(parquet.file_of(folder, show))}").fetchall()
    ]


def test_a_late_event_in_a_new_database_is_added_to_the_file(warehouse: PostgresServer, tmp_path: Path) -> None:
    warehouse.empty()
    deliver(warehouse, votes(100, cleo="1"))
    settled = settle(config(warehouse, tmp_path), ["quiz-1"])
    assert viewers(tmp_path, "quiz-1") == ["anna", "ben", "cleo"]
    assert settled.warnings == [
        "PostgreSQL lacks 2 of the events in the file of quiz-1: run primetime warehouse rebuild quiz-1"
    ]


def test_a_forgotten_viewer_does_not_return_from_the_old_file(warehouse: PostgresServer, tmp_path: Path) -> None:
    run(warehouse, "DELETE FROM events WHERE viewer = 'anna'")
    assert forget(config(warehouse, tmp_path), "anna") == 2
    assert settle(config(warehouse, tmp_path), ["quiz-1", "quiz-2"]).shows == {"quiz-1": 1, "quiz-2": 0}
    assert run(warehouse, "SELECT viewer FROM viewer_shows") == [("ben",)]


def test_a_show_that_fails_stops_no_other(warehouse: PostgresServer, tmp_path: Path) -> None:
    deliver(warehouse, votes(100, cleo="34"))
    (tmp_path / "show_id=quiz-3").touch()  # in the place of its folder
    settled = settle(config(warehouse, tmp_path), ["quiz-3", "quiz-4"])
    assert (settled.shows, list(settled.failed)) == ({"quiz-4": 1}, ["quiz-3"])
    assert run(warehouse, "SELECT show_id FROM viewer_shows WHERE viewer = 'cleo'") == [("quiz-4",)]
    with warehouse.connect("reader") as connection:
        assert unsettled_shows(connection) == ["quiz-3"]


def test_a_huge_row_of_an_earlier_version_stops_nothing(warehouse: PostgresServer, tmp_path: Path) -> None:
    huge = event(100, "quiz-1", "cleo", "vote", n=0).replace('"n": 0', f'"n": [{",".join(["1e-16000"] * 300)}]')
    columns = "show_id, id, pos_ms, digest, viewer, type, data"
    run(warehouse, f"INSERT INTO events ({columns}) SELECT {columns} FROM lane.parsed(%s)", [huge])
    settled = settle(config(warehouse, tmp_path), ["quiz-1"])
    assert (settled.shows, len(settled.warnings)) == ({"quiz-1": 2}, 1)
    with warehouse.connect() as connection:
        rebuild(connection, "quiz-1", [huge.encode()], lambda _: None)
    assert run(warehouse, "SELECT reason FROM odd") == [("a number below 1e-999",)]
    assert settle(config(warehouse, tmp_path), ["quiz-1"]).warnings == []


def test_a_lost_or_damaged_file_is_written_again(warehouse: PostgresServer, tmp_path: Path) -> None:
    parquet.file_of(tmp_path, "quiz-1").unlink()
    assert settle(config(warehouse, tmp_path)).shows == {"quiz-1": 2}
    parquet.file_of(tmp_path, "quiz-1").write_bytes(b"")
    assert settle(config(warehouse, tmp_path), ["quiz-1"]).shows == {"quiz-1": 2}


def test_the_tables_keep_a_dropped_show_whose_file_is_lost(warehouse: PostgresServer, tmp_path: Path) -> None:
    run(warehouse, "UPDATE shows SET dropped = now() WHERE show_id = 'quiz-1'")
    parquet.file_of(tmp_path, "quiz-1").unlink()
    with pytest.raises(PrimetimeError, match=r"file of quiz-1 is missing.* warehouse rebuild quiz-1.* --remove quiz-1"):
        settle(config(warehouse, tmp_path), ["quiz-2"])
    assert run(warehouse, "SELECT count(*) FROM viewer_shows") == [(3,)]
    settle(config(warehouse, tmp_path), [], removed=["quiz-1"])
    assert settle(config(warehouse, tmp_path), ["quiz-2"]).rows["viewer_shows"] == 1


def test_files_of_others_stay(warehouse: PostgresServer, tmp_path: Path) -> None:
    others = [tmp_path / "README", tmp_path / "show_id=quiz-1" / "SHA256SUMS"]
    for file in others:
        file.write_text("mine")
    settle(config(warehouse, tmp_path), ["quiz-2"], removed=["quiz-1"])
    assert parquet.shows(tmp_path) == ["quiz-2"]
    assert [file.read_text() for file in others] == ["mine", "mine"]


def test_a_file_is_synced_before_its_rename_and_its_folders_after_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    new, target, synced = tmp_path / "new", parquet.file_of(tmp_path, "quiz-1"), []
    new.touch()
    monkeypatch.setattr(os, "fsync", lambda fd: synced.append((Path(f"/proc/self/fd/{fd}").resolve(), target.exists())))
    parquet.replace(new, target)
    assert synced == [(new, False), (target.parent, True), (tmp_path, True)]


def test_an_item_has_at_most_256_characters(warehouse: PostgresServer, tmp_path: Path) -> None:
    deliver(warehouse, [event(length, "quiz-2", "cleo", "open", item="🎉" * length) for length in (256, 257)])
    settle(config(warehouse, tmp_path), ["quiz-2"])
    assert run(warehouse, "SELECT length(item) FROM viewer_items") == [(256,)]
