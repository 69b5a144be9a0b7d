"""A converged cluster is ready, logs with severities, and is not changed blindly."""

from contextlib import contextmanager

import pytest

from primetime.core.waiting import FACTOR_VARIABLE
from primetime.inventory.clients.redis import client_of
from primetime.inventory.live import live
from primetime.logs.query import STORE_FOLDER
from primetime.topology import load
from roles.collector.settings import Collector
from tests.conftest import Cli
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release

TOPOLOGY = """\
name: test-after-converge
provider: nspawn
image: bookworm
shows: [quiz]
partial: true
groups:
  cache: {roles: [redis, redis/sentinel], count: 2, memory_mb: 256}
  edge: {roles: [redis/sentinel, collector, shipper, monitoring, logs/store], count: 1, memory_mb: 1024}
"""


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    file = tmp_path_factory.mktemp("topology") / "test-after-converge.yml"
    file.write_text(TOPOLOGY)
    with Cli(file).converged() as converged:
        yield converged


@contextmanager
def declaring(cluster, settings):
    cluster.topology.write_text(f"{TOPOLOGY}settings: {settings}\n")
    try:
        yield
    finally:
        cluster.topology.write_text(TOPOLOGY)


def test_verify_passes_right_after_new_sentinels_have_started(cluster):
    for node in ("cache-1", "cache-2", "edge-1"):
        cluster.ssh(node, "sh", "-c", "systemctl stop primetime-redis-sentinel; rm /var/lib/primetime-redis-sentinel/*")
    assert "not ready" not in cluster.run("converge").stderr
    cluster.run("verify", "--role", "redis")


def test_failures_of_the_shipper_and_of_nginx_are_warnings_or_worse(cluster):
    cluster.ssh("edge-1", "sh", "-c", "kill -9 $(pgrep -P $(systemctl show -P MainPID primetime-collector) | head -1)")
    wait_for(lambda: "exited on signal 9" in cluster.run("logs", "--severity", "warning").stdout)
    lines = cluster.run("logs", "--severity", "warning").stdout.splitlines()
    assert ["collector alert:" in line for line in lines if "exited on signal 9" in line] == [True]
    assert any(" shipper " in line and "Connection refused" in line for line in lines)
    assert not any("with lanes" in line for line in lines)


def test_a_wrong_extra_line_is_refused_before_redis_restarts(cluster):
    with declaring(cluster, {"redis_extra_lines": ["timeout 300", "timout 3"]}):
        refused = cluster.run("converge", check=False)
    assert refused.returncode == 2 and "'timout 3': Bad directive" in refused.stderr
    assert "timeout" not in cluster.ssh("cache-1", "cat", "/etc/primetime/redis/redis.conf")


def test_a_dry_run_names_each_limit_that_falls_below_its_use(cluster):
    limits = {"collector_spool_budget_mb": 256, "logs_store_max_mb": 16, "monitoring_retention_mb": 16}
    folders = (Collector.spool_path, STORE_FOLDER, "/var/lib/primetime-prometheus")
    for folder, limit_mb in zip(folders, limits.values(), strict=True):
        cluster.ssh("edge-1", "fallocate", "-l", f"{limit_mb + 1}M", f"{folder}/filler")
    with declaring(cluster, limits):
        warnings = [line for line in cluster.run("converge", "--dry-run").stderr.splitlines() if "are in use" in line]
    assert [key for key in limits if key not in str(warnings)] == []


def test_a_script_lowers_the_limit_of_redis_only_with_its_answer_and_verify_then_fails(cluster, monkeypatch):
    with client_of(live(load(str(cluster.topology)))) as client:
        client.set("large", "x" * (4 << 20))
    with declaring(cluster, {"redis_maxmemory_mb": 2, "redis_extra_lines": ["timeout 300"]}):
        assert cluster.run("converge", "--yes", check=False).returncode == 2
        with monkeypatch.context() as patch:
            patch.setenv(FACTOR_VARIABLE, "1")  # it waits for Redis until its time limit
            warnings = cluster.run("converge", "--accept", "lower-limit").stderr
        assert "live counts would stop" in warnings and "not ready" in warnings
        failed = cluster.json("verify", "--role", "redis", check=False)["failed"]
    assert [finding["promise"] for finding in failed] == ["accepts writes"]
