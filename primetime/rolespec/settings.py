"""Settings of all roles, with overrides as flat `<group>_<field>` keys.

`roles/<role>/settings.py` lists its classes (role_settings.py) in `SETTINGS`. Overrides are validated before any host
is changed, and roles read them with `from_data`. A field with the metadata `follows` defaults to the value of another
role's setting.
"""

from __future__ import annotations

import importlib
import re
import traceback
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, fields
from functools import cache, partial
from pathlib import Path
from typing import Any, TypeVar

from primetime.core.errors import Problem, UsageError, prefixed
from primetime.core.messages.missing_names import hint_for_missing_name
from primetime.core.messages.suggestions import key_suggestion, suggestion
from primetime.core.paths import REPO, role_files, search_path
from primetime.rolespec import broken_files, local_packages, project_packages, project_variables, role_folders
from primetime.rolespec.built_in import BUILT_IN
from primetime.rolespec.role_settings import RoleSettings
from primetime.rolespec.setting_values import check_value

__all__ = ["from_data", "known", "settings_classes"]

S = TypeVar("S", bound=RoleSettings)
_OTHER_SOURCES = ("controller", "public")  # of Endpoint.open_to, besides roles and groups
# Names from other tools → our setting.
_HABITS = {
    "(open_|allowed_|firewall_)?ports|firewall(_rules)?": "base_allow",
    "ntp(_servers?)?": "base_time_servers",
    "(apt_)?packages": "base_extra_packages",
    "https?_proxy": "base_proxy",
}


@dataclass(frozen=True)
class Undeclared(RoleSettings):
    """The settings of a role without a settings.py. It may read any key with its prefix from pyinfra's host.data."""


def accepts_any(key: str) -> bool:
    """Whether a key belongs to such a role, so that its value cannot be checked."""
    return issubclass(settings_classes().get(key.partition("_")[0], RoleSettings), Undeclared)


def settings_classes() -> Mapping[str, type[RoleSettings]]:
    """All settings classes by group. Raises UsageError if a role of the project has the name of a built-in one."""
    return _load_classes(search_path(), broken_files.is_tolerated())


@cache
def _load_classes(folders: tuple[Path, ...], _is_tolerant: bool) -> Mapping[str, type[RoleSettings]]:
    built_in, *projects = folders
    if projects:
        with broken_files.skipping("that role"):
            _require_own_names(built_in, projects[-1])
            role_folders.require_sizes()
    classes: dict[str, type[RoleSettings]] = {}
    of_project: dict[str, Path] = {}  # group → file
    files = role_files("settings.py")
    undeclared = role_folders.without_settings()
    for role, file in files.items():
        declared = _import_classes(role, file)
        classes |= declared or {}
        if declared is None:
            undeclared.append(role)
        elif built_in not in file.parents:
            of_project |= dict.fromkeys(declared, file)
    for role in undeclared:
        classes.setdefault(role, type(role.capitalize(), (Undeclared,), {"group": role}))
    for group, file in of_project.items():
        with broken_files.skipping("that port"):
            if problem := _misspelt_source(classes[group], {*classes, *files, *_OTHER_SOURCES}):
                raise UsageError(prefixed(f"{file}: ", problem))
    return classes


def _require_own_names(built_in: Path, project: Path) -> None:
    for own_file in (project / "roles").glob("*/settings.py"):
        if (built_in / "roles" / own_file.parent.name).is_dir():
            raise UsageError(
                f"{own_file.parent}: there is a built-in role {own_file.parent.name}", hint="choose another name"
            )


def _import_classes(role: str, file: Path) -> dict[str, type[RoleSettings]] | None:
    """A role's classes by group; None if its file is broken, and that is tolerated."""
    load = partial(importlib.import_module, f"roles.{role}.settings")
    with broken_files.skipping(f"the settings of {role}"):
        try:
            module = load() if role in BUILT_IN else project_packages.run_with(load)
            for cls in module.SETTINGS:
                if not issubclass(cls, RoleSettings):
                    raise TypeError(f"{cls.__name__} must derive from primetime.rolespec.RoleSettings")
            return {cls.group: cls for cls in module.SETTINGS}
        except Exception as error:
            if role in BUILT_IN:
                raise
            message = prefixed(f"{file}{_line_of(error, file)}: {type(error).__name__}: ", error)
            raise UsageError(message, hint=hint_for_missing_name(error)) from error
    return None


def _line_of(error: Exception, file: Path) -> str:
    """As in ":12"; empty if no line of the file has caused the error."""
    if isinstance(error, SyntaxError) and error.filename == str(file):
        return f":{error.lineno}"
    lines = [frame.lineno for frame in traceback.extract_tb(error.__traceback__) if frame.filename == str(file)]
    return f":{lines[-1]}" if lines else ""


def _misspelt_source(cls: type[RoleSettings], names: Iterable[str]) -> Problem | None:
    """The error about a port that is open to a misspelt name, which closes it to all hosts; None without one.

    Other unknown names are accepted: a role may work with another one that is not in this folder.
    """
    try:
        endpoints = cls().exposes()
    except Exception:  # without its settings it may have no ports yet
        return None
    for endpoint in endpoints:
        for name in endpoint.open_to:
            if name not in names and (hint := suggestion(name, names, min_similarity=0.8)):
                return Problem(f"{cls.__name__} opens {endpoint.name} to {name}, which is no role", hint)
    return None


def packages(groups: Iterable[str], release: str) -> tuple[str, ...]:
    """Packages of all roles in these groups, by their names in a release."""
    classes = (settings_classes()[group] for group in groups if group in settings_classes())
    return tuple(dict.fromkeys(name for cls in classes for name in packages_of(cls, release)))


def local_host_packages(groups: Collection[str], release: str) -> tuple[str, ...]:
    """The same, and the ordinary packages for a project's code."""
    return tuple(dict.fromkeys((*packages(groups, release), *local_packages.ordinary(groups))))


def packages_of(cls: type[RoleSettings], release: str) -> tuple[str, ...]:
    """Packages of a settings class, by their names in a release."""
    return cls.packages_on.get(release, cls.packages)


def sysctls(groups: Iterable[str]) -> dict[str, int]:
    """Kernel settings of all roles in these groups. A test ensures that they do not conflict."""
    classes = (settings_classes()[group] for group in groups if group in settings_classes())
    return {key: value for cls in classes for key, value in cls.sysctls.items()}


def data_dirs(groups: Iterable[str]) -> tuple[str, ...]:
    """Data folders of all roles in these groups."""
    classes = (settings_classes()[group] for group in groups if group in settings_classes())
    return tuple(dict.fromkeys(folder for cls in classes for folder in cls.data_dirs))


def from_data(cls: type[S], data: Mapping[str, Any] | Any) -> S:
    """The settings in `data` (a mapping, or pyinfra's host.data), with defaults for the rest."""
    get = data.get if hasattr(data, "get") else lambda key: getattr(data, key, None)
    given = {}
    for field in fields(cls):
        value = get(f"{cls.group}_{field.name}")
        if value is None and "follows" in field.metadata:
            value = get(field.metadata["follows"])
        if value is not None:
            given[field.name] = check_value(cls, field, value)
    return cls(**given)


def value(group: str, name: str, data: Mapping[str, Any]) -> Any:
    """A single setting, for code that imports no role: `value("base", "ssh_port", data)`."""
    return getattr(from_data(settings_classes()[group], data), name)


def setting_names() -> set[str]:
    """The keys of all roles' settings."""
    return {f"{group}_{field.name}" for group, cls in settings_classes().items() for field in fields(cls)}


def problems(data: Mapping[str, Any], where: str, classes: Iterable[type[RoleSettings]] | None = None) -> list[Problem]:
    """Errors in the keys and values of `data`. Keys without a role's prefix, and the project's own, are ignored."""
    by_group = {cls.group: cls for cls in (settings_classes().values() if classes is None else classes)}
    mistakes = []
    for key, value in data.items():
        owners = [group for group in by_group if key.startswith(f"{group}_")]
        if not owners:
            continue
        cls = by_group[max(owners, key=len)]
        if issubclass(cls, Undeclared):
            continue
        name = key.removeprefix(f"{cls.group}_")
        names = {field.name: field for field in fields(cls)}
        if name not in names and project_variables.is_read(key):
            continue
        if name not in names:
            is_secret = any(secret.name == key for secret in cls.secrets)
            hint = "it is a secret, so use `secret set`" if is_secret else _hint_for_unknown(cls.group, name, names)
            mistakes.append(Problem(f"{where}: {key}: {cls.__name__} has no such setting ({hint})"))
            continue
        try:
            check_value(cls, names[name], value)
        except UsageError as error:
            mistakes.append(prefixed(f"{where}: ", error))
    return mistakes


def hint_by_meaning(key: str) -> str:
    """The hint for a key that other tools have for one of our settings; empty for other keys."""
    for pattern, setting in _HABITS.items():
        if re.fullmatch(f"(base_)?({pattern})", key):
            return f"did you mean {setting}?"
    return ""


def _hint_for_unknown(group: str, name: str, names: Collection[str]) -> str:
    """The key that is meant, or else all keys and the way to configure something that has none."""
    if guess := hint_by_meaning(f"{group}_{name}") or key_suggestion(name, names, prefix=f"{group}_"):
        return guess
    if re.search(r"pass(word)?$", name):
        return "passwords are no settings, and `secret list` names them"
    hint = f"choose from {', '.join(f'{group}_{known}' for known in names) or 'none'}"
    if "extra_lines" in names:
        return f"{hint}; write any other directive in {group}_extra_lines"
    if (properties := f"{group.partition('_')[0]}_properties") in setting_names():
        return f"{hint}; write any other property in {properties}"
    templates = f"templates/{group.partition('_')[0]}/"
    return f"{hint}; or replace a file of {templates} in your project" if (REPO / templates).is_dir() else hint


known = settings_classes  # docs/api.md has both names
