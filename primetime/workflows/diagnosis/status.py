"""Finds out whether votes flow, which alerts fire, which hosts and services run, and where they are reached."""

from __future__ import annotations

from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import asdict, dataclass, replace
from functools import partial
from typing import Any

from primetime.core.hosts import urgency
from primetime.core.parallel import in_parallel
from primetime.core.vote_verdicts import DESPITE_ALERT, alert_of
from primetime.inventory import phones
from primetime.inventory.model import Inventory
from primetime.inventory.prometheus_targets import jobs
from primetime.inventory.records import open_steps
from primetime.inventory.service_health import Health, examine
from primetime.logs import backlog
from primetime.providers.base import Status, provider_for
from primetime.shows.flow import firing_alerts, shipper_errors, vote_flow
from primetime.shows.rehearsal.record import last_certificate
from primetime.topology import Topology
from primetime.workflows.diagnosis import redis_primary
from primetime.workflows.lifecycle.hosts_behind import with_hosts_behind

# name in --json → (inventory group, endpoint name)
ENDPOINTS = {"collector": ("collector", "http"), "thrift": ("hbase_thrift", "thrift"), "redis": ("redis", "redis")}
AT_ONCE = 64  # logins; a large show has 42 collectors


@dataclass(frozen=True)
class Overview:
    """The answers of a cluster's nodes."""

    inventory: Inventory
    nodes: list[Health]
    votes: dict[str, vote_flow.FlowStage]
    alerts: firing_alerts.Alerts
    primary: redis_primary.Primary | None = None

    def to_json(self) -> dict[str, Any]:
        return {
            "votes": {name: step._asdict() for name, step in self.votes.items()},
            "open_polls": [asdict(poll) for poll in vote_flow.open_polls(self.nodes)],
            "unopened_polls": [poll._asdict() for poll in vote_flow.unopened_polls(self.nodes)],
            "alerts": {"firing": [alert._asdict() for alert in self.alerts.firing], "unknown": self.alerts.unknown},
            "services": {health.node.name: str(health) for health in self.nodes},
            "shipper_errors": [each._asdict() for each in shipper_errors.find(self.nodes)],
            "logs_behind": [each._asdict() for each in backlog.find_behind(self.nodes)],
            **({"redis_primary": self.primary._asdict()} if self.primary else {}),
        }


def status(topology: Topology, on_overview: Callable[[Overview], None] = lambda overview: None) -> Status:
    """Look at the cluster, without a lock. If a host runs, `on_overview` is called before the provider has ended."""
    provider = provider_for(topology)
    overviews = list[Future[Overview]]()

    def report(inventory: Inventory) -> Overview:
        overview = read_overview(inventory)
        overview = replace(overview, primary=redis_primary.find(inventory, overview.nodes))
        on_overview(overview)
        return overview

    with ThreadPoolExecutor(1) as pool:
        cluster = provider.status(lambda inventory: overviews.append(pool.submit(report, inventory)))
        cluster = _with_open_steps(with_hosts_behind(cluster, provider), topology)
    details = {} if cluster.inventory is None or "nodes" in cluster.details else summary(cluster.inventory)
    details |= overviews[0].result().to_json() if overviews else {}
    return replace(cluster, details={**details, **cluster.details})


def _with_open_steps(cluster: Status, topology: Topology) -> Status:
    sentences = open_steps.describe(topology) if cluster.inventory else []
    if not sentences:
        return cluster
    lines = [*cluster.lines, *(f"warning: {sentence}" for sentence in sentences)]
    return replace(cluster, lines=lines, details={**cluster.details, "open_steps": sentences})


def read_overview(inventory: Inventory) -> Overview:
    """Ask all nodes at once. If none answers in time, the network may be slow, so they are asked again."""
    was_urgent = urgency.is_urgent()
    topology = inventory.topology
    pages = (*vote_flow.PAGES, firing_alerts.PAGE)
    files = (backlog.METRICS, backlog.FILES, shipper_errors.STATUS)
    looks = [partial(examine, inventory, node, pages, files) for node in topology.nodes]
    nodes = in_parallel(vote_flow.with_two_readings, looks, AT_ONCE)
    if was_urgent and len(nodes) > 1 and all(health.absence for health in nodes):
        urgency.relax()
        return read_overview(inventory)
    alerts = firing_alerts.read(nodes)
    return Overview(inventory, nodes, judge_votes(inventory, nodes, alerts), alerts)


def judge_votes(
    inventory: Inventory, nodes: list[Health], alerts: firing_alerts.Alerts
) -> dict[str, vote_flow.FlowStage]:
    """The steps of the votes' way through these nodes."""
    declared = [group for node in (*inventory.topology.nodes, *inventory.coming) for group in node.groups]
    votes = vote_flow.judge(nodes, declared)
    for name, step in votes.items():
        for alert in alerts.firing:
            if step.state in DESPITE_ALERT and alert.name == alert_of(name):
                votes[name] = vote_flow.FlowStage(DESPITE_ALERT[step.state], f"{alert.name} is firing; {step.detail}")
    return votes


def summary(inventory: Inventory) -> dict[str, Any]:
    """The JSON result that `demo` and `status` share. It has stopped hosts, but not those without an address."""
    topology = inventory.topology
    wanted = dict(ENDPOINTS)
    nodes = [node for node in topology.nodes if node.name in inventory.located]
    if topology.in_group("collector") and phones.certificate_source(topology):
        wanted["https"] = ("collector", "https")
    running_first = sorted(nodes, key=lambda node: node.name in inventory.down)
    endpoints = {}
    for name, (group, endpoint) in wanted.items():
        hosts = [node for node in running_first if group in node.groups]
        if hosts:
            address, port = inventory.endpoints_on(hosts, group, endpoint)[0]
            endpoints[name] = f"{address}:{port}"
    return {
        "topology": topology.name,
        "changed": 0,
        "stages": [],
        "nodes": [
            {"name": node.name, "address": inventory.located[node.name].address, "groups": list(node.groups)}
            for node in nodes
        ],
        "shows": list(topology.shows),
        "endpoints": endpoints,
        "scrape": jobs(inventory, nodes),
        "certificate": last_certificate(topology),
    }
