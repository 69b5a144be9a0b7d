"""Logs in to a cluster's hosts while a command still imports and validates its topology, which takes as long.

Local hosts are found by the cluster's name. For servers, a command leaves a list of their ssh configurations, which
holds until the topology's file changes.
"""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

from primetime.core import ssh
from primetime.core.errors import PrimetimeError
from primetime.core.files import read_json, write_json
from primetime.core.parsing.text_files import read_text
from primetime.core.project_folder.topology_paths import declared_name, path_of
from primetime.drivers.ssh.login import folder_of

AT_ONCE = 16
_LIST = "logins.json"  # the hash of the topology's file → server → its ssh configuration
_IGNORED = (PrimetimeError, OSError, ValueError)


def start(given: str, only: str | None = None) -> None:
    """Begin the logins to the hosts of a topology, or to one of them.

    No command's work runs on a host yet. Errors are left to the command's own steps.
    """
    with suppress(*_IGNORED):
        text = _read_topology(path_of(given))
        configs = _find_servers(text) or _find_local_hosts(text)
        names = [name for name in configs if only in (None, name)]
        for name in names[:AT_ONCE]:
            ssh.start_login(configs[name], name)


def remember_servers(file: str, configs: Mapping[str, str]) -> None:
    """Keep the ssh configurations of a topology's servers, by their names, for the next command."""
    with suppress(*_IGNORED):
        text = _read_topology(Path(file))
        if _find_servers(text) != configs:
            write_json(_list_of(text), {_digest(text): configs})


def _read_topology(file: Path) -> str:
    if not file.is_file():  # a pipe can be read only once
        raise ValueError(file)
    return read_text(file, "a topology file")


def _find_servers(text: str) -> dict[str, str]:
    listed = read_json(_list_of(text)) or {}
    configs = listed.get(_digest(text))
    if not isinstance(configs, dict):
        return {}
    return {name: config for name, config in configs.items() if Path(str(config)).is_file()}


def _find_local_hosts(text: str) -> dict[str, str]:
    from primetime.drivers.nspawn import machine  # imported late: the logins to servers do not wait for that
    from primetime.drivers.nspawn.state import Network

    network = Network(declared_name(text))
    running = [record.name for record in network.records() if machine.is_running(network, record.name)]
    return dict.fromkeys(running, str(network.ssh_config))


def _list_of(text: str) -> Path:
    return folder_of(declared_name(text)) / _LIST


def _digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()
