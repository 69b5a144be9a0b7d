"""Image layers with the packages and artifacts of a host's roles, so that they are installed only once.

    $PRIMETIME_CACHE/layers/<digest of its description>/root/         the files, in overlayfs format
                                                        layer.json    a digest of the files, and the description

Packages are installed with the same commands as on a host, in the image's file system. Their services are not enabled:
roles declare which ones run. A converge then finds the packages installed and checks the rest as usual.
"""

from __future__ import annotations

import hashlib
import os
import shutil
import stat
import subprocess
import time
from collections.abc import Callable, Sequence
from pathlib import Path

from primetime.artifacts import debs, jvm_class_archive
from primetime.artifacts.debs import DebSet
from primetime.core import files
from primetime.core.build_once import build_once
from primetime.core.errors import PrimetimeError
from primetime.core.messages.progress import Progress
from primetime.core.paths import cache, program_beside
from primetime.core.processes.subprocesses import dies_with_parent
from primetime.drivers.nspawn import commands, host_files, state
from primetime.drivers.nspawn.state import Network

RETENTION_S = 7 * 86_400  # layers that are unused for this time are deleted
_ENVIRONMENT = {"PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL": "C.UTF-8"}
_ALONE = ("unshare", "--pid", "--fork", "--kill-child", "--mount-proc", "--propagation", "slave")
# $1: a temporary folder; $2: a bash program; then the layers below, topmost first; after --, the program's arguments.
# Paths may contain commas and colons, at which overlayfs splits its options: each is bound to a short path.
_INSIDE = program_beside(__file__, "inside_layer.sh")


def ensure(
    image: Path, packages: Sequence[str], tars: Sequence[tuple[Path, str]], jvms: Sequence[str], progress: Progress
) -> list[str]:
    """Layers above the image in this folder, lowest first; missing ones are built.

    They contain Debian packages, the content of tars (tar, folder on the host), and for the units `jvms` an archive of
    the classes in the first tar's jars.
    """
    layers = [_packages(image, packages, progress)] if packages else []
    layers += [_unpacked(tar, into) for tar, into in tars]
    if jvms and tars:  # Jenkins' jars come with its package
        layers.append(_classes([*reversed(layers), image / "root"], tars[0][1], jvms, progress))
    return [str(layer) for layer in layers]


def _packages(image: Path, packages: Sequence[str], progress: Progress) -> Path:
    wanted = DebSet.of(packages, image / "root")

    def build(scratch: Path) -> None:
        debs.ensure(wanted, progress, check=True)
        progress(f"installing packages for all hosts: {', '.join(wanted.packages)}")
        with wanted.tar.open("rb") as tar:
            words = ("/var/cache/primetime-debs.tar", *wanted.packages)
            inside(scratch, f'cat >"$0"\n{debs.INSTALL}', [image / "root"], words, tar.fileno())
        _disable_services(scratch / "upper")
        for folder in ("etc", "var"):  # newer than /usr, so that systemd updates nothing at the first boot
            host_files.write(scratch / "upper" / folder / ".updated", "")

    return layer(["packages, 2", image.name, debs.INSTALL, *wanted.packages], build)


def _disable_services(upper: Path) -> None:
    """Undo what the packages enabled: links in `*.wants` folders, and aliases."""
    for link in (upper / "etc/systemd/system").rglob("*"):
        if link.is_symlink() and str(link.readlink()) != "/dev/null":  # a masked unit
            link.unlink()


def _unpacked(tar: Path, into: str) -> Path:
    def build(scratch: Path) -> None:
        folder = scratch / "upper" / into.lstrip("/")
        host_files.make_folder(folder)
        commands.run("tar", "-xf", tar, "-C", folder, "--no-same-owner")

    return layer(["tar", str(tar), into], build)


def _classes(below: Sequence[Path], jars: str, units: Sequence[str], progress: Progress) -> Path:
    listed = jvm_class_archive.listed()

    def build(scratch: Path) -> None:
        progress("archiving the classes of the JVM daemons for all hosts")
        names = scratch / "names"
        names.write_bytes(listed)
        with names.open("rb") as stdin:
            inside(scratch, jvm_class_archive.DUMP, below, [jars, *units], stdin.fileno())

    digest = hashlib.sha256(listed).hexdigest()
    return layer(["classes", digest, jvm_class_archive.DUMP, *map(str, below), *units], build)


def inside(scratch: Path, program: str, below: Sequence[Path], words: Sequence[str], stdin: int) -> None:
    """Run a bash program in a file system of layers, topmost first. Its changes are in `scratch`/upper.

    `words` begin with the program's $0. PrimetimeError if it fails.
    """
    command = [*_ALONE, "sh", "-ec", _INSIDE, "primetime-layer", str(scratch), program, *map(str, below), "--", *words]
    done = subprocess.run(
        dies_with_parent(command), stdin=stdin, capture_output=True, text=True, env=_ENVIRONMENT, umask=commands.UMASK
    )
    if done.returncode:
        raise PrimetimeError(f"Preparing hosts failed: {commands.last_output(done.stdout + done.stderr, 8)}")


def layer(content: Sequence[str], build: Callable[[Path], None]) -> Path:
    """The root of the layer that `content` describes; `build` fills upper/ in a temporary folder if it is missing."""
    made = cache() / "layers" / hashlib.sha256("\n".join(content).encode()).hexdigest()[:12] / "made"

    def make(scratch: Path) -> Path:
        _prune()
        build(scratch)
        (scratch / "new").mkdir()
        (scratch / "upper").rename(scratch / "new/root")
        record = {"content": [line for line in content if "\n" not in line], "digest": _digest(scratch / "new/root")}
        files.write_json(scratch / "new/layer.json", record)
        return scratch / "new"

    if made.exists() and (files.read_json(made / "layer.json") or {}).get("digest") != _digest(made / "root"):
        if made in _used():
            raise PrimetimeError(
                f"{made} was modified, but hosts use it", hint="remove them with `down`, then run the command again"
            )
        shutil.rmtree(made)
    build_once(made, make)
    os.utime(made)
    return made / "root"


def _digest(root: Path) -> str:
    """A digest of every file's name, mode, size and time, which reveals incomplete copies and edits."""
    lines = []
    for folder, folders, names in os.walk(root):
        for name in (*folders, *names):
            path = os.path.join(folder, name)  # noqa: PTH118
            status = os.lstat(path)
            size = 0 if stat.S_ISDIR(status.st_mode) else status.st_size
            lines.append(f"{path.removeprefix(str(root))} {status.st_mode} {size} {status.st_mtime_ns}")
    return hashlib.sha256("\n".join(sorted(lines)).encode(errors="surrogateescape")).hexdigest()


def _used() -> set[Path]:
    """The layers that nodes use."""
    records = (record for name in state.recorded() for record in Network(name).records())
    return {Path(root).parent for record in records for root in record.prepared}


def _prune() -> None:
    """Delete layers that no node uses and no command has needed for a long time."""
    used = _used()
    for made in (cache() / "layers").glob("*/made"):
        if made not in used and time.time() - made.stat().st_mtime > RETENTION_S:
            shutil.rmtree(made.parent, ignore_errors=True)
