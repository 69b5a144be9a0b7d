"""Installs package updates on one host after the other, while the others serve."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from primetime.core.errors import PrimetimeError
from primetime.core.messages.progress import Reporter
from primetime.core.plurals import plural
from primetime.inventory.availability import mark_silent_hosts
from primetime.inventory.live import live
from primetime.inventory.model import HostsDown, Inventory
from primetime.inventory.records import maintenance
from primetime.inventory.selection import Selection
from primetime.maintenance import maintain, patch
from primetime.maintenance.updates import Pending, Scope
from primetime.topology import NodeSpec, Topology
from primetime.workflows.guards.changing import changing, require_off_air
from primetime.workflows.guards.policy import Overrides


@dataclass(frozen=True)
class Patches:
    """The updates of each host. `patched` has the reason of each host's reboot, which is empty if there was none."""

    work: Mapping[str, Pending]
    skipped: list[str]
    patched: Mapping[str, str] = field(default_factory=dict)
    down: Sequence[str] = ()
    refused: str = ""  # in a preview: why the real run would not start


def install(
    topology: Topology, selection: Selection, scope: Scope, overrides: Overrides, reporter: Reporter
) -> Patches:
    """Patch the selected hosts. It stops before the next host if a show has come near."""
    with changing(topology, "patch", overrides) as change:
        inventory = live(topology)
        nodes, skipped = _patchable_hosts(inventory, selection.names(inventory.topology), reporter)
        inventory = mark_silent_hosts(inventory, inventory.fixed)
        _require_all_answer(inventory)
        with reporter.stage("list updates"):
            work = patch.survey(inventory, nodes, scope)
        _report_work(inventory, work, reporter, dry=False, security=scope.security)
        if patch.due(inventory.topology, work):
            change.recheck()
        patch.require_possible(inventory, work)
        patched = {}
        with reporter.stage("patch"):
            for name, reason in patch.patch(inventory, work, scope, reporter.progress, change.recheck):
                reporter.print(f"{name}: patched{reason and f' and rebooted, because {reason}'}")
                patched[name] = reason
    return Patches(work, skipped, patched)


def preview(
    topology: Topology, selection: Selection, scope: Scope, overrides: Overrides, reporter: Reporter
) -> Patches:
    """List the updates of the selected hosts."""
    inventory = live(topology)
    nodes, skipped = _patchable_hosts(inventory, selection.names(inventory.topology), reporter)
    inventory = mark_silent_hosts(inventory, inventory.fixed)
    with reporter.stage("list updates"):
        work = patch.survey(inventory, [node for node in nodes if node.name not in inventory.down], scope)
    _report_work(inventory, work, reporter, dry=True, security=scope.security)
    reporter.print(f"{topology.name}: {plural(len(patch.due(inventory.topology, work)), 'host')} to patch")
    refused = ""
    try:
        _require_all_answer(inventory)
        if patch.due(inventory.topology, work):
            require_off_air(topology, "patch", overrides)
        patch.require_possible(inventory, work)
    except PrimetimeError as error:
        refused = str(error)
    return Patches(work, skipped, down=sorted(inventory.down), refused=refused)


def _patchable_hosts(inventory: Inventory, names: list[str], reporter: Reporter) -> tuple[list[NodeSpec], list[str]]:
    """The selected hosts that can be patched, and the names of the others."""
    topology = inventory.topology
    in_maintenance = {name: window for name, window in patch.in_maintenance(topology).items() if name in names}
    maintenance.announce(in_maintenance)
    members = [name for name in names if name in inventory.members]
    if members:
        reporter.print(
            f"{', '.join(members)}: skipped, because members of scaling groups are replaced instead: run "
            f"{topology.command('up', '--newest-image', '--yes')}, then {topology.command('roll', '--yes')}"
        )
    skipped = [*in_maintenance, *members]
    patchable = [node for node in inventory.fixed if node.name in names and node.name not in skipped]
    return patchable, skipped


def _require_all_answer(inventory: Inventory) -> None:
    """Raise HostsDown for hosts that are down and not in maintenance: a patch takes one more out of service."""
    in_maintenance = patch.in_maintenance(inventory.topology)
    down = inventory.down_among(node for node in inventory.fixed if node.name not in in_maintenance)
    if down:
        raise HostsDown(inventory.topology, down, "nothing was done")


def _report_work(
    inventory: Inventory, work: Mapping[str, Pending], reporter: Reporter, *, dry: bool, security: bool
) -> None:
    none = "no security updates" if security else "no updates"
    due = patch.due(inventory.topology, work)
    for node in (node for node in inventory.fixed if node.name in work):
        pending = work[node.name]
        reporter.print(f"{node.name}: {plural(len(pending.updates), 'update') if pending.updates else none}")
        remarks = [str(update) for update in pending.updates]
        if pending.kept_back:
            remarks.append(f"kept back, because pinned, held or in conflict: {', '.join(pending.kept_back)}")
        if pending.is_interrupted:
            remarks.append("an interrupted installation has to be finished")
        if pending.reboot_reason:
            remarks.append(f"needs a reboot, because {pending.reboot_reason}")
        elif pending and dry:
            remarks.append("reboots if this replaces the kernel or a file of a running program")
        if node in due and not pending:
            remarks.append("the last patch stopped here, so it is checked first")
        if pending and (sole := maintain.sole_roles(inventory, node)):
            remarks.append(f"no other host takes over {', '.join(sole)} during a reboot")
        for remark in remarks:
            reporter.print(f"    {remark}")
