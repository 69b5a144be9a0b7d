"""Runs on a server, as root: replaces small files that only root may see.

Its text is sent over ssh, so it imports only the standard library of Python 3.10.
"""

from __future__ import annotations

import os
from pathlib import Path

from primetime.core.filesystem import fsync


def write(folder: str, files: dict[str, str]) -> None:
    """Replace each file atomically and durably, in this order. An empty text deletes the file."""
    os.umask(0o077)
    Path(folder).mkdir(exist_ok=True)
    for name, text in files.items():
        new = Path(folder, f".{name}.{os.getpid()}")
        if text:
            new.write_text(text)
            fsync.flush(new)
            new.rename(Path(folder, name))
        else:
            Path(folder, name).unlink(missing_ok=True)
        fsync.flush(Path(folder))
    fsync.flush(Path(folder).parent)
