"""Targets for Prometheus in the format of file_sd, and checks for Nagios, derived from every `Endpoint`.

https://prometheus.io/docs/prometheus/latest/configuration/configuration/#file_sd_config
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Any
from urllib.parse import urlsplit

from primetime.inventory import phones
from primetime.rolespec.dependencies import label
from primetime.rolespec.endpoints import Endpoint
from primetime.rolespec.incidents import PUBLIC
from primetime.rolespec.settings import value

if TYPE_CHECKING:
    from primetime.inventory.model import Inventory
    from primetime.topology import NodeSpec, Topology

# an endpoint's protocol → the prober's module for it; for others `tcp`, which only connects
PROBED = {"http": "http", "redis": "redis", "tls": "tls"}
# Such a name is left over from the manual, and leads to no host of the team (RFC 2606).
_PLACEHOLDER = re.compile(r"(.+\.)?example\.(com|net|org)")
_IS_ADDRESS = re.compile(r"[\d.]+")
ADDRESS_JOB = "addresses of "  # followed by a public name


def jobs(inventory: Inventory, nodes: Sequence[NodeSpec] | None = None) -> list[dict[str, Any]]:
    """One entry for each endpoint with metrics on all or the given hosts: {"targets": ["address:port"], "labels":
    {...}}.

    `job` is the inventory group, `node` the host's name, which stays the same if its address changes.
    """
    return [
        _target(inventory, node, endpoint, scrape_labels(inventory, group, endpoint))
        for node, group, endpoint in endpoints(inventory, nodes)
        if endpoint.scrape
    ]


def scrape_labels(inventory: Inventory, group: str, endpoint: Endpoint) -> dict[str, str]:
    """Labels of an endpoint with metrics, except its node."""
    labels = {"job": group, "__metrics_path__": str(endpoint.scrape)}
    if endpoint.costly:
        interval_s = value("monitoring", "costly_scrape_interval_s", inventory.topology.settings)
        labels["__scrape_interval__"] = f"{interval_s}s"
        # A busy JVM needs longer than other targets, but a hung one must be noticed before its consequences.
        timeout_s = 2 * value("monitoring", "scrape_interval_s", inventory.topology.settings)
        labels["__scrape_timeout__"] = f"{min(interval_s, timeout_s)}s"
    return labels


def probes(inventory: Inventory, source: str, nodes: Sequence[NodeSpec] | None = None) -> list[dict[str, Any]]:
    """One entry for each endpoint without metrics to which the address `source` may connect.

    Endpoints with metrics need no probe: a successful scrape is enough. Endpoints that are closed to the monitoring
    host are not checked.
    """
    return [
        _target(inventory, node, endpoint, probe_labels(group, endpoint))
        for node, group, endpoint in reachable_endpoints(inventory, source, nodes)
        if not endpoint.scrape
    ]


def public_probes(topology: Topology, node: str) -> list[dict[str, Any]]:
    """One entry for each public name of a load balancer outside the cluster's hosts. `node` is the monitoring host."""
    has_collectors = topology.scaling_collectors or topology.in_group("collector")
    if not has_collectors or value("monitoring_ready", "direct", topology.settings):
        return []
    scheme = "https" if phones.has_https(topology) else "http"
    at_aws = [(name, "") for name in phones.host_names(topology) if topology.scaling_collectors]
    places = [(name, f":{port}") for name, port in phones.public_addresses(topology)] or at_aws
    labels = {"group": PUBLIC, "endpoint": scheme, "__param_module": "live", "node": node}
    return [
        {"targets": [f"{scheme}://{name}{port}/live"], "labels": labels}
        for name, port in places
        if not _PLACEHOLDER.fullmatch(name)
    ]


def address_probes(probes: Sequence[dict[str, Any]]) -> list[dict[str, Any]]:
    """For each public name among a host's probes, the values of a job that probes all addresses of that name.

    The prober tries only a name's first address, but a load balancer has one in each zone.
    """
    found = []
    for probe in probes:
        labels, url = probe["labels"], probe["targets"][0]
        if labels.get("group") != PUBLIC:
            continue
        parts = urlsplit(url)
        if not parts.hostname or _IS_ADDRESS.fullmatch(parts.hostname):
            continue
        port = parts.port or (443 if parts.scheme == "https" else 80)
        job = {"name": f"{ADDRESS_JOB}{parts.hostname}", "host": parts.hostname, "port": port, "url": url}
        job["labels"] = {**labels, "job": "probe", "__param_hostname": parts.hostname}
        found.append(job)
    return found


def probe_labels(group: str, endpoint: Endpoint) -> dict[str, str]:
    """Labels of a probed endpoint, except its node."""
    module = PROBED.get(endpoint.protocol, "tcp")
    return {"group": group, "endpoint": endpoint.name, "__param_module": module}


def _target(inventory: Inventory, node: NodeSpec, endpoint: Endpoint, labels: dict[str, str]) -> dict[str, Any]:
    address = inventory.located[node.name].address
    return {"targets": [f"{address}:{endpoint.port}"], "labels": {**labels, "node": node.name}}


def checks(inventory: Inventory, source: str) -> list[dict[str, Any]]:
    """One entry for each endpoint to which the address `source` may connect: {"node", "service", "port", "asked"}.

    `asked` is Nagios' check_command. Endpoints with metrics are scraped.
    """
    return [
        {
            "node": node.name,
            "service": f"{label(group)} {endpoint.name}",
            "port": endpoint.port,
            "asked": f"metrics!{endpoint.port}!{endpoint.scrape}"
            if endpoint.scrape
            else f"{PROBED.get(endpoint.protocol, 'tcp')}!{endpoint.port}",
        }
        for node, group, endpoint in reachable_endpoints(inventory, source)
    ]


def reachable_endpoints(
    inventory: Inventory, source: str, nodes: Sequence[NodeSpec] | None = None
) -> Iterator[tuple[NodeSpec, str, Endpoint]]:
    """Endpoints to which `source` may connect. Without those that only the current leader of a group opens, and
    those that are open to some users only."""
    open_to = {
        (flow.address, flow.port) for flow in inventory.flows if flow.transport == "tcp" and flow.open_to(source)
    }
    for node, group, endpoint in endpoints(inventory, nodes):
        # members that do not exist yet are represented by the network
        at = inventory.located[node.name].address if node.name in inventory.located else inventory.network
        if not endpoint.leader_only and not endpoint.users and (at, endpoint.port) in open_to:
            yield node, group, endpoint


def endpoints(
    inventory: Inventory, nodes: Sequence[NodeSpec] | None = None
) -> Iterator[tuple[NodeSpec, str, Endpoint]]:
    """Endpoints of all or the given hosts that are open to other hosts."""
    for node in inventory.topology.nodes if nodes is None else nodes:
        for group, endpoint in inventory.endpoints(node, inventory.settings(node)):
            if not endpoint.loopback:
                yield node, group, endpoint
