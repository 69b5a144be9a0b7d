"""Finds settings that have no effect without another setting, or without their role, or that follow from others."""

from __future__ import annotations

import re
from collections.abc import Iterator
from fnmatch import fnmatchcase

from primetime.core.errors import Problem
from primetime.core.files import source_files
from primetime.core.parsing import yaml_text
from primetime.core.paths import project
from primetime.rolespec import group_files, project_variables
from primetime.rolespec.dependencies import daemons, label, role
from primetime.rolespec.settings import setting_names
from primetime.topology import NodeSpec, Topology, host_groups, layers

# Setting → the patterns of those that have no effect while it is empty.
NEEDED_BY = {
    "base_proxy": ("base_no_proxy",),
    "collector_certificate": ("collector_tls_1_2", "collector_certificate_days", "collector_handshake_wait_ms"),
    "jenkins_java": ("jenkins_java_sha256",),
    "jenkins_jobs_from": ("jenkins_jobs_user", "jenkins_jobs_script"),
    "jenkins_war": ("jenkins_war_sha256",),
    "logs_archive_to": ("logs_archive_region", "logs_archive_endpoint", "logs_archive_k*"),
    "monitoring_remote_write": ("monitoring_remote_write_*",),
    "monitoring_scrape_targets": ("monitoring_scrape_targets_*",),
    "warehouse_logins": ("warehouse_login_connections",),
}
# Setting → what it follows from.
_DERIVED = {"app_web_tls": "`names` of the app and acm_certificate", "app_web_has_balancer": "the role balancer"}
# The roles whose settings no other role and no command reads.
_SELF_CONTAINED = ("balancer", "collectd", "jenkins", "monitoring", "nagios", "redis", "warehouse", "zookeeper")


def problems(topology: Topology) -> list[Problem]:
    nodes = host_groups.one_of_each_kind(topology)
    places = list({layer.where: layer for node in nodes for layer in layers.of_host(topology, node)}.values())
    return [*_without_setting(topology, nodes, places), *_without_role(topology), *_derived(places)]


def _derived(places: list[layers.Layer]) -> Iterator[Problem]:
    for key, origin in _DERIVED.items():
        for layer in layers.with_key(places, key):
            yield Problem(f"{key} in {layer.where} must follow from {origin}", "remove it")


def _without_setting(topology: Topology, nodes: list[NodeSpec], places: list[layers.Layer]) -> Iterator[Problem]:
    for needed, patterns in NEEDED_BY.items():
        if topology.settings.get(needed) or any(topology.settings_on(node).get(needed) for node in nodes):
            continue
        for layer in places:
            given = [key for key, value in layer.values.items() if value not in (None, "", [], ())]
            idle = [key for key in given if any(fnmatchcase(key, pattern) for pattern in patterns)]
            is_shared = layer.file not in ("", *topology.file_settings.topology_files)
            if not idle or (is_shared and _is_set_elsewhere(needed)):
                continue
            for key in idle:
                yield Problem(f"{key} in {layer.where} has no effect without {needed}", f"set that, or remove {key}")


def _is_set_elsewhere(key: str) -> bool:
    """Whether another topology may have a setting, so that a shared file has its reason."""
    files = [*group_files.topology_files(), *source_files(project(), "group_data/*.py")]
    assignment = re.compile(rf"(?m)^[^#\n]*\b{key} *[:=]")
    return any(assignment.search(file.read_text(errors="replace")) for file in files if file.is_file())


def _without_role(topology: Topology) -> Iterator[Problem]:
    """Inherited settings may be for a role that the topology has removed."""
    present = {role(group) for node in host_groups.nodes_and_models(topology) for group in node.groups}
    for key in () if topology.extends else topology.file_settings.written:
        owner = role(key)
        if owner in present or owner not in _SELF_CONTAINED or key not in setting_names():
            continue
        if owner not in _listed_roles(topology) and not project_variables.is_read(key):
            yield Problem(
                f"{key} has no effect, because no host of {topology.name} has its role",
                f"add {label(daemons(owner)[0])} to the roles of a group, or remove {key}",
            )


def _listed_roles(topology: Topology) -> set[str]:
    """Also those that no node has: of optional groups, or of a cluster that runs as processes."""
    data = yaml_text.load(topology.text)
    lists = [data.get("roles"), *(group.get("roles") for group in data["groups"].values())]
    return {name.partition("/")[0] for names in lists for name in names or ()}
