"""Decides whether `demo` runs processes instead of hosts."""

from __future__ import annotations

import platform

from primetime.core.paths import RUN, STATE
from primetime.core.project_folder.project_file import default_topology
from primetime.inventory.providers import remembered
from primetime.providers.doctor import host
from primetime.topology import Topology, as_processes, path_of


def choose(topology: Topology) -> tuple[Topology, str]:
    """Return the topology as `demo` would run it, and the reason if that is with processes instead of hosts.

    Only the demo's topology and a project's default one fall back. In any other file, the user has named the provider.
    """
    is_default = topology.file in (str(path_of(name).absolute()) for name in ("demo", default_topology()))
    if topology.provider != "nspawn" or not is_default or platform.system() != "Linux" or has_hosts(topology.name):
        return topology, ""
    reason = host.why_no_hosts() or next((problem for _, problem, _ in host.container_problems()), "")
    reason = reason or host.overlay_problem(STATE)
    return (as_processes(topology) if reason else topology), reason


def for_deletion(topology: Topology) -> Topology:
    """Return the topology for `down`, which needs no privileges on a machine that has no hosts at all."""
    is_unprivileged = topology.provider == "nspawn" and not STATE.exists() and host.why_no_hosts()
    return choose(topology)[0] if is_unprivileged else topology


def has_hosts(name: str) -> bool:
    """Whether a cluster of this name has local hosts. Other users than root see only those that run."""
    try:
        return (RUN / name).is_dir() or bool(remembered(name))
    except PermissionError:
        return False
