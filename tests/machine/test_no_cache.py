"""What earlier converges remember hides no drift, and `converge --no-cache` does not use it."""

from pathlib import Path

import pytest

from tests.conftest import Cli

pytestmark = pytest.mark.release

TOPOLOGY = """\
name: test-no-cache
provider: nspawn
image: bookworm
shows: [rehearsal]
groups:
  redis: {roles: [redis], count: 1, memory_mb: 256}
"""


def test_it_repairs_only_drift(tmp_path: Path) -> None:
    (tmp_path / "test-no-cache.yml").write_text(TOPOLOGY)
    with Cli(tmp_path / "test-no-cache.yml").converged() as host:
        done = host.run("converge", "--no-cache")
        assert "converge: no changes" in done.stdout
        host.ssh("redis-1", "sh", "-c", "echo '# by hand' >> /etc/primetime/redis/redis.conf")
        changes = host.json("converge", "--no-cache")["changes"]
        assert {"node": "redis-1", "operation": "Redis | Write redis.conf"} in changes
        assert host.json("converge")["changes"] == []
        host.ssh("redis-1", "userdel primetime-firewall")  # test_dry_run.py and test_running_state.py have other drift
        assert host.json("converge")["changes"]
