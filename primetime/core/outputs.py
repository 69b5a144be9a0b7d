"""Files and folders that the caller names. They get the caller's umask, which a command replaces for its other work."""

from __future__ import annotations

import os
from pathlib import Path
from typing import BinaryIO

_callers_umask = 0  # until `replace_umask`, the kernel applies it


def replace_umask(umask: int) -> None:
    """Set the umask of this process, and keep the caller's for outputs."""
    global _callers_umask
    _callers_umask |= os.umask(umask)


def mode(widest: int = 0o644) -> int:
    return widest & ~_callers_umask


def make_folder(folder: Path) -> None:
    """Create a folder and its missing parents."""
    if not folder.parent.exists():
        make_folder(folder.parent)
    folder.mkdir(mode(0o777), exist_ok=True)


def create(path: Path) -> BinaryIO:
    """Open a file for writing. An existing one keeps its mode."""
    return open(path, "wb", opener=lambda name, flags: os.open(name, flags, mode(0o666)))


def write(path: Path, content: str | bytes) -> None:
    with create(path) as file:
        file.write(content.encode() if isinstance(content, str) else content)
