"""Decides whether hosts with a ZooKeeper, a JournalNode or a NameNode can be deleted before the next converge."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace

from primetime.converge.removal import members
from primetime.core.errors import UsageError
from primetime.core.messages.progress import Progress
from primetime.inventory.model import Inventory
from primetime.inventory.records import member_record
from primetime.rolespec.dependencies import label
from primetime.topology import NodeSpec, Topology, membership
from primetime.topology.membership import GROUPS, NAMENODE, Membership, Unstarted


def require_spare(
    declared: Topology,
    present: Membership,
    leaving: Collection[str],
    existing: Collection[str],
    unstarted: Unstarted | None = None,
) -> None:
    """Raise UsageError unless enough of the members that the services know are among the other `existing` hosts.

    An `unstarted` member is no loss, and no help.
    """
    unstarted = unstarted or {}
    namenode_first = sorted(filter(declared.in_group, GROUPS), key=lambda group: group != NAMENODE)
    for group in namenode_first:
        known = present.members.get(group, ())
        known_leaving = [name for name in known if name in leaving]
        if known_leaving and group == NAMENODE and len(declared.in_group(group)) < 2:
            hint = "keep it in the topology, or declare two NameNodes and three hdfs/journalnode"
            raise UsageError(f"stored events depend on {label(group)} of {known_leaving[0]}", hint=hint)
        working = [name for name in known if group not in unstarted.get(name, ())]
        lost = [name for name in known_leaving if name in working]
        remaining = len([name for name in working if name in existing and name not in leaving])
        if lost and len(known) - remaining > membership.spare(group, len(known)):
            problem = f"{label(group)} would have only {remaining} of its {len(known)} hosts left"
            raise UsageError(problem, hint=f"first {_keep_declared(declared, present, lost)}")


def with_recorded_members(present: Membership, node: NodeSpec) -> NodeSpec:
    """A node with the members that it still runs, although its group has lost the role."""
    kept = [group for group in GROUPS if node.name in present.members.get(group, ())]
    return replace(node, groups=tuple(dict.fromkeys((*node.groups, *kept))))


def as_serving(existing: Topology, present: Membership, leaving: Collection[str]) -> Topology:
    """The topology without the successors of leaving members, which only the next converge sets up.

    They stay if a role would have no other host, so that the check of health stops the removal.
    """
    if not any(name in leaving for group in GROUPS for name in present.members.get(group, ())):
        return existing
    serving_names = {*present.hosts, *leaving}
    nodes = tuple(node for node in membership.arranged(existing, present).nodes if node.name in serving_names)
    staying_groups = set[str]()
    leaving_groups = set[str]()
    for node in nodes:
        if node.name in leaving:
            leaving_groups.update(node.groups)
        else:
            staying_groups.update(node.groups)
    lost_groups = leaving_groups - staying_groups
    needs_successor = any(node.name not in leaving for group in lost_groups for node in existing.in_group(group))
    return existing if needs_successor else replace(existing, nodes=nodes)


def hand_over(inventory: Inventory, node: NodeSpec, leaving: Collection[str], progress: Progress) -> None:
    """Wait until the members that are not `leaving` have all data of this host. Raises NotAsDeclared."""
    for group in GROUPS:
        if group not in node.groups:
            continue
        others = [other.name for other in inventory.topology.in_group(group) if other.name not in leaving]
        known = member_record.present(inventory).members.get(group, ())
        known_others = [name for name in others if name in known]
        staying = known_others or others
        if staying:
            is_serving = node.name in known and node.name in (other.name for other in inventory.fixed)
            members.take_over(inventory, group, staying, [node.name] if is_serving else [], progress)


def plan_lines(
    declared: Topology, present: Membership, existing: Collection[str], unstarted: Unstarted | None = None
) -> list[str]:
    """The steps in which members join and leave; none for plain growth."""
    edits = list_edits(declared, present, existing, unstarted or {})
    return edits or membership.describe(membership.route(present, declared.nodes, unstarted))


def list_edits(declared: Topology, present: Membership, existing: Collection[str], unstarted: Unstarted) -> list[str]:
    """The operator's steps, if undeclared hosts should pass their members on before they are deleted."""
    declared_names = {node.name for node in declared.nodes}
    working = []
    for group in GROUPS:
        working += [name for name in present.members.get(group, ()) if group not in unstarted.get(name, ())]
    in_open_step = [name for group in GROUPS for name in present.leaving(group)]
    with_members = dict.fromkeys([*working, *in_open_step])
    leaving = [name for name in with_members if name in existing and name not in declared_names]
    if not leaving:
        return []
    try:
        require_spare(declared, present, leaving, existing, unstarted)
    except UsageError as error:
        loses_namenode = any(name in leaving for name in present.members.get(NAMENODE, ()))
        if len(declared.in_group(NAMENODE)) == 1 and loses_namenode:
            return [f"warning: {error}"]  # no order of edits moves the only NameNode
    else:
        if set(in_open_step).isdisjoint(leaving) and not _has_successors(declared, present, leaving):
            return []
    return two_edits(declared, present, leaving)


def two_edits(declared: Topology, present: Membership, leaving: Collection[str]) -> list[str]:
    """The operator's steps that first set up the new hosts, and then delete the `leaving` ones."""
    remove = declared.command("down", "--node", ",".join(leaving))
    return [
        f"edit 1 of 2: {_keep_declared(declared, present, leaving)}",
        f"edit 2 of 2: return to this file, and run {remove} and {declared.command('converge')}",
    ]


def _has_successors(declared: Topology, present: Membership, leaving: Collection[str]) -> bool:
    """Whether new members wait, and the leaving hosts are whole groups, whose roles can be edited on their own."""
    has_new_members = any(
        node.name not in present.members.get(group, ()) for group in GROUPS for node in declared.in_group(group)
    )
    declared_groups = {node.name.rpartition("-")[0] for node in declared.nodes}
    return has_new_members and all(name.rpartition("-")[0] not in declared_groups for name in leaving)


def _keep_declared(declared: Topology, present: Membership, names: Collection[str]) -> str:
    roles = []
    for group in GROUPS:
        if any(name in names for name in (*present.members.get(group, ()), *present.leaving(group))):
            roles.append(label(group))
    moved = f", with {' and '.join(roles)} only on other hosts" if roles else ""
    apply = f"{declared.command('up', '--yes')} and {declared.command('converge')}"
    return f"keep {', '.join(names)} declared{moved}, and run {apply}"
