"""Finds settings in group_data/ that have no effect. These are warnings, because a project's code may read them."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator
from pathlib import Path

from primetime.core.errors import Problem
from primetime.core.files import source_files
from primetime.core.messages.suggestions import key_suggestion, suggestion
from primetime.core.paths import page, project
from primetime.rolespec import group_files, project_variables
from primetime.rolespec.group_data import ALWAYS_RUNS, group_data, own_names
from primetime.rolespec.settings import setting_names

_FOLDERS = (
    *("group_data", "group_vars", "host_data", "host_vars"),
    *("inventories/group_data", "inventories/group_vars", "inventories/host_vars"),
)
_SUFFIXES = ("", ".py", ".yml", ".yaml", ".json", ".toml", ".ini", ".cfg", ".conf", ".env", ".txt")
_OF_CLASS = ("needed_for_votes", "log_files")  # a role works without them, so nothing else shows a misplaced one
_MOVE_TO_CLASS = "move it into the class in the role's settings.py"
CHOOSE_OR_REMOVE = f"remove it, or choose a name from {page('settings.md')}"


def unknown_files(known: Collection[str] = ()) -> list[Path]:
    """Files that belong to no role, topology, group or host. `known` adds names from outside of inventories/."""
    names = {*known, *group_files.role_names()}
    files = [file for file in source_files(project(), "group_data/*.py") if file.stem not in names]
    if files:  # reading all topologies takes time
        names |= names_in_topologies()
    unknown = [file for file in files if file.stem not in names and not group_files.is_host(file.stem)]
    return [file for file in unknown if not _is_imported(file.stem)]


def names_in_topologies() -> set[str]:
    stems = {file.stem for file in group_files.topology_files()}
    return stems | group_files.topology_names() | group_files.group_names()


def problem_of_unknown(file: Path) -> Problem:
    group, _, number = file.stem.rpartition("-")
    if number.isdigit() and group in group_files.group_names():
        hint = f"the group {group} has no host with this fixed name, and group_data/{group}.py is for all its hosts"
    else:
        names = sorted(group_files.role_names() | names_in_topologies())
        hint = key_suggestion(file.stem, names) or "rename or delete it"
    return Problem(f"{file}: no role, topology, group or host has this name, so no host reads it", hint)


def _is_imported(module: str) -> bool:
    imported = re.compile(rf"\bgroup_data(\.| import ){re.escape(module)}\b")
    return any(imported.search(_read(file)) for file in source_files(project(), "group_data/*.py"))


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
            is_known = group in groups or group_files.is_host(group)
            is_meant = folder == project() / "group_data" and is_known  # Ansible itself may use the others
            if is_meant or not settings.isdisjoint(re.findall(r"(?m)^\W*?(\w+)\"? *[:=]", _read(file))):
                right = f"group_data/{group}.py" if is_known else "group_data/, in the file of a host, group or role"
                yield Problem(f"{file}: primetime does not read this file", f"write NAME = VALUE lines in {right}")


def under_other_names(file: Path, topology_keys: Collection[str] = ()) -> Iterator[Problem]:
    """Variables that nothing reads, or that resemble a setting: without its prefix, in capitals, or in a mapping."""
    variables = group_data()[file.stem]
    settings = sorted(setting_names())
    code = _read(file)
    for name in sorted(variables.keys() - {*settings}):
        hint = _misspelt(name, settings) if name in own_names(file.stem, variables) else ""
        is_helper = len(re.findall(rf"(?m)^[^#\n]*\b{name}\b", code)) > 1 or callable(variables[name])
        is_read = is_helper or project_variables.is_read(name)
        if not (hint or is_read):
            keys = list(variables[name]) if isinstance(variables[name], dict) else []
            spellings = (name, *(f"{name}_{key}" for key in keys), *map(str, keys if name == "settings" else ()))
            hint = next(filter(None, (_hint_for(each.lower(), file.stem, settings) for each in spellings)), "")
        is_host_data = name in project_variables.SHARED | project_variables.RESERVED  # these have their own warnings
        if name in topology_keys and not (is_read or name in project_variables.RESERVED):
            yield Problem(f"{file}: {name} has no effect here", "it is a key of the topology, so move it to that file")
        elif hint:
            yield Problem(f"{file}: {name} is no setting, so only your own code reads it", hint)
        elif not (is_read or is_host_data or _is_read_by_others(name) or project_variables.is_mentioned(name)):
            yield Problem(f"{file}: {name} is no setting, and none of your code reads it", CHOOSE_OR_REMOVE)


def _is_read_by_others(name: str) -> bool:
    """pyinfra's connector has its own names."""
    return name == ALWAYS_RUNS or name.startswith("ssh_")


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
    return _misspelt(name, settings)


def _misspelt(name: str, settings: list[str]) -> str:
    """Only for a name that is very like a setting, since a project has variables of its own."""
    return key_suggestion(name, settings) if suggestion(name, settings, min_similarity=0.9) else ""


def _read(file: Path) -> str:
    with file.open(errors="replace") as text:
        return text.read(1 << 20)
