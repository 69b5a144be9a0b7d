"""Snapshots of nodes: immutable layers, each with the changes since the previous one.

    /var/lib/primetime/<network>/layers/<id>/                    one layer
                                 snapshots/<node>/<name>.json    the layers of a snapshot, oldest first

A snapshot turns a stopped node's upper folder into a layer and creates an empty one above it. A reset empties the upper
folder and restores the snapshot's list of layers. So neither depends on the amount of data, and several nodes may share
a layer. `finish_interrupted` completes an interrupted operation at the node's next start.
"""

from __future__ import annotations

import contextlib
import shutil
import time
import uuid
from collections.abc import Sequence
from dataclasses import asdict, dataclass, replace

from primetime.core import files
from primetime.core.errors import PrimetimeError, UsageError
from primetime.drivers.nspawn import host_files
from primetime.drivers.nspawn.state import NODE_NAME, Network, NodeRecord

MAX_LAYERS = 200  # overlayfs allows 500, but limits its options to one page


@dataclass(frozen=True)
class NodeSnapshot:
    """A node's disk at one point in time."""

    name: str
    node: str
    image: str
    image_folder: str
    layers: Sequence[str]
    made_s: float
    prepared: Sequence[str] = ()


def existing(network: Network, node: str | None = None) -> list[NodeSnapshot]:
    """The snapshots of a node, or of all nodes, oldest first."""
    paths = (network.snapshots / (node or "")).glob("*.json" if node else "*/*.json")
    records = map(files.read_json, paths)
    snapshots = [NodeSnapshot(**record) for record in records if record]
    return sorted(snapshots, key=lambda snapshot: snapshot.made_s)


def get(network: Network, node: str, name: str) -> NodeSnapshot:
    """One snapshot. PrimetimeError if there is none of this name."""
    known = {snapshot.name: snapshot for snapshot in existing(network, node)}
    if name not in known:
        names = ", ".join(known) or "none"
        raise PrimetimeError(f"{network.name}: {node} has no snapshot {name}: its snapshots are {names}")
    return known[name]


def check_new(network: Network, node: str, name: str) -> None:
    """Raise an error if the name is invalid or taken, or if the node has too many snapshots."""
    if not NODE_NAME.fullmatch(name):
        raise UsageError(
            f"Invalid snapshot name {name!r}",
            hint="use at most 40 lower-case letters, digits and dashes, no dash at either end",
        )
    if any(snapshot.name == name for snapshot in existing(network, node)):
        raise PrimetimeError(f"{network.name}: {node} already has a snapshot {name}", hint="delete it first")
    if len(network.record(node).layers) >= MAX_LAYERS:
        raise PrimetimeError(
            f"{network.name}: {node} already has {MAX_LAYERS} layers of snapshots",
            hint="reset it to an earlier snapshot",
        )


def take(network: Network, record: NodeRecord, name: str) -> NodeSnapshot:
    """Take a snapshot of a stopped node."""
    with network.changing(f"taking a snapshot of {record.name}"):
        check_new(network, record.name, name)
        record = freeze(network, record)
        disk = (record.image, record.image_folder, record.layers)
        snapshot = NodeSnapshot(name, record.name, *disk, time.time(), record.prepared)
        (network.snapshots / record.name).mkdir(parents=True, exist_ok=True)
        files.write_json(network.snapshots / record.name / f"{name}.json", asdict(snapshot))
        return snapshot


def freeze(network: Network, record: NodeRecord) -> NodeRecord:
    """Turn a stopped node's upper folder into its newest layer. Call under `network.changing`."""
    record = replace(record, layers=[*record.layers, uuid.uuid4().hex[:8]])
    network.rewrite(record)
    finish_interrupted(network, record)
    return record


def reset(network: Network, record: NodeRecord, name: str) -> None:
    """Restore a snapshot on a stopped node. Later changes are lost."""
    with network.changing(f"resetting {record.name}"):
        snapshot = get(network, record.name, name)
        folder = network.node(record.name)
        _discard_upper(network, record)
        record = replace(record, layers=snapshot.layers)
        network.rewrite(record)
        finish_interrupted(network, record)
        shutil.rmtree(folder / ".upper-gone", ignore_errors=True)
        collect(network)


def _discard_upper(network: Network, record: NodeRecord) -> None:
    folder = network.node(record.name)
    finish_interrupted(network, record)  # keeps an upper folder that belongs to a snapshot
    shutil.rmtree(folder / ".upper-gone", ignore_errors=True)
    (folder / "upper").rename(folder / ".upper-gone")


def delete(network: Network, node: str, name: str) -> None:
    """Delete a snapshot. Nodes that use its layers keep them."""
    with network.changing(f"deleting a snapshot of {node}"):
        get(network, node, name)
        (network.snapshots / node / f"{name}.json").unlink()
        collect(network)


def forget(network: Network, node: str) -> None:
    """Delete the snapshots of a node that is being destroyed. Call under `network.changing`."""
    shutil.rmtree(network.snapshots / node, ignore_errors=True)
    collect(network)


def finish_interrupted(network: Network, record: NodeRecord) -> None:
    """Complete an interrupted operation: move the newest layer to its place, and create the node's upper folder."""
    upper, *layers_newest_first = network.uppers(record)
    newest = layers_newest_first[:1]
    work = network.node(record.name) / "work"
    for layer in newest:
        if not layer.exists() and upper.exists():
            layer.parent.mkdir(exist_ok=True)
            upper.rename(layer)
    if not upper.exists():
        shutil.rmtree(work, ignore_errors=True)
        work.mkdir()
        made = upper.with_name(".upper-new")
        shutil.rmtree(made, ignore_errors=True)
        host_files.make_folder(made)
        for layer in newest:  # the host's / itself
            owner = layer.stat()
            shutil.chown(made, owner.st_uid, owner.st_gid)
            shutil.copystat(layer, made)
        made.rename(upper)


def collect(network: Network) -> None:
    """Delete layers that no node and no snapshot uses. Call under `network.changing`."""
    used = {layer for record in network.records() for layer in record.layers}
    used.update(layer for snapshot in existing(network) for layer in snapshot.layers)
    for path in network.layers.glob("*"):
        if path.name not in used:
            shutil.rmtree(path, ignore_errors=True)
    with contextlib.suppress(OSError):  # other layers remain
        network.layers.rmdir()
