"""The signed bundle from which a machine configures itself: primetime, the project, wheels and role artifacts.

The version is computed from the files of the repository and the topology, so a plan can name it before anything is
built. Files are stored by digest, so versions share unchanged files. The signed manifest lists all files.

Wheels and artifacts are built for each architecture of the topology. A machine fetches a file if one of its `selectors`
is among the file's `groups`.
"""

from __future__ import annotations

import hashlib
import io
import json
import os
import tarfile
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from functools import cache
from pathlib import Path
from typing import Any

from primetime import artifacts
from primetime.artifacts import KINDS, bundle, role_packages
from primetime.core import distributions
from primetime.core.files import is_litter
from primetime.core.messages.progress import Progress
from primetime.core.paths import PACKAGE, REPO, project
from primetime.core.paths import cache as cache_folder
from primetime.inventory.group_architectures import of_group
from primetime.inventory.records.project_files import ProjectFiles
from primetime.providers.ec2.boot.bundle_schedule import without_schedule
from primetime.rolespec import project_packages, template_copies, topology_files
from primetime.topology import Topology, cloud_of, inventory_groups
from primetime.topology.ec2.cluster import CloudGroup

RUNBOOKS = ("docs/repair/services.md", "docs/runbooks")  # the monitoring host serves them
TREE = ("audiences", "deploy.py", *RUNBOOKS, "group_data", "jars", "primetime", "requirements", "roles", "templates")
LOCK = REPO / "requirements" / "run.lock"
LEFT_OUT = {"__pycache__", ".mypy_cache", "_share"}
_WITH_ARTIFACTS = {role for roles, _ in KINDS.values() for role in roles}


@dataclass(frozen=True)
class File:
    """One file of a bundle: its name there, its path here, and the groups that need it.

    `cached`: copied unchanged to this name in the machine's cache; otherwise a tar that is unpacked into a folder of
    this name.
    """

    name: str
    path: Path
    groups: tuple[str, ...] = ()  # empty: all machines
    cached: bool = False

    @property
    def sha256(self) -> str:
        with self.path.open("rb") as file:
            return hashlib.file_digest(file, "sha256").hexdigest()


def version(topology: Topology) -> str:
    """A digest of the repository's and the project's files, the topology without its schedule, and Python's version."""
    digest = hashlib.sha256(bundle.PYTHON.encode())
    for inside, top in _tops().items():
        is_edited = inside == "group_data"  # by a program, between two calls of the API
        digest.update(_digests(_contents(inside, top)) if is_edited else _digests_of_source(inside, top))
    digest.update(without_schedule(topology))
    digest.update("\n".join(topology.file_settings.topology_files).encode())
    if project() != REPO:
        digest.update(ProjectFiles(topology).listing.digest())
        digest.update(project_packages.sources_digest())
    return digest.hexdigest()[:12]


@cache
def _digests_of_source(inside: str, top: Path) -> bytes:
    return _digests(_contents(inside, top))


def _digests(contents: Iterable[tuple[str, bytes]]) -> bytes:
    return b"".join(name.encode() + b"\0" + hashlib.sha256(content).digest() for name, content in contents)


def _tops() -> dict[str, Path]:
    """{name in the bundle: file or folder here} of primetime itself."""
    return {top: PACKAGE if top == "primetime" else REPO / top for top in TREE}


def warnings(topology: Topology) -> list[str]:
    """What the project's roles may read, and the bundle lacks."""
    return list(ProjectFiles(topology).warnings()) if project() != REPO else []


def unusual_files(topology: Topology) -> list[str]:
    """The project's packed files outside of the folders that every bundle has."""
    return ProjectFiles(topology).unusual_files() if project() != REPO else []


def _tree(topology: Topology) -> Iterator[tuple[str, bytes]]:
    """(name in the bundle, content) of primetime's files and the topology, sorted by name within each part."""
    for inside, top in _tops().items():
        yield from _contents(inside, top)
    yield from _topology_file(topology)


def _contents(inside: str, top: Path) -> Iterator[tuple[str, bytes]]:
    if top.is_file():
        yield inside, top.read_bytes()
    for within in sorted(_files(top), key=lambda name: name.split("/")):
        yield f"{inside}/{within}", (top / within).read_bytes()


def _topology_file(topology: Topology) -> Iterator[tuple[str, bytes]]:
    yield f"inventories/{topology.name}.yml", topology.text.encode()
    yield (
        f"inventories/{topology.name}{topology_files.LIST_SUFFIX}",
        "\n".join(topology.file_settings.topology_files).encode(),
    )


def _files(top: Path) -> Iterator[str]:
    """Relative names of the files in a folder. Uses os.walk, which is faster: every plan waits for it."""
    for folder, folders, names in os.walk(top):
        folders[:] = [name for name in folders if name not in LEFT_OUT]
        for name in names:
            path = os.path.join(folder, name)  # noqa: PTH118
            if not (name in LEFT_OUT or name.endswith(".pyc") or is_litter(name)) and os.path.isfile(path):  # noqa: PTH113
                yield path[len(str(top)) + 1 :]


def files(topology: Topology, scratch: Path, progress: Progress) -> list[File]:
    """All files that a topology's machines need; builds what is not in the cache. PrimetimeError if that fails."""
    template_copies.require_no_programs()
    tree = scratch / "tree.tar"
    _pack_tree(topology, tree)
    found, used = {tree: File("tree", tree)}, _roles_by_architecture(topology)
    for architecture, roles in used.items():
        for file in _files_for(architecture, roles, topology.image, scratch, progress):
            qualified = tuple(f"{group}@{architecture}" for group in file.groups) or (f"@{architecture}",)
            shared = found[file.path].groups if file.path in found else ()  # the jars fit every architecture
            found[file.path] = replace(file, groups=(*shared, *qualified)) if len(used) > 1 else file
    return list(found.values())


def selectors(topology: Topology, group: CloudGroup) -> list[str]:
    """The names by which a group's machines select their files. UsageError if a group mixes architectures.

    These are its inventory groups. In a cluster of several architectures `@arm64` and `shipper@arm64` are added.
    """
    groups = inventory_groups(list(group.roles))
    if len(_roles_by_architecture(topology)) == 1:
        return list(groups)
    return [*groups, *(f"{name}@{of_group(group)}" for name in ("", *groups) if not name or name in _WITH_ARTIFACTS)]


def _roles_by_architecture(topology: Topology) -> dict[str, set[str]]:
    """The inventory groups on the machines of each architecture that the topology uses."""
    roles: dict[str, set[str]] = {}
    for group in cloud_of(topology).groups:
        roles.setdefault(of_group(group), set()).update(inventory_groups(list(group.roles)))
    return roles


def _files_for(architecture: str, groups: set[str], image: str, scratch: Path, progress: Progress) -> Iterator[File]:
    """The wheels and artifacts for machines of one architecture with these inventory groups."""
    progress("fetching the wheels that machines use to configure themselves")
    wheels = scratch / f"wheels-{architecture}.tar"
    python = distributions.python(image)
    own = bundle.wheels(LOCK, python, architecture=architecture)
    bundle.pack(role_packages.added_to(own, scratch, python, architecture), wheels)
    yield File("wheels", wheels)
    for kind, built in artifacts.ensure(groups, image, progress, architecture).items():
        roles, _ = KINDS[kind]
        path = Path(built)
        for file in [path] if path.is_file() else sorted(path.iterdir()):
            yield File(str(file.relative_to(cache_folder())), file, roles, cached=True)


def _pack_tree(topology: Topology, tar: Path) -> None:
    with tarfile.open(tar, "w", format=tarfile.PAX_FORMAT) as archive:
        for inside, content in _tree(topology):
            member = tarfile.TarInfo(inside)
            member.size, member.mode = len(content), 0o644
            archive.addfile(member, io.BytesIO(content))
        if project() != REPO:
            ProjectFiles(topology).listing.pack(archive, "project")


def manifest(topology: Topology, every: Iterable[File]) -> bytes:
    """The text that is signed; identical for identical files."""
    content: dict[str, Any] = {
        "topology": topology.name,
        "version": version(topology),
        "files": [
            {"name": each.name, "sha256": each.sha256, "groups": list(each.groups), "cached": each.cached}
            for each in every
        ],
    }
    return json.dumps(content, indent=1, sort_keys=True).encode()
