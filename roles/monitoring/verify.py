"""Checks of monitoring, beyond running and listening. They connect from the control machine, like a browser."""

import json
import re
import urllib.parse
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from primetime.core import http_client
from primetime.core.paths import REPO
from primetime.core.waiting import scale_by_load, wait_while
from primetime.rolespec import alerts
from primetime.rolespec.endpoints import Endpoint
from primetime.rolespec.incidents import PUBLIC
from primetime.topology import load
from primetime.topology.shows.schedule import LONGEST_EXTENSION, broadcasts
from primetime.verify import LiveNode, server_owner
from primetime.verify.host import Host
from primetime.verify.readiness import awaited
from primetime.verify.ssh_backend import read
from roles.monitoring.deliveries import Deliveries
from roles.monitoring.settings import Monitoring, MonitoringCalendar

GROUP = "monitoring"
ROUNDS = 3  # scrapes after which a change must be visible


def _query(node: LiveNode, path: str, **query: str) -> Any:
    """The `data` of a response from Prometheus' API."""
    port = node.settings(Monitoring).prometheus_port
    url = f"http://{node.address}:{port}/api/v1/{path}?{urllib.parse.urlencode(query)}"
    with http_client.urlopen(url, timeout=scale_by_load(10)) as answer:
        return json.load(answer)["data"]


def _remaining_problems(node: LiveNode, check: Callable[[], list[str]]) -> list[str]:
    """Repeat `check` until it finds no problem, for at most ROUNDS scrapes and one update of alerts and of targets.

    Returns its last findings.
    """
    settings = node.settings(Monitoring)
    scrape_s = max(settings.scrape_interval_s, settings.costly_scrape_interval_s)
    rounds = ROUNDS * scrape_s + settings.resend_s + settings.discovery_interval_s
    return wait_while(check, rounds)


def _targets(jobs: list[dict[str, Any]]) -> set[tuple[str, str]]:
    return {(target, job["labels"]["node"]) for job in jobs for target in job["targets"]}


def _declared_targets(node: LiveNode) -> set[tuple[str, str]]:
    return _targets([*node.data["scrapes"], *node.data["probes"], *node.data["discovery"]["now"]])


def _active_targets(node: LiveNode) -> list[dict[str, Any]]:
    """The targets with the label `node`, which a team's own ones may lack."""
    targets = _query(node, "targets", state="active")["activeTargets"]
    return [each for each in targets if "node" in each["labels"]]


def test_scrape_targets_match_the_declaration(node: LiveNode) -> None:
    """A team may have added targets, and groups that scale may have new members meanwhile."""
    declared = _declared_targets(node)

    def list_missing() -> list[str]:
        scraped = {(each["labels"]["instance"], each["labels"]["node"]) for each in _active_targets(node)}
        return sorted(f"{name} ({target})" for target, name in declared - scraped)

    assert not (wrong := _remaining_problems(node, list_missing)), f"missing targets: {wrong}"


def test_scrapes_every_reachable_target(node: LiveNode, network: Any) -> None:
    """Leaves out targets that do not listen or hang, or are blocked: those fail other checks."""
    hosts = {peer.name: peer for peer in node.peers("base")}
    declared = _declared_targets(node)

    def is_ours(labels: dict[str, str]) -> bool:
        return labels.get("job") == "prober" or (labels["instance"], labels["node"]) in declared

    def unread() -> list[str]:
        return [
            f"{each['labels']['node']} {each['scrapePool']} ({each['lastError'] or each['health']})"
            for each in _active_targets(node)
            if each["health"] != "up"
            and is_ours(each["labels"])
            and "deadline exceeded" not in each["lastError"]
            and _listens(network, hosts, each["labels"])
        ]

    assert not (wrong := _remaining_problems(node, unread)), "; ".join(wrong)


def _listens(network: Any, hosts: dict[str, Any], labels: dict[str, str]) -> bool:
    if labels["node"] not in network.listening or labels.get("group") == PUBLIC:  # unreachable, or no host
        return False
    port = int(labels["instance"].rpartition(":")[2])
    loopback = labels["instance"].startswith("127.")
    return bool(network.listens(hosts[labels["node"]], Endpoint("", port, loopback=loopback)))


def test_probes_every_endpoint_open_to_it(node: LiveNode) -> None:
    members = [job for job in node.data["discovery"]["now"] if "group" in job["labels"]]
    wanted = _targets([job for job in (*node.data["probes"], *members) if job["labels"]["group"] != PUBLIC])

    def list_unprobed() -> list[str]:
        probed = {each["metric"].get("instance") for each in _query(node, "query", query="probe_success")["result"]}
        return sorted(f"{name} ({target})" for target, name in wanted if target not in probed)

    assert not (wrong := _remaining_problems(node, list_unprobed)), f"no probes of {', '.join(wrong)}"


@awaited
def test_alerting_rules_match_the_declaration(node: LiveNode) -> None:
    overrides = node.settings(Monitoring).alerts
    wanted = {(alert.name, alert.lasts_s) for alert in alerts.of(node.data["cluster"], overrides)}
    groups = _query(node, "rules")["groups"]
    loaded = [rule for group in groups for rule in group["rules"]]
    ours = [rule for rule in loaded if (rule["name"], rule.get("duration")) in wanted]  # a team may have added rules
    assert wanted - {(rule["name"], rule["duration"]) for rule in ours} == set()
    assert [rule["name"] for rule in ours if rule["health"] == "err"] == []


def test_alerts_reach_alertmanager(node: LiveNode) -> None:
    """The alert Watchdog fires while samples are stored, so Alertmanager must have received it recently."""
    settings = node.settings(Monitoring)
    url = f"http://{node.address}:{settings.alertmanager_port}/api/v2/alerts?filter=alertname%3DWatchdog"

    def missing() -> list[str]:
        if any(alert["labels"]["alertname"] == "MonitoringBlind" for alert in _query(node, "alerts")["alerts"]):
            return [f"Prometheus stores no samples: see whether the disk of {Monitoring.data_dirs[0]} is full"]
        with http_client.urlopen(url, timeout=scale_by_load(10)) as answer:
            received = [datetime.fromisoformat(alert["updatedAt"]) for alert in json.load(answer)]
        since = datetime.now(UTC) - timedelta(seconds=3 * settings.resend_s)
        return (
            [] if any(at > since for at in received) else [f"Watchdog did not arrive within {3 * settings.resend_s} s"]
        )

    assert not (wrong := _remaining_problems(node, missing)), wrong[0]


def test_remote_write_delivers_its_samples(host: Host, node: LiveNode) -> None:
    settings = node.settings(Monitoring)
    deliveries = Deliveries(node.address, settings.prometheus_port)
    assert deliveries.queues or not settings.remote_write, "Prometheus runs without remote_write"
    if wrong := _remaining_problems(node, deliveries.list_undelivered):
        log = host.check_output("journalctl -u primetime-prometheus --since -5min -o cat --no-pager")
        errors = re.findall(r'component=remote .* err="(.*?)[: ]*"$', log, re.MULTILINE)
        raise AssertionError(": ".join([wrong[0], *errors[-1:]]).replace('\\"', '"'))


def test_all_console_pages_load(node: LiveNode) -> None:
    port = node.settings(Monitoring).prometheus_port
    for page in sorted((REPO / "templates" / GROUP / "consoles").glob("*.html")):
        with http_client.urlopen(
            f"http://{node.address}:{port}/consoles/{page.name}", timeout=scale_by_load(10)
        ) as answer:
            assert b"</html>" in answer.read(), page.name


def test_has_the_declared_retention(node: LiveNode) -> None:
    flags, settings = _query(node, "status/flags"), node.settings(Monitoring)
    assert _parse_quantity(flags["storage.tsdb.retention.size"], {"MiB": 1, "GiB": 1 << 10}) == settings.retention_mb
    assert _parse_quantity(flags["storage.tsdb.retention.time"], {"d": 1, "w": 7, "y": 365}) == settings.retention_days


def _parse_quantity(written: str, units: dict[str, int]) -> int:
    """Convert a flag as Prometheus prints it: 15d, 2w1d, 1GiB512MiB."""
    return sum(int(number) * units[unit] for number, unit in re.findall(r"(\d+)(\D+)", written))


@pytest.mark.daemon("monitoring_calendar")
def test_exports_every_upcoming_show(host: Host, node: LiveNode) -> None:
    shown = read(host, f"http://{node.address}:{node.settings(MonitoringCalendar).port}/metrics")
    exported = set(re.findall(r'^primetime_show_begins_timestamp_seconds\{show="([^"]+)"\}', shown, re.MULTILINE))
    now, shows = datetime.now(UTC), load(node.data["topology"]).timed
    for show in shows:
        coming = broadcasts([show], now, now + timedelta(days=8))[:1]
        perhaps_extended = broadcasts([show], now - LONGEST_EXTENSION, now)
        assert not coming or exported & {each.name for each in (*coming, *perhaps_extended)}, coming[0].name


def test_the_distribution_s_services_are_disabled(host: Host, node: LiveNode) -> None:
    server_owner.require_stopped(host, node, *Monitoring.packages)
