"""Leftovers of interrupted runs on this machine, each with the command that removes it.

Running or properly stopped hosts are not leftovers: only things that no command will continue by itself.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from pathlib import Path

from primetime.core import program
from primetime.core.filesystem import file_lock
from primetime.core.paths import cache
from primetime.core.plurals import plural
from primetime.drivers.nspawn import leftovers, machine
from primetime.drivers.nspawn.state import Network
from primetime.drivers.vagrant import containers, project


def list_leftovers(topology: str, named: str) -> list[tuple[str, str]]:
    """(description, command) of each leftover. The command names a topology as the user wrote it, or by its network."""
    everything = []
    for name in [] if os.geteuid() else leftovers.networks():
        if suspects := list(_leftovers(name, topology, named)):  # a change may have begun or ended meanwhile
            everything += [leftover for leftover in _leftovers(name, topology, named) if leftover in suspects]
    for name in containers.topologies():
        if not project.recorded(name):
            everything.append(
                (
                    f"{name} has containers that Vagrant does not know",
                    program.command("down", topology=name),
                )
            )
    return everything + [(f"{path} is incomplete", f"rm -rf {path}") for path in _half_built()]


def _leftovers(name: str, topology: str, named: str) -> Iterator[tuple[str, str]]:
    network = Network(name)
    if project.recorded(name):
        return  # Vagrant manages its machines
    if leftovers.is_in_use(name):
        return
    down = program.command("down", topology=named if name == topology else name)
    records = network.records()
    if not records:
        remains = leftovers.find(name)
        if remains:
            yield f"{name} has no hosts, but {plural(len(remains), 'leftover')}: {', '.join(remains[:1])}", down
        return
    for path in (network.going, *network.nodes.glob(".new-*"), *network.nodes.glob(".gone-*")):
        if path.exists():
            yield f"{path} was not created or removed completely", down
    stopped = [record.name for record in records if machine.leader(network.node(record.name)) is None]
    if stopped and network.command_lock.exists():
        yield (
            f"{name}: {', '.join(stopped)} not running, because the command that held {network.command_lock} died",
            down,
        )


def _half_built() -> list[Path]:
    """Incomplete folders of interrupted builds in the cache; not those of a build that is still running."""
    incomplete = [
        *cache().glob("images/.*-*"),
        *cache().glob("jars/.new-*"),
        *cache().glob("bundles/.new-*"),
        *cache().glob("programs/.new-*"),
    ]
    return [path for path in incomplete if not _has_running_build(path.parent)]


def _has_running_build(folder: Path) -> bool:
    return any(file_lock.is_locked(lock) for lock in folder.glob("*lock"))
