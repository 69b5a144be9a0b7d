"""Finds what each role puts on a host, in the arguments of its operations. Roles need no code for their removal."""

from __future__ import annotations

import posixpath
import re
import shlex
import sys
from collections import defaultdict
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any

from pyinfra.api.host import Host
from pyinfra.api.state import State

from primetime.converge import pyinfra_patches
from primetime.converge.dry_run.prediction import operation_name
from primetime.converge.project_code.state import ProjectState
from primetime.converge.removal import folders
from primetime.converge.removal.record import UNITS, Record, Resources, is_within
from primetime.core.deletion import DATA_PLACES, FOLDER, OUR_FOLDERS, TREE
from primetime.core.unit_files import unit_name
from primetime.rolespec.built_in import is_built_in
from primetime.rolespec.dependencies import has_no_service, role
from primetime.rolespec.settings import data_dirs, settings_classes

OWN_PREFIXES = (*(f"{folder}/" for folder in OUR_FOLDERS), f"{UNITS}/primetime-")
SYSTEM_PATH = re.compile(r"/(bin|boot|dev|etc|lib\w*|opt|proc|root|run|sbin|sys|tmp|usr)(/|$)")
_SHARED_FOLDER = re.compile(r"(/var)?(/[^/]*)?")  # /srv and /var/lib belong to no role
# The argument with the path on the host, if it is not `dest`. That of `files.get` is on this machine.
_PATH_ARGUMENT = dict.fromkeys(("directory", "data_folder", "file", "link"), "path") | {"unpack_tar": "into", "get": ""}
_FILE_OPERATIONS = ("put", "template", "download", "link", "secret_file")
_FOLDER_OPERATIONS = ("directory", "data_folder", "sync", "unpack_tar")
_CHECKOUT_OPERATIONS = ("repo", "rsync")  # the names that they create are unknown
_SECRET_OPERATIONS = ("secret_file", "own", "self_signed")  # the last two write a certificate with its key


@dataclass
class Declarations:
    """The units, paths and users that a converge declares on a host."""

    roles: dict[str, Resources] = field(default_factory=dict)  # by inventory group, in start order
    titles: dict[str, str] = field(default_factory=dict)  # inventory group → title of its deploy
    everything: Resources = field(default_factory=Resources)  # also of operations outside of roles
    folders: set[str] = field(default_factory=set)  # those that an operation creates by itself
    replaced: set[str] = field(default_factory=set)  # existing files that a role without services overwrites
    contents: dict[str, list[str]] = field(default_factory=dict)  # folder → the names that a project copies into it
    secrets: set[str] = field(default_factory=set)  # files that are written as secrets
    links: dict[str, str] = field(default_factory=dict)  # as `Record.links`
    own_folders: dict[str, str] = field(default_factory=dict)  # as `Record.folders`
    services: set[str] = field(default_factory=set)  # the units in the roles' `services`
    managed_units: set[str] = field(default_factory=set)  # those that an operation starts or stops


def declarations_of(state: State, host: Host, before: Record, ask: Callable[[str], str]) -> Declarations:
    """The declarations of a prepared host. Files that the host had before their role came are not the role's."""
    found, groups = Declarations(), _groups_by_title(host)
    role_of = state.role_of[host.name] if isinstance(state, ProjectState) else {}
    without_service = set(filter(has_no_service, host.groups))
    kept = list(data_dirs(without_service))
    named = defaultdict[str, set[str]](set)  # function of an operation → its paths
    for op_hash in host.op_hash_order:
        if op_hash not in state.ops[host]:
            continue
        function, arguments = pyinfra_patches.call_of(state.ops[host][op_hash])
        title = operation_name(state, op_hash).partition(" | ")[0]
        group = role_of[op_hash] if role_of.get(op_hash) in without_service else groups.get(title, role_of.get(op_hash))
        is_content = group in without_service and function in _FILE_OPERATIONS
        is_content = is_content and not any(is_within(str(arguments.get("dest")), folder) for folder in kept)
        placed = _resources_of(function, arguments, is_content)
        kept += placed.data if function == "data_folder" else ()
        found.replaced.update(placed.paths if is_content else ())
        if function in _SECRET_OPERATIONS and "dest" in arguments:
            found.secrets.add(posixpath.normpath(str(arguments["dest"])))
        if function == "link" and arguments.get("symbolic", True):
            shared = (path for path in placed.paths if not path.startswith(OWN_PREFIXES))
            found.links |= dict.fromkeys(shared, str(arguments.get("target")))
        if function == "service" and "service" in arguments:
            found.managed_units.add(unit_name(str(arguments["service"])))
        named[function].update(placed.paths, placed.data)
        found.everything |= placed
        found.folders.update((*placed.paths, *placed.data) if function in _FOLDER_OPERATIONS else ())
        if placed.paths and isinstance(state, ProjectState) and op_hash in state.declared_at:
            name = pyinfra_patches.full_name(state.ops[host][op_hash])
            if copied := folders.copied_names(name, arguments, partial(state.locate, op_hash)):
                found.contents.setdefault(placed.paths[0], []).extend(copied)
        if group:
            is_shared = function == "directory" and placed.paths and not placed.paths[0].startswith(OWN_PREFIXES)
            found.roles[group] = found.roles.get(group, Resources()) | (Resources() if is_shared else placed)
            found.titles.setdefault(group, title)
    for group in host.groups:
        if cls := settings_classes().get(group):
            placed = Resources(units=tuple(map(unit_name, cls.services)), data=cls.data_dirs)
            found.services.update(placed.units)
            found.roles[group] = found.roles.get(group, Resources()) | placed
            found.everything |= placed
    _drop_foreign_files(found, before, ask)
    _drop_foreign_data(found, before, ask)
    _drop_foreign_users(found, before, ask)
    found.own_folders = _own_folders(found, before, named, ask)
    return found


def _own_folders(
    found: Declarations, before: Record, named: Mapping[str, set[str]], ask: Callable[[str], str]
) -> dict[str, str]:
    """The kinds of the folders that roles declare as data, or are about to create."""
    paths = {path for placed in found.roles.values() for path in placed.paths}
    data = {path for placed in found.roles.values() for path in placed.data}
    trees = data & {*named["data_folder"], *data_dirs(found.roles)}
    trees |= paths & {path for function in _CHECKOUT_OPERATIONS for path in named[function]}
    new = data - trees - {path for placed in (*before.roles.values(), *before.left.values()) for path in placed.data}
    new -= {*folders.existing(sorted(new), ask)}
    trees |= {path for path in new if path.startswith(DATA_PLACES)}
    return dict.fromkeys(new | (paths & named["directory"]), FOLDER) | dict.fromkeys(trees, TREE)


def _drop_foreign_users(found: Declarations, before: Record, ask: Callable[[str], str]) -> None:
    """A project's role may name an existing account, to add it to a group."""
    recorded = {user for placed in (*before.roles.values(), *before.left.values()) for user in placed.users}
    for group, placed in found.roles.items():
        if not is_built_in(group) and (new := sorted({*placed.users} - recorded)):
            foreign = ask(f"getent passwd {shlex.join(new)} | cut -d: -f1").split()
            found.roles[group] = replace(placed, users=tuple(user for user in placed.users if user not in foreign))


def _resources_of(function: str, arguments: Mapping[str, Any], is_content: bool = False) -> Resources:
    """The resources that one operation creates.

    With `is_content`, a file is the role's in any folder. Otherwise it may be the data of a service there.
    """
    if function == "system_user" and "user" in arguments:
        return Resources(users=(arguments["user"],))
    given = arguments.get(_PATH_ARGUMENT.get(function, "dest"))
    # A mask stays, as the package does whose service it keeps from starting.
    if not str(given).startswith("/") or not arguments.get("present", True) or arguments.get("target") == "/dev/null":
        return Resources()
    path = posixpath.normpath(str(given))
    if is_content or (SYSTEM_PATH.match(path) and function != "data_folder"):
        folder, name = posixpath.split(path)
        return Resources(units=(name,) if folder == UNITS and name == unit_name(name) else (), paths=(path,))
    is_data = function in ("directory", "data_folder") and not _SHARED_FOLDER.fullmatch(path)
    return Resources(data=(path,)) if is_data else Resources()


def _drop_foreign_data(found: Declarations, before: Record, ask: Callable[[str], str]) -> None:
    """A purge must spare a `data_folder` such as /etc/nginx, which the host had before its role came."""
    recorded = (*before.roles.values(), *before.left.values())
    own = {*data_dirs(found.roles), *(path for placed in recorded for path in (*placed.paths, *placed.data))}
    new = {path for placed in found.roles.values() for path in placed.data if not path.startswith(OWN_PREFIXES)} - own
    foreign = folders.existing(sorted(filter(SYSTEM_PATH.match, new)), ask)
    for group, placed in found.roles.items():
        found.roles[group] = replace(placed, data=tuple(path for path in placed.data if path not in foreign))


def _drop_foreign_files(found: Declarations, before: Record, ask: Callable[[str], str]) -> None:
    recorded = {path for placed in before.roles.values() for path in placed.paths}
    doubtful = {
        group: {path for path in placed.paths if not path.startswith(OWN_PREFIXES) and path not in recorded}
        for group, placed in found.roles.items()
    }
    foreign = doubtful.pop("base", set())  # base is never removed
    found.replaced -= foreign
    foreign.update(folders.existing(sorted({path for paths in doubtful.values() for path in paths}), ask))
    found.replaced &= foreign
    for group, placed in found.roles.items():
        found.roles[group] = replace(placed, paths=tuple(path for path in placed.paths if path not in foreign))


def _groups_by_title(host: Host) -> dict[str, str]:
    """Title of a deploy → the host's inventory group with the name of its function, or else one of its role."""
    groups: dict[str, str] = {}
    for name, module in list(sys.modules.items()):
        if not name.startswith("roles."):
            continue
        for function in (getattr(value, "_inner", None) for value in list(vars(module).values())):
            if (title := getattr(function, "deploy_name", "")) and function and function.__module__ == name:
                if function.__name__ in host.groups:
                    groups[title] = function.__name__
                elif of_role := sorted(group for group in host.groups if role(group) == name.split(".")[1]):
                    groups.setdefault(title, of_role[0])
    return groups
