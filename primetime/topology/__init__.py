"""A topology: hosts with their sizes and roles. Read from inventories/<name>.yml and validated as a whole.

All problems of a file are reported together, each with its line. docs/hosts/topology.md lists the keys.
"""

from __future__ import annotations

import math
import os
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from pathlib import Path
from typing import Any

from primetime.core import distributions, notices
from primetime.core.errors import Problem, UsageError, joined
from primetime.core.messages import launcher
from primetime.core.messages.suggestions import key_suggestion, suggestion
from primetime.core.paths import (
    REPO,
    note_loaded_project,
    process_folder,
    project,
    project_of,
    using_project,
)
from primetime.core.poll_spec import PollSpec
from primetime.core.project_folder import project_modules, topology_paths
from primetime.core.project_folder.topology_paths import path_of as path_of
from primetime.core.shows.brand import Brand
from primetime.data.storage.warehouse.audiences import Audience, Suggestions
from primetime.drivers.processes.driver import ProcessDriver
from primetime.rolespec import group_files, topology_files
from primetime.rolespec.file_settings import FileSettings, resolve
from primetime.topology import (
    app,
    backups,
    flows,
    job_hosts,
    logs,
    lone_roles,
    notify,
    optional_groups,
    processes,
    servers,
)
from primetime.topology.abilities import Ability
from primetime.topology.app import App
from primetime.topology.ec2 import cluster as ec2_cluster
from primetime.topology.ec2.cluster import Cloud, CloudGroup
from primetime.topology.flows import Flow
from primetime.topology.lone_roles import LoneRole
from primetime.topology.parsing import inheritance, keys, shared_roles, validate_cluster, yaml_source
from primetime.topology.parsing.validate_cluster import inventory_groups
from primetime.topology.parsing.validate_values import DeclaredGroup
from primetime.topology.providers import PROVIDERS, row_of
from primetime.topology.servers import Servers
from primetime.topology.shows import arrivals, declared_shows, polls
from primetime.topology.shows.arrivals import Arrivals
from primetime.topology.shows.declared_shows import Show
from primetime.topology.shows.sizing import Sizing, of_collector, weakest

__all__ = [
    "PROVIDERS",
    "Cloud",
    "NodeSpec",
    "Topology",
    "absolute",
    "cloud_of",
    "inventory_groups",
    "load",
    "names",
    "parse",
]


@dataclass(frozen=True)
class NodeSpec:
    """One declared host. `groups` are its inventory groups: roles, and `role_daemon` for each daemon."""

    name: str
    groups: tuple[str, ...]
    memory_mb: int
    address: str | None = None  # None: any
    cpus: float | None = None  # limit: 0.5 is half of one CPU; None: no limit
    cpu_weight: int = 100  # share when hosts compete for the CPU


@dataclass(frozen=True)
class Topology:
    """A validated topology file."""

    name: str
    provider: str
    image: str
    shows: tuple[str, ...]
    nodes: tuple[NodeSpec, ...]
    settings: Mapping[str, Any] = field(default_factory=dict)  # from the file and from group_data
    network: str | None = None  # CIDR; None: any free network
    given: str = ""  # as given with -t
    file: str = ""  # absolute path of the file
    timed: tuple[Show, ...] = ()  # shows with a start time
    cloud: Cloud | None = None  # settings for EC2, such as scaling groups
    keep_shows: int = 0  # number of latest shows that `show delete --old` keeps; 0: undeclared
    seeded: tuple[str, ...] = ()  # shows that `demo` fills with events
    polls: Mapping[str, tuple[str, ...]] = field(default_factory=dict)  # polls of the live page, with their choices
    poll_specs: Mapping[str, PollSpec] = field(default_factory=dict)  # the same polls, with questions and labels
    app: App | None = None  # what the roles app/web and app/worker run
    # audiences that the warehouse computes after a show
    audiences: Mapping[str, Audience] = field(default_factory=dict)
    brand: Brand = field(default_factory=Brand)  # of the live page, the voting page and the report
    suggestions: Suggestions | None = None
    flows: tuple[Flow, ...] = ()  # explicitly declared flows
    optional: tuple[str, ...] = ()  # its optional groups, active or not
    servers: Servers | None = None  # settings for provider ssh
    operators: Mapping[str, tuple[str, ...]] = field(default_factory=dict)  # name → public ssh keys
    protect_shows: bool = True  # without it, a step that interrupts a show only gets a warning
    extends: tuple[str, ...] = field(default=(), compare=False)  # names of the topologies that it inherits from
    conflicts: tuple[Problem, ...] = field(default=(), compare=False)  # with those; they forbid applying this one
    protect_data: bool = False  # refuse every action that would delete the data of the store or of a spool
    hardened: bool = False  # refuse a topology that would send traffic unencrypted
    project: Path | None = field(default=None, compare=False)  # the folder of its own roles, templates and group_data
    text: str = field(default="", compare=False, repr=False)  # the YAML as it was read, with all that it inherits
    with_groups: tuple[str, ...] = field(default=(), compare=False, repr=False)  # the optional groups of --with
    dropped_edits: tuple[str, ...] = field(default=(), compare=False, repr=False)  # of its file, by a hotfix
    keep_days: int = 0  # age beyond which `show delete --old` deletes a show; 0: undeclared
    arrivals: Arrivals = field(default_factory=Arrivals)  # new phones a second at the app's page
    file_settings: FileSettings = field(
        default_factory=FileSettings, repr=False
    )  # those of roles and groups in group_data
    is_partial: bool = field(default=False, compare=False)  # roles may lack the roles that they need
    lone_roles: tuple[LoneRole, ...] = field(default=(), compare=False, repr=False)  # none in a partial topology
    # group → its roles as the file has them, for messages
    written_roles: Mapping[str, tuple[str, ...]] = field(default_factory=dict, compare=False, repr=False)

    def __post_init__(self) -> None:
        object.__setattr__(self, "settings", {**self.file_settings.cluster, **self.settings})

    def settings_of(self, groups: Iterable[str], group: str = "") -> dict[str, Any]:
        """The settings of a host with these inventory groups, in this `group` of the topology's file."""
        return self.file_settings.for_host(groups, self.settings, group)

    def settings_on(self, node: NodeSpec) -> dict[str, Any]:
        """The settings of a host. Some may differ from the cluster's `settings`."""
        has_file = node.name in self.file_settings.host_files
        return self.settings_of(node.groups, node.name if has_file else self.group_of(node))

    def group_of(self, node: NodeSpec) -> str:
        """A host's group in the topology's file. Its name adds a number, or an instance id in a scaling group."""
        prefix = node.name.rpartition("-")[0]
        for group in self.scaling_groups:
            if node.name == group.name or prefix == f"{group.name}-i":
                return group.name
        return prefix

    def can(self, ability: Ability) -> bool:
        """Whether the topology's provider has an ability."""
        return ability in row_of(self.provider).abilities

    def require_no_conflicts(self) -> None:
        """UsageError if applying this topology would write to something of a topology that it extends."""
        if self.conflicts:
            raise UsageError(joined(self.conflicts))

    def require(self, ability: Ability, what: str, hint: str = "") -> None:
        """UsageError if the provider lacks an ability that `what`, a command or an option, needs."""
        if not self.can(ability):
            cause = f"provider {self.provider} cannot {ability.value}"
            raise UsageError(f"{what} does not work for {self.name}, because {cause}", hint=hint)

    def require_hosts(self, what: str, *options: str) -> None:
        """Raise `needs_hosts` if the cluster runs as processes."""
        if not self.can(Ability.LOG_IN):
            raise self.needs_hosts(what, *options)

    def needs_hosts(self, what: str, *options: str) -> UsageError:
        """The refusal of a command or an option by the provider `processes`. `options` are for the new demo."""
        start = self.command("demo", "--provider", "nspawn", *options)
        hint = f"run {self.command('down')}, then {start} as root or in a container with --privileged"
        started = launcher.current(self.given or self.name)
        if not started.is_direct:
            hint = f"run {started.use_hosts(*options)}"
        if what in ("exec", "ssh"):
            hint = f"read the logs with {self.command('logs')}, or give up the data and {hint}"
        if what == "converge":
            hint = f"apply changes with {self.command('up')}, or {hint}"
        return UsageError(f"{what} needs hosts, but {self.name} runs as processes", hint)

    @property
    def dns(self) -> str:
        """The name whose record `up` keeps; empty without one."""
        return self.cloud.dns if self.cloud else ""

    @property
    def instance_groups(self) -> tuple[CloudGroup, ...]:
        """The groups that are declared by instance type. Only EC2 has any."""
        return self.cloud.groups if self.cloud else ()

    @property
    def scaling_groups(self) -> tuple[CloudGroup, ...]:
        """The groups whose hosts come and go. `nodes` has their members only in an inventory's topology."""
        return tuple(group for group in self.instance_groups if group.scales)

    @property
    def scaling_collectors(self) -> CloudGroup | None:
        """The group that the calendar of shows scales."""
        return ec2_cluster.collecting(self.cloud) if self.cloud else None

    @property
    def is_parked(self) -> bool:
        """Whether the file has `parked: true`."""
        return bool(self.cloud and self.cloud.is_parked)

    @cached_property
    def sizing(self) -> Sizing:
        """The size by which collectors are planned."""
        if group := self.scaling_collectors:
            groups = inventory_groups(list(group.roles))
            settings = {"collector_workers": group.cores, **self.settings_of(groups, group.name)}
            member = of_collector(group.memory_mb, groups, group.cores, settings)
            return replace(member, zones=len(cloud_of(self).zones), has_reserve=True)
        by_type = {group.name: group.cores for group in self.instance_groups}
        hosts = []
        for node in self.in_group("collector"):
            of_type = by_type.get(self.group_of(node))
            settings = {"collector_workers": of_type, **self.settings_on(node)}
            cores = math.ceil(node.cpus) if node.cpus else of_type
            hosts.append(of_collector(node.memory_mb, node.groups, cores, settings))
        return weakest(hosts) if hosts else Sizing()

    @property
    def region(self) -> str:
        """The cloud's region; empty for other providers."""
        return self.cloud.region if self.cloud else ""

    @property
    def argument(self) -> str:
        """The value for `-t`: the topology's name if that leads to its file, otherwise the path."""
        return self.name if self.file == str(topology_paths.find_file(self.name)) else self.file

    def command(self, *words: str) -> str:
        """A command line for this topology, for use in messages. It can be pasted into a shell.

        Processes refuse `converge` and `verify`, so their messages get the commands that take their place.
        """
        if not self.can(Ability.LOG_IN) and words[:1] in (("converge",), ("verify",)):
            words = ("up",) if words[0] == "converge" else ("status",)
        return launcher.current(self.given or self.name).equivalent_of(*words)

    def in_group(self, group: str) -> list[NodeSpec]:
        """The nodes of one inventory group, in order of declaration."""
        return [node for node in self.nodes if group in node.groups]

    def require_nodes(self, wanted: Iterable[str]) -> None:
        """UsageError for the first name that no node has."""
        names = [node.name for node in self.nodes]
        for name in wanted:
            if name not in names:
                raise UsageError(f"no node {name} in {self.given}", hint=_hint_for_unknown_node(name, names))

    def all_groups(self) -> list[str]:
        """Every inventory group that has a node, in order of first appearance."""
        return list(dict.fromkeys(group for node in self.nodes for group in node.groups))


def _hint_for_unknown_node(name: str, names: Sequence[str]) -> str:
    """Another number is no typing error: a repeated `down --node web-2` must not lead to the deletion of web-1."""
    group, _, number = name.rpartition("-")
    siblings = [other for other in names if other.rpartition("-")[0] == group]
    if siblings and number.isdigit():
        return f"the group {group} has only {', '.join(siblings)}"
    return suggestion(name, names, 0.75) or f"choose one of {', '.join(names)}"


# The blocks of `handover` fill these while they run.
pinned_topologies: dict[object, Topology] = {}
on_first_load: dict[str, Callable[[Topology], None]] = {}  # by the value of -t


def cloud_of(topology: Topology) -> Cloud:
    """The topology's settings for EC2. UsageError if it is not on EC2."""
    if topology.cloud is None:
        raise UsageError(f"{topology.name} is not on EC2, but this command needs a topology with provider: ec2")
    return topology.cloud


def names() -> list[str]:
    """Names of the user's and primetime's topologies, without `NAME.exceptions.yml` files."""
    folders = [place / "inventories" for place in topology_paths.places()]
    readable = [folder for folder in folders if os.access(folder, os.R_OK)]
    stems = {path.stem for folder in readable for path in folder.glob("[!.]*.yml")}
    return sorted(name for name in stems if not name.endswith(".exceptions"))


def own_names() -> list[str]:
    """The names to suggest: in a project only its own topologies."""
    stems = {file.stem for file in group_files.topology_files() if not file.stem.endswith(".exceptions")}
    return sorted(stems) if stems and project() != REPO else names()


def absolute(name_or_path: str) -> str:
    """A name or path that refers to the same topology from any folder."""
    path = path_of(name_or_path)
    return name_or_path if path.is_absolute() else str(path.absolute())


def name_in(name_or_path: str) -> str:
    """The name in a topology file, without validating the rest. UsageError if there is none."""
    name = topology_paths.declared_name(yaml_source.read(path_of(name_or_path)))
    if not name:
        raise UsageError(f"{name_or_path} has no name", hint="add a line such as name: demo")
    return name


def load(name_or_path: str, fresh: bool = False, *, with_groups: Sequence[str] = ()) -> Topology:
    """Load a topology by its name (`inventories/<name>.yml`) or path. Raises UsageError.

    With `fresh`, `hosts_from` asks its sources again. `with_groups` are optional groups, which `up` then adds.
    """
    for pinned in reversed(list(pinned_topologies.values())):
        if str(path_of(name_or_path).absolute()) == pinned.file:
            return as_running(pinned)
    topology = read_file(name_or_path, fresh, with_groups)
    if pin := on_first_load.pop(name_or_path, None):
        pin(topology)
    note_loaded_project(topology.project)
    return topology


def read_file(name_or_path: str, fresh: bool = False, with_groups: Sequence[str] = ()) -> Topology:
    """`load` for the present content of the file, even if this command has read it before."""
    path = path_of(name_or_path)
    if not topology_paths.exists(path):
        raise UsageError(f"{name_or_path or repr('')}: no such topology at {path}", _hint_for_missing(path.stem))
    with using_project(folder := project_of(path)):
        if _is_foreign_example(name_or_path, path):
            notices.send(f"warning: {name_or_path} is primetime's example; this project has {', '.join(own_names())}")
        topology = parse(yaml_source.read(path), str(path), fresh, with_groups)
        for conflict in topology.conflicts:
            notices.send(f"warning: {conflict}")
        return as_running(replace(topology, given=name_or_path, file=str(path.absolute()), project=folder))


def _is_foreign_example(given: str, path: Path) -> bool:
    """Whether a name has led out of the project. On an instance, that folder has the project's topology."""
    is_example = path.parent == REPO / "inventories" and not project_modules.is_bundled()
    return is_example and project() != REPO and not topology_paths.is_path(given) and given not in own_names()


def _hint_for_missing(name: str) -> str:
    for file in group_files.topology_files():
        if name in group_files.topology_names([file]):
            return f"-t takes the name of its file, so write -t {file.stem}"
    return key_suggestion(name, own_names()) or f"choose one of {', '.join(own_names())}, or give the path of a file"


def as_running(topology: Topology) -> Topology:
    """The topology as processes if it declares them, or if its cluster was created with them."""
    has_processes = topology.can(Ability.RUN_HERE) and os.path.isdir(process_folder(topology.name))  # noqa: PTH112
    return as_processes(topology) if has_processes or topology.provider == processes.PROVIDER else topology


def as_processes(topology: Topology) -> Topology:
    """The part of a local topology that runs as processes, with the ports that its cluster has had to move."""
    running = zip(topology.nodes, processes.running_groups(node.groups for node in topology.nodes), strict=True)
    return replace(
        topology,
        provider=processes.PROVIDER,
        nodes=tuple(replace(node, groups=groups, address=None) for node, groups in running if groups),
        settings={**topology.settings, **ProcessDriver(topology.name).record().under(topology.settings).ports},
        network=None,
        app=None,
        flows=(),
    )


def parse(text: str, where: str, fresh: bool = False, with_groups: Sequence[str] = ()) -> Topology:
    """Parse and validate YAML. UsageError with a line per problem: `where:line:column: problem: what to write`."""
    source = inheritance.source(text, where)
    groups: list[DeclaredGroup] = []
    provider = source.data.get("provider") if isinstance(source.data, dict) else None
    on_ec2, on_servers = provider == "ec2", provider == "ssh"
    if problems := _find_problems(source, groups, fresh):
        if source.bases:
            problems = inheritance.blame(source, problems, lambda base: _find_problems(shared_roles.expanded(base), []))
        raise UsageError(joined(sorted(problems, key=lambda problem: _position(problem.message, where))))
    optional = [group.name for group in groups if group.optional]
    optional_groups.require_declared(source.data["name"], optional, with_groups)
    chosen = [*optional_groups.chosen(source.data["name"]), *with_groups] if optional else []
    lone = tuple(lone_roles.find(source, groups, chosen))
    groups = [group for group in groups if not group.optional or group.name in chosen]
    written_roles = {group.name: tuple(group.roles) for group in groups}
    data = source.data
    settings_files = topology_files.names(data["name"], where)
    settings = {
        **app.settings(groups, data),
        **flows.settings(data),
        **backups.settings(data),
        **notify.settings(data),
        **servers.settings(data),
        **topology_files.merged(settings_files),
        **(data.get("settings") or {}),
    }
    implied = flows.ends(data) | backups.roles(data) | notify.roles(data)
    implied |= job_hosts.roles(data["provider"], validate_cluster.with_group_files(groups, "hbase/master", settings))
    of_log_store = validate_cluster.with_group_files(groups, logs.STORE, settings)
    implied |= logs.roles(of_log_store)
    settings |= logs.defaults(data, of_log_store)
    if "keep_days" in data and any("hbase/thrift" in group.roles for group in groups):
        implied.add("monitoring/ages")
    roles = validate_cluster.with_implied_roles(groups, implied, settings)
    deciding = {**resolve(validate_cluster.host_kinds(groups, roles)).cluster, **settings}
    for group in groups:
        group.roles = app.roles_of(roles[group.name], data, deciding)
    file_settings = resolve(validate_cluster.host_kinds(groups), settings)
    settings = validate_cluster.with_safe_defaults(data, {**file_settings.cluster, **settings})
    nodes = tuple(_nodes(groups))
    file_settings = replace(
        file_settings,
        topology_files=settings_files,
        host_files=tuple(node.name for node in nodes if group_files.has_unclaimed_file(node.name)),
        written=tuple(data.get("settings") or ()),
    )
    topology = Topology(
        **keys.read(source),
        poll_specs=polls.read_specs(source),
        image=data.get("image", distributions.DEFAULT),
        nodes=nodes,
        settings=settings,
        file_settings=file_settings,
        extends=tuple(str(base.data["name"]) for base in source.bases if "name" in base.data),
        conflicts=tuple(inheritance.conflicts(source)),
        text=inheritance.self_contained(text, source),
        with_groups=tuple(with_groups),
        given=where,
        file=where,
        arrivals=arrivals.read(data),
        is_partial=bool(data.get("partial")),
        lone_roles=lone,
        written_roles=written_roles,
        shows=tuple(declared_shows.declared_names(source)),
        timed=declared_shows.timed_shows(data.get("shows", []), "acm_certificate" in data),
        cloud=ec2_cluster.read(data, groups) if on_ec2 else None,
        optional=tuple(optional),
        servers=servers.read(source, groups, {node.name: node.groups for node in nodes}) if on_servers else None,
    )
    return replace(topology, cloud=replace(cloud_of(topology), sizing=topology.sizing)) if on_ec2 else topology


def _find_problems(source: yaml_source.Source, groups: list[DeclaredGroup], fresh: bool = False) -> list[Problem]:
    """The readable groups are added to `groups`."""
    return list(dict.fromkeys([*keys.check(source, groups, fresh), *validate_cluster.check(source, groups)]))


def _position(problem: str, where: str) -> list[int]:
    """(whether it is in an inherited file, line, column) from the beginning of a problem."""
    position = re.search(r":(\d+):(\d+)", problem.removeprefix(where))
    assert position
    return [position.start() > 0, int(position[1]), int(position[2])]


def _nodes(groups: list[DeclaredGroup]) -> Iterator[NodeSpec]:
    for group in groups:
        if group.least is not None:
            continue  # a scaling group: its members are in `cloud.groups`
        assert group.count is not None and group.memory_mb is not None
        for server in group.servers:
            yield NodeSpec(server.name, inventory_groups(group.roles), group.memory_mb, server.address)
        for number in range(0 if group.servers else group.count):
            address = str(group.addresses[number]) if group.addresses else None
            yield NodeSpec(
                f"{group.name}-{number + 1}",
                inventory_groups(group.roles),
                group.memory_mb,
                address,
                group.cpus,
                group.cpu_weight,
            )
