"""Removes single hosts from a running cluster, after other hosts have taken over their data and services."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from dataclasses import replace
from functools import partial

from primetime.converge.removal.refusals import REPLICATED
from primetime.core import notices
from primetime.core.errors import NotAsDeclared, PrimetimeError, UsageError
from primetime.core.guards import objections
from primetime.core.messages.progress import Progress
from primetime.core.plurals import plural
from primetime.inventory import only_copies, unstarted
from primetime.inventory.live import live
from primetime.inventory.locator import locator_of
from primetime.inventory.model import SILENT, HostsDown, Inventory
from primetime.inventory.only_copies import OnlyCopy
from primetime.inventory.providers import driver_for
from primetime.inventory.records import datanode_removal, member_record
from primetime.maintenance import datanodes, handover, health, last_lines, leaving_members
from primetime.maintenance.lost_data import ACTION, Loss, LostData
from primetime.maintenance.peers import peers_of
from primetime.maintenance.retirement import STOPPED_S, resume, retire
from primetime.providers.local import changes, hosts
from primetime.rolespec.dependencies import label, role
from primetime.rolespec.settings import data_dirs, settings_classes
from primetime.topology import NodeSpec, Topology
from primetime.topology.membership import GROUPS

HEALTHY_S = 120.0  # HDFS may still copy blocks after an earlier change


def leave(topology: Topology, names: Sequence[str], progress: Progress, purge: bool = False) -> None:
    """Remove these hosts, declared or not, one after the other.

    UsageError, before any change, if the cluster needs one of them. For an only copy, see `only_copies.objections`.
    """
    existing, lost = _require_removable(topology, _with_undeclared(topology, progress), names)
    copies = _list_only_copies(existing, lost, purge)
    objections.enforce(only_copies.objections(topology, ACTION, copies, purge))
    has_log_store = any(node.name not in names for node in topology.in_group("logs_store"))

    def send_logs(inventory: Inventory, node: NodeSpec) -> None:
        unsent = last_lines.send(inventory, [node], progress) if has_log_store else []
        objections.enforce(only_copies.objections(topology, ACTION, unsent, purge or locator_of(topology).keeps_disks))
        only_copies.announce(unsent)

    for node in _named(existing, names):
        _remove(topology, live(existing), node, names, progress, send_logs)
        lost.announce(node.name)
        existing = replace(existing, nodes=tuple(other for other in existing.nodes if other != node))


def warn_of_refusal(topology: Topology, names: Sequence[str], purge: bool) -> None:
    """Tell the reader of a dry run that `leave` would refuse. No host is started for that."""
    try:
        existing, lost = _require_removable(topology, _with_undeclared(topology, None), names)
        objections.preview(only_copies.objections(topology, ACTION, _list_only_copies(existing, lost, purge), purge))
    except UsageError as refusal:
        notices.send(f"warning: without --dry-run, this is refused: {refusal}")
    except PrimetimeError as error:
        notices.send(f"warning: it is not proved that the cluster can spare {', '.join(names)}: {error.message}")


def _require_removable(declared: Topology, existing: Topology, names: Sequence[str]) -> tuple[Topology, LostData]:
    """Return `existing` with the roles that work on these hosts, and their data. UsageError if one must stay."""
    existing.require_nodes(names)
    _require_spare(declared, _named(existing, names))
    existing = _with_recorded_roles(existing, names)
    has_member = any(node.name in names for group in GROUPS for node in existing.in_group(group))
    unwanted = [node for node in existing.nodes if node.name in names or node not in declared.nodes]
    never_started = changes.find_unstarted(existing, unwanted)
    existing = replace(existing, nodes=unstarted.left_out(existing.nodes, never_started))
    leaving = _named(existing, names)
    for node, group in _lacking_replicas(existing, leaving):
        if role(group) == "hdfs":  # even a purge gives up no stored events
            raise UsageError(f"{node.name} has the last copy of stored events", hint="keep it in the topology")
    lost = changes.read_lost_data(declared, leaving, changes.read_records(existing, names))
    if not has_member:
        return existing, lost
    present = member_record.present(live(existing))
    leaving_members.require_spare(declared, present, names, hosts.existing_states(declared), never_started)
    serving = leaving_members.as_serving(existing, present, names)
    return replace(serving, nodes=unstarted.left_out(serving.nodes, never_started)), lost


def _list_only_copies(existing: Topology, lost: LostData, purge: bool) -> list[OnlyCopy]:
    """Raises HostsDown for a host that cannot be asked, because `--purge` would not drain it either."""
    silent = [node for node in lost.leaving if node.name not in lost.records]
    if silent:
        down = {node.name: SILENT for node in silent} | live(existing).down_among(silent)
        raise HostsDown(existing, down, "it cannot be drained")
    lacking = _lacking_replicas(existing, lost.leaving)
    unreplicated = [Loss(node.name, group, tuple(data_dirs([group]))).as_only_copy() for node, group in lacking]
    return [*lost.only_copies(purge), *unreplicated]


def _named(topology: Topology, names: Collection[str]) -> list[NodeSpec]:
    return [node for node in topology.nodes if node.name in names]


def _with_undeclared(topology: Topology, progress: Progress | None) -> Topology:
    """The topology with its undeclared hosts and their recorded roles. With `progress`, stopped ones are started."""
    names = hosts.list_undeclared(topology, hosts.existing_states(topology))
    if not names:
        return topology
    if lost := locator_of(topology).lost_among(names):  # servers, which primetime cannot start
        raise NotAsDeclared(f"{topology.name}: no host was removed", changes.removal_advice(topology, lost))
    driver = driver_for(topology)
    stopped = [node for node in driver.list_nodes() if node.name in names and node.state != "running"]
    if stopped and progress:
        for node in stopped:
            progress(f"{node.name}: starting it, to see what it holds")
            driver.start_node(node)
        driver.ex_wait_for_ssh(stopped)
    records = changes.read_records(topology, names)
    silent = {name: SILENT for name in names if name not in records}
    if silent:
        raise HostsDown(topology, silent, "its roles are unknown, and no host was removed")
    undeclared = []
    for name in names:
        groups = tuple(dict.fromkeys(("base", *records[name].roles)))
        undeclared.append(NodeSpec(name, groups, 0))
    return replace(topology, nodes=(*topology.nodes, *undeclared))


def _with_recorded_roles(topology: Topology, names: Collection[str]) -> Topology:
    """The topology in which these hosts also have the roles that were removed from the file, but not from them."""
    roles = {name: tuple(record.roles) for name, record in changes.read_records(topology, names).items()}
    nodes = []
    for node in topology.nodes:
        groups = tuple(dict.fromkeys(node.groups + roles.get(node.name, ())))
        nodes.append(replace(node, groups=groups))
    return replace(topology, nodes=tuple(nodes))


def _remove(
    declared: Topology,
    inventory: Inventory,
    node: NodeSpec,
    leaving: Collection[str],
    progress: Progress,
    before_stop: Callable[[Inventory, NodeSpec], None],
) -> None:
    if down := inventory.down_among([node]):
        raise HostsDown(inventory.topology, down, "it cannot be drained")
    progress(f"{node.name}: waiting until the cluster is healthy")
    peers = replace(inventory, topology=peers_of(inventory.topology, node, leaving))
    peers.require(*peers.topology.all_groups())
    resume(inventory, node)
    has_datanode = "hdfs_datanode" in node.groups
    if problem := health.await_health(peers, HEALTHY_S, progress, not has_datanode):
        raise _refusal_of_degraded(declared, inventory, node, problem)
    if has_datanode:
        datanodes.require_lists(inventory, node)
    progress(f"{node.name}: moving its services to other hosts")
    leaving_members.hand_over(inventory, node, leaving, progress)
    handover.hand_over(inventory, node)
    retire(inventory, node, progress, partial(before_stop, inventory, node))
    inventory.host(node.name).run("systemctl stop 'primetime-*.service'", STOPPED_S)
    driver = driver_for(inventory.topology)
    machine = next(machine for machine in driver.list_nodes() if machine.name == node.name)
    driver.destroy_node(machine)
    if has_datanode:
        datanode_removal.end(inventory.topology)


def _refusal_of_degraded(declared: Topology, inventory: Inventory, node: NodeSpec, problem: str) -> PrimetimeError:
    """The error for a degraded cluster. It advises no plain converge if an undeclared host may have events."""
    refused = f"{node.name} was not removed, because the cluster is degraded"
    declared_names = {other.name for other in declared.nodes}
    undeclared = [other for other in inventory.topology.nodes if other.name not in declared_names]
    with_events = [other.name for other in undeclared if changes.holds_events(other.groups)]
    if not with_events:
        return PrimetimeError(f"{refused}: {problem}", hint="repair this first")
    edits = leaving_members.two_edits(declared, member_record.present(inventory), with_events)
    if isinstance(problem, health.NeedsConverge):
        service = problem.partition(" (")[0]
        return PrimetimeError(f"{refused}: {service}", hint="\n".join(["a converge must set it up first", *edits]))
    hint = "\n".join(["repair this first, if necessary with a converge", *edits])
    return PrimetimeError(f"{refused}: {problem}", hint=hint)


def _require_spare(declared: Topology, leaving: Sequence[NodeSpec]) -> None:
    """Raise UsageError unless the roles that the topology declares keep enough hosts."""
    classes = settings_classes()
    groups = dict.fromkeys(group for node in leaving for group in node.groups)
    for group in groups:
        if group not in classes:
            continue
        cls = classes[group]
        declared_hosts = declared.in_group(group)
        if not cls.services or cls.watches == "base" or group == "base" or not declared_hosts:
            continue
        remaining = len([node for node in declared_hosts if node not in leaving])
        loses_declared_host = remaining < len(declared_hosts)
        if cls.quorum and group not in GROUPS and (cls.data_dirs or loses_declared_host):
            raise UsageError(f"{label(group)} needs a majority of its hosts: a host can be replaced, but not removed")
        if loses_declared_host and remaining < cls.min_hosts:
            problem = f"{label(group)} would have {plural(remaining, 'host')} left, but needs {cls.min_hosts}"
            hint = f"to accept that, first remove the host from {declared.given}" if remaining else ""
            raise UsageError(problem, hint=hint)


def _lacking_replicas(topology: Topology, leaving: Sequence[NodeSpec]) -> list[tuple[NodeSpec, str]]:
    """(host, role) for the roles that replicate, but have been applied to no staying host."""
    replicated = []
    for node in leaving:
        replicated += [(node, group) for group in node.groups if group in REPLICATED]
    if not replicated:
        return []
    existing = hosts.existing_states(topology)
    staying = [node.name for node in topology.nodes if node not in leaving and node.name in existing]
    applied = {group for record in changes.read_records(topology, staying).values() for group in record.roles}
    return [(node, group) for node, group in replicated if group not in applied]
