"""Tools of others ask the warehouse by PostgreSQL's protocol: an ODBC client, and Grafana's panels."""

import json
import subprocess
from collections.abc import Iterator

import pytest

from primetime.core.paths import REPO
from primetime.data.storage.polls import in_hbase, in_warehouse
from tests.support.broadcasts import deliver, votes
from tests.support.hbase.memory_hbase import ReadHbase
from tests.support.polls import Operator, ballot
from tests.support.servers.postgres_server import PORT, PostgresServer
from tests.support.shipping import SHOW

DASHBOARD = json.loads((REPO / "docs" / "grafana" / "warehouse" / "audience.json").read_text())
PANELS = {panel["title"]: panel["targets"][0]["rawSql"] for panel in DASHBOARD["panels"]}


@pytest.fixture(scope="module")
def server() -> Iterator[PostgresServer]:
    server = PostgresServer()
    deliver(server, votes(anna="1", ben="12"))
    yield server
    server.remove()


def by_odbc(server: PostgresServer, question: str) -> subprocess.CompletedProcess[str]:
    """What isql prints, as the login `reader`: a row a line."""
    where = f"Servername={server.folder};Port={PORT};Database=warehouse;Username=reader;Password={server.password}"
    command = ["isql", "-b", "-v", "-d,", "-k", f"DRIVER={{PostgreSQL Unicode}};{where}"]
    return subprocess.run(command, input=f"{question}\n", capture_output=True, text=True)


def test_an_odbc_client_reads_and_changes_nothing(server: PostgresServer) -> None:
    question = "SELECT show_id, viewer, data->>'choice' FROM events ORDER BY show_id, viewer"
    assert by_odbc(server, question).stdout.splitlines() == ["quiz-1,anna,a", "quiz-1,ben,a", "quiz-2,ben,a"]
    refused = by_odbc(server, "DELETE FROM events")
    assert "permission denied" in refused.stdout + refused.stderr


@pytest.mark.parametrize("panel", PANELS)
def test_a_panel_of_grafana_s_has_an_answer(server: PostgresServer, panel: str) -> None:
    with server.connect("reader") as connection:
        shows = [row[0] for row in connection.execute(DASHBOARD["templating"]["list"][1]["query"])]
        assert shows == ["quiz-2", "quiz-1"]
        rows = connection.execute(PANELS[panel].replace("$show", "quiz-1")).fetchall()
    assert (
        rows
        == {
            "viewers a minute": [("0", 2)],
            "what they did": [("vote", 2)],
            "polls, each viewer's last vote": [(None, "a", 2)],
            "audiences": [],
        }[panel]
    )


def test_the_panel_of_polls_shows_a_final_result_until_its_show_is_deleted(server, tmp_path, monkeypatch):
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path))
    operator, query = Operator(None, ReadHbase()), PANELS["polls, each viewer's last vote"].replace("$show", SHOW)
    operator.hbase.store(ballot("ann", 1989))
    operator.open(1)
    operator.close()
    votes = operator.result().tally.votes
    with server.connect("controller") as controller, server.connect("reader") as reader:
        for _ in range(2):
            assert in_warehouse.copy_results(controller, in_hbase.read(operator.hbase))
        assert sorted(reader.execute(query)) == sorted(("final", *pair) for pair in votes.items())
        in_warehouse.remove_show(controller, SHOW)
        assert reader.execute(query).fetchall() == []
