"""A dry run shows exactly what a converge then changes: on a new host, after manual changes, and with another setting.

It never shows "no change" for an operation that changes something, nor "would change" for one that does not.
"""

import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.conftest import Cli
from tests.support.hosts.predictions import mispredicted

pytestmark = pytest.mark.release

TOPOLOGY = """\
name: test-dry
provider: nspawn
image: bookworm
network: 192.168.252.0/28
shows: [rehearsal]
partial: true
groups:
  both: {roles: [redis, collector], count: 1, memory_mb: 384}
settings: {redis_maxmemory_mb: 100}
"""
NODE = "both-1"
CONFIG = "/etc/primetime/redis/redis.conf"
# cluster/test_demo.py has an edited file, and test_failures.py one that its service has not read.
DRIFTS = {
    "a file is gone": "rm /etc/primetime/collector/lua/collector/config.lua",
    "a file has another mode": f"chmod 600 {CONFIG}",
    "a folder belongs to another user": "chown root:root /var/lib/primetime-redis",
    "a service is down": "systemctl stop primetime-redis",
    "a service would not start at boot": "systemctl disable primetime-collector",
    "a unit was edited and not read": "echo '# by hand' >> /etc/systemd/system/primetime-redis.service",
    "a running unit is gone": "rm /etc/systemd/system/primetime-firewall.service; systemctl daemon-reload",
    "the distribution's service runs": "systemctl enable redis-server",
    "a package is gone": "dpkg --purge --force-depends redis-server",
}


@pytest.fixture(scope="module")
def fresh(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Cli, list[str]]]:
    """A host, and where its first converge did otherwise than foretold. Each test leaves it as declared."""
    path = tmp_path_factory.mktemp("topology") / "t.yml"
    path.write_text(TOPOLOGY)
    cli = Cli(path)
    try:
        cli.run("up", "--plain", "--yes")
        yield cli, mispredicted(cli, as_listed=True)
    finally:
        assert cli.json("down", "--yes", "--purge")["left"] == []


@pytest.fixture
def host(fresh: tuple[Cli, list[str]]) -> Cli:
    return fresh[0]


def test_the_changes_of_a_new_host_are_predicted(fresh: tuple[Cli, list[str]]) -> None:
    assert fresh[1] == []


def test_no_changes_are_predicted_for_a_converged_host(host: Cli) -> None:
    plan = host.json("converge", "--dry")["plan"]
    assert {planned["outcome"] for planned in plan} == {"same"}


@pytest.mark.parametrize("drift", DRIFTS)
def test_the_changes_after_drift_are_predicted(host: Cli, drift: str) -> None:
    host.ssh(NODE, "sh", "-c", DRIFTS[drift])
    assert mispredicted(host, as_listed=True) == []


def test_the_difference_and_restart_of_a_new_setting_are_predicted(host: Cli) -> None:
    host.topology.write_text(TOPOLOGY.replace("maxmemory_mb: 100", "maxmemory_mb: 90"))
    plan = {planned["operation"]: planned for planned in host.json("converge", "--dry")["plan"]}
    [difference] = plan["Redis | Write redis.conf"]["files"]
    assert "-maxmemory 100mb" in difference and "+maxmemory 90mb" in difference
    assert plan["Redis | Restart Redis on its new configuration"]["services"] == ["restart primetime-redis"]
    assert mispredicted(host, as_listed=True) == []


def test_a_saved_plan_is_applied_once_and_refused_if_the_host_has_changed(host: Cli, tmp_path: Path) -> None:
    plan = tmp_path / "plan.json"
    host.ssh(NODE, "sh", "-c", f"echo '# by hand' >> {CONFIG}")
    host.run("converge", "--dry", "--save", str(plan))
    host.ssh(NODE, "sh", "-c", f"echo '# and again' >> {CONFIG}")
    refused = host.run("converge", "--plan", str(plan), check=False)
    assert refused.returncode == 3 and f"{NODE}: Redis | Write redis.conf" in refused.stderr
    host.run("converge", "--dry", "--save", str(plan))
    done = json.loads(host.run("converge", "--plan", str(plan), "--json").stdout.splitlines()[-1])
    assert {"node": NODE, "operation": "Redis | Write redis.conf"} in done["changes"]
    assert host.run("converge", "--plan", str(plan), check=False).returncode == 3


def test_drift_is_listed_until_there_is_an_exception(host: Cli) -> None:
    host.ssh(NODE, "sh", "-c", f"echo '# by hand' >> {CONFIG}")
    found = host.run("verify", "--drift", "--json", check=False)
    assert found.returncode == 3
    assert [each["operation"] for each in json.loads(found.stdout.splitlines()[-1])["drift"]] == [
        "Redis | Write redis.conf"
    ]
    host.topology.with_suffix(".exceptions.yml").write_text(
        f"- {{node: {NODE}, operation: Redis | Write*, owner: ops, reason: tried, until: 2999-01-01}}\n"
    )
    assert host.json("verify", "--drift")["drift"] == []
    host.run("converge")
