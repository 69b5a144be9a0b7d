"""Decides which files of group_data/ belong to a group of a topology, and not to a role or a whole topology."""

from __future__ import annotations

import re
from contextlib import suppress
from functools import cache
from pathlib import Path

import yaml

from primetime.core import yaml_text
from primetime.core.errors import UsageError
from primetime.core.files import source_files
from primetime.core.paths import search_path
from primetime.core.text_files import read_text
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
    return name in set(group_data())


def has_file(group: str) -> bool:
    """Whether a group has a file of its own. A role or a topology of the same name keeps that file."""
    return exists(group) and group not in role_names() and group not in topology_names()


def topology_names() -> set[str]:
    """The names of the project's and primetime's topologies."""
    names = set()
    for file, text in _read_topologies().items():
        declared = _NAME.search(text)
        names.add(declared[1] if declared else file.stem)
    return names


def group_names() -> set[str]:
    """The names of the groups of those topologies."""
    names = set[str]()
    for text in _read_topologies().values():
        with suppress(yaml.YAMLError, ValueError, TypeError, KeyError):  # loading that topology reports it
            names.update(map(str, yaml_text.load(text)["groups"]))
    return names


def _read_topologies() -> dict[Path, str]:
    texts = {}
    for folder in search_path():
        for file in source_files(folder, "inventories/*.y*ml"):
            texts[file] = ""
            with suppress(UsageError):  # loading that topology reports it
                texts[file] = read_text(file, "a topology file")
    return texts
