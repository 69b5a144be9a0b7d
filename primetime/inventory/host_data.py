"""The data of a host for roles and checks, in the format of pyinfra and testinfra."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import asdict
from typing import Any

from primetime import artifacts
from primetime.core.errors import UsageError, joined
from primetime.core.project_folder.project_file import default_topology
from primetime.inventory import plain_pyinfra, prometheus_targets
from primetime.inventory.firewall import into
from primetime.inventory.host_releases import observed
from primetime.inventory.live import live
from primetime.inventory.locator import locator_of
from primetime.inventory.model import Inventory
from primetime.inventory.records import guard_record, member_record, revocations
from primetime.inventory.show_schedule import showtimes
from primetime.rolespec import heap, project_variables
from primetime.rolespec.group_data import group_data, own_names, underscored
from primetime.rolespec.project_variables import SETTINGS_FILES
from primetime.rolespec.settings import problems
from primetime.topology import NodeSpec, Topology, app, collector_defaults, host_groups, load, membership
from primetime.topology.abilities import Ability
from primetime.topology.secrets import topology as secrets
from primetime.topology.shows import series


def heap_mb(node: NodeSpec) -> dict[str, int]:
    """JVM daemon → heap in MiB on this host."""
    return heap.on_a_host(node.memory_mb, node.groups)


def host_data(inventory: Inventory, node: NodeSpec) -> dict[str, Any]:
    """Data of one host for roles and checks (without the project's own variables in group_data)."""
    where, release = inventory.located[node.name], inventory.release_of(node.name)
    return {
        **inventory.topology.settings_on(node),
        **collector_defaults.of_host(inventory.topology, node),
        "ssh_hostname": where.reached_at or where.address,
        "ssh_user": "root",
        "ssh_key": where.ssh_key,
        "ssh_known_hosts_file": where.known_hosts,
        "ssh_strict_host_key_checking": "yes",
        "ssh_proxy_command": list(where.proxy_command),
        "topology": inventory.topology.file,
        "topology_name": inventory.topology.name,
        "node_name": node.name,
        SETTINGS_FILES: [
            *host_groups.files_of(inventory.topology, node),
            *inventory.topology.file_settings.topology_files,
        ],
        "address": where.address,
        "image_root": where.image_root,
        "spool_volume": where.spool_volume,
        "disk_volume": where.disk_volume,
        "disk_gb": where.disk_gb,
        "memory_mb": node.memory_mb,
        "heap_mb": heap_mb(node),
        "cluster": inventory.cluster,
        "primetime_members": asdict(inventory.membership),
        "network": inventory.network,
        "ssh_config": where.ssh_config,
        "operators": inventory.operator_keys.admitted,
        "revoked_keys": inventory.operator_keys.revoked,
        "is_member": node.name in inventory.members,
        "flows_in": [asdict(flow) for flow in into(inventory.flows, where.address)],
        "flows_out": [asdict(flow) for flow in inventory.begun_by(where.address)],
        "named": inventory.named(node),
        "shows": list(inventory.topology.shows),
        "accepted_shows": series.accepted_shows(inventory.topology),
        "series": series.calendars(inventory.topology),
        "polls": declared_polls(inventory.topology),
        "flows": [asdict(flow) for flow in inventory.topology.flows],
        "release": release,
        "artifacts": artifacts.ensure(node.groups, release, architecture=where.architecture),
        **locator_of(inventory.topology).host_data(inventory),
        **_monitoring_data(inventory, node),
        **(_app_data(inventory, release) if app.ROLE in node.groups else {}),
    }


def declared_polls(topology: Topology) -> str:
    """The text of the shipper's polls.json."""
    polls = {name: asdict(spec) for name, spec in topology.poll_specs.items()}
    return json.dumps({"polls": polls, "shows": series.accepted_shows(topology), "series": series.calendars(topology)})


def _app_data(inventory: Inventory, debian: str) -> dict[str, Any]:
    """Data for hosts of the app: its release, and on EC2 the account that owns its queues and buckets."""
    app_data: dict[str, Any] = {"app_release": inventory.app_releases[debian]}
    return app_data | locator_of(inventory.topology).app_data()


def _monitoring_data(inventory: Inventory, node: NodeSpec) -> dict[str, Any]:
    """Data about all hosts, for the hosts that monitor them."""
    address, monitoring_data = inventory.located[node.name].address, dict[str, Any]()
    if "monitoring" in node.groups:
        monitoring_data |= {
            "scrapes": prometheus_targets.jobs(inventory, inventory.fixed),
            "probes": prometheus_targets.probes(inventory, address, inventory.fixed)
            + prometheus_targets.public_probes(inventory.topology, node.name),
            "discovery": locator_of(inventory.topology).service_discovery(inventory, address),
        }
        monitoring_data |= {"showtimes": showtimes(inventory.topology)}
    if "nagios" in node.groups:
        monitoring_data |= {"checks": prometheus_targets.checks(inventory, address)}
    return monitoring_data


def pyinfra_groups(name: str = "") -> dict[str, Sequence[Any]]:
    """Inventory groups for pyinfra: {"all": [(host, data)], "redis": [host], ...}. Default: the project's topology."""
    with plain_pyinfra.without_traceback():
        plain_pyinfra.prepare()
        return _plain_groups(name)


def _plain_groups(name: str) -> dict[str, Sequence[Any]]:
    topology = load(name or default_topology())
    if topology.can(Ability.SHARE_SERVERS):
        raise UsageError(
            "plain pyinfra would not keep the originals of the files that it changes on the servers",
            hint=f"run {topology.command('converge')}",
        )
    inventory = live(topology)
    if topology.operators and (record := guard_record.read(topology)):  # plain pyinfra passes no guard
        hint = "run git pull, or remove that key from operators"
        revocations.require_none_listed(topology, revocations.with_hosts_keys(topology, record, inventory.logins), hint)
    plain_pyinfra.limit_by_groups(inventory.topology)
    step, *_ = steps = membership.route(member_record.present(inventory), inventory.fixed)
    if membership.is_staged(steps):
        raise UsageError(f"plain pyinfra cannot take this step: {step}", hint=f"run {topology.command('converge')}")
    groups = groups_of(member_record.at_step(observed(inventory), step))
    nodes = {node.name: node for node in inventory.topology.nodes}
    hosts = []
    for node, data in groups["all"]:
        arguments = underscored(*host_groups.own_files(topology, nodes[node]))
        hosts.append((node, {**arguments, **plain_pyinfra.with_proxy(node, data)}))
    return {**groups, "all": hosts}


def groups_of(inventory: Inventory, here: str = "") -> dict[str, Sequence[Any]]:
    """The same for an existing inventory. `here`: only this node's entry; its data describes the other hosts.

    PrimetimeError if a secret of its roles is missing. With `here` this is not checked: a node can read only its own.
    """
    inventory.topology.require_hosts("pyinfra")  # it would log in to this machine's own ssh server
    if not here:
        secrets.check(inventory.topology)
    nodes = [node for node in inventory.topology.nodes if here in ("", node.name)]
    everyone = [(node.name, _data_for_project(inventory, node)) for node in nodes]
    groups: dict[str, Sequence[Any]] = {}
    for group in inventory.topology.all_groups():
        members = [node.name for node in nodes if group in node.groups]
        if members:
            groups[group] = members
    return {"all": everyone, **groups}


def _data_for_project(inventory: Inventory, node: NodeSpec) -> dict[str, Any]:
    """A topology's group is no group of pyinfra, since its name may be a role's. So each host has its variables."""
    data = {**host_groups.variables_of(inventory.topology, node), **host_data(inventory, node)}
    return project_variables.for_project(data, inventory.settings(node))


def check_host_data(data: Mapping[str, Any], host: str, groups: Iterable[str] = ()) -> None:
    """UsageError for a setting that no role has, or of a wrong type. Only here is pyinfra's group_data available."""
    own = {name for group in groups for name in own_names(group, group_data().get(group, {}))}
    mistakes = problems({name: value for name, value in data.items() if name not in own}, f"data of {host}")
    if mistakes:
        raise UsageError(joined(mistakes))
