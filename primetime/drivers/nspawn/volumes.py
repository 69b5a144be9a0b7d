"""Keeps the spools of destroyed hosts, like a separate volume in a cloud.

    /var/lib/primetime/<network>/volumes/<node>.<time>/     segments, until they are shipped or the network is removed

A host's disk consists of layers of folders, its own on top. The topmost layer with a name determines the file; a
character device marks a deleted file.
"""

from __future__ import annotations

import stat
import time
from pathlib import Path

from primetime.drivers.nspawn.state import Network, NodeRecord

SPOOL = "var/spool/primetime"
SEGMENTS = (".open", ".sealed")
UNDRAINED = "spool.undrained"  # data/storage/spool/FORMAT.md
NUMBERS = (".ulid", ".number", ".next", ".handed-over")  # the files that tell where such a spool ends


def folder_of(network: Network) -> Path:
    return network.folder / "volumes"


def retain_spool(network: Network, record: NodeRecord) -> None:
    """Save the segments in a stopped host's spool before its folder is deleted."""
    by_name: dict[str, Path | None] = {}
    for upper in network.uppers(record):
        spool = upper / SPOOL
        for path in spool.iterdir() if spool.is_dir() else ():
            by_name.setdefault(path.name, None if stat.S_ISCHR(path.lstat().st_mode) else path)
    suffixes = SEGMENTS + NUMBERS if by_name.get(UNDRAINED) else SEGMENTS
    kept = [path for path in by_name.values() if path and path.suffix in suffixes]
    if not kept:
        return
    volume = folder_of(network) / f"{record.name}.{time.time_ns() // 1_000_000}"
    volume.mkdir(parents=True)
    for path in kept:
        path.rename(volume / path.name)
