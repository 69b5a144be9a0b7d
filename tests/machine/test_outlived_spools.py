"""A collector is destroyed with its disk: another one takes over the acknowledged events of its spool."""

import json
import urllib.request
from collections.abc import Iterator
from pathlib import Path

import pytest

from primetime.inventory.live import live
from primetime.inventory.providers import driver_for
from primetime.topology import load
from tests.conftest import Cli
from tests.support.servers.collector_server import event

pytestmark = pytest.mark.release

TOPOLOGY = """
name: test-outlived
provider: nspawn
image: bookworm
shows: [quiz-20261121]
partial: true  # without HBase nothing leaves a spool
groups:
  collector: {roles: [collector, shipper], count: 2, memory_mb: 384}
"""


@pytest.fixture(scope="module")
def cli(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cli]:
    path = tmp_path_factory.mktemp("topology") / "outlived.yml"
    path.write_text(TOPOLOGY)
    with Cli(path).converged() as cli:
        yield cli


def test_another_collector_takes_over_the_events_of_a_destroyed_one(cli: Cli) -> None:
    topology = load(str(cli.topology))
    address, port = live(topology).every_endpoint("collector", "http")[0]
    sent = event()
    body = json.dumps([sent]).encode()
    with urllib.request.urlopen(f"http://{address}:{port}/events", body, timeout=30) as answer:
        assert answer.status == 204
    driver = driver_for(topology)
    driver.destroy_node(next(node for node in driver.list_nodes() if node.name == "collector-1"))

    cli.run("up", "--yes")
    cli.run("converge")

    read = ("sh", "-c", "cat /var/spool/primetime/*.open /var/spool/primetime/*.sealed 2>/dev/null || true")
    found = [cli.ssh(name, *read) for name in ("collector-1", "collector-2")]
    assert sum(spool.count(str(sent["id"])) for spool in found) == 1
    assert not list(Path(f"/var/lib/primetime/{topology.name}/volumes").iterdir())
