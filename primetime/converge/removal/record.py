"""A host's record of what each role has put there (docs/formats/roles.md)."""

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
        return Resources(**{name: tuple(sorted({*own, *vars(other)[name]})) for name, own in vars(self).items()})

    def without(self, needed: Resources) -> Resources:
        """The resources that are not `needed`. A folder is needed if anything in it is."""
        in_use = (*needed.paths, *needed.data)

        def unused_paths(paths: Iterable[str]) -> tuple[str, ...]:
            return tuple(path for path in paths if not any(is_within(other, path) for other in in_use))

        units = tuple(unit for unit in self.units if unit not in needed.units)
        users = tuple(user for user in self.users if user not in needed.users)
        return Resources(units, unused_paths(self.paths), unused_paths(self.data), users)


@dataclass(frozen=True)
class Record:
    """`roles` by inventory group, in start order. `left` has the data and users of removed roles."""

    roles: Mapping[str, Resources] = field(default_factory=dict)
    left: Mapping[str, Resources] = field(default_factory=dict)
    spool: str = ""  # the folder of the host's spool, if it has or had one
    ports: Mapping[str, int] = field(default_factory=dict)  # of the store's services, by setting
    contents: Mapping[str, list[str]] = field(default_factory=dict)  # folder in `paths` → the names copied into it
    secrets: tuple[str, ...] = ()  # files that were written as secrets
    folders: Mapping[str, str] = field(default_factory=dict)  # those that belong to a role → deletion.TREE or FOLDER
    services: tuple[str, ...] = ()  # the units in the roles' `services`
    links: Mapping[str, str] = field(default_factory=dict)  # link in `paths`, outside of our folders → its target

    def text(self) -> str:
        optional = ("contents", "secrets", "folders", "services", "links")
        fields = {name: value for name, value in asdict(self).items() if value or name not in optional}
        return json.dumps({"format": FORMAT, **fields})


def parse(output: str, host: str, groups: Collection[str], settings: Mapping[str, Any]) -> Record:
    """The record in the output of READ_COMMAND. Without a valid one, the roles are inferred from the units."""
    lines = output.splitlines()
    try:
        content = json.loads(lines[-1])
        if content["format"] > FORMAT:
            raise PrimetimeError(f"{host}: {PATH} is from a newer primetime", hint="install that version")
        roles, left = (
            {
                group: Resources(**{name: tuple(items) for name, items in placed.items()})
                for group, placed in part.items()
            }
            for part in (content["roles"], content["left"])
        )
        ports = dict(content.get("ports", {}))
        contents, secrets = dict(content.get("contents", {})), tuple(content.get("secrets", ()))
        folders, services = dict(content.get("folders", {})), tuple(content.get("services", ()))
        links = dict(content.get("links", {}))
        return Record(roles, left, content["spool"], ports, contents, secrets, folders, services, links)
    except (IndexError, ValueError, KeyError, TypeError):
        return _infer_record([line for line in lines if line.startswith("primetime-")], groups, settings)


def write_command(record: Record) -> str:
    """The shell command that replaces the record."""
    return f"printf '%s\\n' {shlex.quote(record.text())} >{PATH}.new && mv {PATH}.new {PATH}"


def is_within(path: str, folder: str) -> bool:
    return path == folder or path.startswith(f"{folder}/")


def _infer_record(units: list[str], groups: Collection[str], settings: Mapping[str, Any]) -> Record:
    """Infer the record that an earlier version did not write. A unit belongs to the longest matching service name."""
    group_of = {service: group for group, cls in settings_classes().items() for service in cls.services}
    roles: dict[str, Resources] = {}
    for unit in units:
        services = [name for name in group_of if unit.startswith((f"{name}.", f"{name}-", f"{name}@"))]
        if services and unit == unit_name(unit):
            group = group_of[max(services, key=len)]
            placed = Resources(
                (unit,), (f"{UNITS}/{unit}", f"/etc/primetime/{label(group)}"), settings_classes()[group].data_dirs
            )
            roles[group] = Resources() if group in groups else roles.get(group, Resources()) | placed
    has_spool = any(group in roles for group in SPOOL_ROLES)
    return Record(roles, {}, value("collector", "spool_path", settings) if has_spool else "")
