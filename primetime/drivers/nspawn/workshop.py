"""Compiles for hosts: runs a program on one folder in the hosts' Debian release, with a compiler installed.

Only the folder remains. The packages are cached as a layer (prepared.py), so only the first run is slow.
"""

from __future__ import annotations

import shutil
import subprocess
import tarfile
import tempfile
from collections.abc import Sequence
from pathlib import Path

from primetime.core.messages.progress import Progress
from primetime.drivers.nspawn import commands, images, prepared

FOLDER = "/build"
_PASSED_ON = ("/etc/resolv.conf", "/etc/hosts", "/etc/gemrc", "/root/.gemrc", "/root/.bundle/config")
_INSIDE = f"""
set -e
export HOME=/root DEBIAN_FRONTEND=noninteractive
tar -xf - -C /
cd {FOLDER}
"""


def run(
    release: str, on_hosts: Sequence[str], program: str, packages: Sequence[str], folder: Path, progress: Progress
) -> None:
    """Run a bash program on a folder in a Debian release, with the packages `on_hosts` and additional `packages`.

    PrimetimeError with the end of its output if it fails.
    """
    commands.require_linux("A build with native code")
    image = images.ensure(release, progress)
    [layer] = prepared.ensure(image.folder, sorted({*on_hosts, *packages}), [], [], progress)
    with tempfile.TemporaryDirectory(prefix=".work-", dir=folder.parent) as scratch:
        bringing = Path(scratch, "in.tar")
        with tarfile.open(bringing, "w") as tar:
            tar.add(folder, FOLDER)
            for path in filter(Path.exists, map(Path, _PASSED_ON)):
                tar.add(path.resolve(), str(path))
        with bringing.open("rb") as stdin:
            prepared.inside(Path(scratch), _INSIDE + program, [Path(layer), image.root], ["build"], stdin.fileno())
        shutil.rmtree(folder)
        subprocess.run(["cp", "-a", f"{scratch}/upper{FOLDER}", folder], check=True)
