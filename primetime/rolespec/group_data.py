"""Reads the overrides of settings in group_data/."""

from __future__ import annotations

import ast
import traceback
from collections.abc import Iterable, Mapping
from functools import cache
from pathlib import Path
from types import ModuleType
from typing import Any

from primetime.core import inputs
from primetime.core.errors import PrimetimeError, UsageError, joined
from primetime.core.files import source_files
from primetime.core.paths import search_path
from primetime.core.text_files import decoded
from primetime.rolespec import project_packages
from primetime.rolespec.settings import problems

ALWAYS_RUNS = "primetime_always_runs"  # see always_runs.py
_LIKE = "write lines like redis_maxmemory_mb = 64"


def group_data() -> Mapping[str, Mapping[str, Any]]:
    """Group → its overrides in group_data/<group>.py. The project's files override primetime's.

    A group is a role, one of its services (`hdfs_namenode`), a topology, or `all`. Raises UsageError for an invalid
    file.
    """
    return _group_data(search_path())


def underscored(group: str) -> dict[str, Any]:
    """The variables of a group that begin with an underscore, as pyinfra's global arguments do."""
    return {name: value for name, value in _variables(search_path()).get(group, {}).items() if name.startswith("_")}


@cache
def _group_data(folders: tuple[Path, ...]) -> Mapping[str, Mapping[str, Any]]:
    return {group: _public(values) for group, values in _variables(folders).items()}


@cache
def _variables(folders: tuple[Path, ...]) -> Mapping[str, Mapping[str, Any]]:
    merged: dict[str, dict[str, Any]] = {}
    for place in folders:
        for path in source_files(place / "group_data", "*.py"):
            values = _run(path)
            if found := problems(_public(values), str(path)):
                raise UsageError(joined(found))
            names = values.get(ALWAYS_RUNS, ())
            if not (isinstance(names, list | tuple | set) and all(isinstance(name, str) for name in names)):
                raise UsageError(
                    f"{path}: {ALWAYS_RUNS} is not a list of names", 'write it like ["Web | Clear the cache"]'
                )
            merged.setdefault(path.stem, {}).update(values)
    return merged


def values_in(path: Path) -> dict[str, Any]:
    """The variables of a file, which are not compared with the roles' settings. Raises UsageError."""
    return _public(_run(path))


def _run(path: Path) -> dict[str, Any]:
    try:
        values: dict[str, Any] = {"__file__": str(path)}
        module = ast.parse(decoded(inputs.read_bytes(path, "a Python file"), str(path)), str(path))
        for node in module.body:
            if isinstance(node, ast.AnnAssign) and node.value is None:  # as in YAML
                name, given = ast.unparse(node.target), ast.unparse(node.annotation)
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
        hint = f"list its package in {project_packages.FILE}" if isinstance(error, ModuleNotFoundError) else _LIKE
        raise UsageError(f"{path}:{line}: {type(error).__name__}: {error}", hint) from None
    return {name: value for name, value in values.items() if not name.startswith("__")}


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
