"""The sizes of a project's machines. Vagrant gives a machine its recorded size whenever it boots.

`sizes.json` has the machines that have not booted since their declared size has changed.
"""

from __future__ import annotations

from collections.abc import Collection
from pathlib import Path

from primetime.core.files import read_json, write_json
from primetime.drivers.vagrant.declaration import Declaration, Size
from primetime.drivers.vagrant.project import Project


def declared(project: Project) -> dict[str, Size]:
    """Machine → the size that it gets when it boots."""
    return {name: machine.size for name, machine in project.declaration().machines.items()}


def current(project: Project) -> dict[str, Size]:
    """Machine → its size, for the machines that vagrant has created."""
    existing = project.ids()
    return {name: size for name, size in (declared(project) | outdated(project)).items() if name in existing}


def outdated(project: Project) -> dict[str, Size]:
    """Machine → the earlier size that it still has."""
    return {name: Size(*size) for name, size in (read_json(_file(project)) or {}).items()}


def redeclare(project: Project, declaration: Declaration) -> None:
    """Record another declaration. Existing machines keep their sizes."""
    before = current(project)
    if before:
        write_json(_file(project), before)  # first, so that a crash cannot make a machine seem resized
    project.remember(project.resolve(declaration))
    wanted = declared(project)
    forget(project, [name for name, size in before.items() if wanted.get(name) == size])


def forget(project: Project, machines: Collection[str]) -> None:
    """Note that these machines have their declared sizes."""
    if (before := outdated(project)).keys() & machines:
        write_json(_file(project), {name: size for name, size in before.items() if name not in machines})


def _file(project: Project) -> Path:
    return project.network.folder / "sizes.json"
