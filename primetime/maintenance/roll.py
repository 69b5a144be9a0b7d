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
from primetime.converge.engine import summary
from primetime.core import notices
from primetime.core.errors import Interrupted, NotAsDeclared, PrimetimeError, UsageError
from primetime.core.messages.progress import Progress, prefixed
from primetime.inventory import lowered_limits
from primetime.inventory.live import live
from primetime.inventory.model import Inventory
from primetime.inventory.records import cluster_record
from primetime.maintenance import handover, health
from primetime.topology import NodeSpec, Topology
from primetime.verify import stopped_services

RECORD = "roll"
RECOVERY_TIMEOUT_S = 300.0  # for the cluster to recover from a host's restart: replay logs, copy blocks, spread regions


@dataclass
class Record:
    """The state of the last roll."""

    nodes: list[str]
    done: list[str] = field(default_factory=list)  # the hosts that were rolled, in order
    stopped: str = ""  # the host after which the cluster was not healthy


def roll(topology: Topology, group: str, progress: Progress, *, resume: bool = False, back: bool = False) -> list[str]:
    """Roll the hosts of a group, or all hosts; returns the names of the rolled hosts, in order.

    Raises PrimetimeError at the first host after which the cluster does not recover. Raises NotAsDeclared if an earlier
    roll stopped and neither `resume` nor `back` is set.
    """
    inventory = live(topology)
    record = _choose_record(inventory, group, resume, back)
    if back:
        return _back(inventory, record, progress)
    _require_serving(inventory, progress, "before the first host")
    lowered_limits.confirm(topology, record.nodes)  # a refusal must come before a host has handed over
    done_before = len(record.done)

    def rank(node: NodeSpec) -> tuple[bool, int]:
        return node.name != record.stopped, len(handover.find_leaders(inventory, node))

    try:
        while remaining := _remaining_hosts(inventory.topology, record):
            _roll_one(inventory, min(remaining, key=rank), record, progress)
    except KeyboardInterrupt as interrupt:
        if record.stopped:
            raise Interrupted(_next_steps(topology)) from interrupt
        raise
    record.stopped = ""
    _write(topology, record)
    return record.done[done_before:]


def list_hosts(topology: Topology, group: str, *, resume: bool = False, back: bool = False) -> list[str]:
    """The hosts that `roll` would take, or its error about an earlier roll. Their order depends on who leads then."""
    record = _choose_record(live(topology), group, resume, back)
    if back:
        return _rolled_last_first(record)
    return [node.name for node in _remaining_hosts(topology, record)]


def _remaining_hosts(topology: Topology, record: Record) -> list[NodeSpec]:
    return [node for node in topology.nodes if node.name in record.nodes and node.name not in record.done]


def _choose_record(inventory: Inventory, group: str, resume: bool, back: bool) -> Record:
    """The record of the earlier roll if it is resumed or undone, and otherwise a new one."""
    topology = inventory.topology
    record = _read(topology)
    if resume or back:
        if not (record and (record.done or record.stopped)):
            raise UsageError("there is no earlier roll to resume or to undo")
        return record
    if record and record.stopped:
        resume_command = topology.command("roll", "--yes", "--resume")
        back_command = topology.command("roll", "--yes", "--back")
        raise NotAsDeclared(
            f"the last roll stopped at {record.stopped}",
            hint=f"find and repair the cause, then {resume_command}; or restore the previous state with {back_command}",
        )
    return Record([node.name for node in _fixed_hosts(inventory, group)])


def _rolled_last_first(record: Record) -> list[str]:
    stopped = [record.stopped] if record.stopped else []
    return [*stopped, *reversed(record.done)]


def _fixed_hosts(inventory: Inventory, group: str) -> Sequence[NodeSpec]:
    """The fixed hosts of a group, or all of them."""
    nodes = [node for node in inventory.fixed if group in ("", node.name.rpartition("-")[0])]
    if not nodes:
        names = ", ".join(dict.fromkeys(node.name.rpartition("-")[0] for node in inventory.fixed))
        raise UsageError(f"no group {group} in {inventory.topology.given}: it has {names}")
    return nodes


def _roll_one(inventory: Inventory, node: NodeSpec, record: Record, progress: Progress) -> None:
    topology = inventory.topology
    if record.stopped != node.name:  # otherwise it may have the new files already
        _write(topology, record)
        handover.save_files(inventory, node)
    record.stopped = node.name  # until the host is healthy again, so that a killed roll can be resumed
    _write(topology, record)
    progress(f"{node.name}: moving its regions and leader roles to other hosts")
    try:
        handover.hand_over(inventory, node)
        report = converge(topology, limit=[node.name], progress=prefixed(progress, f"{node.name}: "))
    except PrimetimeError:
        notices.send(f"roll stopped at {node.name}. Repair the cause below, then {_next_steps(topology)}")
        raise
    for line in summary.change_lines(report):
        progress(line)
    if report.failures:
        raise _stop_error(topology, f"at {node.name}", report.complaint())
    _return_to_service(inventory, node, progress)
    report = stopped_services.add_failures(report, topology)
    if report.failures:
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
        _return_to_service(inventory, nodes[name], progress)
        restored.append(name)
        record.done = [other for other in record.done if other != name]
        record.stopped = ""
        _write(inventory.topology, record)
    return restored


def _return_to_service(inventory: Inventory, node: NodeSpec, progress: Progress) -> None:
    """Give a restarted host its regions back. Until the master accepts its RegionServer, they would land elsewhere."""
    _require_serving(inventory, progress, f"after {node.name}")
    if "hbase_regionserver" in node.groups:
        handover.return_regions(inventory, node)
        _require_serving(inventory, progress, f"after returning the regions of {node.name}")


def _require_serving(inventory: Inventory, progress: Progress, when: str) -> None:
    """Wait until the cluster is healthy. Raises PrimetimeError with the remaining problem after RECOVERY_TIMEOUT_S."""
    progress(f"{when}: waiting until the cluster is healthy")
    if problem := health.await_health(inventory, RECOVERY_TIMEOUT_S, progress):
        raise _stop_error(inventory.topology, when, problem)


def _stop_error(topology: Topology, where: str, reason: str) -> PrimetimeError:
    return PrimetimeError(
        f"roll stopped {where}",
        hint=f"{reason}; the other hosts still serve. Repair this, then {_next_steps(topology)}",
    )


def _next_steps(topology: Topology) -> str:
    resume = topology.command("roll", "--yes", "--resume")
    back = topology.command("roll", "--yes", "--back")
    return f"continue with {resume}, or undo it with {back}"


def _read(topology: Topology) -> Record | None:
    text = cluster_record.read(topology, RECORD)
    fields: dict[str, Any] = json.loads(text) if text else {}
    return Record(**fields) if fields else None


def _write(topology: Topology, record: Record) -> None:
    cluster_record.write(topology, RECORD, json.dumps(asdict(record)))
