"""Checks of collectd, beyond running and listening."""

import json
import re
import urllib.parse
from collections.abc import Callable
from typing import Any

import pytest

from primetime.core import http_client
from primetime.core.waiting import scale_by_load, wait_while
from primetime.rolespec.settings import from_data
from primetime.verify import LiveNode, server_owner
from primetime.verify.host import Host
from primetime.verify.prometheus_text import read as samples
from primetime.verify.ssh_backend import read
from roles.collectd.settings import CollectdAgent, CollectdReceiver
from roles.monitoring.settings import Monitoring

GROUP = "collectd_receiver"
ROUNDS = 4  # intervals in which metrics must arrive
REQUIRED_PLUGINS = ("cpu", "load", "memory")  # available on any host, including containers
METRIC_PREFIX = "primetime_collectd_receiver_"


def _remaining_problems(node: LiveNode, check: Callable[[], list[str]], more_s: int = 0) -> list[str]:
    """Repeat `check` until it finds no problem, for at most ROUNDS intervals and `more_s`. Return its last result."""
    return wait_while(check, ROUNDS * from_data(CollectdAgent, node.data).interval_s + more_s)


def _read_metrics(host: Host, node: LiveNode) -> dict[str, float]:
    """Its metrics, read from the host itself, since the port is open to monitoring only."""
    return samples(read(host, f"http://{node.address}:{node.settings(CollectdReceiver).http_port}/metrics"))


def _reachable_agents(node: LiveNode, network: Any) -> list[str]:
    """Reachable hosts with an agent; unreachable ones fail their own check."""
    return [peer.name for peer in node.peers("collectd_agent") if peer.name in network.listening]


def test_receives_metrics_from_every_host(host: Host, node: LiveNode, network: Any) -> None:
    names = _reachable_agents(node, network)

    def silent() -> list[str]:
        received = set()
        for sample in _read_metrics(host, node):
            if match := re.match(r'collectd_([a-z]+)_.*\{host="([^"]+)"', sample):
                plugin, name = match.groups()
                received.add(f"{name}: {plugin}")
        expected = [f"{name}: {plugin}" for name in names for plugin in REQUIRED_PLUGINS]
        return [pair for pair in expected if pair not in received]

    wrong = _remaining_problems(node, silent)
    assert not wrong, f"no metrics from {', '.join(wrong)}"


def test_drops_no_metrics(host: Host, node: LiveNode) -> None:
    assert _read_metrics(host, node)[f"{METRIC_PREFIX}dropped_total"] == 0, (
        "too many metrics: raise collectd_receiver_most_figures"
    )


def test_receives_no_malformed_data(host: Host, node: LiveNode) -> None:
    assert _read_metrics(host, node)[f"{METRIC_PREFIX}malformed_total"] == 0


def test_prometheus_has_metrics_from_every_host(node: LiveNode, network: Any) -> None:
    names = _reachable_agents(node, network)
    settings = from_data(Monitoring, node.data)
    query = urllib.parse.urlencode({"query": "collectd_load_load_shortterm"})
    [watcher] = node.peers("monitoring")
    url = f"http://{watcher.address}:{settings.prometheus_port}/api/v1/query?{query}"

    def unknown() -> list[str]:
        with http_client.urlopen(url, timeout=scale_by_load(10)) as answer:
            scraped = {each["metric"]["host"] for each in json.load(answer)["data"]["result"]}
        return [name for name in names if name not in scraped]

    assert not (wrong := _remaining_problems(node, unknown, 3 * settings.scrape_interval_s)), (
        f"no metrics from {', '.join(wrong)}"
    )


@pytest.mark.daemon("collectd_receiver", "collectd_agent")
def test_runs_as_its_own_user(host: Host, group: str) -> None:
    user = group.replace("_", "-")
    pid = host.check_output("systemctl show -P MainPID %s", f"primetime-{user}")
    assert host.check_output("ps -o user:32= -p %s", pid).strip() == user


@pytest.mark.daemon("collectd_agent")
def test_all_plugins_are_installed(host: Host, node: LiveNode) -> None:
    files = [f"/usr/lib/collectd/{plugin}.so" for plugin in node.settings(CollectdAgent).plugins]
    assert [file for file in files if not host.file(file).exists] == []


@pytest.mark.daemon("collectd_agent")
def test_the_distribution_s_collectd_service_is_disabled(host: Host, node: LiveNode) -> None:
    server_owner.require_stopped(host, node, "collectd", is_masked=True)
