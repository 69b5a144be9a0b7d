"""The shell commands that bring a host from its record to its declaration, and its records before and after them."""

from __future__ import annotations

import shlex
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import IntEnum
from pathlib import Path, PurePosixPath
from typing import NamedTuple

import msgspec

from primetime.converge.removal import drains, folders, refusals, replaced, store_ports
from primetime.converge.removal.declared import OUR_FOLDERS, OWN_PREFIXES, SYSTEM_PATH, Declared
from primetime.converge.removal.record import UNITS, Record, Resources, is_within
from primetime.core.errors import PrimetimeError
from primetime.core.paths import REPO
from primetime.drivers.ssh import on_server
from primetime.inventory.model import Inventory
from primetime.rolespec.dependencies import label
from primetime.rolespec.settings import data_dirs, settings_classes
from primetime.topology import NodeSpec
from primetime.topology.abilities import Ability

FOLDER_MODE = "755"


class Phase(IntEnum):
    """A phase ends on all hosts before the next one begins. The roles' own operations have phase 0."""

    DRAIN = -2  # while the firewalls are still open for this host, and the sinks still run
    REMOVE = -1  # frees ports and memory for the roles that come
    TIDY = 1  # after the services have restarted without these files


class Step(NamedTuple):
    """An operation. `title` is that of the deploy under which it is shown."""

    phase: Phase
    name: str
    commands: tuple[str, ...]
    title: str = "Base"


@dataclass(frozen=True)
class HostChange:
    """The steps of a host. Its record is `during` until they are done, so that an interrupted converge continues."""

    steps: tuple[Step, ...]
    during: Record
    after: Record


def extended_record(inventory: Inventory, node: NodeSpec, before: Record, declared: Declared) -> Record:
    """The record with the declared resources added. A role that returns gets its data back."""
    roles = {
        group: before.roles.get(group, Resources()) | before.left.get(group, Resources()) | placed
        for group, placed in declared.roles.items()
    }
    left = {group: placed for group, placed in before.left.items() if group not in roles}
    spool = before.spool or refusals.spool_of(inventory, node)
    ports, regions = store_ports.declared(inventory, node), refusals.regions_of(inventory, node)
    roles = {**before.roles, **roles}
    secrets = tuple(sorted({*before.secrets, *declared.secrets}))
    return Record(roles, left, spool, ports, regions, _contents(roles, before.contents, declared.contents), secrets)


def _contents(roles: Mapping[str, Resources], *listings: Mapping[str, list[str]]) -> dict[str, list[str]]:
    """The merged listings of the folders that belong to these roles."""
    own = {path for placed in roles.values() for path in placed.paths} & set[str]().union(*listings)
    return {path: sorted({name for listing in listings for name in listing.get(path, ())}) for path in sorted(own)}


def host_change(
    inventory: Inventory, node: NodeSpec, before: Record, declared: Declared, ask: Callable[[str], str], purge: bool
) -> HostChange:
    """Compare a host's record with its declaration. `ask` runs a command there that changes nothing."""
    spool, needed = refusals.spool_of(inventory, node), declared.everything
    during = extended_record(inventory, node, before, declared)
    roles, left = dict(during.roles), dict(during.left)
    steps = [*_drains(inventory, node, before), *backup_steps(declared, ask)]
    gone = {group: roles.pop(group).without(needed) for group in refusals.removed_roles(node, before)}
    for group, placed in gone.items():
        placed = replace(placed, paths=_unpackaged_paths(placed.paths, ask))
        deletions, staying = _deletions(group, placed.paths, during, ask, purge)
        steps.append(
            Step(Phase.REMOVE, f"Remove the role {label(group)}", _removal_commands(placed, needed, deletions))
        )
        left[group] = Resources(data=placed.data, users=placed.users) | Resources(data=staying)
    if not all(map(_is_built_in, gone)):
        steps.append(Step(Phase.REMOVE, "Put back the replaced files", replaced.restore_commands(needed.paths, ask)))
    left = {group: unused for group, placed in left.items() if (unused := placed.without(needed))}
    if purge:
        is_guest = bool(left) and inventory.topology.can(Ability.SHARE_SERVERS)
        originals = _originals(node, ask) if is_guest else None
        steps += [step for group, placed in left.items() for step in _purge(label(group), placed, originals)]
        left = {}
    for group in filter(_is_built_in, declared.titles):
        stale = _stale(roles[group].without(needed), inventory.topology.can(Ability.ATTACH_VOLUMES))
        name = "Remove files that are no longer declared"
        deletions, _ = _deletions(group, stale.paths, during, ask)
        steps.append(Step(Phase.TIDY, name, _removal_commands(stale, needed, deletions), declared.titles[group]))
        roles[group] = roles[group].without(stale)
    steps.append(Step(Phase.REMOVE, "Repair the modes of folders", _folder_modes(declared, ask)))
    spool = spool or ("" if purge else before.spool)
    contents, secrets = _contents(roles, during.contents), tuple(sorted(declared.secrets))
    after = replace(during, roles=roles, left=left, spool=spool, contents=contents, secrets=secrets)
    return HostChange(tuple(step for step in steps if step.commands), during, after)


def backup_steps(declared: Declared, ask: Callable[[str], str]) -> tuple[Step, ...]:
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


def _is_built_in(group: str) -> bool:
    """Whether a role is primetime's own.

    A project's role may declare a file only while it is missing, so its files stay as long as the role does.
    """
    file = sys.modules[settings_classes()[group].__module__].__file__ if group in settings_classes() else None
    return bool(file) and Path(str(file)).is_relative_to(REPO / "roles")


def _stale(unused: Resources, has_volumes: bool) -> Resources:
    """The unused configuration and units to delete. Programs stay for `roll --back`, and on EC2 volumes' units."""
    places = (OWN_PREFIXES[0],) if has_volumes else (OWN_PREFIXES[0], OWN_PREFIXES[-1])
    paths = tuple(path for path in unused.paths if path.startswith(places))
    return Resources(tuple(unit for unit in unused.units if f"{UNITS}/{unit}" in paths), paths)


def _unpackaged_paths(paths: Iterable[str], ask: Callable[[str], str]) -> tuple[str, ...]:
    """The paths without those that a package has installed, and the role only replaced."""
    foreign = [path for path in paths if not path.startswith(OWN_PREFIXES)]
    lines = ask(f"dpkg-query -S {shlex.join(foreign)} 2>/dev/null || true").splitlines() if foreign else []
    return tuple(path for path in paths if not any(line.endswith(f": {path}") for line in lines))


def _deletions(
    group: str, paths: Sequence[str], record: Record, ask: Callable[[str], str], purge: bool = False
) -> tuple[list[str], tuple[str, ...]]:
    """The commands that delete what a role wrote at `paths`, and its folders that only a purge deletes.

    Its own data stays, even where the role has written the first version of a file.
    """
    data = tuple(path for placed in (*record.roles.values(), *record.left.values()) for path in placed.data)
    # In /var and /srv, `data` also has the plain folders into which a role puts its files.
    kept = (*filter(SYSTEM_PATH.match, record.roles[group].data), *data_dirs([group]))

    def is_kept(path: str) -> bool:
        return any(is_within(path, folder) for folder in kept)

    ours = tuple(path for path in paths if path.startswith(OWN_PREFIXES) and not is_kept(path))
    whole = Resources(paths=ours).without(Resources(data=data)).paths if _is_built_in(group) else ()
    others = [path for path in paths if path not in whole]
    trees = folders.existing(list(filter(SYSTEM_PATH.match, others)), ask)  # one in /srv or /home is not the role's
    written = {*others} - {*trees} | {
        f"{tree}/{name}" for tree in trees for name in ("", *record.contents.get(tree, ()))
    }
    written = {path for path in written if not is_kept(path)}
    staying = tuple(tree for tree in trees if purge or folders.has_other_entries(tree, written, ask))
    return [*(f"rm -rf {shlex.quote(path)}" for path in whole), *folders.deletion_commands(written)], staying


def _removal_commands(placed: Resources, needed: Resources, deletions: Sequence[str]) -> tuple[str, ...]:
    """Idempotent commands that remove resources. Timers stop first, since they would start their services again."""
    commands = []
    units = [shlex.quote(unit.replace("@.", "@*.")) for unit in sorted(placed.units, key=lambda u: ".service" in u)]
    for unit in units:
        commands.append(f"systemctl stop {unit} || ! systemctl -q is-active {unit}")
        commands += [] if "*" in unit else [f"systemctl disable {unit} || ! systemctl -q is-enabled {unit}"]
    commands += deletions
    if parents := Resources(paths=tuple(sorted(_parents(placed.paths), reverse=True))).without(needed).paths:
        commands.append(f"rmdir {shlex.join(parents)} 2>/dev/null || true")
    if units:
        commands.append(f"systemctl daemon-reload && {{ systemctl reset-failed {' '.join(units)} 2>/dev/null; true; }}")
    return tuple(commands)


def _originals(node: NodeSpec, ask: Callable[[str], str]) -> on_server.Before:
    file = f"{on_server.STATE}/before"
    try:
        return msgspec.json.decode(ask(f"cat {file} || true").strip().rpartition("\n")[2], type=on_server.Before)
    except msgspec.DecodeError as error:
        problem = f"{node.name}: {file} cannot be read, so it is unknown which data the server had before"
        raise PrimetimeError(problem, hint="converge without --purge") from error


def _purge(role: str, placed: Resources, originals: on_server.Before | None) -> Iterator[Step]:
    """The steps that delete a removed role's data and users; on a server, only those that came with primetime."""
    old = {path: state for path, state in originals["data"].items() if not state.get("is_new")} if originals else {}
    own = placed.without(Resources(data=tuple(path for path in old if old[path].get("had_content", True)))).data
    emptying = "test ! -d {0} || find {0}/ -mindepth 1 -maxdepth 1 ! -name lost+found -exec rm -rf {{}} +"
    commands = [(emptying if path in old else "rm -rf {0}").format(shlex.quote(path)) for path in own]
    users = [shlex.quote(user) for user in placed.users if not originals or user in originals["users"]]
    commands += [f"! id {user} >/dev/null 2>&1 || userdel {user}" for user in users]
    yield Step(Phase.TIDY, f"Delete the data of {role}", tuple(commands))
    if spared := [path for path in placed.data if path not in own]:
        yield Step(Phase.TIDY, f"Leave {', '.join(spared)} to the server, which had data there before", ("true",))


def _folder_modes(declared: Declared, ask: Callable[[str], str]) -> tuple[str, ...]:
    """Commands that make the implicit parent folders of our files readable for every service."""
    implied = [
        folder
        for folder in sorted(_parents(declared.everything.paths))
        if not any(is_within(folder, own) for own in declared.folders)
    ]
    wrong = ask(f"find {shlex.join(implied)} -maxdepth 0 -type d ! -perm {FOLDER_MODE} 2>/dev/null || true")
    return tuple(f"chmod 00{FOLDER_MODE} {shlex.quote(folder)}" for folder in wrong.splitlines())


def _parents(paths: Iterable[str]) -> set[str]:
    """The folders above these paths that are in /etc/primetime or /opt/primetime."""
    parents = {str(parent) for path in paths for parent in PurePosixPath(path).parents}
    return {parent for parent in parents if any(is_within(parent, ours) for ours in OUR_FOLDERS)}
