"""Prepares a process of plain pyinfra, from its inventory file, for the roles of a project."""

from __future__ import annotations

import sys
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from typing import Any

from primetime.core.errors import PrimetimeError
from primetime.core.paths import REPO, search_path
from primetime.inventory.selection import hosts_by_group
from primetime.rolespec import project_packages
from primetime.topology import Topology


def prepare() -> None:
    """Let roles import their packages, and templates import primetime's. Does nothing in other programs."""
    if not getattr(sys.modules.get("pyinfra"), "is_cli", False):
        return
    from jinja2 import FileSystemLoader
    from pyinfra.api import util

    sys.path.insert(0, str(REPO))  # a roles/__init__.py in the current folder would hide the built-in roles
    project_packages.activate()
    vars(util)["FileSystemLoader"] = lambda current: FileSystemLoader([current, *reversed(search_path())])


@contextmanager
def without_traceback() -> Iterator[None]:
    """End pyinfra's command with the message of a PrimetimeError. Other programs get the exception."""
    try:
        yield
    except PrimetimeError as error:
        if getattr(sys.modules.get("pyinfra"), "is_cli", False):
            raise SystemExit(f"primetime: {error}") from None
        raise


def limit_by_groups(topology: Topology) -> None:
    """Let --limit and --exclude take the topology's groups too.

    They do not become groups of the inventory: one that is called `logs` would get that role and its group_data.
    """
    if (cli := sys.modules.get("pyinfra_cli.cli")) is None:
        return
    match, groups = cli._get_inventory_pattern_matches, hosts_by_group(topology)

    def match_groups(inventory: Any, words: Iterable[str], *more: Any) -> Any:
        added = {name: hosts for name, hosts in groups.items() if not inventory.groups.get(name)}
        return match(inventory, [name for word in words for name in added.get(word, [word])], *more)

    vars(cli)["_get_inventory_pattern_matches"] = match_groups


def with_proxy(node: str, data: Mapping[str, Any]) -> dict[str, Any]:
    """A host's data for pyinfra's own connector, which finds a proxy command only in an ssh configuration."""
    by_config = {"ssh_hostname": node, "ssh_config_file": data["ssh_config"]}
    return {**data, **(by_config if data["ssh_proxy_command"] else {})}
