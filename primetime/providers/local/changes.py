"""Compares the roles that local hosts have recorded with the topology, also for hosts that it no longer declares."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass, field, replace

from primetime.converge.removal import record, refusals
from primetime.converge.removal.record import SPOOL_ROLES, Record
from primetime.core import ssh
from primetime.core.errors import NotAsDeclared, PrimetimeError
from primetime.inventory import unstarted
from primetime.inventory.live import live
from primetime.inventory.locator import locator_of
from primetime.inventory.providers import existing_hosts
from primetime.inventory.records import member_record
from primetime.maintenance import leaving_members
from primetime.maintenance.lost_data import LostData, recount_advice
from primetime.maintenance.peers import peers_of
from primetime.rolespec.dependencies import has_no_service, label
from primetime.rolespec.settings import data_dirs, settings_classes
from primetime.topology import NodeSpec, Topology, advice, membership
from primetime.topology.membership import GROUPS, Membership

AT_ONCE = 16
_WITH_EVENTS = (*SPOOL_ROLES, *GROUPS, "hdfs_datanode", "hbase_regionserver")


@dataclass(frozen=True)
class RoleChanges:
    """Sentences about roles that a converge adds or removes, about refused changes, and hosts that were not read."""

    steps: list[str] = field(default_factory=list)
    refused: list[str] = field(default_factory=list)
    not_read: list[str] = field(default_factory=list)
    empty_starts: list[str] = field(default_factory=list)  # of roles that move without their data


def role_changes(topology: Topology, states: Mapping[str, str]) -> RoleChanges:
    """Compare the running, declared hosts. `states` is from `hosts.existing_states`."""
    nodes = [node for node in topology.nodes if states.get(node.name) == "running"]
    if not nodes:
        return RoleChanges()
    inventory = live(topology)
    records = read_records(topology, [node.name for node in nodes])
    steps = []
    for node in nodes:
        record = records.get(node.name)
        if not record or not record.roles:
            continue
        added = [group for group in node.groups if group not in record.roles and group in settings_classes()]
        for verb, groups in (("add", added), ("remove", refusals.removed_roles(node, record))):
            labels = [label(group) for group in groups if _is_worth_naming(group)]
            if labels:
                steps.append(f"{node.name}: converge will {verb} {', '.join(labels)}")

    def ask(name: str, command: str) -> str:
        return inventory.host(name).run(command)

    not_read = [node.name for node in nodes if node.name not in records]
    present = member_record.present(inventory)
    route = membership.route(present, topology.nodes, unstarted.undeclared_members(inventory, present))
    steps += _list_edits(topology, present, states) or membership.describe(route)
    refused = refusals.refusals(member_record.at_step(inventory, route[0]), records, ask)
    return RoleChanges(steps, list(map(str, refused)), not_read, _list_empty_starts(topology, records, not_read))


def _list_empty_starts(topology: Topology, records: Mapping[str, Record], not_read: Collection[str]) -> list[str]:
    """A line for each role with data that leaves a host, or has left it, and is new on another one."""
    lines = []
    for node in topology.nodes:
        former = records.get(node.name, Record())
        for group in (*refusals.removed_roles(node, former), *former.left):
            holders = [other.name for other in topology.in_group(group) if other.name not in not_read]
            new = [name for name in holders if group not in records.get(name, Record()).roles]
            is_recomputed = group == refusals.RECOMPUTED
            has_replica = group in refusals.REPLICATED or (is_recomputed and new != holders)
            if new and data_dirs([group]) and not has_replica:
                remedy = recount_advice(topology) if is_recomputed else ""
                data = f"the data of {label(group)} stays on {node.name}"
                lines.append(f"warning: {data}, so {', '.join(new)} will start empty{remedy}")
    return lines


def _is_worth_naming(group: str) -> bool:
    return group not in settings_classes() or bool(settings_classes()[group].services) or has_no_service(group)


def _list_edits(topology: Topology, present: Membership, existing: Collection[str]) -> list[str]:
    """The operator's steps, if undeclared hosts can leave only after a converge, which needs them declared."""
    undeclared = sorted(set(existing) - {node.name for node in topology.nodes})
    if not undeclared:
        return []
    records = read_records(topology, existing)
    recorded = [NodeSpec(name, tuple(records[name].roles), 0) for name in undeclared if name in records]
    never_started = find_unstarted(topology, recorded)
    holding = [node for node in unstarted.left_out(recorded, never_started) if holds_events(node.groups)]
    edits = leaving_members.list_edits(topology, present, existing, never_started)
    if not edits and _lacks_successors(topology, present, holding, records):
        return leaving_members.two_edits(topology, present, [node.name for node in holding])
    return edits


def _lacks_successors(
    topology: Topology, present: Membership, leaving: list[NodeSpec], records: Mapping[str, Record]
) -> bool:
    """Whether a declared host does not yet have a role with which it must take over from a leaving one."""
    names = [node.name for node in leaving]
    serving = leaving_members.as_serving(replace(topology, nodes=(*topology.nodes, *leaving)), present, names)
    for node in leaving:
        for peer in peers_of(serving, node, names).nodes:
            applied = records[peer.name].roles if peer.name in records else {}
            if any(group not in applied for group in peer.groups):
                return True
    return False


def find_unstarted(topology: Topology, nodes: Collection[NodeSpec]) -> dict[str, list[str]]:
    """By host, the roles of these running nodes that have never worked there. A host that does not answer has none."""
    running = _running_hosts(topology, [node.name for node in nodes])
    return unstarted.of_nodes([node for node in nodes if node.name in running], running.__getitem__)


def _running_hosts(topology: Topology, names: Collection[str]) -> dict[str, ssh.Host]:
    running = {name: host for name, host in existing_hosts(topology).items() if host.state == "running"}
    return {name: ssh.Host(host.ssh_config, name) for name, host in running.items() if name in names}


def read_records(topology: Topology, names: Collection[str]) -> dict[str, Record]:
    """The records of those of these existing hosts that answer."""
    running = _running_hosts(topology, names)
    groups = {node.name: node.groups for node in topology.nodes}
    settings = topology.settings

    def read(host: ssh.Host) -> Record | None:
        try:
            output = host.run(f"set +e; {record.READ_COMMAND}")
        except PrimetimeError:
            return None
        return record.parse(output, host.name, groups.get(host.name, ()), settings)

    with ThreadPoolExecutor(AT_ONCE) as pool:
        records = pool.map(read, running.values())
        return {name: found for name, found in zip(running, records, strict=True) if found}


def find_lost_data(topology: Topology, names: Collection[str]) -> LostData:
    """The data of these hosts, declared or not. That of an undeclared one is known only if it answers."""
    records = read_records(topology, names) if names else {}
    declared = {node.name: node for node in topology.nodes}
    recorded = {name: NodeSpec(name, tuple(found.roles), 0) for name, found in records.items() if found.roles}
    nodes = declared | recorded
    return read_lost_data(topology, [nodes[name] for name in names if name in nodes], records)


def read_lost_data(topology: Topology, leaving: Sequence[NodeSpec], records: Mapping[str, Record]) -> LostData:
    return LostData(topology, leaving, records, lambda name: _running_hosts(topology, [name])[name])


def undeclared_sentence(topology: Topology, names: Collection[str]) -> str:
    """Names hosts that are not declared, the command that removes only them, and the data that it destroys."""
    return "\n".join([removal_advice(topology, names), *find_lost_data(topology, names).plan_lines()])


def removal_advice(topology: Topology, names: Collection[str]) -> str:
    if lost := locator_of(topology).lost_among(names):
        return f"not declared, and not reachable: {', '.join(lost)}: {_advice_for_lost(topology, lost)}"
    remove = topology.command("down", "--node", ",".join(names))
    them = "it" if len(names) == 1 else "them"
    return f"not declared: {', '.join(names)}: declare {them} again, or drain and remove {them} with {remove}"


def _advice_for_lost(topology: Topology, names: Collection[str]) -> str:
    them = "it" if len(names) == 1 else "them"
    return f"bring {them} back, or abandon {them} for good with {advice.abandon_servers(topology, names)}"


def require_drained(topology: Topology, undeclared: Collection[str]) -> None:
    """NotAsDeclared if an undeclared host may have events: a converge would close the others' firewalls to it."""
    records = read_records(topology, undeclared) if undeclared else {}
    holding = [name for name in undeclared if name not in records or holds_events(records[name].roles)]
    if not holding:
        return
    edits = []
    with suppress(PrimetimeError):
        if all(name in records for name in holding):
            existing = list(existing_hosts(topology))
            edits = _list_edits(topology, member_record.present(live(topology)), existing)
    raise NotAsDeclared(
        f"{topology.name}: a converge would cut off hosts that may have events, so nothing was changed",
        hint="\n".join([undeclared_sentence(topology, holding), *edits]),
    )


def holds_events(groups: Collection[str]) -> bool:
    """Whether a host with these roles must stay declared for a converge."""
    return any(group in _WITH_EVENTS for group in groups)
