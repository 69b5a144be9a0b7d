"""The shell commands that bring a host from its record to its declaration, and its records before and after them."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import IntEnum
from pathlib import Path, PurePosixPath
from typing import NamedTuple

from primetime.converge.put_back.kept_files import FOLDER as KEPT
from primetime.converge.removal import drains, folders, lasting, members, ownership, refusals, replaced, store_ports
from primetime.converge.removal.declared import OWN_PREFIXES, Declarations
from primetime.converge.removal.deletion_command import DeletionCommand, Removal
from primetime.converge.removal.record import UNITS, Record, Resources, contains_any, is_within_any
from primetime.core import deletion
from primetime.drivers.ssh import on_server
from primetime.inventory.model import Inventory
from primetime.rolespec.built_in import is_built_in
from primetime.rolespec.dependencies import label
from primetime.topology import NodeSpec
from primetime.topology.abilities import Ability

FOLDER_MODE = "755"
ROLES_WITH_VOLUMES = ("base", "collector", "guard", "shipper")

Preview = Callable[[Mapping[str, str]], deletion.Outcome]


class Phase(IntEnum):
    """The order of a converge. The roles' own operations have phase 0.

    Each phase but TIDY begins only when the earlier ones have succeeded on all hosts.
    """

    DRAIN = -2  # while the firewalls are still open for this host, and the sinks still run
    REMOVE = -1  # frees ports and memory for the roles that come
    TIDY = 1  # after the host's services have restarted without these files
    END = 2  # sets aside the data of a member that has left, after which its move cannot be undone


class RemovalOperation(NamedTuple):
    """An operation. It belongs to the inventory group `group`, and is shown under the `title` of its deploy."""

    phase: Phase
    name: str
    commands: tuple[str | Removal, ...]
    group: str = "base"
    title: str = "Base"


@dataclass(frozen=True)
class HostChange:
    """The steps of a host. Its record is `during` until they are done, so that an interrupted converge continues.

    `kept` has the reason for each path or unit that stays, and `left` the (group, path) that a purge would delete.
    `stays` has a (group, phrase) for each effect of a removed role that nothing undoes.
    """

    steps: tuple[RemovalOperation, ...]
    during: Record
    after: Record
    kept: Mapping[str, str] = field(default_factory=dict)
    left: tuple[tuple[str, str], ...] = ()
    stays: tuple[tuple[str, str], ...] = ()


class _Removal(NamedTuple):
    """The units that a step stops, the kinds of the paths that it deletes, and the users that it deletes."""

    phase: Phase
    name: str
    paths: Mapping[str, str]
    units: Sequence[str] = ()
    users: Sequence[str] = ()
    owner: str = "base"  # the group of its step


def extended_record(inventory: Inventory, node: NodeSpec, before: Record, declared: Declarations) -> Record:
    """The record with the declared resources added. A role that returns gets its data back."""
    roles = dict(before.roles)
    for group, resources in declared.roles.items():
        roles[group] = before.roles.get(group, Resources()) | before.left.get(group, Resources()) | resources
    paths_of_roles = {path for resources in roles.values() for path in resources.paths}
    links = {path: target for path, target in before.links.items() if path not in declared.everything.paths}
    links |= {path: target for path, target in declared.links.items() if path in paths_of_roles}
    kinds = {**before.folders, **declared.own_folders}
    return Record(
        roles=roles,
        left={group: resources for group, resources in before.left.items() if group not in declared.roles},
        spool=before.spool or refusals.spool_of(inventory, node),
        ports=store_ports.declared(inventory, node),
        contents=_contents(roles, before.contents, declared.contents),
        secrets=tuple(sorted({*before.secrets, *declared.secrets})),
        folders=dict(sorted(kinds.items())),
        services=tuple(sorted({*before.services, *declared.services})),
        links=links,
        lasting=_lasting(before, declared),
        unpacked=_unpacked(roles.values(), before.unpacked, declared.tars),
    )


def _unpacked(roles: Iterable[Resources], before: Mapping[str, str], tars: Mapping[str, Path]) -> dict[str, str]:
    """The digests of the files that tars have put into folders of data. Other files have theirs in their items."""
    data = [path for resources in roles for path in resources.data]
    digests = {path: digest for path, digest in before.items() if is_within_any(path, data)}
    for folder, tar in tars.items():
        if is_within_any(folder, data) and not contains_any(folder, before):  # a folder is unpacked only once
            digests |= {f"{folder}/{name}": digest for name, digest in folders.read_digests(tar).items()}
    return dict(sorted(digests.items()))


def _lasting(before: Record, declared: Declarations) -> dict[str, list[str]]:
    effects = dict(before.lasting)
    for group in declared.roles:
        effects[group] = lasting.merged(before.lasting.get(group, ()), declared.lasting.get(group, ()))
    return {group: of_group for group, of_group in effects.items() if of_group}


def _staying(
    during: Record, removed: Sequence[str], declared: Declarations, query: Callable[[str], str]
) -> Iterator[tuple[str, str]]:
    """Yield (group, phrase) for the effects of the removed roles. The removal itself stops their own units."""
    needed = {effect for effects in declared.lasting.values() for effect in effects}
    needed |= {f"{lasting.SERVICE} {unit}" for resources in during.roles.values() for unit in resources.units}
    for group in removed:
        for phrase in lasting.describe_left(during.lasting.get(group, ()), needed, query):
            yield group, phrase


def with_base_only(before: Record, during: Record) -> Record:
    """The record of a host on which no other new role than `base` has been begun."""
    roles = {group: resources for group, resources in during.roles.items() if group == "base" or group in before.roles}
    return replace(during, roles=roles, left=before.left, spool=before.spool, ports=before.ports)


def _contents(roles: Mapping[str, Resources], *listings: Mapping[str, list[str]]) -> dict[str, list[str]]:
    """The merged listings of the folders that belong to these roles."""
    paths_of_roles = {path for resources in roles.values() for path in resources.paths}
    listed_folders = set[str]().union(*listings)
    merged = {}
    for folder in sorted(paths_of_roles & listed_folders):
        names = {name for listing in listings for name in listing.get(folder, ())}
        merged[folder] = sorted(names)
    return merged


def host_change(
    inventory: Inventory,
    node: NodeSpec,
    before: Record,
    declared: Declarations,
    query: Callable[[str], str],
    preview: Preview,
    purge: bool,
) -> HostChange:
    """Compare a host's record with its declaration. `query` runs a command there, and `preview` a dry deletion."""
    during = extended_record(inventory, node, before, declared)
    removed_groups = refusals.removed_roles(node, before)
    plan = _Plan(during, declared, query)
    for group in removed_groups:
        plan.remove_role(group)
    for group in plan.roles:
        plan.remove_former_services(group)
    plan.drop_needed_data()
    is_guest = bool(plan.left) and inventory.topology.can(Ability.SHARE_SERVERS)
    handed_over = list(filter(inventory.membership.staying, removed_groups))
    if purge:
        originals = ownership.originals_of(node.name, query) if is_guest else None
        plan.purge(Phase.END if handed_over else Phase.TIDY, originals)
    for group in filter(is_built_in, declared.titles):
        has_volumes = group in ROLES_WITH_VOLUMES and inventory.topology.can(Ability.ATTACH_VOLUMES)
        plan.tidy(group, has_volumes)
    removals, kept = plan.steps(preview)
    if not purge:
        for group in removed_groups:
            plan.note_filled_folders(group, kept)

    steps = [*_drains(inventory, node, before), *backup_steps(declared, query), *removals]
    for group in handed_over:
        steps.append(RemovalOperation(Phase.END, f"Set the data of {label(group)} aside", (members.set_aside(group),)))
    if not all(map(is_built_in, removed_groups)):
        restore_commands = replaced.restore_commands(plan.needed.paths, query)
        steps.append(RemovalOperation(Phase.REMOVE, "Put back the replaced files", restore_commands))
    steps.append(RemovalOperation(Phase.REMOVE, "Repair the modes of folders", _folder_modes(declared, query)))

    former_spool = "" if purge else before.spool
    after = plan.record(refusals.spool_of(inventory, node) or former_spool)
    purgeable = tuple((group, path) for group, path, kind in plan.left_data() if kind == deletion.TREE)
    steps_with_commands = tuple(step for step in steps if step.commands)
    stays = tuple(_staying(during, removed_groups, declared, query))
    return HostChange(steps_with_commands, during, after, kept, purgeable, stays)


class _Plan:
    """Collects a host's removals. `roles` and `left` are the entries of its record after them."""

    def __init__(self, during: Record, declared: Declarations, query: Callable[[str], str]) -> None:
        self.roles = dict(during.roles)
        self.left = dict(during.left)
        self.needed = declared.everything
        self._during = during
        self._declared = declared
        self._query = query
        self._removals: list[_Removal] = []

    def remove_role(self, group: str) -> None:
        """Remove a role's units and configuration. Its data and users are recorded in `left`."""
        recorded = self.roles.pop(group)
        later_files = Resources(paths=deletion.LATER_FILES.get(group, ()))
        unused = (recorded | later_files).without(self.needed)
        self._remove(Phase.REMOVE, f"Remove the role {label(group)}", group, unused)
        checkouts = [path for path in unused.paths if self._during.folders.get(path) == deletion.TREE]
        around_data = [path for path in unused.paths if contains_any(path, unused.data)]
        data = sorted({*unused.data, *checkouts, *around_data})
        self.left[group] = Resources(data=tuple(data), users=unused.users)

    def drop_needed_data(self) -> None:
        """Drop from `left` the data and users that the host still declares, so that a purge spares them."""
        unused = {group: resources.without(self.needed) for group, resources in self.left.items()}
        self.left = {group: resources for group, resources in unused.items() if resources}

    def note_filled_folders(self, group: str, kept: Collection[str]) -> None:
        """Record a removed role's folders with other files in them, so that their host is not replaced unasked."""
        copied = [path for path in self._during.roles[group].paths if path in self._during.contents]
        filled = tuple(folder for folder in copied if contains_any(folder, kept))
        if filled:
            self.left[group] = self.left.get(group, Resources()) | Resources(data=filled)

    def remove_former_services(self, group: str) -> None:
        """Remove the units that have left a role's `services`, before their successors need their ports."""
        units = tuple(unit for unit in self._unnamed_units(group) if unit in self._during.services)
        if not units:
            return
        unit_files = [f"{UNITS}/{unit}" for unit in units]
        own_files = tuple(path for path in unit_files if path in self.roles[group].paths)
        former = Resources(units, own_files)
        self._remove(Phase.REMOVE, f"Remove the former services of {label(group)}", group, former)
        self.roles[group] = self.roles[group].without(former)

    def purge(self, phase: Phase, originals: on_server.Before | None) -> None:
        """Delete the data and users of removed roles; on a server, only those that came with primetime."""
        for group, resources in self.left.items():
            users = [user for user in resources.users if not originals or user in originals["users"]]
            paths = ownership.data(group, resources.data, self._during, originals)
            self._removals.append(_Removal(phase, f"Delete the data of {label(group)}", paths, users=users))
        self.left = {}

    def tidy(self, group: str, has_volumes: bool) -> None:
        """Remove the unused files of a built-in role. withdrawals.py does that for a project's roles."""
        stale = _stale(self.roles[group].without(self.needed), has_volumes)
        self._remove(Phase.TIDY, "Remove files that are no longer declared", group, stale, owner=group)
        self.roles[group] = self.roles[group].without(stale)

    def left_data(self) -> Iterator[tuple[str, str, str]]:
        """Yield (group, path, kind) for each folder of the removed roles."""
        for group, resources in self.left.items():
            for path, kind in ownership.data(group, resources.data, self._during, None).items():
                yield group, path, kind

    def steps(self, preview: Preview) -> tuple[list[RemovalOperation], dict[str, str]]:
        """The steps, and the reason for each path that they keep. Roles share folders, so all have one preview."""
        paths = {path: kind for removal in self._removals for path, kind in removal.paths.items()}
        in_use = {path for resources in self.roles.values() for path in (*resources.paths, *resources.data)}
        staying = dict.fromkeys(sorted(in_use - paths.keys()), deletion.SPARED)
        staying |= {path: deletion.SPARED for _, path, kind in self.left_data() if kind == deletion.TREE}
        outcome = preview(paths | staying) if paths else deletion.Outcome(deleted=[], kept={})
        shared_folders = {path: kind for path, kind in paths.items() if kind == deletion.FOLDER}
        staying |= dict.fromkeys(outcome["kept"], deletion.FOREIGN)
        steps = []
        for removal in self._removals:
            expected = [path for path in outcome["deleted"] if _is_below(path, removal.paths)]
            kinds = {**shared_folders, **removal.paths, **staying}
            deletion_command = DeletionCommand(kinds, expected) if expected else None
            commands = tuple(_commands(removal, deletion_command))
            title = self._declared.titles.get(removal.owner, "Base")
            steps.append(RemovalOperation(removal.phase, removal.name, commands, removal.owner, title))
        return steps, outcome["kept"]

    def record(self, spool: str) -> Record:
        """The record after the removals."""
        paths = set[str]()
        for resources in (*self.roles.values(), *self.left.values()):
            paths.update(resources.paths, resources.data)
        units = {unit for resources in self.roles.values() for unit in resources.units}
        return replace(
            self._during,
            roles=self.roles,
            left=self.left,
            spool=spool,
            contents=_contents(self.roles, self._during.contents),
            secrets=tuple(sorted(self._declared.secrets)),
            folders={path: kind for path, kind in self._during.folders.items() if path in paths},
            links={path: target for path, target in self._during.links.items() if path in paths},
            services=tuple(unit for unit in self._during.services if unit in units),
            lasting={group: effects for group, effects in self._during.lasting.items() if group in self.roles},
        )

    def _unnamed_units(self, group: str) -> list[str]:
        return sorted({*self.roles[group].units} - {*self.needed.units, *self._declared.managed_units})

    def _remove(self, phase: Phase, name: str, group: str, resources: Resources, owner: str = "base") -> None:
        paths = ownership.unpackaged_paths(resources.paths, self._query)
        configuration = ownership.configuration(group, paths, self._during, self.needed)
        data = ownership.data(group, resources.data, self._during, None)
        plain_folders = {path: kind for path, kind in data.items() if kind != deletion.TREE}
        self._removals.append(_Removal(phase, name, plain_folders | configuration, resources.units, owner=owner))


def _is_below(path: str, roots: Mapping[str, str]) -> bool:
    return path in roots or any(str(parent) in roots for parent in PurePosixPath(path).parents)


def _commands(removal: _Removal, deletion_command: DeletionCommand | None) -> Iterator[str | DeletionCommand]:
    """Idempotent commands for a removal. Timers stop first, since they would start their services again."""
    services_last = sorted(removal.units, key=lambda unit: ".service" in unit)
    units = [shlex.quote(unit.replace("@.", "@*.")) for unit in services_last]  # a template stands for its instances
    for unit in units:
        yield f"systemctl stop {unit} || ! systemctl -q is-active {unit}"
        if "*" not in unit:
            yield f"systemctl disable {unit} || ! systemctl -q is-enabled {unit}"
    if deletion_command:
        yield deletion_command
    if units:
        copies = shlex.join(f"{KEPT}/{unit.removesuffix('.service')}" for unit in removal.units)
        yield f"test ! -d {KEPT} || {{ rm -rf {copies} && rmdir --ignore-fail-on-non-empty {KEPT}; }}"
        yield f"systemctl daemon-reload && {{ systemctl reset-failed {' '.join(units)} 2>/dev/null; true; }}"
    for user in map(shlex.quote, removal.users):
        yield f"! id {user} >/dev/null 2>&1 || userdel {user}"


def backup_steps(declared: Declarations, query: Callable[[str], str]) -> tuple[RemovalOperation, ...]:
    """The step that copies the files which roles are about to overwrite, if there are any."""
    commands = replaced.backup_commands(declared.replaced, query)
    return (RemovalOperation(Phase.REMOVE, "Keep the files that roles replace", commands),) if commands else ()


def _drains(inventory: Inventory, node: NodeSpec, before: Record) -> Iterator[RemovalOperation]:
    if refusals.must_drain(inventory, node, before):
        retention_s = refusals.segment_retention_s(inventory, node)
        yield RemovalOperation(Phase.DRAIN, "Drain the spool", (drains.drain_spool(before.spool, retention_s),))
    loses_regionserver = "hbase_regionserver" in refusals.removed_roles(node, before)
    if loses_regionserver and inventory.topology.in_group("hbase_regionserver"):
        yield RemovalOperation(Phase.DRAIN, "Move the regions to other hosts", (drains.move_regions(node.name),))


def _stale(unused: Resources, has_volumes: bool) -> Resources:
    """The unused configuration and units to delete. Programs stay for `roll --back`, and on EC2 volumes' units."""
    configuration_prefix = OWN_PREFIXES[0]
    unit_prefix = OWN_PREFIXES[-1]
    prefixes = (configuration_prefix,) if has_volumes else (configuration_prefix, unit_prefix)
    paths = tuple(path for path in unused.paths if path.startswith(prefixes))
    units = tuple(unit for unit in unused.units if f"{UNITS}/{unit}" in paths)
    return Resources(units, paths)


def _folder_modes(declared: Declarations, query: Callable[[str], str]) -> tuple[str, ...]:
    """Commands that make the implicit parent folders of our files readable for every service."""
    parents = sorted(deletion.our_parents(declared.everything.paths))
    implicit = [folder for folder in parents if not is_within_any(folder, declared.folders)]
    if not implicit:  # without a path, find would take the folder of the login
        return ()
    output = query(f"find {shlex.join(implicit)} -maxdepth 0 -type d ! -perm {FOLDER_MODE} 2>/dev/null || true")
    return tuple(f"chmod 00{FOLDER_MODE} {shlex.quote(folder)}" for folder in output.splitlines())
