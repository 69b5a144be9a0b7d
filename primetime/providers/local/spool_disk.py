"""Moves a collector's spool to a small disk that is full, without harm to this machine, and back.

The disk is an ext4 image in the host's folder, attached by a loop device that disappears with its last mount. Half of
it is reserved for root, so that it stays full when the shipper removes segments. If the host reboots before `detach`,
its collector and shipper do not start: they would use the folder below the mount point.
"""

from __future__ import annotations

import shlex
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING

from primetime.core.errors import PrimetimeError
from primetime.core.paths import program_beside

if TYPE_CHECKING:
    from libcloud.compute.base import Node

SIZE_MB = 32
_PROGRAM = program_beside(__file__, "spool_disk.sh")

Run = Callable[[str], str]  # a shell script on the host → its output


def image_of(node: Node) -> Path:
    """The small disk's image file, in the folder of a host of the nspawn driver."""
    return Path(str(node.extra["console"])).with_name("spool-disk.img")


class SpoolDisk:
    """The small disk of one host: its file on this machine, a function that runs scripts there, the spool's folder."""

    def __init__(self, image: Path, run: Run, spool: str) -> None:
        self._image = image
        self._run = run
        self._spool = spool

    def attach(self) -> None:
        """Move the spool, with its contents, to the full disk.

        The collector stops first, and starts on that disk. Otherwise a burst would be over before it is ready.
        """
        self._resize(SIZE_MB)  # from now on, `detach` starts the collector again
        spool_mb = int(self._run(f"systemctl stop primetime-collector && du -sm {self._spool} | cut -f1"))
        self._resize(SIZE_MB + 3 * spool_mb)
        _command("mkfs.ext4", "-q", "-m", "50", "-E", "lazy_itable_init=0,lazy_journal_init=0", str(self._image))
        device = _command("losetup", "--find", "--show", str(self._image))
        try:
            self._move("in", device)
        finally:
            _attempt("losetup", "--detach", device)  # a mounted device is only detached at its last unmount

    def _resize(self, size_mb: int) -> None:
        with self._image.open("wb") as file:
            file.truncate(size_mb << 20)

    def detach(self) -> None:
        """Move the spool back with its contents. Also cleans up after an incomplete `attach` or a missing disk."""
        if not self._image.exists():
            return
        device = _attempt("losetup", "--list", "--noheadings", "--output", "NAME", "--associated", str(self._image))
        device = device or _command("losetup", "--find", "--show", str(self._image))
        try:
            self._move("out", device)
        finally:
            _attempt("losetup", "--detach", device)
        self._image.unlink()

    def _move(self, direction: str, device: str) -> None:
        arguments = shlex.join([direction, device, self._spool])
        self._run(f"set -- {arguments}\n{_PROGRAM}")


def _command(*argv: str) -> str:
    result = subprocess.run(argv, capture_output=True, text=True, check=False)
    if result.returncode:
        raise PrimetimeError(f"{argv[0]} failed: {result.stderr.strip()[-200:] or result.returncode}")
    return result.stdout.strip()


def _attempt(*argv: str) -> str:
    return subprocess.run(argv, capture_output=True, text=True, check=False).stdout.strip()
