"""Nagios on a real host beside a Redis: it shows the current state, notices failures, and admits known accounts."""

from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from tests.conftest import Cli
from tests.support.hosts.edited_cluster import Edited
from tests.support.hosts.edits import setting_edits
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release

NAME = "test-nagios"
CHECK = ("cache-1", "redis redis")


def topology() -> str:
    groups = {
        "watch": {"roles": ["nagios"], "count": 1, "memory_mb": 160},
        "cache": {"roles": ["redis"], "count": 1, "memory_mb": 160},
    }
    head = {"name": NAME, "provider": "nspawn", "image": "bookworm", "shows": ["rehearsal"], "partial": True}
    settings = {"nagios_interval_s": 5, "nagios_retry_s": 2}
    return yaml.safe_dump({**head, "settings": settings, "groups": groups})


@pytest.fixture(scope="module")
def cli(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cli]:
    file = tmp_path_factory.mktemp("topology") / f"{NAME}.yml"
    file.write_text(topology())
    with Cli(file).converged() as cli:
        yield cli


def shown(cli: Cli, check: tuple[str, str]) -> tuple[str, str]:
    """What Nagios' own file says of a check: its state, 0 to 3, and what was answered."""
    text = cli.ssh("watch-1", "cat", "/run/primetime-nagios/status.dat")
    for block in text.split("servicestatus {")[1:]:
        found = dict(line.strip().split("=", 1) for line in block.partition("}")[0].splitlines() if "=" in line)
        if (found["host_name"], found["service_description"]) == check:
            return found["current_state"], found["plugin_output"]
    raise AssertionError(f"no check of {check}")


def test_the_dry_run_shows_what_the_next_converge_changes(cli: Cli) -> None:
    cli.ssh(
        "watch-1",
        "sh",
        "-c",
        "echo '# by hand' | tee -a /etc/primetime/nagios/objects.cfg >>/etc/primetime/nagios-web/users",
    )
    planned = cli.json("converge", "--dry")["changes"]
    assert cli.json("converge")["changes"] == planned
    assert {change["operation"].partition(" | ")[2] for change in planned} == {
        "Write Nagios' checks",
        "Restart Nagios on its new configuration",
        "Write the accounts of Nagios' page",
        "Restart Nagios' page on its new configuration",
    }
    assert cli.json("converge")["changes"] == []


def test_a_stopped_endpoint_is_critical_until_it_answers_again(cli: Cli) -> None:
    wait_for(lambda: shown(cli, CHECK)[0] == "0", "Redis is shown as well", 60)
    cli.ssh("cache-1", "systemctl", "stop", "primetime-redis")
    wait_for(lambda: shown(cli, CHECK)[0] == "2", "Redis is shown as critical", 60)
    assert "refused" in shown(cli, CHECK)[1]
    cli.ssh("cache-1", "systemctl", "start", "primetime-redis")
    wait_for(lambda: shown(cli, CHECK)[0] == "0", "Redis is shown as well again", 60)


def test_every_setting_is_applied_to_the_running_host(cli: Cli, tmp_path: Path) -> None:
    cluster = Edited(cli.topology)
    assert cluster.apply(list(setting_edits("nagios")))
    cluster.require_checks()
    assert not (found := cluster.differences_to_fresh(tmp_path)), found
