"""Vagrant boxes with roles: a converged and verified container, without its identity, data and secrets.

A box is stored as `<plain box>.<hash of its roles>.box` beside the plain box that its container was created from. The
Vagrantfile uses it for machines with the same roles. A converge then adds only what differs: addresses, secrets, data.
None of our services starts by itself in a new machine.

This module also runs as a program, in its own namespaces. It reads its input, including secrets, from standard input.
"""

from __future__ import annotations

import json
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from hashlib import sha256
from pathlib import Path

from primetime.core.errors import PrimetimeError
from primetime.core.messages.progress import Progress
from primetime.core.processes.subprocesses import dies_with_parent
from primetime.core.processes.tool_environment import tool_environment
from primetime.drivers.nspawn import commands
from primetime.drivers.vagrant import boxes, containers
from primetime.providers import image_cleanup

_DATA = re.compile(r"^ReadWritePaths=(.*)$", re.MULTILINE)
_ROOT = re.compile(r"^lxc\.rootfs\.path\s*=\s*(?:(overlay|dir):)?(.+)$", re.MULTILINE)


def box_of(plain: Path, roles: Sequence[str]) -> Path:
    """Path of the box for a node's inventory groups, in their order (see vagrant/topology.rb)."""
    return plain.with_name(f"{plain.stem}.{sha256(' '.join(roles).encode()).hexdigest()[:8]}.box")


def make(container: str, box: Path, values: Sequence[bytes], progress: Progress = lambda _: None) -> None:
    """Create a box from a stopped container, completely or not at all. PrimetimeError if a secret remains in it.

    `values`: the secrets that no file of the box may contain.
    """
    progress(f"creating the box {box.name}")
    with tempfile.TemporaryDirectory(prefix=".new-", dir=box.parent) as folder:
        order = {
            "config": str(containers.folder() / container / "config"),
            "folder": folder,
            "key": boxes.first_key().read_text(),
            "values": [value.decode() for value in values],
        }
        command = dies_with_parent([*boxes.ALONE, sys.executable, "-m", __name__])
        done = subprocess.run(command, input=json.dumps(order), capture_output=True, text=True)
        if done.returncode != 0:
            raise PrimetimeError(
                f"Cannot create {box.name}: {commands.last_output(done.stderr, 8)}", hint="fix this, then try again"
            )
        boxes.pack(Path(folder), box.name).replace(box)


def strip(root: Path, key: str, values: Sequence[bytes]) -> None:
    """Remove identity, data and secrets, disable our services, and install Vagrant's initial SSH key."""
    units = [unit.read_text() for unit in sorted((root / "etc/systemd/system").glob("primetime-*.service"))]
    for folder in {folder for text in units for folder in _data(text)}:
        _empty(root / folder.lstrip("/"))
    for wanted in (root / "etc/systemd/system").glob("*.wants/primetime-*"):
        wanted.unlink()
    found = image_cleanup.clean(root, values)
    if left := list(image_cleanup.holding(root, values)):
        raise PrimetimeError(f"Secrets remain in {', '.join(map(str, left))}")
    for path in found:
        print(f"removed {path}: it contained a secret", file=sys.stderr)
    (root / "home/vagrant/.ssh/authorized_keys").write_text(key)


def _data(unit: str) -> Iterator[str]:
    """Folders in which a unit keeps data."""
    for words in _DATA.findall(unit):
        yield from (word for word in words.split() if word.startswith("/var/"))


def _empty(folder: Path) -> None:
    for path in folder.iterdir() if folder.is_dir() else ():
        if path.is_dir() and not path.is_symlink():
            shutil.rmtree(path)
        else:
            path.unlink()


def _mount(config: Path, folder: Path) -> Path:
    """Mount the container's root below `folder`. Changes stay in `folder` if the root is an overlay, else they are made
    in place."""
    root, upper, work = (folder / name for name in ("rootfs", "upper", "work"))
    for path in (root, upper, work):
        path.mkdir()
    found = _ROOT.search(config.read_text())
    if found is None:
        raise PrimetimeError(f"{config} has no lxc.rootfs.path")
    if found[1] == "overlay":
        lower, _, delta = found[2].partition(":")
        options = f"lowerdir={delta}:{lower},upperdir={upper},workdir={work}"
        commands.run("mount", "-t", "overlay", "overlay", "-o", options, root)
    else:
        commands.run("mount", "--bind", found[2], root)
    return root


def main() -> int:
    order = json.load(sys.stdin)
    folder = Path(order["folder"])
    try:
        root = _mount(Path(order["config"]), folder)
        strip(root, order["key"], [value.encode() for value in order["values"]])
    except PrimetimeError as error:
        print(error, file=sys.stderr)
        return 1
    with (folder / "rootfs.tar.gz").open("wb") as file:
        tar = subprocess.Popen(
            ["tar", "--numeric-owner", "-C", folder, "-c", "rootfs"], env=tool_environment(), stdout=subprocess.PIPE
        )
        packed = subprocess.run(["gzip", "-1"], env=tool_environment(), stdin=tar.stdout, stdout=file)
    return tar.wait() or packed.returncode


if __name__ == "__main__":
    sys.exit(main())
