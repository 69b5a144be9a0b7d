"""Keeps a project's variables apart from primetime's host data and settings, which share pyinfra's `host.data`.

If a variable has the name of host data, such as `release` or `address`, the project's code gets its own value, and
built-in roles and `this_host` keep primetime's. A deploy's `data_defaults` also override it, except under plain
pyinfra. A variable that begins with a role's name, such as `backup_enabled`, belongs to the project if it is in the
file of another of its roles, or if its code reads it by name. Otherwise it is refused as a misspelt setting.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterator, Mapping
from functools import cache
from pathlib import Path
from typing import Any

from primetime.core.parsing import inputs
from primetime.core.paths import REPO, project
from primetime.core.project_folder import project_modules
from primetime.rolespec import project_packages

OWN_DATA = "primetime_data"  # has primetime's values of SHARED
SETTINGS_FILES = "primetime_settings_files"  # has the names in group_data/ that apply to the host, besides `all`
# Host data for which a project's code gets the project's value, if there is one. primetime reads it with `own`.
SHARED = frozenset(
    {"address", "app_release", "artifacts", "aws_account", "checks", "cluster", "controllers", "discovery"}
    | {"disk_gb", "disk_volume", "flows", "heap_mb", "image_root", "memory_mb", "named", "network", "node_name"}
    | {"operators", "polls", "probes", "release", "scrapes", "series", "shows", "showtimes", "spool_volume"}
)
# Host data that the login and the built-in roles depend on, so that it always has primetime's value.
RESERVED = frozenset(
    {"ssh_config", "ssh_hostname", "ssh_key", "ssh_known_hosts_file", "ssh_proxy_command", "ssh_user"}
    | {"ssh_strict_host_key_checking", "accepted_shows", "flows_in", "flows_out", "revoked_keys", "shared_key"}
    | {"is_guest", "is_member", "is_network_shared", "is_on_ec2", "is_vagrant", "is_vagrant_vm"}
    | {"host_zones", "topology", "topology_name", "primetime_members", SETTINGS_FILES, OWN_DATA}
)
_READ = re.compile(r"""data(?:(?:\.get\(|\[|,)\s*["']|\.)(\w+)""")
_WORD = re.compile(r"\w+")
_DEFINED = re.compile(r"(?m)^ *(\w+ *(:[^=\n]*)?=(?!=)|#.*)")  # the name that a line assigns, or a line of comment


def shared_in(variables: Mapping[str, Any]) -> dict[str, Any]:
    """Those of the variables whose names are in SHARED."""
    return {name: value for name, value in variables.items() if name in SHARED}


def for_project(data: Mapping[str, Any], variables: Mapping[str, Any]) -> dict[str, Any]:
    """primetime's `data` of a host, as the code of a project with these `variables` sees it."""
    return {**data, **shared_in(variables), OWN_DATA: shared_in(data)}


def own(data: Any, name: str) -> Any:
    """primetime's value in `host.data` or `node.data`, whatever the project has under that name."""
    ours = data.get(OWN_DATA, {})
    return ours[name] if name in ours else data[name] if isinstance(data, Mapping) else getattr(data, name)


def collisions(variables: Mapping[str, Any]) -> Iterator[str]:
    """A sentence for each variable that has the name of primetime's host data."""
    for name in sorted(SHARED & variables.keys()):
        yield f"{name} is also host data of primetime: your code gets your value, and this_host gives primetime's"
    yield from reserved(variables)


def reserved(variables: Mapping[str, Any]) -> Iterator[str]:
    """A sentence for each of those that has no effect."""
    for name in sorted(RESERVED & variables.keys()):
        yield f"{name} has no effect, because primetime sets host.data.{name} from the topology: rename or delete it"


def is_read(name: str) -> bool:
    """Whether the project's code reads this name from `host.data`. Such a name is not reported as misspelt."""
    if project() == REPO:
        return False
    if project_modules.is_bundled():  # the control machine, which has all files, has accepted the name
        return True
    return name in _read_in(project()) or any(name in _read_in(Path(site)) for site in project_packages.folders())


def list_read(prefix: str) -> list[str]:
    """The names with this prefix that the project's code reads from `host.data`."""
    top = project() if project() != REPO else REPO / "roles"
    return sorted(name for name in _read_in(top) if name.startswith(prefix))


def is_mentioned(name: str) -> bool:
    """Whether the project's code may read this name in any way, also by an import or a computed key."""
    tops = [project()] if project() != REPO else [REPO / "roles", REPO / "templates", REPO / "group_data"]
    for top in (*tops, *map(Path, project_packages.folders())):
        words, starts, ends = _words_in(top)
        if name in words or name.startswith(starts) or name.endswith(ends):
            return True
    return project() == REPO and name in _WORD.findall((REPO / "deploy.py").read_text())


@cache
def _read_in(top: Path) -> set[str]:
    return {name for _, text in _code_in(top) for name in _READ.findall(text)}


@cache
def _words_in(top: Path) -> tuple[set[str], tuple[str, ...], tuple[str, ...]]:
    """All words, and the starts and ends of computed names, as in f"site_{key}"."""
    texts = [_DEFINED.sub("", text) if file.parent.name == "group_data" else text for file, text in _code_in(top)]
    code = "\n".join(texts)
    starts = re.findall(r"""["'](\w+_)(?:\{|%s|["'] *[+~)])""", code)
    ends = re.findall(r"""["'](?:\{[^{}]*\}|%s)(_\w+)["']""", code)
    return set(_WORD.findall(code)), tuple(starts), tuple(ends)


def _code_in(top: Path) -> Iterator[tuple[Path, str]]:
    for parent, folders, files in os.walk(top):
        is_foreign = "pyvenv.cfg" in files or Path(parent) == REPO
        folders[:] = [name for name in folders if not (is_foreign or name.startswith(".") or name == "node_modules")]
        for file in (Path(parent, name) for name in files):
            is_code = file.suffix in (".py", ".j2") or "templates" in (top.name, *file.relative_to(top).parts)
            if is_code and file.is_file() and file.stat().st_size <= inputs.MAX_BYTES:
                yield file, file.read_text(errors="replace")
