"""`roll` for fixed hosts: applies the current declaration to one host after the other, while the others serve.

Before a host converges, its regions move to other hosts and its NameNode becomes the standby. The next host's turn
comes when the whole cluster is healthy again. Hosts that lead nothing go first.

Each host keeps its previous files, so that `--back` can restore them. The list of rolled hosts, and where a roll
stopped, is kept with the cluster's records.
"""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import asdict, dataclass, field
from typing import Any

from primetime.converge import converge
from primetime.core.errors import NotAsDeclared, PrimetimeError, UsageError
from primetime.core.progress import Progress
from primetime.inventory import cluster_record, lowered_limits
from primetime.inventory.live import live
from primetime.inventory.model import Inventory
from primetime.machines.maintenance import handover, health
from primetime.topology import NodeSpec, Topology
from primetime.verify import stopped_services

RECORD = "roll"
RECOVERY_TIMEOUT_S = 300.0  # for the cluster to recover from a host's restart: replay logs, copy blocks, spread regions


@dataclass
class Record:
    """`done`: the hosts that were rolled, in order. `stopped`: the host after which the cluster was not healthy."""

    nodes: list[str]
    done: list[str] = field(default_factory=list)
    stopped: str = ""


def roll(topology: Topology, group: str, progress: Progress, *, resume: bool = False, back: bool = False) -> list[str]:
    """Roll the hosts of a group, or all hosts; returns the names of the rolled hosts, in order.

    PrimetimeError at the first host after which the cluster does not recover. NotAsDeclared if an earlier roll stopped
    and neither `resume` nor `back` is set.
    """
    inventory = live(topology)
    record = _choose_record(inventory, group, resume, back)
    if back:
        return _back(inventory, record, progress)
    _require_serving(inventory, progress, "before the first host")
    lowered_limits.confirm(topology, record.nodes, yes=True)  # a refusal must come before a host has handed over
    began = len(record.done)
    while left := [
        node for node in inventory.topology.nodes if node.name in record.nodes and node.name not in record.done
    ]:
        node = min(left, key=lambda host: (host.name != record.stopped, len(handover.find_leaders(inventory, host))))
        _roll_one(inventory, node, record, progress)
    record.stopped = ""
    _write(topology, record)
    return record.done[began:]


def list_hosts(topology: Topology, group: str, *, resume: bool = False, back: bool = False) -> list[str]:
    """The hosts that `roll` would take, or its error about an earlier roll. Their order depends on who leads then."""
    record = _choose_record(live(topology), group, resume, back)
    if back:
        return _rolled_last_first(record)
    return [node.name for node in topology.nodes if node.name in record.nodes and node.name not in record.done]


def _choose_record(inventory: Inventory, group: str, resume: bool, back: bool) -> Record:
    """The record of the earlier roll if it is resumed or undone, and otherwise a new one."""
    topology = inventory.topology
    record = _read(topology)
    if resume or back:
        if not (record and (record.done or record.stopped)):
            raise UsageError("there is no earlier roll to resume or to undo")
        return record
    if record and record.stopped:
        resume_command = topology.command("roll", "--resume")
        back_command = topology.command("roll", "--back")
        raise NotAsDeclared(
            f"the last roll stopped at {record.stopped}",
            hint=f"find and repair the cause, then {resume_command}; or restore the previous state with {back_command}",
        )
    return Record([node.name for node in _fixed_hosts(inventory, group)])


def _rolled_last_first(record: Record) -> list[str]:
    return [*([record.stopped] if record.stopped else []), *reversed(record.done)]


def _fixed_hosts(inventory: Inventory, group: str) -> Sequence[NodeSpec]:
    """The fixed hosts of a group, or all of them."""
    found = [node for node in inventory.fixed if group in ("", node.name.rpartition("-")[0])]
    if not found:
        names = ", ".join(dict.fromkeys(node.name.rpartition("-")[0] for node in inventory.fixed))
        raise UsageError(f"no group {group} in {inventory.topology.given}: it has {names}")
    return found


def _roll_one(inventory: Inventory, node: NodeSpec, record: Record, progress: Progress) -> None:
    topology = inventory.topology
    if record.stopped != node.name:  # otherwise it may have the new files already
        _write(topology, record)
        handover.save_files(inventory, node)
    record.stopped = node.name  # until the host is healthy again, so that a killed roll can be resumed
    _write(topology, record)
    progress(f"{node.name}: moving its regions and leader roles to other hosts")
    handover.hand_over(inventory, node)
    report = converge(topology, limit=[node.name], progress=lambda text: progress(f"{node.name}: {text}"))
    if report.failures:
        raise _stop_error(topology, f"at {node.name}", report.complaint())
    handover.return_regions(inventory, node)
    _require_serving(inventory, progress, f"after {node.name}")
    if (report := stopped_services.add_failures(report, topology)).failures:
        raise _stop_error(topology, f"at {node.name}", report.complaint())
    record.done.append(node.name)
    record.stopped = ""
    _write(topology, record)


def _back(inventory: Inventory, record: Record, progress: Progress) -> list[str]:
    """Restore the hosts, the last rolled one first, including a host at which the roll stopped."""
    restored = []
    nodes = {node.name: node for node in inventory.topology.nodes}
    for name in _rolled_last_first(record):
        progress(f"{name}: restoring its previous files")
        handover.hand_over(inventory, nodes[name])
        handover.bring_back_files(inventory, nodes[name])
        handover.return_regions(inventory, nodes[name])
        _require_serving(inventory, progress, f"after {name}")
        restored.append(name)
        record.done, record.stopped = [each for each in record.done if each != name], ""
        _write(inventory.topology, record)
    return restored


def _require_serving(inventory: Inventory, progress: Progress, when: str) -> None:
    """Wait until the cluster is healthy. PrimetimeError with the remaining problem after RECOVERY_TIMEOUT_S."""
    progress(f"{when}: waiting until the cluster is healthy")
    if trouble := health.await_health(inventory, RECOVERY_TIMEOUT_S, progress):
        raise _stop_error(inventory.topology, when, trouble)


def _stop_error(topology: Topology, where: str, why: str) -> PrimetimeError:
    return PrimetimeError(
        f"roll stopped {where}",
        hint=f"{why}; the other hosts still serve. Repair this, then continue with "
        f"{topology.command('roll', '--yes', '--resume')}, or undo it with "
        f"{topology.command('roll', '--yes', '--back')}",
    )


def _read(topology: Topology) -> Record | None:
    text = cluster_record.read(topology, RECORD)
    found: dict[str, Any] = json.loads(text) if text else {}
    return Record(**found) if found else None


def _write(topology: Topology, record: Record) -> None:
    cluster_record.write(topology, RECORD, json.dumps(asdict(record)))
