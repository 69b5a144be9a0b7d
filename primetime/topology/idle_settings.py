"""Finds the files and settings of a project that have no effect on one topology, for `plan` and `converge`."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import fields
from pathlib import Path

from primetime.core.errors import Problem, prefixed
from primetime.core.files import source_files
from primetime.core.messages.suggestions import key_suggestion
from primetime.core.parsing.quantities import SHELL_VARIABLE
from primetime.core.paths import project
from primetime.rolespec import (
    file_settings,
    group_files,
    project_variables,
    python_traps,
    role_folders,
    topology_files,
    unread_settings,
)
from primetime.rolespec.dependencies import label, role
from primetime.rolespec.group_data import group_data
from primetime.rolespec.settings import accepts_any, setting_names, settings_classes
from primetime.topology import NodeSpec, Topology, host_groups, layers, log_declarations, needed_settings, providers
from primetime.topology.parsing import keys
from primetime.topology.parsing.validate_values import problem_of_range


def warnings(topology: Topology) -> list[str]:
    """All such warnings, and the notes about settings that need one value. No other topology's file is run."""
    known = {
        *topology.file_settings.topology_files,
        *host_groups.names(topology),
        *(node.name for node in topology.nodes),
    }
    problems = [
        *map(unread_settings.problem_of_unknown, unread_settings.unknown_files(known)),
        *unread_settings.in_other_files(known | group_files.role_names()),
        *_in_applied_files(topology),
        *unread_settings.outside_of_classes(),
        *in_topology(topology),
    ]
    lines = [f"warning: {problem}".replace(f"{project()}/", "") for problem in problems]
    emptied = [f"note: {problem}" for problem in layers.dropped_entries(topology, by_empty_value=True)]
    return [*topology.file_settings.notes, *lines, *emptied, *log_declarations.notes(topology)]


def in_topology(topology: Topology) -> Iterator[Problem]:
    """The problems that depend on the topology's groups."""
    for name, hosts in _hosts_by_file(topology).items():
        if name in topology.file_settings.groups:
            yield from _overridden(topology, name)
        if name != "base" and not role_folders.is_own(role(name)):  # a project's role may mean its own Redis
            yield from _for_other_roles(topology, name, hosts)
    yield from _taken_names(topology)
    yield from _not_inherited(topology)
    yield from _in_written_settings(topology)
    yield from layers.dropped_entries(topology)
    yield from needed_settings.problems(topology)
    yield from log_declarations.problems(topology)


def in_file(file: Path) -> Iterator[Problem]:
    """The variables of a file in group_data/ that have no effect, or not the one that is meant."""
    of_groups = {key for family in providers.FAMILIES for key in keys.GROUP_KEYS[family]}
    of_topology = {key.name for key in keys.KEYS} - {"settings"}
    yield from unread_settings.under_other_names(file, of_topology | of_groups)
    yield from python_traps.problems(file)
    values = group_data()[file.stem]
    for key in sorted(setting_names() & values.keys()):
        if problem := problem_of_range(key, values[key]):
            yield prefixed(f"{file}: ", problem)


def _not_inherited(topology: Topology) -> Iterator[Problem]:
    """The files of an extended topology, as long as this one has none of its own."""
    if not topology.extends or any(map(group_files.exists, topology.file_settings.topology_files)):
        return
    base = topology.extends[0]
    files = [file for file in group_files.topology_files() if base in group_files.topology_names([file])]
    names = {name for file in files for name in topology_files.names(base, str(file))}
    for name in sorted(filter(group_files.has_assignment, names)):
        yield Problem(
            f"{topology.name} extends {base}, but does not inherit group_data/{name}.py",
            f"write what it needs of that in group_data/{topology.name}.py, which may stay empty",
        )


def _in_written_settings(topology: Topology) -> Iterator[Problem]:
    """Keys for a role without a settings.py that it does not read, and variables of the shell."""
    texts = {f"{name} in the app's env": text for name, text in topology.app.env.items()} if topology.app else {}
    for key in topology.file_settings.written:
        texts[key] = str(topology.settings[key])
        if accepts_any(key) and not project_variables.is_mentioned(key):
            prefix = f"{key.partition('_')[0]}_"
            names = [name.removeprefix(prefix) for name in project_variables.list_read(prefix)]
            hint = key_suggestion(key.removeprefix(prefix), names, prefix=prefix) or "remove it"
            yield Problem(f"{key} of {topology.name} has no effect, because none of your code reads it", hint)
    for key, text in texts.items():
        if variable := SHELL_VARIABLE.search(text):
            from_python = f', or move it to group_data/{topology.name}.py and use os.environ["{variable[1]}"]'
            yield Problem(
                f"{key} of {topology.name} keeps the text {variable[0]}, because a topology has no variables",
                "write the value" + (from_python if key in topology.file_settings.written else ""),
            )


def _hosts_by_file(topology: Topology) -> dict[str, list[NodeSpec]]:
    hosts: dict[str, list[NodeSpec]] = {}
    for node in host_groups.nodes_and_models(topology):
        for name in filter(group_files.exists, host_groups.files_of(topology, node)):
            hosts.setdefault(name, []).append(node)
    return hosts


def _in_applied_files(topology: Topology) -> Iterator[Problem]:
    applied = {"all", *topology.file_settings.topology_files, *_hosts_by_file(topology)}
    for file in source_files(project() / "group_data", "*.py"):
        if file.stem in applied:
            yield from in_file(file)
            for text in project_variables.reserved(group_data()[file.stem]):
                yield Problem(f"{file}: {text}")


def _overridden(topology: Topology, group: str) -> Iterator[Problem]:
    """A user of Ansible expects a group's value to win over that of the whole topology. Lists are in `layers`."""
    for key, value in group_data()[group].items():
        if layers.is_collection(value) and value:
            continue
        is_of_topology = key in topology.settings and key not in topology.file_settings.cluster
        if is_of_topology and topology.settings[key] != value:
            yield Problem(
                f"{key} in group_data/{group}.py has no effect, because the topology {topology.name} sets it",
                "move the topology's value to group_data/all.py",
            )


def _for_other_roles(topology: Topology, name: str, hosts: list[NodeSpec]) -> Iterator[Problem]:
    """Settings in a file whose hosts lack their role. A role's file may also serve topologies that have it."""
    is_of_group = name in topology.file_settings.groups
    reached = {group for node in hosts for group in node.groups}
    present = {group for node in host_groups.nodes_and_models(topology) for group in node.groups}
    for owner, cls in settings_classes().items():
        if owner in reached or role(owner) == role(name):
            continue
        if owner not in present and not is_of_group:
            continue
        keys = {f"{owner}_{each.name}" for each in fields(cls)}
        for key in sorted(keys & group_data()[name].keys()):
            is_spread = owner in present and file_settings.needs_one_value(key, is_of_group)
            if not (is_spread or project_variables.is_read(key)):
                yield Problem(
                    f"{key} in group_data/{name}.py reaches no host of {topology.name} with the role {label(owner)}",
                    f"move it to group_data/{role(owner)}.py",
                )


def _taken_names(topology: Topology) -> Iterator[Problem]:
    """Groups that do not get the file of their name."""
    lacking = set()
    for node in host_groups.nodes_and_models(topology):
        group = topology.group_of(node)
        if group not in ("all", topology.name, *host_groups.files_of(topology, node)):
            lacking.add(group)
    for group in sorted(filter(group_files.exists, lacking)):
        owner = "role" if group in group_files.role_names() else "topology"
        yield Problem(
            f"group_data/{group}.py belongs to the {owner} {group}, so the group {group} of {topology.name} does not "
            "get it",
            "if that group needs a file, give it another name",
        )
