"""Lists the settings that a host gets, each with the place that it comes from. It reads only the project's files."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, fields
from pathlib import Path
from typing import Any

from primetime.core.errors import UsageError
from primetime.core.messages.suggestions import suggestion
from primetime.core.paths import project
from primetime.rolespec import project_variables, topology_files
from primetime.rolespec.built_in import is_built_in
from primetime.rolespec.group_data import overrides
from primetime.rolespec.settings import from_data, setting_names, settings_classes
from primetime.topology import NodeSpec, Topology, collector_defaults, host_groups, layers
from primetime.topology.parsing import inheritance, yaml_source
from primetime.topology.secrets import topology as secrets

DEFAULT, HIDDEN, STORE = "default", "<hidden>", "secrets"
_PRIVATE_NAME = re.compile(r"(?i)pass|pwd|secret|token|key|credential|auth|webhook|salt|dsn")
_PRIVATE_TEXT = re.compile(r"(?is)((?:pass|pwd|secret|token|key|credential|auth)[\w.-]*[\"']?[\s=:]+)\S.*")
_LOGIN = re.compile(r"(://[^/:@\s]*:)\S*@")


@dataclass(frozen=True)
class Replaced:
    """A value in a file that the host does not get."""

    value: Any
    source: str


@dataclass(frozen=True)
class Setting:
    """`value` has JSON's types. `source` is a file, `default`, or `secrets`."""

    name: str
    value: Any
    source: str
    replaces: tuple[Replaced, ...] = ()  # the strongest first


def find_host(topology: Topology, name: str) -> NodeSpec:
    """The host of this name, or the first one of this group. Raises UsageError."""
    nodes = host_groups.nodes_and_models(topology)
    by_name = {topology.group_of(node): node for node in reversed(nodes)}
    by_name |= {node.name: node for node in nodes}
    scaling_group, is_member, _ = name.rpartition("-i-")
    if name in by_name:
        return by_name[name]
    if is_member and scaling_group in by_name:
        return by_name[scaling_group]
    names = [node.name for node in nodes]
    hint = suggestion(name, names) or f"choose one of {', '.join(names)}"
    raise UsageError(f"no host or group {name} in {topology.given}", hint)


def list_settings(topology: Topology, node: NodeSpec, *, with_defaults: bool = False) -> list[Setting]:
    """The settings of a host's roles, the project's own variables and the names of its secrets, sorted by name."""
    given = overrides(host_groups.files_of(topology, node), topology.settings_on(node))
    of_roles = dict(_of_roles(node, given | collector_defaults.of_host(topology, node)))
    of_other_roles = setting_names() - of_roles.keys()
    sources = _sources(topology, node)
    values = {**of_roles, **given} if with_defaults else given
    strongest_first = layers.of_host(topology, node)[::-1]
    listed = []
    for name, value in values.items():
        is_unused = name in of_other_roles and not project_variables.is_read(name)
        if is_unused or name in project_variables.RESERVED or callable(value):
            continue
        is_known_harmless = name in of_roles and is_built_in(name)
        telling_name = "" if is_known_harmless else name
        others = [place for place in layers.with_key(strongest_first, name) if place.values[name] != value]
        replaced = tuple(Replaced(_masked(place.values[name], telling_name), place.where) for place in others)
        source = sources[name] if name in given else DEFAULT
        listed.append(Setting(name, _masked(value, telling_name), source, replaced))
    listed += [Setting(name, HIDDEN, STORE) for name in secrets.readable(topology, node.groups)]
    return sorted(listed, key=lambda setting: setting.name)


def _of_roles(node: NodeSpec, given: Mapping[str, Any]) -> Iterator[tuple[str, Any]]:
    for group, cls in settings_classes().items():
        if group in node.groups:
            settings = from_data(cls, given)
            for each in fields(cls):
                yield f"{group}_{each.name}", getattr(settings, each.name)


def _sources(topology: Topology, node: NodeSpec) -> dict[str, str]:
    """Name → file, from the weakest place to the strongest."""
    sources = {}
    for group in ("all", *host_groups.files_of(topology, node)):
        sources.update(dict.fromkeys(topology_files.values(group), topology_files.shown(group)))
    files = topology.file_settings
    narrowest = node.name if node.name in topology.file_settings.host_files else topology.group_of(node)
    for name, group in files.sources.get(files.kind_of(node.groups, narrowest), {}).items():
        if group:
            sources[name] = topology_files.shown(group)
    for name in files.cluster.keys() - sources.keys():  # processes, whose nodes lack some of the declared roles
        sources[name] = "group_data/"
    for name in topology.settings.keys() - files.cluster.keys():  # these follow from other keys, such as `backup`
        sources[name] = _shown(topology.file)
    for group in topology.file_settings.topology_files:
        sources.update(dict.fromkeys(topology_files.values(group), topology_files.shown(group)))
    source = inheritance.source(yaml_source.read(Path(topology.file)), topology.file)
    for name in source.data.get("settings") or {}:
        file, line, _ = source.key("settings", name).rsplit(":", 2)
        sources[name] = f"{_shown(file)}:{line}"
    return sources


def _shown(file: str) -> str:
    return os.path.relpath(file, project()) if Path(file).is_relative_to(project()) else file


def _masked(value: Any, name: str) -> Any:
    """The value without passwords, as far as its name or its text shows them."""
    if _PRIVATE_NAME.search(name) and not isinstance(value, bool):
        return HIDDEN
    if isinstance(value, Mapping):
        return {str(key): _masked(item, str(key)) for key, item in value.items()}
    if isinstance(value, list | tuple | set):
        return [_masked(item, "") for item in value]
    if value is None or isinstance(value, int | float):
        return value
    text = _LOGIN.sub(rf"\1{HIDDEN}@", str(value))
    return _PRIVATE_TEXT.sub(rf"\1{HIDDEN}", text)
