"""Finds what each role puts on a host, in the arguments of its operations. Roles need no code for their removal."""

from __future__ import annotations

import posixpath
import re
import shlex
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import Any

from pyinfra.api.host import Host
from pyinfra.api.state import State

from primetime.converge import pyinfra_patches
from primetime.converge.dry_run.prediction import conditions_of
from primetime.converge.operation_names import deploy_title, operation_name, step_name
from primetime.converge.origins import origins_of
from primetime.converge.project_code.state import ProjectState
from primetime.converge.removal import folders, lasting
from primetime.converge.removal.record import UNITS, Record, Resources, is_within_any
from primetime.core.deletion import DATA_PLACES, FOLDER, OUR_FOLDERS, TREE
from primetime.core.unit_files import unit_name
from primetime.rolespec.built_in import is_built_in
from primetime.rolespec.dependencies import has_no_service
from primetime.rolespec.settings import data_dirs, settings_classes

OWN_PREFIXES = (*(f"{folder}/" for folder in OUR_FOLDERS), f"{UNITS}/primetime-")
SYSTEM_PATH = re.compile(r"/(bin|boot|dev|etc|lib\w*|opt|proc|root|run|sbin|sys|tmp|usr)(/|$)")
_SHARED_FOLDER = re.compile(r"(/var)?(/[^/]*)?")  # /srv and /var/lib belong to no role
# The argument with the path on the host, if it is not `dest`. That of `files.get` is on this machine.
_PATH_ARGUMENT = dict.fromkeys(("directory", "data_folder", "file", "link"), "path") | {"unpack_tar": "into", "get": ""}
_FILE_OPERATIONS = ("put", "template", "download", "link", "secret_file")
_FOLDER_OPERATIONS = ("directory", "data_folder", "sync", "unpack_tar")
_CHECKOUT_OPERATIONS = ("repo", "rsync")  # the names that they create are unknown
SECRET_OPERATIONS = ("secret_file", "own", "self_signed")  # the last two write a certificate with its key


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
    managed_units: set[str] = field(default_factory=set)  # the units that an operation starts or stops
    mentioned: set[str] = field(default_factory=set)  # the paths and users that any operation has, even as absent
    lasting: dict[str, list[str]] = field(default_factory=dict)  # as `Record.lasting`; the key of other code is empty
    tars: dict[str, Path] = field(default_factory=dict)  # folder → the file that a project unpacks into it


def declarations_of(state: State, host: Host, before: Record, query: Callable[[str], str]) -> Declarations:
    """The declarations of a prepared host. `query` runs a command there that changes nothing.

    Files that the host had before their role came are not the role's.
    """
    declared = Declarations()
    without_service = set(filter(has_no_service, host.groups))
    data_folders = list(data_dirs(without_service))
    paths_by_function = defaultdict[str, set[str]](set)
    for op_hash in host.op_hash_order:
        if op_hash not in state.ops[host]:
            continue
        function, arguments = pyinfra_patches.call_of(state.ops[host][op_hash])
        group = origins_of(state).of(host, op_hash).group
        is_content = group in without_service and function in _FILE_OPERATIONS
        is_content = is_content and not is_within_any(str(arguments.get("dest")), data_folders)
        resources = _resources_of(function, arguments, is_content)
        if function == "data_folder":
            data_folders += resources.data
        if is_content:
            declared.replaced.update(resources.paths)
        _add_operation(declared, function, arguments, resources)
        paths_by_function[function].update(resources.paths, resources.data)
        if isinstance(state, ProjectState) and op_hash in state.declared_at:
            name = pyinfra_patches.full_name(state.ops[host][op_hash])
            copied = folders.copied_names(name, arguments, partial(state.locate, op_hash))
            if copied and resources.paths:
                declared.contents.setdefault(resources.paths[0], []).extend(copied)
            if copied and function == "unpack_tar":
                declared.tars[posixpath.normpath(str(arguments["into"]))] = state.locate(op_hash, str(arguments["tar"]))
        if not resources:
            _add_lasting(declared, state, host, op_hash)
        if group:
            is_shared = function == "directory" and resources.paths and not resources.paths[0].startswith(OWN_PREFIXES)
            owned = Resources() if is_shared else resources
            declared.roles[group] = declared.roles.get(group, Resources()) | owned
            declared.titles.setdefault(group, deploy_title(state, op_hash))
    _add_settings(declared, host.groups)
    _drop_foreign_files(declared, before, query)
    _drop_foreign_data(declared, before, query)
    _drop_foreign_users(declared, before, query)
    declared.own_folders = _own_folders(declared, before, paths_by_function, query)
    return declared


def _add_operation(declared: Declarations, function: str, arguments: Mapping[str, Any], resources: Resources) -> None:
    """Add the secrets, links, units and folders of one operation, whichever role it belongs to."""
    if function in SECRET_OPERATIONS and "dest" in arguments:
        declared.secrets.add(posixpath.normpath(str(arguments["dest"])))
    if function == "link" and arguments.get("symbolic", True):
        shared = (path for path in resources.paths if not path.startswith(OWN_PREFIXES))
        declared.links |= dict.fromkeys(shared, str(arguments.get("target")))
    if function == "service" and "service" in arguments:
        declared.managed_units.add(unit_name(str(arguments["service"])))
    targets = (arguments.get(name) for name in ("dest", "path", "user" if function == "user" else ""))
    declared.mentioned.update(posixpath.normpath(str(target)) for target in targets if target)
    declared.everything |= resources
    if function in _FOLDER_OPERATIONS:
        declared.folders.update(resources.paths, resources.data)


def _add_lasting(declared: Declarations, state: State, host: Host, op_hash: str) -> None:
    """Add the effects of an operation without resources. Those of built-in roles are not recorded."""
    data = state.ops[host][op_hash]
    group = origins_of(state).of(host, op_hash).group
    _, arguments = pyinfra_patches.call_of(data)
    step = step_name(state, op_hash) or operation_name(state, op_hash)
    effects = lasting.effects_of(pyinfra_patches.full_name(data), arguments, step, bool(conditions_of(data)))
    declared.lasting.setdefault("" if is_built_in(group) else group, []).extend(effects)


def _add_settings(declared: Declarations, groups: Iterable[str]) -> None:
    """Add the services and data folders that the settings of these roles name."""
    for group in groups:
        if cls := settings_classes().get(group):
            resources = Resources(units=tuple(map(unit_name, cls.services)), data=cls.data_dirs)
            declared.services.update(resources.units)
            declared.roles[group] = declared.roles.get(group, Resources()) | resources
            declared.everything |= resources


def _own_folders(
    declared: Declarations, before: Record, paths_by_function: Mapping[str, set[str]], query: Callable[[str], str]
) -> dict[str, str]:
    """The kinds of the folders that roles declare as data, or are about to create.

    A purge deletes a TREE with everything in it, and a FOLDER only if it is empty.
    """
    paths = {path for resources in declared.roles.values() for path in resources.paths}
    data = {path for resources in declared.roles.values() for path in resources.data}
    declared_as_data = {*paths_by_function["data_folder"], *data_dirs(declared.roles)}
    checkouts = {path for function in _CHECKOUT_OPERATIONS for path in paths_by_function[function]}
    trees = (data & declared_as_data) | (paths & checkouts)
    recorded_data = {path for resources in before.all_resources() for path in resources.data}
    unrecorded = data - trees - recorded_data
    new = unrecorded - set(folders.existing(sorted(unrecorded), query))
    trees |= {path for path in new if path.startswith(DATA_PLACES)}
    plain_folders = new | (paths & paths_by_function["directory"])
    return dict.fromkeys(plain_folders, FOLDER) | dict.fromkeys(trees, TREE)


def _drop_foreign_users(declared: Declarations, before: Record, query: Callable[[str], str]) -> None:
    """Drop the accounts that the host already has. A project's role may name one to add it to a group."""
    recorded = {user for resources in before.all_resources() for user in resources.users}
    for group, resources in declared.roles.items():
        if is_built_in(group):
            continue
        unrecorded = sorted(set(resources.users) - recorded)
        if unrecorded:
            foreign = query(f"getent passwd {shlex.join(unrecorded)} | cut -d: -f1").split()
            own_users = tuple(user for user in resources.users if user not in foreign)
            declared.roles[group] = replace(resources, users=own_users)


def _resources_of(function: str, arguments: Mapping[str, Any], is_content: bool = False) -> Resources:
    """The resources that one operation creates.

    With `is_content`, a file is the role's in any folder. Otherwise it may be the data of a service there.
    """
    if function == "system_user" and "user" in arguments:
        return Resources(users=(arguments["user"],))
    target = arguments.get(_PATH_ARGUMENT.get(function, "dest"))
    is_mask = arguments.get("target") == "/dev/null"  # it stays, like the package whose service it keeps from starting
    if not str(target).startswith("/") or not arguments.get("present", True) or is_mask:
        return Resources()
    path = posixpath.normpath(str(target))
    if is_content or (SYSTEM_PATH.match(path) and function != "data_folder"):
        folder, name = posixpath.split(path)
        is_unit = folder == UNITS and name == unit_name(name)
        return Resources(units=(name,) if is_unit else (), paths=(path,))
    is_data = function in ("directory", "data_folder") and not _SHARED_FOLDER.fullmatch(path)
    return Resources(data=(path,)) if is_data else Resources()


def _drop_foreign_data(declared: Declarations, before: Record, query: Callable[[str], str]) -> None:
    """Drop a `data_folder` such as /etc/nginx, which the host had before its role came. A purge must spare it."""
    own = set(data_dirs(declared.roles))
    for resources in before.all_resources():
        own.update(resources.paths, resources.data)
    data = {path for resources in declared.roles.values() for path in resources.data}
    doubtful = [path for path in data - own if SYSTEM_PATH.match(path) and not path.startswith(OWN_PREFIXES)]
    foreign = folders.existing(sorted(doubtful), query)
    for group, resources in declared.roles.items():
        own_data = tuple(path for path in resources.data if path not in foreign)
        declared.roles[group] = replace(resources, data=own_data)


def _drop_foreign_files(declared: Declarations, before: Record, query: Callable[[str], str]) -> None:
    """Drop the files outside of our folders that the host had before their role came."""
    recorded = {path for resources in before.roles.values() for path in resources.paths}
    doubtful: dict[str, set[str]] = {}
    for group, resources in declared.roles.items():
        doubtful[group] = {
            path for path in resources.paths if not path.startswith(OWN_PREFIXES) and path not in recorded
        }
    foreign = doubtful.pop("base", set())  # base is never removed
    declared.replaced -= foreign
    doubtful_paths = {path for paths in doubtful.values() for path in paths}
    foreign.update(folders.existing(sorted(doubtful_paths), query))
    declared.replaced &= foreign
    for group, resources in declared.roles.items():
        own_paths = tuple(path for path in resources.paths if path not in foreign)
        declared.roles[group] = replace(resources, paths=own_paths)
