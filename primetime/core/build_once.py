"""Builds artifacts once and keeps them in the cache."""

from __future__ import annotations

import shutil
import tempfile
from collections.abc import Callable
from pathlib import Path

from primetime.core.filesystem import file_lock

TIMEOUT_S = 3600  # wait for another process, such as Maven with an empty cache on a slow line


def build_once(path: Path, build: Callable[[Path], Path]) -> Path:
    """Build `path` if it is missing, atomically and in one process at a time.

    `build` gets a scratch folder and returns the file or folder that is then renamed to `path`.
    """
    if path.exists():
        return path
    path.parent.mkdir(parents=True, exist_ok=True)
    with file_lock.locked(path.parent / ".lock", f"building {path.name}", TIMEOUT_S):
        if not path.exists():
            for killed in path.parent.glob(".new-*"):
                shutil.rmtree(killed)
            with tempfile.TemporaryDirectory(prefix=".new-", dir=path.parent) as making:
                build(Path(making)).rename(path)
    return path
