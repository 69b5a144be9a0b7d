"""A host's record of what each role has put there (FORMAT.md)."""

from __future__ import annotations

import json
import shlex
from collections.abc import Collection, Iterable, Mapping
from dataclasses import asdict, dataclass, field
from typing import Any

from primetime.core.errors import PrimetimeError
from primetime.core.unit_files import unit_name
from primetime.rolespec.dependencies import label
from primetime.rolespec.settings import settings_classes, value

FORMAT = 1
PATH = "/var/lib/primetime-roles.json"
UNITS = "/etc/systemd/system"
SPOOL_ROLES = ("collector", "shipper")
# Prints our units, and the record if there is one.
READ_COMMAND = f"ls {UNITS} | grep '^primetime-'; test ! -e {PATH} || cat {PATH}"
WRITE_INPUT_COMMAND = f"cat >{PATH}.new && mv {PATH}.new {PATH}"  # `contents` can be too long for a command line


@dataclass(frozen=True)
class Resources:
    """A role's resources. `paths` are configuration and programs; `data` and `users` stay until a purge."""

    units: tuple[str, ...] = ()
    paths: tuple[str, ...] = ()
    data: tuple[str, ...] = ()
    users: tuple[str, ...] = ()

    def __bool__(self) -> bool:
        return bool(self.units or self.paths or self.data or self.users)

    def __or__(self, other: Resources) -> Resources:
        return Resources(
            units=tuple(sorted({*self.units, *other.units})),
            paths=tuple(sorted({*self.paths, *other.paths})),
            data=tuple(sorted({*self.data, *other.data})),
            users=tuple(sorted({*self.users, *other.users})),
        )

    def without(self, needed: Resources) -> Resources:
        """The resources that are not `needed`. A folder is needed if anything in it is."""
        in_use = (*needed.paths, *needed.data)
        return Resources(
            units=tuple(unit for unit in self.units if unit not in needed.units),
            paths=tuple(path for path in self.paths if not contains_any(path, in_use)),
            data=tuple(path for path in self.data if not contains_any(path, in_use)),
            users=tuple(user for user in self.users if user not in needed.users),
        )


@dataclass(frozen=True)
class Record:
    """A host's record. `roles` is by inventory group, in start order. `left` has removed roles' data and users."""

    roles: Mapping[str, Resources] = field(default_factory=dict)
    left: Mapping[str, Resources] = field(default_factory=dict)
    spool: str = ""  # the folder of the host's spool, if it has or had one
    ports: Mapping[str, int] = field(default_factory=dict)  # of the store's services, by setting
    contents: Mapping[str, list[str]] = field(default_factory=dict)  # folder in `paths` → the names copied into it
    secrets: tuple[str, ...] = ()  # files that were written as secrets
    folders: Mapping[str, str] = field(default_factory=dict)  # a role's folder → deletion.TREE or FOLDER
    services: tuple[str, ...] = ()  # the units in the roles' `services`
    links: Mapping[str, str] = field(default_factory=dict)  # link in `paths`, outside of our folders → its target
    lasting: Mapping[str, list[str]] = field(default_factory=dict)  # a project's role → its effects, as in lasting.py
    unpacked: Mapping[str, str] = field(default_factory=dict)  # a project's file from a tar, in `data` → its SHA-256
    is_new: bool = False  # no converge has gone through all of the host's roles yet

    def all_resources(self) -> tuple[Resources, ...]:
        """The resources of the present and of the removed roles."""
        return (*self.roles.values(), *self.left.values())

    def text(self) -> str:
        optional = ("contents", "secrets", "folders", "services", "links", "lasting", "unpacked", "is_new")
        fields = {name: value for name, value in asdict(self).items() if value or name not in optional}
        return json.dumps({"format": FORMAT, **fields})


def parse(output: str, host: str, groups: Collection[str], settings: Mapping[str, Any]) -> Record:
    """The record in the output of READ_COMMAND. Without a valid one, the roles are inferred from the units."""
    lines = output.splitlines()
    try:
        content = json.loads(lines[-1])
        if content["format"] > FORMAT:
            raise PrimetimeError(f"{host}: {PATH} is from a newer primetime", hint="install that version")
        roles, left = map(_parse_roles, (content["roles"], content["left"]))
        return Record(
            roles=roles,
            left=left,
            spool=content["spool"],
            ports=dict(content.get("ports", {})),
            contents=dict(content.get("contents", {})),
            secrets=tuple(content.get("secrets", ())),
            folders=dict(content.get("folders", {})),
            services=tuple(content.get("services", ())),
            links=dict(content.get("links", {})),
            lasting=dict(content.get("lasting", {})),
            unpacked=dict(content.get("unpacked", {})),
            is_new=bool(content.get("is_new")),
        )
    except (IndexError, ValueError, KeyError, TypeError):
        units = [line for line in lines if line.startswith("primetime-")]
        return _infer_record(units, groups, settings)


def _parse_roles(stored: Mapping[str, Mapping[str, list[str]]]) -> dict[str, Resources]:
    roles = {}
    for group, lists in stored.items():
        roles[group] = Resources(**{name: tuple(items) for name, items in lists.items()})
    return roles


def write_command(record: Record) -> str:
    """The shell command that replaces the record."""
    return f"printf '%s\\n' {shlex.quote(record.text())} >{PATH}.new && mv {PATH}.new {PATH}"


def is_within(path: str, folder: str) -> bool:
    return path == folder or path.startswith(f"{folder}/")


def is_within_any(path: str, folders: Iterable[str]) -> bool:
    return any(is_within(path, folder) for folder in folders)


def contains_any(folder: str, paths: Iterable[str]) -> bool:
    return any(is_within(path, folder) for path in paths)


def _infer_record(units: list[str], groups: Collection[str], settings: Mapping[str, Any]) -> Record:
    """Infer a record that is lost or damaged. A unit belongs to the longest matching service name."""
    group_of = {service: group for group, cls in settings_classes().items() for service in cls.services}
    roles: dict[str, Resources] = {}
    for unit in units:
        services = [name for name in group_of if unit.startswith((f"{name}.", f"{name}-", f"{name}@"))]
        if not services or unit != unit_name(unit):
            continue
        group = group_of[max(services, key=len)]
        if group in groups:
            roles[group] = Resources()
            continue
        paths = (f"{UNITS}/{unit}", f"/etc/primetime/{label(group)}")
        resources = Resources(units=(unit,), paths=paths, data=settings_classes()[group].data_dirs)
        roles[group] = roles.get(group, Resources()) | resources
    has_spool = any(group in roles for group in SPOOL_ROLES)
    spool = value("collector", "spool_path", settings) if has_spool else ""
    return Record(roles, {}, spool)
