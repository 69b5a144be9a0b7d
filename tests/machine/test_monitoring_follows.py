"""A monitoring host on EC2 follows new and removed collectors without a converge: simulated hosts, and moto as AWS.

A show begins within ten minutes and needs two collectors, but somebody has removed one.
"""

import json
import urllib.parse
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from primetime.core import http_client
from primetime.providers.ec2 import up_down
from primetime.providers.ec2.hosts import live
from primetime.topology import load
from roles.collector.alerts import READY_AND_REACHABLE
from roles.monitoring.settings import Monitoring
from tests.support.aws.moto_server import REGION
from tests.support.simulated_ec2.cluster import Cluster
from tests.support.simulated_ec2.instances import simulated_ec2

pytestmark = pytest.mark.release

NAME = "test-simec2-watch"
CONFIG = "/etc/primetime/monitoring"
TOPOLOGY = """\
name: {name}
provider: ec2
region: {region}
zones: [{region}a, {region}b]
network: 10.79.1.0/24
image: ami-0123456789abcdef0
controllers: [10.79.0.1/32]
shows:
  - {{name: rehearsal, start: "{start:%Y-%m-%d %H:%M}", time_zone: UTC, lasts: 90m, updates: 1000, within: 5s}}
partial: true
settings:
  guard_balancer_lag_s: 5  # the balancer here stops at once
groups:
  watch: {{roles: [monitoring], size: m6i.large, cores: 1, memory_mb: 512, count: 1}}
  collector:
    roles: [collector, shipper, guard]
    size: c6i.large
    cores: 1
    memory_mb: 512
    min: 1
    max: 2
    spool_gb: 20
"""


class Watch:
    """The cluster's Prometheus, as its operators ask it."""

    def __init__(self, cluster: Cluster) -> None:
        found = {each.name: each for each in live.machines(cluster.services, cluster.topology)}["watch-1"]
        live.inventory(cluster.topology, cluster.services)  # its ports are then reached through ssh
        self.host, self._url = found.id, f"http://{found.address}:{Monitoring.prometheus_port}/api/v1"

    def asked(self, path: str, **query: str) -> Any:
        with http_client.urlopen(f"{self._url}/{path}?{urllib.parse.urlencode(query)}", timeout=10) as answer:
            return json.load(answer)["data"]

    def proved(self) -> int:
        """How many collectors take traffic, as the alert of a show counts them."""
        found = self.asked("query", query=f"count({READY_AND_REACHABLE})")["result"]
        return int(found[0]["value"][1]) if found else 0

    def fires(self, alert: str) -> bool:
        return any(
            (each["labels"]["alertname"], each["state"]) == (alert, "firing") for each in self.asked("alerts")["alerts"]
        )

    def paged(self) -> set[tuple[str, str]]:
        """(alert, node) of what has called somebody since the beginning, but for shows."""
        fired = 'count by (alertname, node) (count_over_time(ALERTS{alertstate="firing",severity="page"}[1h]))'
        found = [each["metric"] for each in self.asked("query", query=fired)["result"]]
        return {
            (each["alertname"], each["node"])
            for each in found
            if each["alertname"] not in ("ShowSoon", "VotesNotAccepted")
        }

    def nodes(self) -> set[str]:
        """Whom it asks."""
        return {each["labels"]["node"] for each in self.asked("targets", state="active")["activeTargets"]}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    path = tmp_path_factory.mktemp("topology") / "t.yml"
    soon = datetime.now(UTC) + timedelta(minutes=10)
    path.write_text(TOPOLOGY.format(name=NAME, region=REGION, start=soon))
    with pytest.MonkeyPatch.context() as patch, simulated_ec2(NAME, "10.79.0.0/23", lambda name: 768) as aws:
        patch.setenv("PRIMETIME_HOME", str(tmp_path_factory.mktemp("home")))
        cli, topology = aws.operator(path), load(str(path))
        cluster = Cluster(cli, aws, up_down.services(topology), topology)
        cli.run("up", "--yes", "--during-show")
        cluster.wait_for("watch-1")
        cluster.wait_until(lambda: len(cluster.serving()) == 2, lambda: f"the show has only {cluster.members()}")
        cli.run("scale", "collector", "1", "--during-show")
        cluster.wait_until(lambda: len(cluster.members()) == 1, lambda: f"nobody goes: {cluster.members()}")
        yield cluster
        assert cli.json("down", "--yes", "--purge", "--during-show")["left"] == []


def test_a_new_collector_resolves_the_alert_and_a_removed_one_raises_none(cluster: Cluster) -> None:
    watch = Watch(cluster)
    assert cluster.aws.booted[watch.host] == 0, cluster.log("watch", watch.host)
    written = cluster.aws.shell(watch.host, f"find {CONFIG} -type f -printf '%p %T@\\n' | sort")
    cluster.wait_until(lambda: watch.fires("ShowSoon"), lambda: f"no alert: {watch.proved()} collectors are proved")
    cluster.wait_until(lambda: watch.proved() == 1, lambda: f"{watch.proved()} are proved of {cluster.members()}")

    cluster.cli.run("scale", "collector", "2")
    cluster.wait_until(lambda: watch.proved() == 2, lambda: f"{watch.proved()} are proved of {cluster.members()}")
    cluster.wait_until(lambda: not watch.fires("ShowSoon"), "the alert does not end")
    assert watch.nodes() == {"watch-1", *(f"collector-{each}" for each in cluster.members())}
    assert cluster.cli.json("verify")["failed"] == []  # on every host, none of which was converged meanwhile

    cluster.cli.run("scale", "collector", "1", "--during-show")
    cluster.wait_until(lambda: len(cluster.members()) == 1, lambda: f"nobody goes: {cluster.members()}")
    [staying] = cluster.members()
    cluster.wait_until(lambda: watch.nodes() == {"watch-1", f"collector-{staying}"}, lambda: f"asks {watch.nodes()}")
    cluster.wait_until(lambda: watch.fires("ShowSoon"), "no alert of one that has gone")
    assert watch.paged() == set()
    assert cluster.aws.shell(watch.host, f"find {CONFIG} -type f -printf '%p %T@\\n' | sort") == written
