"""Removes single nodes and groups that a topology on EC2 no longer declares, while the rest serves."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial

from primetime.converge.removal import record, store_ports
from primetime.converge.removal.record import Record
from primetime.core import notices, ssh
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.guards import objections
from primetime.core.messages.progress import Progress
from primetime.core.waiting import wait_while
from primetime.inventory import only_copies, unstarted
from primetime.inventory.model import Inventory
from primetime.inventory.only_copies import OnlyCopy
from primetime.inventory.records import datanode_removal
from primetime.maintenance import datanodes, handover, last_lines, leaving_members, retirement
from primetime.maintenance.lost_data import ACTION, LostData
from primetime.maintenance.peers import peers_of
from primetime.providers.ec2 import kinds
from primetime.providers.ec2.boot import golden_images, user_data
from primetime.providers.ec2.hosts import live, moving_members
from primetime.providers.ec2.kinds import dns_record
from primetime.providers.ec2.kinds.action import delete_actions
from primetime.providers.ec2.resources.destroy import Remover
from primetime.providers.ec2.resources.existing import Aws, ExistingResource, Key
from primetime.providers.ec2.resources.lookup import find
from primetime.providers.ec2.resources.resize import await_health
from primetime.providers.ec2.scaling import emptying, member_logs, orphaned_spools
from primetime.rolespec.dependencies import label, role
from primetime.rolespec.settings import settings_classes
from primetime.topology import NodeSpec, Topology, cloud_of
from primetime.topology.membership import GROUPS

DRAINED_S = 900.0
POLL_S = 2.0
_OF_NODE = ("node", "disk")


class UnknownRoles(PrimetimeError):
    """The launch template of a node's group is gone."""


def removable(topology: Topology, found: Mapping[Key, ExistingResource]) -> list[str]:
    """Names of the undeclared groups, and of the undeclared nodes of the other groups."""
    declared = {group.name for group in cloud_of(topology).groups}
    groups = {_group_of(resource) for resource in found.values() if _leaves_with_group(resource)} - declared
    undeclared_nodes = _list_nodes(found) - {node.name for node in topology.nodes}
    nodes = {name for name in undeclared_nodes if _group_name(name) in declared}
    return sorted(groups | nodes)


def _leaves_with_group(resource: ExistingResource) -> bool:
    kind = kinds.named(resource.kind)
    return resource.kind == kind.name and kind.is_deletable and kind.belongs_to != "cluster"


def list_resources(
    topology: Topology, found: Mapping[Key, ExistingResource], names: Collection[str]
) -> dict[Key, ExistingResource]:
    """The resources of these nodes and groups. UsageError unless all of them exist and are undeclared."""
    choices = removable(topology, found)
    for name in names:
        if name not in choices and not (name in _list_nodes(found) and _group_name(name) in choices):
            others = f"choose from {', '.join(choices)}, or " if choices else ""
            hint = f"{others}first lower its group's count, or remove its group, in {topology.given}"
            raise UsageError(f"{name} is not an undeclared node or group of {topology.name}", hint=hint)
    return {
        key: resource
        for key, resource in found.items()
        if (resource.kind in _OF_NODE and resource.name in names)
        or (_leaves_with_group(resource) and _group_of(resource) in names)
    }


def remove(
    services: Aws,
    topology: Topology,
    names: Collection[str],
    progress: Progress,
    purge: bool = False,
) -> None:
    """Drain and delete undeclared nodes and groups. Spools stay until their events are stored.

    UsageError, before any change, if the cluster needs a node. For an only copy, see `only_copies.objections`.
    """
    existing = find(services, topology.name)
    leaving = list_resources(topology, existing, names)
    for group in (thing for thing in leaving.values() if thing.kind == "group"):
        emptying.require_possible(group.extra, topology.region)
    nodes = [_node_spec(services, topology, existing, name) for name in sorted(_list_nodes(leaving))]
    members = moving_members.present(services, topology, existing)
    nodes = [leaving_members.with_recorded_members(members, node) for node in nodes]
    leaving_members.require_spare(topology, members, _list_nodes(leaving), _list_nodes(existing))
    for node in nodes:
        _require_spare(topology, node, is_recorded=bool(members.hosts))
    lost = _read_data(services, topology, existing, nodes)
    of_members = _send_logs_of_members(services, topology, leaving, progress)
    objections.enforce(only_copies.objections(topology, ACTION, [*lost.only_copies(purge), *of_members], purge))
    only_copies.announce(of_members)

    def send_logs(inventory: Inventory, node: NodeSpec) -> None:
        can_send = node.name in lost.records and topology.in_group("logs_store")
        unsent = last_lines.send(inventory, [node], progress) if can_send else []
        objections.enforce(only_copies.objections(topology, ACTION, unsent, purge))
        only_copies.announce(unsent)

    others = [
        _node_spec(services, topology, existing, name) for name in sorted(_list_nodes(existing) - _list_nodes(leaving))
    ]
    running = [node for node in (*others, *nodes) if node not in topology.nodes and _runs(existing, node.name)]
    serving = leaving_members.as_serving(
        replace(topology, nodes=(*topology.nodes, *nodes)), members, _list_nodes(leaving)
    )
    never_started = _find_unstarted(services, topology, running)
    nodes = list(unstarted.left_out(nodes, never_started))
    running = list(unstarted.left_out(running, never_started))
    staying = replace(topology, nodes=tuple(node for node in serving.nodes if node.name not in _list_nodes(leaving)))
    state = "the removal is not finished: declared collectors are unchanged, but undeclared ones may refuse votes"
    with emptying.stating_on_failure(lambda: state):
        for node in nodes:
            _remove_node(services, staying, running, node, existing, progress, send_logs)
            lost.announce(node.name)
            running = [other for other in running if other != node]
        _remove_groups(services, topology.name, existing, leaving, progress)


def _send_logs_of_members(
    services: Aws, topology: Topology, leaving: Mapping[Key, ExistingResource], progress: Progress
) -> list[OnlyCopy]:
    unsent = []
    for group in (thing for thing in leaving.values() if thing.kind == "group"):
        unsent += member_logs.send_all(services, topology, group, progress)
    return unsent


def find_lost_data(
    services: Aws, topology: Topology, found: Mapping[Key, ExistingResource], names: Collection[str]
) -> LostData:
    """The data of these undeclared nodes and groups. `remove` refuses a node whose roles are unknown."""
    nodes = []
    for name in sorted(_list_nodes(list_resources(topology, found, names))):
        with suppress(UnknownRoles):
            nodes.append(_node_spec(services, topology, found, name))
    return _read_data(services, topology, found, nodes)


def _read_data(
    services: Aws, topology: Topology, found: Mapping[Key, ExistingResource], nodes: Sequence[NodeSpec]
) -> LostData:
    """Only a node itself knows the roles that it had before the last `up`."""
    records: dict[str, Record] = {}
    hosts: dict[str, ssh.Host] = {}
    running = [node for node in nodes if _runs(found, node.name)]
    for node in running:
        with suppress(PrimetimeError):
            inventory = live.inventory(replace(topology, nodes=(*topology.nodes, node)), services)
            hosts[node.name] = inventory.host(node.name)
            output = hosts[node.name].run(f"set +e; {record.READ_COMMAND}")
            records[node.name] = record.parse(output, node.name, node.groups, topology.settings)
    with_recorded_roles = []
    for node in nodes:
        if node.name not in records:
            notices.send(f"warning: {node.name} does not answer, so the data of its former roles was not looked for")
        groups = dict.fromkeys((*node.groups, *records.get(node.name, Record()).roles))
        with_recorded_roles.append(replace(node, groups=tuple(groups)))
    return LostData(topology, with_recorded_roles, records, hosts.__getitem__)


def _find_unstarted(services: Aws, topology: Topology, running: Sequence[NodeSpec]) -> dict[str, list[str]]:
    """The unstarted groups of the store's undeclared nodes, which would otherwise keep the cluster degraded."""
    store = [node for node in running if _is_of_store(node)]
    if not store:
        return {}
    inventory = live.inventory(replace(topology, nodes=(*topology.nodes, *store)), services)
    return unstarted.of_nodes(store, inventory.host)


def _is_of_store(node: NodeSpec) -> bool:
    return bool(store_ports.daemons(node.groups))


def _group_name(node: str) -> str:
    return node.rpartition("-")[0]


def _group_of(thing: ExistingResource) -> str:
    return _group_name(thing.name) if thing.kind in _OF_NODE else thing.name.partition("/")[0].partition(":")[0]


def _list_nodes(found: Mapping[Key, ExistingResource]) -> set[str]:
    """Also nodes of which only the disk is left."""
    return {name for kind, name in found if kind in _OF_NODE}


def _runs(found: Mapping[Key, ExistingResource], name: str) -> bool:
    return ("node", name) in found and not found["node", name].is_stopped_node


def _node_spec(services: Aws, topology: Topology, found: Mapping[Key, ExistingResource], name: str) -> NodeSpec:
    """A node with its roles. Those of an undeclared one are in its group's launch template, as of the last `up`."""
    for node in topology.nodes:
        if node.name == name:
            return node
    template = found.get(("template", _group_name(name)))
    data = services.ec2.ex_get_launch_template_data(template.extra) if template else {}
    selectors = user_data.parse_settings(data.get("UserData") or "").get("groups", ())
    groups = [selector for selector in selectors if "@" not in selector]
    if not groups:
        hint = f"declare it again, run {topology.command('up', '--yes')}, and then remove it"
        raise UnknownRoles(f"the roles of {name} are unknown, so nothing was removed", hint=hint)
    siblings = [node for node in topology.nodes if _group_name(node.name) == _group_name(name)]
    groups += [group for sibling in siblings for group in sibling.groups]
    return NodeSpec(name, tuple(dict.fromkeys(groups)), 0)


def _require_spare(topology: Topology, node: NodeSpec, is_recorded: bool = False) -> None:
    """If the store's membership `is_recorded`, `leaving_members` decides about its members."""
    for group in node.groups:
        cls = settings_classes().get(group)
        staying = len(topology.in_group(group))
        if (cls and not cls.data_dirs) or (group in GROUPS and staying and is_recorded):
            continue
        has_copy = staying > 0
        hint = "declare it again; such a host can be replaced, but not removed"
        if group in GROUPS and staying:
            hint = f"declare it again, and let {topology.command('converge')} record the members first"
        if cls and cls.quorum and staying:
            raise UsageError(f"{node.name} is part of the quorum of {label(group)}", hint=hint)
        if role(group) == "hdfs" and not (group == "hdfs_datanode" and has_copy):
            raise UsageError(f"stored events depend on {label(group)} of {node.name}", hint=hint)


def _remove_node(
    services: Aws,
    topology: Topology,
    running: Sequence[NodeSpec],
    node: NodeSpec,
    found: Mapping[Key, ExistingResource],
    progress: Progress,
    before_stop: Callable[[Inventory, NodeSpec], None],
) -> None:
    """`running`: the undeclared nodes that still serve."""
    store = [each for each in running if _is_of_store(each)]
    serving = replace(topology, nodes=(*topology.nodes, *store))
    state = f"{node.name} was not removed"
    if peers_of(topology, node, ()).nodes:  # others must take over
        if node in store:
            retirement.resume(live.inventory(serving, services), node)
        is_decommissioned = node in store and "hdfs_datanode" in node.groups
        inventory = await_health(
            services, serving, progress, state, "repair that first", not is_decommissioned, leaving=node.name
        )
        if is_decommissioned:
            datanodes.require_lists(inventory, node)
        elif "hdfs_datanode" in node.groups:
            datanodes.require_unneeded(inventory, node)
        leaving_members.hand_over(inventory, node, [each.name for each in running], progress)
        if node in store:
            handover.hand_over(inventory, node)
    with_node = replace(serving, nodes=tuple(dict.fromkeys((*serving.nodes, node))))
    if node in running and {"collector", "hdfs_datanode", "hbase_regionserver"} & set(node.groups):
        inventory = live.inventory(with_node, services)
        retirement.retire(inventory, node, progress, partial(before_stop, inventory, node))
    elif node in running and "logs_sender" in node.groups:
        before_stop(live.inventory(with_node, services), node)
    for key in (("node", node.name), ("disk", node.name)):
        Remover(services, progress).all({key: found[key]} if key in found else {})
    if "hdfs_datanode" in node.groups:
        datanode_removal.end(topology)


def _remove_groups(
    services: Aws,
    topology: str,
    found: Mapping[Key, ExistingResource],
    leaving: Mapping[Key, ExistingResource],
    progress: Progress,
) -> None:
    group_resources = {key: resource for key, resource in leaving.items() if resource.kind not in _OF_NODE}
    for resource in group_resources.values():
        if resource.kind == "balancer":
            for name in resource.values["dns"].split():
                dns_record.remove(services, topology, name, found)
        if resource.kind == "group":
            _drain_group(services, resource, progress)
    names = {name for kind, name in group_resources if kind == "security-group"}
    rules = {rule_set.key: rule_set for rule_set in _rules_from(found, names)}
    Remover(services, progress).all({**rules, **group_resources})
    staying = [resource for key, resource in found.items() if resource.kind == "image" and key not in group_resources]
    golden_images.remove_snapshots(services, topology, staying, progress)
    orphaned_spools.delete_shipped(services, topology, progress)


def _rules_from(found: Mapping[Key, ExistingResource], groups: Collection[str]) -> Iterator[ExistingResource]:
    """The rules that allow these groups: EC2 deletes no security group that a rule names."""
    for resource in found.values():
        if resource.kind != "rules":
            continue
        rules = {rule: wire for rule, wire in resource.extra.items() if rule[2] in groups}
        if rules:
            yield replace(resource, extra=rules)


def _drain_group(services: Aws, group: ExistingResource, progress: Progress) -> None:
    """Let all members leave through their hooks. A guard protects its member while the spool has events."""
    actions = services.scaling.ex_list_scheduled_actions(group.id)
    delete_actions(services.scaling, group.id, [name for _, name in actions])
    emptying.empty(services.scaling, group.extra)
    await_no_members(services, [group], DRAINED_S, progress)


def await_no_members(
    services: Aws, groups: Sequence[ExistingResource], within_s: float, progress: Progress, other_way: str = ""
) -> None:
    """Wait until all members have stopped through their hooks. PrimetimeError at the deadline, naming the rest."""

    def states() -> str:
        members = (member for group in groups for member in services.scaling.list_auto_scale_group_members(group.id))
        return ", ".join(f"{member.id} is {member.state}" for member in members)

    if left := wait_while(states, within_s, POLL_S, progress):
        hint = f"check that the store runs and run the command again{other_way}"
        raise PrimetimeError(f"members were not drained after {within_s:.0f} s ({left})", hint=hint)
