"""Records which topology file created the local hosts, and with which version of primetime.

Two files with the same `name:` would refer to the same hosts. The same file in another clone of its repository is no
second one: the guard of checkouts compares those.
"""

from __future__ import annotations

import contextlib
import os
import shlex
from collections.abc import Iterator
from pathlib import Path

from primetime.core import files
from primetime.core.deletion import mount_points
from primetime.core.errors import PrimetimeError
from primetime.core.guards.refusals import OtherCluster
from primetime.core.paths import STATE, process_folder
from primetime.core.project_folder import git_checkout
from primetime.core.version import VERSION, is_newer
from primetime.inventory.providers import remembered, state_folder
from primetime.providers.local import extra_collector
from primetime.topology import Topology

_NOTE = "made-from.json"


def require(topology: Topology, verb: str, take_over: bool) -> None:
    """PrimetimeError if a newer primetime created the hosts, or another topology file that still exists."""
    noted = files.read_json(_note(topology)) or {}
    if is_newer(str(noted.get("version", ""))):
        raise PrimetimeError(
            f"the hosts of {topology.name} were created by primetime {noted['version']}, and this is {VERSION}",
            hint="update primetime",
        )
    if not take_over and (other := conflict(topology, f"let {verb} use the existing hosts with --take-over")):
        raise other


def owner_file(topology: Topology) -> str:
    """The file that created the local cluster of this name; empty if it is unknown, or no longer exists."""
    try:
        file = str((files.read_json(_note(topology)) or {}).get("file", ""))
        return file if Path(file).is_file() else ""
    except PermissionError:  # hosts of root, which this user cannot change either
        return ""


def conflict(topology: Topology, way_out: str = "") -> OtherCluster | None:
    """The error if another file that still exists has created the topology's local cluster."""
    owner = owner_file(topology) if topology.file else ""
    if not owner or is_generated(topology) or _is_same_file(Path(topology.file), Path(owner)):
        return None
    way_out = way_out or f"make this one their file with {topology.command('up', '--take-over')}"
    return OtherCluster(
        f"{topology.file}: the hosts of {topology.name} were created from {owner}, which has the same name",
        hint=f"give one of the files another name, or {way_out}",
    )


def _is_same_file(file: Path, owner: Path) -> bool:
    return file.exists() and (file.samefile(owner) or git_checkout.is_same_file(file.resolve(), owner.resolve()))


@contextlib.contextmanager
def claim_hosts(topology: Topology, verb: str, take_over: bool) -> Iterator[None]:
    """Record, after the block, that the hosts belong to this topology file. Raises the errors of `require` first."""
    require(topology, verb, take_over)
    try:
        yield
    finally:  # also after a partial run
        if state_folder(topology).is_dir() and not is_generated(topology):
            owner = "" if take_over else owner_file(topology)  # a second clone may be a job's, and soon be gone
            files.write_json(_note(topology), {"file": owner or topology.file, "version": VERSION})


def local_clusters() -> dict[str, str]:
    """Name → topology file of this machine's clusters that this user can see. A file that is gone is empty."""
    clusters = {}
    for parent in (STATE, process_folder("")):
        with contextlib.suppress(OSError):
            for note in sorted(parent.glob(f"*/{_NOTE}")):
                if remembered(note.parent.name):
                    file = str((files.read_json(note) or {}).get("file", ""))
                    clusters[note.parent.name] = file if os.access(file, os.R_OK) else ""
    return clusters


def _note(topology: Topology) -> Path:
    return state_folder(topology) / _NOTE


def is_generated(topology: Topology) -> bool:
    """Whether primetime generated this file from the user's: for an additional collector, or in the state folder."""
    file = Path(topology.file)
    return file == extra_collector.path(topology.name) or state_folder(topology) in file.parents


def require_no_mounts(folder: Path) -> None:
    """PrimetimeError if deleting a cluster's folder would enter a mount. Those of its hosts are not visible here."""
    points = mount_points() if os.path.lexists(folder) else ()
    mounts = [str(path) for path in points if path.is_relative_to(folder.resolve())]
    if mounts:
        hint = f"run {shlex.join(['umount', *sorted(mounts, reverse=True)])} first"
        raise PrimetimeError(f"down would delete the files of the mount {mounts[0]}", hint)
