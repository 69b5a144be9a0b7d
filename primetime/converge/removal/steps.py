"""The shell commands that bring a host from its record to its declaration, and its records before and after them."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import IntEnum
from pathlib import PurePosixPath
from typing import NamedTuple

from primetime.converge.removal import drains, members, ownership, refusals, replaced, store_ports
from primetime.converge.removal.declared import OWN_PREFIXES, Declarations
from primetime.converge.removal.deletion_command import DeletionCommand
from primetime.converge.removal.record import UNITS, Record, Resources, is_within
from primetime.core import deletion
from primetime.drivers.ssh import on_server
from primetime.inventory.model import Inventory
from primetime.rolespec.built_in import is_built_in
from primetime.rolespec.dependencies import label
from primetime.topology import NodeSpec
from primetime.topology.abilities import Ability

FOLDER_MODE = "755"
ROLES_WITH_VOLUMES = ("base", "collector", "guard", "shipper")
STILL_RUNS = "it runs, but its role no longer names it"

Preview = Callable[[Mapping[str, str]], deletion.Outcome]


class Phase(IntEnum):
    """The order of a converge. The roles' own operations have phase 0.

    Each phase but TIDY begins only when the earlier ones have succeeded on all hosts.
    """

    DRAIN = -2  # while the firewalls are still open for this host, and the sinks still run
    REMOVE = -1  # frees ports and memory for the roles that come
    TIDY = 1  # after the host's services have restarted without these files
    END = 2  # gives up the data of a member that has left, and with it the way back


class Step(NamedTuple):
    """An operation. `title` is that of the deploy under which it is shown."""

    phase: Phase
    name: str
    commands: tuple[str | DeletionCommand, ...]
    title: str = "Base"


@dataclass(frozen=True)
class HostChange:
    """The steps of a host. Its record is `during` until they are done, so that an interrupted converge continues.

    `kept` has the reason for each path or unit that stays, and `left` the (group, path) that a purge would delete.
    """

    steps: tuple[Step, ...]
    during: Record
    after: Record
    kept: Mapping[str, str] = field(default_factory=dict)
    left: tuple[tuple[str, str], ...] = ()


class _Removal(NamedTuple):
    """The units that a step stops, the kinds of the paths that it deletes, and the users that it deletes."""

    phase: Phase
    name: str
    paths: Mapping[str, str]
    units: Sequence[str] = ()
    users: Sequence[str] = ()
    title: str = "Base"


def extended_record(inventory: Inventory, node: NodeSpec, before: Record, declared: Declarations) -> Record:
    """The record with the declared resources added. A role that returns gets its data back."""
    roles = {
        group: before.roles.get(group, Resources()) | before.left.get(group, Resources()) | placed
        for group, placed in declared.roles.items()
    }
    left = {group: placed for group, placed in before.left.items() if group not in roles}
    spool = before.spool or refusals.spool_of(inventory, node)
    ports = store_ports.declared(inventory, node)
    roles = {**before.roles, **roles}
    secrets = tuple(sorted({*before.secrets, *declared.secrets}))
    contents, services = _contents(roles, before.contents, declared.contents), {*before.services, *declared.services}
    folders = dict(sorted({**before.folders, **declared.own_folders}.items()))
    links = {path: target for path, target in before.links.items() if path not in declared.everything.paths}
    links |= {path: to for path, to in declared.links.items() if any(path in each.paths for each in roles.values())}
    return Record(roles, left, spool, ports, contents, secrets, folders, tuple(sorted(services)), links)


def with_base_only(before: Record, during: Record) -> Record:
    """The record of a host on which no other new role than `base` has been begun."""
    roles = {group: placed for group, placed in during.roles.items() if group == "base" or group in before.roles}
    return replace(during, roles=roles, left=before.left, spool=before.spool, ports=before.ports)


def _contents(roles: Mapping[str, Resources], *listings: Mapping[str, list[str]]) -> dict[str, list[str]]:
    """The merged listings of the folders that belong to these roles."""
    own = {path for placed in roles.values() for path in placed.paths} & set[str]().union(*listings)
    return {path: sorted({name for listing in listings for name in listing.get(path, ())}) for path in sorted(own)}


def host_change(
    inventory: Inventory,
    node: NodeSpec,
    before: Record,
    declared: Declarations,
    ask: Callable[[str], str],
    preview: Preview,
    purge: bool,
) -> HostChange:
    """Compare a host's record with its declaration. `ask` runs a command there, and `preview` a dry deletion."""
    during, gone = extended_record(inventory, node, before, declared), refusals.removed_roles(node, before)
    plan = _Plan(during, declared, ask)
    for group in gone:
        plan.remove_role(group)
    for group in plan.roles:
        plan.remove_former_services(group)
    plan.left = {group: unused for group, placed in plan.left.items() if (unused := placed.without(plan.needed))}
    is_guest = bool(plan.left) and inventory.topology.can(Ability.SHARE_SERVERS)
    handed_over = list(filter(inventory.membership.staying, gone))
    if purge:
        originals = ownership.originals_of(node.name, ask) if is_guest else None
        plan.purge(Phase.END if handed_over else Phase.TIDY, originals)
    for group in filter(is_built_in, declared.titles):
        plan.tidy(group, group in ROLES_WITH_VOLUMES and inventory.topology.can(Ability.ATTACH_VOLUMES))
    removals, kept = plan.steps(preview)
    for group in () if purge else gone:
        plan.note_filled_folders(group, kept)
    steps = [*_drains(inventory, node, before), *backup_steps(declared, ask), *removals]
    for group in handed_over:
        steps.append(Step(Phase.END, f"Set the data of {label(group)} aside", (members.set_aside(group),)))
    if not all(map(is_built_in, gone)):
        steps.append(
            Step(Phase.REMOVE, "Put back the replaced files", replaced.restore_commands(plan.needed.paths, ask))
        )
    steps.append(Step(Phase.REMOVE, "Repair the modes of folders", _folder_modes(declared, ask)))
    after = plan.record(refusals.spool_of(inventory, node) or ("" if purge else before.spool))
    kept |= dict.fromkeys(plan.unnamed_services(), STILL_RUNS)
    left = tuple((group, path) for group, path, kind in plan.left_data() if kind == deletion.TREE)
    return HostChange(tuple(step for step in steps if step.commands), during, after, kept, left)


class _Plan:
    """Collects a host's removals. `roles` and `left` are the entries of its record after them."""

    def __init__(self, during: Record, declared: Declarations, ask: Callable[[str], str]) -> None:
        self.roles, self.left, self.needed = dict(during.roles), dict(during.left), declared.everything
        self._during, self._declared, self._ask = during, declared, ask
        self._removals: list[_Removal] = []

    def remove_role(self, group: str) -> None:
        placed = (self.roles.pop(group) | Resources(paths=deletion.LATER_FILES.get(group, ()))).without(self.needed)
        self._remove(Phase.REMOVE, f"Remove the role {label(group)}", group, placed)
        checkouts = (path for path in placed.paths if self._during.folders.get(path) == deletion.TREE)
        around_data = (path for path in placed.paths if any(is_within(data, path) for data in placed.data))
        self.left[group] = Resources(data=tuple(sorted({*placed.data, *checkouts, *around_data})), users=placed.users)

    def note_filled_folders(self, group: str, kept: Collection[str]) -> None:
        """Record a removed role's folders with other files in them, so that their host is not replaced unasked."""
        copied = (path for path in self._during.roles[group].paths if path in self._during.contents)
        if filled := tuple(folder for folder in copied if any(is_within(path, folder) for path in kept)):
            self.left[group] = self.left.get(group, Resources()) | Resources(data=filled)

    def remove_former_services(self, group: str) -> None:
        """Remove the units that have left a role's `services`, before their successors need their ports."""
        if units := tuple(unit for unit in self._unnamed_units(group) if unit in self._during.services):
            files = tuple(path for unit in units if (path := f"{UNITS}/{unit}") in self.roles[group].paths)
            self._remove(Phase.REMOVE, f"Remove the former services of {label(group)}", group, Resources(units, files))
            self.roles[group] = self.roles[group].without(Resources(units, files))

    def unnamed_services(self) -> list[str]:
        """The running units that a project's role does not name now. It may name one only while that is missing."""
        groups = [group for group in self.roles if not is_built_in(group)]
        units = shlex.join(sorted({unit for group in groups for unit in self._unnamed_units(group)}))
        command = f'for unit in {units}; do ! systemctl -q is-active "$unit" 2>/dev/null || echo "$unit"; done'
        return self._ask(command).split() if units else []

    def purge(self, phase: Phase, originals: on_server.Before | None) -> None:
        """Delete the data and users of removed roles; on a server, only those that came with primetime."""
        for group, placed in self.left.items():
            users = [user for user in placed.users if not originals or user in originals["users"]]
            paths = ownership.data(group, placed.data, self._during, originals)
            self._removals.append(_Removal(phase, f"Delete the data of {label(group)}", paths, users=users))
        self.left = {}

    def tidy(self, group: str, has_volumes: bool) -> None:
        """Remove the unused files of a built-in role. A project's role may declare a file only while it is missing."""
        stale = _stale(self.roles[group].without(self.needed), has_volumes)
        self._remove(Phase.TIDY, "Remove files that are no longer declared", group, stale, self._declared.titles[group])
        self.roles[group] = self.roles[group].without(stale)

    def left_data(self) -> Iterator[tuple[str, str, str]]:
        """(group, path, kind) of the folders of removed roles."""
        for group, placed in self.left.items():
            yield from ((group, *entry) for entry in ownership.data(group, placed.data, self._during, None).items())

    def steps(self, preview: Preview) -> tuple[list[Step], dict[str, str]]:
        """The steps, and the reason for each path that they keep. Roles share folders, so all have one preview."""
        paths = {path: kind for removal in self._removals for path, kind in removal.paths.items()}
        in_use = {path for placed in self.roles.values() for path in (*placed.paths, *placed.data)}
        staying = dict.fromkeys(sorted(in_use - paths.keys()), deletion.SPARED)
        staying |= {path: deletion.SPARED for _, path, kind in self.left_data() if kind == deletion.TREE}
        outcome = preview(paths | staying) if paths else deletion.Outcome(deleted=[], kept={})
        shared = {path: kind for path, kind in paths.items() if kind == deletion.FOLDER}
        staying |= dict.fromkeys(outcome["kept"], deletion.FOREIGN)
        steps = []
        for removal in self._removals:
            expected = [path for path in outcome["deleted"] if _is_below(path, removal.paths)]
            kinds = {**shared, **removal.paths, **staying}
            commands = _commands(removal, DeletionCommand(kinds, expected) if expected else None)
            steps.append(Step(removal.phase, removal.name, tuple(commands), removal.title))
        return steps, outcome["kept"]

    def record(self, spool: str) -> Record:
        """The record after the removals."""
        named = {path for each in (*self.roles.values(), *self.left.values()) for path in (*each.paths, *each.data)}
        units = {unit for placed in self.roles.values() for unit in placed.units}
        return replace(
            self._during,
            roles=self.roles,
            left=self.left,
            spool=spool,
            contents=_contents(self.roles, self._during.contents),
            secrets=tuple(sorted(self._declared.secrets)),
            folders={path: kind for path, kind in self._during.folders.items() if path in named},
            links={path: target for path, target in self._during.links.items() if path in named},
            services=tuple(unit for unit in self._during.services if unit in units),
        )

    def _unnamed_units(self, group: str) -> list[str]:
        return sorted({*self.roles[group].units} - {*self.needed.units, *self._declared.managed_units})

    def _remove(self, phase: Phase, name: str, group: str, placed: Resources, title: str = "Base") -> None:
        paths = ownership.unpackaged_paths(placed.paths, self._ask)
        kinds = ownership.configuration(group, paths, self._during, self.needed)
        folders = ownership.data(group, placed.data, self._during, None)
        kinds = {path: kind for path, kind in folders.items() if kind != deletion.TREE} | kinds
        self._removals.append(_Removal(phase, name, kinds, placed.units, title=title))


def _is_below(path: str, roots: Mapping[str, str]) -> bool:
    return path in roots or any(str(parent) in roots for parent in PurePosixPath(path).parents)


def _commands(removal: _Removal, deleting: DeletionCommand | None) -> Iterator[str | DeletionCommand]:
    """Idempotent commands for a removal. Timers stop first, since they would start their services again."""
    units = [shlex.quote(unit.replace("@.", "@*.")) for unit in sorted(removal.units, key=lambda u: ".service" in u)]
    for unit in units:
        yield f"systemctl stop {unit} || ! systemctl -q is-active {unit}"
        if "*" not in unit:
            yield f"systemctl disable {unit} || ! systemctl -q is-enabled {unit}"
    if deleting:
        yield deleting
    if units:
        yield f"systemctl daemon-reload && {{ systemctl reset-failed {' '.join(units)} 2>/dev/null; true; }}"
    yield from (f"! id {user} >/dev/null 2>&1 || userdel {user}" for user in map(shlex.quote, removal.users))


def backup_steps(declared: Declarations, ask: Callable[[str], str]) -> tuple[Step, ...]:
    """The step that copies the files which roles are about to overwrite, if there are any."""
    commands = replaced.backup_commands(declared.replaced, ask)
    return (Step(Phase.REMOVE, "Keep the files that roles replace", commands),) if commands else ()


def _drains(inventory: Inventory, node: NodeSpec, before: Record) -> Iterator[Step]:
    if refusals.must_drain(inventory, node, before):
        yield Step(
            Phase.DRAIN,
            "Drain the spool",
            (drains.drain_spool(before.spool, refusals.segment_retention_s(inventory, node)),),
        )
    if "hbase_regionserver" in refusals.removed_roles(node, before) and inventory.topology.in_group(
        "hbase_regionserver"
    ):
        yield Step(Phase.DRAIN, "Move the regions to other hosts", (drains.move_regions(node.name),))


def _stale(unused: Resources, has_volumes: bool) -> Resources:
    """The unused configuration and units to delete. Programs stay for `roll --back`, and on EC2 volumes' units."""
    places = (OWN_PREFIXES[0],) if has_volumes else (OWN_PREFIXES[0], OWN_PREFIXES[-1])
    paths = tuple(path for path in unused.paths if path.startswith(places))
    return Resources(tuple(unit for unit in unused.units if f"{UNITS}/{unit}" in paths), paths)


def _folder_modes(declared: Declarations, ask: Callable[[str], str]) -> tuple[str, ...]:
    """Commands that make the implicit parent folders of our files readable for every service."""
    implied = [
        folder
        for folder in sorted(deletion.our_parents(declared.everything.paths))
        if not any(is_within(folder, own) for own in declared.folders)
    ]
    wrong = ask(f"find {shlex.join(implied)} -maxdepth 0 -type d ! -perm {FOLDER_MODE} 2>/dev/null || true")
    return tuple(f"chmod 00{FOLDER_MODE} {shlex.quote(folder)}" for folder in wrong.splitlines())
