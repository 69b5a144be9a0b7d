"""Gives a stopped node another image, and keeps some of its files.

They are copied into a new layer. One write of the node's record then switches to that layer and the new image, so an
interruption leaves either the old node or the new one.
"""

from __future__ import annotations

import shutil
import uuid
from collections.abc import Collection
from dataclasses import replace
from pathlib import Path, PurePosixPath

from primetime.core.paths import program_beside
from primetime.drivers.nspawn import commands, host_files, snapshots
from primetime.drivers.nspawn.state import Network, NodeRecord

_COPY = program_beside(__file__, "copy_kept_files.sh")


def rebuild(network: Network, old: NodeRecord, new: NodeRecord, kept: Collection[str]) -> None:
    """Turn `old` into `new`, with those of the `kept` files and folders that exist. Its snapshots are deleted."""
    paths = {PurePosixPath(path.lstrip("/")) for path in kept}
    outermost = sorted(str(path) for path in paths if paths.isdisjoint(path.parents))
    with network.changing(f"rebuilding {old.name}"):
        snapshots.finish_interrupted(network, old)
        layers = ":".join(reversed(snapshots.freeze(network, old).layers))
        layer = network.layers / uuid.uuid4().hex[:8]
        try:
            host_files.make_folder(layer)
            arguments: list[str | Path] = [network.layers, network.node(old.name), layers, layer, *outermost]
            commands.run("unshare", "--mount", "sh", "-ec", _COPY, "copy", *arguments)
            shutil.rmtree(network.snapshots / old.name, ignore_errors=True)  # they fit only the old image
            network.rewrite(replace(new, layers=[layer.name]))
        finally:
            snapshots.collect(network)
