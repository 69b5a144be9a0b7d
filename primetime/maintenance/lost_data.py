"""The data that is destroyed with a host. Another host with the same role has a copy only if that role replicates."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property, partial

from primetime.converge.removal.record import SPOOL_ROLES, Record
from primetime.converge.removal.refusals import RECOMPUTED, REPLICATED
from primetime.core import notices, ssh
from primetime.inventory.locator import locator_of
from primetime.inventory.only_copies import OnlyCopy
from primetime.maintenance import filled_folders
from primetime.maintenance.filled_folders_on_host import OTHERS
from primetime.rolespec.built_in import is_built_in
from primetime.rolespec.dependencies import label, role
from primetime.rolespec.settings import data_dirs, settings_classes
from primetime.topology import NodeSpec, Topology

ACTION = "down --node"
_OBSERVATIONS = ("monitoring", "logs_store")  # `protect_data` does not cover their data


@dataclass(frozen=True)
class Loss:
    """The data of one role on one host. `is_left`: the role was removed from that host earlier."""

    node: str
    group: str
    paths: tuple[str, ...]
    is_left: bool = False

    def __str__(self) -> str:
        owner = f"the removed role {label(self.group)}" if self.is_left else label(self.group)
        if self.group == OTHERS:
            owner = "other services and users"
        return f"the data of {owner} on {self.node} ({', '.join(self.paths)})"

    @property
    def needs_purge(self) -> bool:
        return self.group != RECOMPUTED

    def as_only_copy(self, remedy: str = "") -> OnlyCopy:
        return OnlyCopy(str(self), remedy, is_protected=self.group not in _OBSERVATIONS)


def list_losses(node: str, record: Record, paths_by_group: Mapping[str, Sequence[str]]) -> list[Loss]:
    return [Loss(node, group, tuple(paths), group in record.left) for group, paths in paths_by_group.items()]


def may_write_anywhere(group: str) -> bool:
    """Whether a role runs a team's own code, whose data need not be in `data_dirs`."""
    return role(group) == "app" or not is_built_in(group)


def unknown_data(name: str, remedy: str) -> OnlyCopy:
    return OnlyCopy(f"whatever is on {name}, which cannot be asked", remedy)


@dataclass(frozen=True)
class LostData:
    """The losses if these hosts leave a topology. `records` has those of the hosts that answer."""

    topology: Topology
    leaving: Sequence[NodeSpec]
    records: Mapping[str, Record]
    host: Callable[[str], ssh.Host]

    @cached_property
    def losses(self) -> list[Loss]:
        return [loss for node in self.leaving for loss in self._losses_of(node)]

    def only_copies(self, purge: bool) -> list[OnlyCopy]:
        """The data that no staying host has, and that of hosts which cannot be asked."""
        if self._keeps_disks and not purge:
            return []
        successors = "\n".join(self._successors())
        copies = [loss.as_only_copy(successors) for loss in self.losses if loss.needs_purge]
        start = f"to have it asked and drained, declare it again, and run {self.topology.command('up', '--yes')}"
        silent = [node for node in self.leaving if node.name not in self.records]
        return copies + [unknown_data(node.name, start) for node in silent if self._may_have_more(node)]

    def plan_lines(self) -> list[str]:
        """Lines that follow the advice to remove these hosts."""
        lines = []
        for loss in self.losses:
            if self._keeps_disks:
                lines.append(f"warning: {loss} stays on that server, and --purge destroys it")
            elif loss.needs_purge:
                lines.append(f"warning: that destroys {loss}, of which no host has a copy, so it needs --purge")
            else:
                lines.append(f"warning: that destroys {loss}{self._remedy(loss)}")
        return [*lines, *self._successors()]

    def dry_run_lines(self, purge: bool) -> list[str]:
        lines = []
        for loss in self.losses:
            condition = ", but only with --purge" if loss.needs_purge and not purge else ""
            lines.append(f"would destroy {loss}{condition}{self._remedy(loss)}")
        return lines

    def announce(self, name: str) -> None:
        """Name the data that has just been destroyed with a host."""
        for loss in () if self._keeps_disks else self.losses:
            if loss.node == name:
                notices.send(f"destroyed {loss}{self._remedy(loss)}")

    def to_json(self) -> list[dict[str, object]]:
        return [{"node": loss.node, "role": label(loss.group), "paths": list(loss.paths)} for loss in self.losses]

    @property
    def _keeps_disks(self) -> bool:
        return locator_of(self.topology).keeps_disks

    @cached_property
    def _staying(self) -> list[NodeSpec]:
        names = {node.name for node in self.leaving}
        return [node for node in self.topology.nodes if node.name not in names]

    def _may_have_more(self, node: NodeSpec) -> bool:
        """Whether a host can have only copies outside of its roles' `data_dirs`."""
        has_log_store = any("logs_store" in other.groups for other in self._staying)
        waiting = (*SPOOL_ROLES, "logs_sender") if has_log_store else SPOOL_ROLES
        return any(group in waiting or may_write_anywhere(group) for group in node.groups)

    def _losses_of(self, node: NodeSpec) -> Iterator[Loss]:
        """The cluster goes on, and needs the `data_dirs` of built-in roles whatever is in them."""
        record = self.records.get(node.name, Record())
        for group in filter(is_built_in, dict.fromkeys((*node.groups, *record.left))):
            is_left = group not in node.groups
            has_replica = group in REPLICATED and any(group in other.groups for other in self._staying)
            has_events = role(group) == "hdfs" and not is_left  # even a purge gives up none
            if (paths := data_dirs([group])) and not (has_replica or has_events):
                yield Loss(node.name, group, paths, is_left)
        skipped = filled_folders.list_built_in_data_dirs()
        if node.name in self.records:
            connect = partial(self.host, node.name)
            filled = filled_folders.find(connect, record, node.groups, skipped, is_guest=self._keeps_disks)
        else:
            filled = filled_folders.list_folders(record, node.groups, skipped)
        yield from list_losses(node.name, record, filled)

    def _has_siblings(self, node: NodeSpec) -> bool:
        return any(_group_name(other) == _group_name(node) for other in self._staying)

    def _remedy(self, loss: Loss) -> str:
        if loss.group != RECOMPUTED or loss.is_left:
            return ""
        return recount_advice(self.topology)

    def _successors(self) -> list[str]:
        """Lines for each deleted group whose roles are now in another one, as after a change of its name."""
        declared = {node.name for node in self.topology.nodes}
        lines = []
        for node in self.leaving:
            own = set(filter(_is_chosen, node.groups))
            successors = [other for other in self._staying if own.intersection(other.groups)]
            if not successors or node.name in declared or self._has_siblings(node):
                continue
            lost = {loss.group for loss in self.losses if loss.node == node.name and not loss.is_left} - {RECOMPUTED}
            empty = [other.name for other in successors if lost.intersection(other.groups)]
            if empty:
                lines.append(f"nothing copies that data to {', '.join(empty)}: a new host starts empty")
            lines.append(f"if you have renamed the group {_group_name(node)}, restore that name to keep its hosts")
        return list(dict.fromkeys(lines))


def hosts_without_copy(topology: Topology, node: str, labels: Collection[str]) -> list[str]:
    """The other hosts of these roles, to which nothing copies the data that the roles have left on a host."""
    replicated = (*REPLICATED, *([RECOMPUTED] if topology.in_group("redis_sentinel") else ()))
    groups = {group for group in topology.all_groups() if label(group) in labels and group not in replicated}
    return [other.name for other in topology.nodes if other.name != node and groups.intersection(other.groups)]


def recount_advice(topology: Topology) -> str:
    """The end of a sentence about Redis' lost counts; empty without a store from which they could be computed."""
    if not topology.in_group("hbase_regionserver"):
        return ""
    return ": unless a replica has the counts, the shippers compute them from HBase"


def _group_name(node: NodeSpec) -> str:
    return node.name.rpartition("-")[0]


def _is_chosen(group: str) -> bool:
    """Whether a host has a role because its group lists it, and not as the companion of another."""
    cls = settings_classes().get(group)
    return group != "base" and not (cls and cls.watches)
