"""A warehouse's audiences on a host: settled and shown by commands, and accessible only for the app's servers."""

import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from primetime.inventory.clients.warehouse import warehouse_of
from primetime.inventory.live import live
from primetime.topology import load
from primetime.topology.secrets import topology as secrets
from roles.warehouse.settings import WarehouseAudience
from tests.conftest import Cli
from tests.support.broadcasts import opened, put, votes

pytestmark = pytest.mark.release

TOPOLOGY = """
name: test-audiences
provider: nspawn
image: bookworm
shows: [quiz-4, quiz-3, quiz-2, quiz-1]
partial: true
audiences:
  loyal: {{did: vote, in: 2 of the last 3 shows, not_in: this one}}
suggestions: {{type: open, item: data.item, from: [similar]}}
groups:
  warehouse: {{roles: [warehouse], count: 1, memory_mb: {memory_mb}}}
  guest: {{roles: [base], count: 1, memory_mb: 128}}
settings:
  warehouse_engine: {engine}
  warehouse_require_tls: true
"""
ENGINES = [("duckdb", 512), ("spark", 2048)]


@pytest.fixture(scope="module", params=ENGINES, ids=["duckdb", "spark"])
def cli(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cli]:
    """Four shows are in the warehouse, and settled."""
    engine, memory_mb = request.param
    path = tmp_path_factory.mktemp("topology") / "test-audiences.yml"
    path.write_text(TOPOLOGY.format(engine=engine, memory_mb=memory_mb))
    with Cli(path).converged() as cli:
        with warehouse_of(live(load(str(path)))) as postgres:
            put(postgres, [*votes(anna="12", ben="123", cleo="4"), *opened(cleo="xy", dora="x")])
        assert cli.json("audience", "settle", "quiz-1", "quiz-2", "quiz-3", "quiz-4")["audiences"] == {"loyal": 2}
        yield cli


def asked(cli: Cli, node: str, viewer: str) -> str:
    """What a host gets that asks for a viewer with the token."""
    inventory = live(load(str(cli.topology)))
    token = secrets.value(inventory.topology, "warehouse_audience_token").text
    url = f"http://{inventory.located['warehouse-1'].address}:{WarehouseAudience.port}/viewers/{viewer}"
    command = f"curl -s -m 5 -H 'Authorization: Bearer {token}' {url}"
    if node:
        return cli.run("ssh", node, "--", f"{command} || echo refused", check=False).stdout.strip()
    return subprocess.run(command, shell=True, capture_output=True, text=True).stdout


def test_commands_show_the_settled_audiences(cli: Cli) -> None:
    assert cli.run("audience", "export", "loyal").stdout == "anna\nben\n"
    assert cli.json("suggest", "dora")["suggestions"] == [{"item": "y", "goes_with": "x"}]
    audience = cli.json("show", "audience", "quiz-4")
    assert [(part["events"], part["viewers"]) for part in audience["parts"]] == [(4, 2)]


def test_a_show_can_be_exported_and_queried_after_postgresql_has_dropped_it(cli: Cli, tmp_path: Path) -> None:
    cli.run("warehouse", "export", "quiz-1", "--csv", "--to", str(tmp_path))
    assert len((tmp_path / "quiz-1.csv").read_text().splitlines()) == 3
    question = "SELECT show_id, count(*) AS events FROM events GROUP BY ALL ORDER BY 1 LIMIT 1"
    assert cli.run("warehouse", "sql", "--all", "--exact", question).stdout == "show_id,events\nquiz-1,2\n"


def test_shows_settle_under_the_unit_s_limits(cli: Cli) -> None:
    """The timer's unit may do less than the verb, which is root's: no other files, no network, no new privileges."""
    with warehouse_of(live(load(str(cli.topology)))) as postgres:
        postgres.execute("UPDATE settled SET declared = 'otherwise'")
        cli.ssh("warehouse-1", "systemctl", "start", "primetime-settle.service")
        assert postgres.execute("SELECT count(*) FROM settled WHERE declared = 'otherwise'").fetchone() == (0,)
    assert cli.run("audience", "export", "loyal").stdout == "anna\nben\n"


def test_connections_are_encrypted(cli: Cli) -> None:
    question = "SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()"
    assert cli.json("warehouse", "sql", question)["rows"] == [[True]]


def test_only_hosts_of_the_app_have_access(cli: Cli) -> None:
    assert asked(cli, "", "ben") == '{"viewer":"ben","audiences":["loyal"],"suggestions":[]}'
    assert asked(cli, "guest-1", "ben") == "refused"
