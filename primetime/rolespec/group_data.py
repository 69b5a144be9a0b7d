"""Reads the overrides of settings in group_data/."""

from __future__ import annotations

import ast
import sys
import traceback
from collections.abc import Iterable, Iterator, Mapping
from functools import cache
from pathlib import Path
from types import ModuleType
from typing import Any

from primetime.core.errors import PrimetimeError, Problem, UsageError, joined, prefixed
from primetime.core.files import source_files
from primetime.core.parsing import inputs
from primetime.core.parsing.text_files import decoded
from primetime.core.paths import project
from primetime.rolespec import broken_files, project_packages, role_folders
from primetime.rolespec.settings import problems, setting_names, settings_classes

ALWAYS_RUNS = "primetime_always_runs"  # see always_runs.py
_LIKE = "write lines like redis_maxmemory_mb = 64"
_YAML_WORDS = {"true": True, "yes": True, "on": True, "false": False, "no": False, "off": False, "null": None}


def group_data() -> Mapping[str, Mapping[str, Any]]:
    """Group → its overrides in group_data/<group>.py of the project.

    A group is a role, one of its services (`hdfs_namenode`), a topology, one of its groups or hosts, or `all`. Raises
    UsageError for an invalid file.
    """
    return _group_data(project(), broken_files.is_tolerated())


def underscored(*groups: str) -> dict[str, Any]:
    """The variables of groups that begin with an underscore, as pyinfra's global arguments do. The last group wins."""
    variables: dict[str, Any] = {}
    for group in groups:
        variables |= _usable_variables(project(), group)
    return {name: value for name, value in variables.items() if name.startswith("_")}


def own_names(group: str, values: Iterable[str]) -> set[str]:
    """The names in the file of a project's role that are no settings, and lack that role's prefix."""
    owner = group.partition("_")[0]
    if not role_folders.is_own(owner):
        return set()
    return {name for name in values if name.partition("_")[0] != owner} - setting_names()


class _Groups(Mapping[str, Mapping[str, Any]]):
    """Runs a topology's file only when it is asked for: it may read files that only its operators have."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._names = dict.fromkeys(path.stem for path in _files(folder))
        roles = {"all", *settings_classes(), *(group.partition("_")[0] for group in settings_classes())}
        self._of_roles = {name: _public(_usable_variables(folder, name)) for name in self._names if name in roles}

    def __getitem__(self, group: str) -> Mapping[str, Any]:
        if group not in self._names:
            raise KeyError(group)
        return self._of_roles.get(group) or _public(_usable_variables(self._folder, group))

    def __contains__(self, group: object) -> bool:
        return group in self._names

    def __iter__(self) -> Iterator[str]:
        return iter(self._names)

    def __len__(self) -> int:
        return len(self._names)

    def __repr__(self) -> str:
        return repr(self._of_roles)


@cache
def _group_data(folder: Path, _is_tolerant: bool) -> _Groups:
    return _Groups(folder)


def _files(folder: Path) -> list[Path]:
    return source_files(folder / "group_data", "*.py")


def _usable_variables(folder: Path, group: str) -> Mapping[str, Any]:
    """In an emergency, a file with a mistake still gives its valid settings, such as a port."""
    with broken_files.skipping("that setting or file"):
        return _variables(folder, group, broken_files.is_tolerated())
    return _valid_variables(folder / "group_data" / f"{group}.py")


@cache
def _valid_variables(path: Path) -> Mapping[str, Any]:
    try:
        values = _run(path)
    except PrimetimeError:
        return {}
    return {name: value for name, value in values.items() if not problems({name: value}, str(path))}


@cache
def _variables(folder: Path, group: str, _is_tolerant: bool) -> Mapping[str, Any]:
    path = next((path for path in _files(folder) if path.stem == group), None)
    if path is None:
        return {}
    values = _run(path)
    own = own_names(group, values)
    settings = {name: value for name, value in _public(values).items() if name not in own}
    mistakes = problems(settings, str(path))
    if mistakes:
        raise UsageError(joined(mistakes))
    names = values.get(ALWAYS_RUNS, ())
    if not (isinstance(names, list | tuple | set) and all(isinstance(name, str) for name in names)):
        raise UsageError(f"{path}: {ALWAYS_RUNS} is not a list of names", 'write it like ["Web | Clear the cache"]')
    return values


def values_in(path: Path) -> dict[str, Any]:
    """The variables of a file, which are not compared with the roles' settings. Raises UsageError."""
    return _public(_run(path))


def _run(path: Path) -> dict[str, Any]:
    try:
        values: dict[str, Any] = {"__file__": str(path)}
        module = ast.parse(
            decoded(inputs.read_bytes(path, "a smaller file, and keep large data in files/"), str(path)), str(path)
        )
        for node in module.body:
            if isinstance(node, ast.AnnAssign) and node.value is None:  # as in YAML
                name = ast.unparse(node.target)
                given = ast.unparse(node.annotation)
                raise UsageError(
                    f"{path}:{node.lineno}: {name} gets no value", f"write = instead of :, as in {name} = {given}"
                )
        project_packages.run_with(lambda: exec(compile(module, str(path), "exec", dont_inherit=True), values))
    except PrimetimeError:
        raise
    except SyntaxError as error:
        raise UsageError(f"{path}:{error.lineno}: syntax error: {error.msg}", hint=_LIKE) from None
    except Exception as error:
        frames = traceback.extract_tb(error.__traceback__)
        line = next((frame.lineno for frame in reversed(frames) if frame.filename == str(path)), 1)
        raise UsageError(prefixed(f"{path}:{line}: ", _explained(error, frames[-1]))) from None
    finally:
        _forget_imported_files()
    return {name: value for name, value in values.items() if not name.startswith("__")}


def _forget_imported_files() -> None:
    """Otherwise `+=` on an imported list would also change it for every other file that imports it."""
    for name in [name for name in sys.modules if name.partition(".")[0] == "group_data"]:
        del sys.modules[name]


def _explained(error: Exception, frame: traceback.FrameSummary) -> Problem:
    """The problem behind an exception of a file's code. `frame` has raised it."""
    if isinstance(error, KeyError) and frame.filename.endswith(("<frozen os>", "/os.py")):
        name = error.args[0]
        hint = f'export it, or write os.environ.get("{name}", DEFAULT)'
        return Problem(f"the environment variable {name} is not set", hint)
    hint = ""
    if isinstance(error, ModuleNotFoundError):
        hint = f"list its package in {project_packages.FILE}"
    elif isinstance(error, NameError):
        hint = _hint_for_name(error.name or "")
    return Problem(f"{type(error).__name__}: {error}", hint)


def _hint_for_name(name: str) -> str:
    if name.lower() in _YAML_WORDS:
        return f"write {_YAML_WORDS[name.lower()]}"
    if name in sys.stdlib_module_names:
        return f"add the line import {name}"
    if name in setting_names():
        return f"write {name} = VALUE, or get its value in all.py with: from group_data.all import {name}"
    return f'if it is text, write "{name}" in quotes'


def _public(values: Mapping[str, Any]) -> dict[str, Any]:
    return {
        name: value for name, value in values.items() if not name.startswith("_") and not isinstance(value, ModuleType)
    }


def overrides(groups: Iterable[str], own: Mapping[str, Any]) -> dict[str, Any]:
    """All overrides for a host in `groups`: from group_data, then from the topology."""
    merged: dict[str, Any] = {}
    for group in ("all", *groups):
        merged.update(group_data().get(group, {}))
    return {**merged, **own}
