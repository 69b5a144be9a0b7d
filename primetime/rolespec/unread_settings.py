"""Finds settings in group_data/ that have no effect. These are warnings, because a project's code may read them."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator
from pathlib import Path

from primetime.core.errors import Problem
from primetime.core.files import source_files
from primetime.core.paths import project
from primetime.core.suggestions import suggestion
from primetime.rolespec import group_files, project_variables
from primetime.rolespec.group_data import group_data, own_names
from primetime.rolespec.settings import setting_names

_FOLDERS = (
    *("group_data", "group_vars", "host_data", "host_vars"),
    *("inventories/group_data", "inventories/group_vars", "inventories/host_vars"),
)
_SUFFIXES = ("", ".py", ".yml", ".yaml", ".json", ".toml", ".ini", ".cfg", ".conf", ".env", ".txt")
_OF_CLASS = ("needed_for_votes", "log_files")  # a role works without them, so nothing else shows a misplaced one
_MOVE_TO_CLASS = "move it into the class in the role's settings.py"


def under_unknown_names(known: Collection[str] = (), hosts: Collection[str] = ()) -> Iterator[Problem]:
    """Files that belong to no role, topology or group. `known` adds names from outside of inventories/."""
    names = {*known, *group_files.role_names()}
    files = [file for file in source_files(project(), "group_data/*.py") if file.stem not in names]
    if files:  # reading all topologies takes time
        names |= group_files.topology_names() | group_files.group_names()
    for file in files:
        if file.stem in names:
            continue
        group = file.stem.rpartition("-")[0]
        if file.stem in hosts:
            hint = f"a host has no file, so write group_data/{group}.py for its group"
        else:
            hint = suggestion(file.stem, sorted(names)) or "rename or delete it"
        yield Problem(f"{file}: no role, topology or group has this name, so no host reads it", hint)


def in_other_files(groups: Collection[str]) -> Iterator[Problem]:
    """Files for one of `groups` in another format or place, as Ansible has them."""
    loaded = source_files(project(), "group_data/*.py")
    settings = setting_names()
    code = "".join(map(_read, loaded))
    for folder in filter(Path.is_dir, (project() / name for name in _FOLDERS)):
        for file in (*source_files(folder, "*"), *source_files(folder, "*/*")):
            group = file.relative_to(folder).parts[0].partition(".")[0].lower()
            if file in loaded or file.suffix.lower() not in _SUFFIXES:
                continue
            if re.search(rf"{re.escape(file.name)}['\"]", code):  # a Python file loads it
                continue
            is_meant = folder == project() / "group_data" and group in groups  # Ansible itself may use the others
            if is_meant or not settings.isdisjoint(re.findall(r"(?m)^\W*?(\w+)\"? *[:=]", _read(file))):
                right = f"group_data/{group if group in groups else 'all'}.py"
                yield Problem(f"{file}: primetime does not read this file", f"write NAME = VALUE lines in {right}")


def under_other_names(file: Path) -> Iterator[Problem]:
    """Variables that resemble a setting: without its prefix, in capitals, misspelt, or in a mapping."""
    variables = group_data()[file.stem]
    settings = sorted(setting_names())
    code = _read(file)
    for name in sorted(variables.keys() - {*settings}):
        hint = suggestion(name, settings, min_similarity=0.9) if name in own_names(file.stem, variables) else ""
        is_helper = len(re.findall(rf"(?m)^[^#\n]*\b{name}\b", code)) > 1 or callable(variables[name])
        if not (hint or is_helper or project_variables.is_read(name)):
            keys = list(variables[name]) if isinstance(variables[name], dict) else []
            spellings = (name, *(f"{name}_{key}" for key in keys), *map(str, keys if name == "settings" else ()))
            hint = next(filter(None, (_hint_for(each.lower(), file.stem, settings) for each in spellings)), "")
        if hint:
            yield Problem(f"{file}: {name} is no setting, so only your own code reads it", hint)


def outside_of_classes() -> Iterator[Problem]:
    for file in source_files(project(), "roles/*/settings.py"):
        for name in _OF_CLASS:
            if re.findall(rf"(?m)^( *){name} *[:=]", _read(file)) == [""]:
                yield Problem(f"{file}: {name} has no effect here", _MOVE_TO_CLASS)


def _hint_for(name: str, group: str, settings: list[str]) -> str:
    if name in _OF_CLASS:
        return _MOVE_TO_CLASS
    ending = [each for each in settings if f"_{each}".endswith(f"_{name}")]
    of_group = sorted((each for each in ending if each.startswith(f"{group}_")), key=len)
    if meant := of_group or (ending if len(ending) == 1 and "_" in name else []):
        return f"did you mean {meant[0]}?"
    return suggestion(name, settings, min_similarity=0.9)


def _read(file: Path) -> str:
    with file.open(errors="replace") as text:
        return text.read(1 << 20)
