"""The shows' files for other programs: exported, and queried in SQL."""

import io
from argparse import Namespace
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import duckdb
import pytest

from primetime.agents.audience.read import export, run_query
from primetime.agents.audience.settle import settle
from primetime.cli import warehouse_files as command
from primetime.core import notices
from primetime.core.errors import PrimetimeError
from primetime.core.terminal.console import Console
from primetime.data.storage.warehouse.audiences import Config
from primetime.topology import load
from primetime.workflows.data import warehouse_files
from tests.support.broadcasts import config, deliver, event, votes
from tests.support.servers.postgres_server import PostgresServer
from tests.support.waiting import wait_for


@pytest.fixture(scope="module")
def settled(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Config]:
    """Two shows with files; PostgreSQL is gone."""
    server = PostgresServer()
    deliver(server, votes(anna="12", ben="1"))
    declared = config(server, tmp_path_factory.mktemp("shows"))
    settle(declared, ["quiz-1", "quiz-2"])
    server.remove()
    yield declared


def asked(declared: Config, sql: str) -> list[str]:
    out = io.BytesIO()
    run_query(declared, sql, out)
    return out.getvalue().decode().splitlines()


def test_a_query_covers_every_show(settled: Config) -> None:
    question = "SELECT viewer, count(*) AS shows, data->>'choice' AS chose FROM events GROUP BY ALL ORDER BY 1;"
    assert asked(settled, question) == ["viewer,shows,chose", "anna,2,a", "ben,1,a"]


@pytest.mark.parametrize(
    "sql",
    ["SELECT viewer FROM event", "DROP VIEW events", "SELECT * FROM read_text('/etc/hostname')", "SELECT 1; SELECT 2"],
)
def test_a_query_can_only_read_shows(settled: Config, sql: str) -> None:
    with pytest.raises(PrimetimeError):
        asked(settled, sql)


def test_a_show_is_exported_as_it_is_or_as_csv(settled: Config, tmp_path: Path) -> None:
    whole, lines = io.BytesIO(), io.BytesIO()
    export(settled, "quiz-1", "parquet", whole)
    export(settled, "quiz-1", "csv", lines)
    (tmp_path / "quiz-1.parquet").write_bytes(whole.getvalue())
    found = duckdb.execute("SELECT * FROM read_parquet(?)", [str(tmp_path / "quiz-1.parquet")]).fetchall()
    head, *rows = lines.getvalue().decode().splitlines()
    assert head == "id,pos_ms,viewer,type,data,verified,received_ms"
    assert [row.split(",")[0] for row in rows] == [row[0] for row in found]
    assert len(found) == 2


def test_a_show_that_was_never_settled_is_reported(settled: Config) -> None:
    with pytest.raises(PrimetimeError, match=r"quiz-3 has no file yet .there are files of quiz-1, quiz-2"):
        export(settled, "quiz-3", "csv", io.BytesIO())


def test_the_warehouse_is_asked_whether_a_show_lacks_its_file(settled, tmp_path, monkeypatch) -> None:
    monkeypatch.setattr(warehouse_files, "job_output", lambda host, _, sql: "\n".join(asked(host, sql)).encode())
    assert [warehouse_files._lacks_file(settled, show) for show in ("quiz-1", "quiz-3", "a'b")] == [False, True, True]
    without_files = replace(settled, parquet=type(settled.parquet)(tmp_path))
    assert warehouse_files._lacks_file(without_files, "quiz-1")


def test_an_export_that_lacks_events_exits_3_and_names_the_odd_ones(tmp_path, monkeypatch, capsys) -> None:
    server = PostgresServer()
    declared = config(server, tmp_path / "shows")
    inventory = SimpleNamespace(topology=load("demo"))

    @contextmanager
    def job_file(_, *words):
        export(declared, "quiz-1", "csv", content := io.BytesIO())
        yield io.BytesIO(content.getvalue())

    def run() -> tuple[int, str]:
        options = {"to": str(tmp_path / "out"), "region": "", "csv": True, "exact": False}
        code = command.run(inventory, Namespace(action="export", show="quiz-1", **options), Console(quiet=True))
        return code, capsys.readouterr().err

    def connect(_, user):
        return server.connect(user)

    monkeypatch.setattr(warehouse_files, "job_file", job_file)
    monkeypatch.setattr(warehouse_files, "warehouse_of", connect)
    monkeypatch.setattr(notices, "send", (notes := []).append)
    try:
        deliver(server, votes(anna="1"))
        settle(declared, ["quiz-1"])
        deliver(server, [event(100, "quiz-1", "ben", "vote")])
        with server.connect() as postgres:
            postgres.execute("INSERT INTO odd (show_id, id, digest, reason, event) VALUES ('quiz-1', 'X', 1, '', '')")
        code, text = run()
        assert code == 3 and "quiz-1 has events that are not in its file yet" in text and "audience settle" in text
        assert "the export lacks 1 event of the table odd" in notes[0]
        wait_for(lambda: settle(declared, ["quiz-1"]) and run()[0] == 0, "the file is up to date")
        assert (tmp_path / "out/quiz-1.csv").read_bytes().startswith(b"\xef\xbb\xbfid,")
    finally:
        server.remove()
    monkeypatch.setattr(warehouse_files, "warehouse_of", Mock(side_effect=PrimetimeError("it is down")))
    assert run() == (3, "not proved: PostgreSQL may have later events, and could not be asked: it is down\n")
