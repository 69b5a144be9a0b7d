"""Collectd on two real hosts: their metrics arrive, also after the receiver was down."""

from collections.abc import Iterator

import pytest
import yaml

from tests.conftest import Cli
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release

NAME = "test-collectd"
RECEIVER = "primetime-collectd-receiver"
ASK = "import sys, urllib.request; print(urllib.request.urlopen(sys.argv[1], timeout=10).read().decode())"


def topology() -> str:
    groups = {
        "watch": {"roles": ["monitoring", "collectd/receiver"], "count": 1, "memory_mb": 320},
        "guest": {"roles": ["base"], "count": 1, "memory_mb": 128},
    }
    head = {"name": NAME, "provider": "nspawn", "image": "bookworm", "shows": ["rehearsal"], "partial": True}
    return yaml.safe_dump({**head, "settings": {"collectd_agent_interval_s": 2}, "groups": groups})


@pytest.fixture(scope="module")
def cli(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cli]:
    file = tmp_path_factory.mktemp("topology") / f"{NAME}.yml"
    file.write_text(topology())
    with Cli(file).converged() as cli:
        yield cli


def shown(cli: Cli) -> str:
    """What the receiver shows of the guest's load."""
    at = cli.ssh("watch-1", "sh", "-c", "ss -Hltn sport = :9103 | awk '{print $4}'").strip()
    lines = cli.ssh("watch-1", "python3", "-c", ASK, f"http://{at}/metrics").splitlines()
    return "".join(line for line in lines if line.startswith('collectd_load_load_shortterm{host="guest-1"}'))


def test_an_agent_leaves_no_udp_socket_bound(cli: Cli) -> None:
    assert cli.ssh("guest-1", "sh", "-c", "ss -Hlunp | grep collectd || true") == ""
    assert "collectd" in cli.ssh("guest-1", "ss", "-Htnp", "dport", "=", ":2003")


def test_metrics_arrive_again_after_the_receiver_was_down(cli: Cli) -> None:
    cli.ssh("watch-1", "systemctl", "stop", RECEIVER)
    cli.ssh("watch-1", "systemctl", "start", RECEIVER)  # it remembers nothing
    wait_for(lambda: shown(cli) != "", "a new figure of the guest's load", 60)
