"""Chooses the operations that install new daemons of a store which already exists.

They run before any service is stopped or told of these daemons. So a new host that cannot install them changes nothing.
"""

from __future__ import annotations

from collections.abc import Mapping

from pyinfra.api.host import Host
from pyinfra.api.state import State

from primetime.converge import pyinfra_patches
from primetime.converge.each_host import on_each
from primetime.converge.removal import store_ports
from primetime.converge.restart import state_of
from primetime.core.unit_files import unit_name
from primetime.rolespec.settings import settings_classes

LAST_FUNCTION = "unpack_tar"  # a daemon's deploy begins with Java and the jars


def choose(state: State, parts: Mapping[str, str]) -> dict[Host, list[str]]:
    """By host, the operations among `parts` that come first. A host without a working daemon also needs `base`."""
    enabled = on_each(state.active_hosts, _list_enabled)
    if not any(enabled.values()):
        return {}
    chosen: dict[Host, list[str]] = {}
    for host, working in enabled.items():
        new = [group for group in store_ports.daemons(host.groups) if group not in working]
        if not new:
            continue
        own = {name: part for name, part in parts.items() if name in state.ops[host]}
        chosen[host] = []
        if not working:
            chosen[host] += [name for name, part in own.items() if part == "base"]
        for group in new:
            chosen[host] += _up_to_jars(state, host, [name for name, part in own.items() if part == group])
    return chosen


def _list_enabled(host: Host) -> list[str]:
    """The store's daemons on a host that a converge has started before."""
    enabled = []
    for group in store_ports.daemons(host.groups):
        unit = unit_name(settings_classes()[group].services[0])
        if state_of(unit).get("UnitFileState") == "enabled":
            enabled.append(group)
    return enabled


def _up_to_jars(state: State, host: Host, operations: list[str]) -> list[str]:
    functions = [pyinfra_patches.call_of(state.ops[host][name])[0] for name in operations]
    return operations[: functions.index(LAST_FUNCTION) + 1] if LAST_FUNCTION in functions else []
