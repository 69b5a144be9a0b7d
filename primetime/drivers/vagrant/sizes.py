"""The sizes of a project's machines. Vagrant gives a machine the size from the recorded topology whenever it boots.

`sizes.json` has the machines that have not booted since their declared size has changed.
"""

from __future__ import annotations

from collections.abc import Collection
from pathlib import Path
from typing import NamedTuple

from primetime.core import yaml_text
from primetime.core.files import read_json, write_json
from primetime.core.text_files import read_text
from primetime.drivers.nspawn.state import DEFAULT_WEIGHT
from primetime.drivers.vagrant.project import Project


class Size(NamedTuple):
    """The keys of a group that vagrant/topology.rb turns into limits."""

    memory_mb: int
    cpus: float | None
    cpu_weight: int


def declared(project: Project) -> dict[str, Size]:
    """Machine → the size that it gets when it boots."""
    return in_file(project.topology)


def in_file(topology: Path) -> dict[str, Size]:
    """Machine → the size that a topology file declares. Empty if the file is missing."""
    groups = yaml_text.load(read_text(topology, "a topology file"))["groups"] if topology.exists() else {}
    return {
        f"{name}-{number}": Size(group["memory_mb"], group.get("cpus"), group.get("cpu_weight", DEFAULT_WEIGHT))
        for name, group in groups.items()
        for number in range(1, group["count"] + 1)
    }


def current(project: Project) -> dict[str, Size]:
    """Machine → its size, for the machines that vagrant has created."""
    existing = project.ids()
    return {name: size for name, size in (declared(project) | outdated(project)).items() if name in existing}


def outdated(project: Project) -> dict[str, Size]:
    """Machine → the earlier size that it still has."""
    return {name: Size(*size) for name, size in (read_json(_file(project)) or {}).items()}


def replace_topology(project: Project, file: str) -> None:
    """Record another topology file. Existing machines keep their sizes."""
    before = current(project)
    if before:
        write_json(_file(project), before)  # first, so that a crash cannot make a machine seem resized
    project.remember(file)
    wanted = declared(project)
    forget(project, [name for name, size in before.items() if wanted.get(name) == size])


def forget(project: Project, machines: Collection[str]) -> None:
    """Note that these machines have their declared sizes."""
    if (before := outdated(project)).keys() & machines:
        write_json(_file(project), {name: size for name, size in before.items() if name not in machines})


def _file(project: Project) -> Path:
    return project.network.folder / "sizes.json"
