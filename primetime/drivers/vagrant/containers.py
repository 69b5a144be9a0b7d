"""LXC features that vagrant-lxc does not offer: thaw, kill, network links, snapshots, and finding leftovers.

A container is named `primetime_<topology>_<machine>` (vagrant/topology.rb) and stored in LXC's folder.
"""

from __future__ import annotations

import contextlib
import re
import subprocess
import tempfile
from collections.abc import Container, Iterator, Mapping
from pathlib import Path

from primetime.core.errors import PrimetimeError
from primetime.drivers.nspawn import commands

PREFIX = "primetime_"
_HIERARCHIES = Path("/sys/fs/cgroup")
_LINKS = Path("/sys/class/net")
IFF_UP = 1  # a flag of network interfaces


def folder() -> Path:
    """LXC's folder for containers."""
    settings = Path("/etc/lxc/lxc.conf")
    text = settings.read_text() if settings.exists() else ""
    match = re.search(r"^\s*lxc\.lxcpath\s*=\s*(\S+)", text, re.MULTILINE)
    return Path(match[1] if match else "/var/lib/lxc")


def states(ids: Mapping[str, str]) -> dict[str, str]:
    """Machine → state of its container in LXC's terms, in lower case; empty if there is no such container."""
    return {machine: _info(container, "State").lower() for machine, container in ids.items()}


def run(container: str, script: str, *words: str) -> subprocess.CompletedProcess[str]:
    """Run a shell script in a running container, with `words` as $0, $1, ..."""
    return commands.attempt("lxc-attach", "--clear-env", "--name", container, "--", "sh", "-c", script, *words)


def is_frozen(container: str) -> bool:
    return _info(container, "State") == "FROZEN"


def thaw(container: str) -> None:
    """Resume a frozen container."""
    commands.run("lxc-unfreeze", "--name", container)


def kill(container: str) -> None:
    """SIGKILL all processes of a running container."""
    if _info(container, "State") == "RUNNING":
        commands.run("lxc-stop", "--kill", "--name", container)


def set_link(container: str, *, up: bool) -> None:
    """Set a container's network link up or down. A stopped container has none."""
    if link := _info(container, "Link"):
        commands.run("ip", "link", "set", link, "up" if up else "down")


def is_linked(container: str) -> bool:
    """Whether the network link of a running container is up."""
    with contextlib.suppress(OSError):
        return bool(int((_LINKS / _info(container, "Link") / "flags").read_text(), 16) & IFF_UP)
    return True


def _info(container: str, key: str) -> str:
    """A value from lxc-info; empty if there is none."""
    output = commands.attempt("lxc-info", "--name", container).stdout
    match = re.search(rf"^{key}:\s*(\S+)$", output, re.MULTILINE)
    return match[1] if match else ""


def named(topology: str) -> list[str]:
    """Containers with a topology's name, known to vagrant or not."""
    return sorted(path.name for path in folder().glob(f"{PREFIX}{topology}_*") if (path / "config").exists())


def topologies() -> list[str]:
    """Topologies whose names appear in containers."""
    names = (path.parent.name.split("_") for path in folder().glob(f"{PREFIX}*_*/config"))
    return sorted({name[1] for name in names})


def sweep(prefix: str, kept: Container[str] = ()) -> list[str]:
    """Remove the containers of every topology whose name starts with `prefix` and is not in `kept`, and list them."""
    removed = []
    for topology in topologies():
        for container in named(topology) if topology.startswith(prefix) and topology not in kept else ():
            remove(container)
            removed.append(f"container {container}")
    return removed


def remove(container: str) -> None:
    """Stop and remove a container with its snapshots."""
    commands.attempt("lxc-stop", "--kill", "--name", container)
    commands.run("lxc-destroy", "--force", "--snapshots", "--name", container)


def snapshots(container: str) -> dict[str, str]:
    """Our name of a snapshot → LXC's name."""
    by_name = {}
    for comment in sorted((folder() / container / "snaps").glob("*/comment")):
        with contextlib.suppress(OSError):
            by_name[comment.read_text().strip()] = comment.parent.name
    return by_name


def snapshot(container: str, name: str) -> None:
    """Save a stopped container's disk under a name."""
    if name in snapshots(container):
        raise PrimetimeError(f"{container} already has a snapshot {name}", hint="choose another name")
    with tempfile.NamedTemporaryFile("w", prefix="primetime-") as comment:
        comment.write(name)
        comment.flush()
        commands.run("lxc-snapshot", "--name", container, "--comment", comment.name)


def restore(container: str, name: str) -> None:
    """Restore a stopped container's disk from a snapshot."""
    by_name = snapshots(container)
    if name not in by_name:
        known = ", ".join(by_name) or "none"
        raise PrimetimeError(f"{container} has no snapshot {name}: its snapshots are {known}")
    commands.run("lxc-snapshot", "--name", container, "--restore", by_name[name])


def forget_snapshots(container: str) -> None:
    """Delete all snapshots of a container: LXC does not destroy a container that has some."""
    for name in snapshots(container).values():
        commands.attempt("lxc-snapshot", "--name", container, "--destroy", name)


def remaining(topology: str) -> Iterator[str]:
    """A sentence for each container and control group with a topology's name."""
    for container in named(topology):
        yield f"container {container} exists"
    for path in sorted(_HIERARCHIES.glob(f"*/lxc.*.{PREFIX}{topology}_*")):
        yield f"control group {path} exists"
