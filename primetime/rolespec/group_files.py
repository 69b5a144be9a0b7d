"""Decides whose file a name in group_data/ is. Roles come first, then topologies' names, groups, and all others."""

from __future__ import annotations

import math
import re
from collections.abc import Iterator
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import Any

import yaml

from primetime.core.errors import UsageError
from primetime.core.files import source_files
from primetime.core.parsing import yaml_text
from primetime.core.parsing.text_files import read_text
from primetime.core.paths import REPO, project
from primetime.core.project_folder import project_file
from primetime.rolespec.dependencies import role
from primetime.rolespec.group_data import group_data
from primetime.rolespec.settings import settings_classes

_NAME = re.compile(r"""^name: *['"]?([a-z][a-z0-9-]*)""", re.MULTILINE)


def role_names() -> frozenset[str]:
    """The names of the files for roles and their services, and `all`."""
    return _with_roles(tuple(settings_classes()))


@cache
def _with_roles(groups: tuple[str, ...]) -> frozenset[str]:
    return frozenset({"all", *groups, *map(role, groups)})


def exists(name: str) -> bool:
    """Whether group_data/ has a file of this name. The file is not run."""
    return name in group_data()


def has_assignment(name: str) -> bool:
    """Whether such a file sets a name: those of `init` have only comments. The file is not run."""
    return exists(name) and bool(re.search(r"(?m)^ *\w+ *[:+]?=", _read(project() / "group_data" / f"{name}.py")))


def has_file(group: str) -> bool:
    """Whether a group has a file of its own. A role or a topology of the same name keeps that file."""
    return exists(group) and group not in role_names() and group not in topology_names()


def has_unclaimed_file(name: str) -> bool:
    """Whether a host, or the file of a topology, has a file of its own. A group of the same name keeps it too."""
    return has_file(name) and name not in group_names()


def topology_files() -> list[Path]:
    """The project's topologies. One of primetime's examples counts only if it is the project's default."""
    files = source_files(project(), "inventories/*.y*ml")
    default = project_file.read().get("topology", "" if files else "demo")
    example = REPO / "inventories" / f"{default}.yml"
    is_replaced = any(file.stem == default for file in files)
    return [*files, example] if example.is_file() and not is_replaced else files


def topology_names(files: list[Path] | None = None) -> set[str]:
    """The values of `name` in the project's topologies, or in these files."""
    names = set()
    for file in files or topology_files():
        declared = _NAME.search(_read(file))
        names.add(declared[1] if declared else file.stem)
    return names


def group_names(files: list[Path] | None = None) -> set[str]:
    """The names of the groups of those topologies."""
    return {name for name, _ in _groups(files or topology_files())}


def names_in_examples() -> set[str]:
    """The names of primetime's own topologies and of their groups."""
    files = source_files(REPO, "inventories/*.yml")
    return topology_names(files) | group_names(files)


def is_host(name: str) -> bool:
    """Whether one of the project's topologies may have a host with this fixed name."""
    prefix, _, number = name.rpartition("-")
    if not re.fullmatch(r"[1-9][0-9]*", number):
        return False
    return any(group == prefix and int(number) <= _most_hosts(keys) for group, keys in _groups(topology_files()))


def _most_hosts(keys: Any) -> float:
    if not isinstance(keys, dict):
        return 0
    if "hosts" in keys or "hosts_from" in keys:  # servers keep their numbers when others leave
        return math.inf
    count = keys.get("count")
    return count if isinstance(count, int) else 0


def _groups(files: list[Path]) -> Iterator[tuple[str, Any]]:
    for file in files:
        with suppress(yaml.YAMLError, ValueError, TypeError, KeyError, AttributeError):  # loading it reports that
            for name, keys in _load(_read(file))["groups"].items():
                yield str(name), keys


_load = cache(yaml_text.load)  # each host with a file asks for all groups


def _read(file: Path) -> str:
    try:
        return read_text(file, "a topology file")
    except UsageError:  # loading that topology reports it
        return ""
