"""Compares the roles that local hosts have recorded with the topology, also for hosts that it no longer declares."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field

from primetime.converge.removal import record, refusals
from primetime.converge.removal.record import SPOOL_ROLES, Record
from primetime.core import ssh
from primetime.core.errors import NotAsDeclared, PrimetimeError
from primetime.inventory import member_record
from primetime.inventory.live import live
from primetime.inventory.locator import locator_of
from primetime.inventory.providers import driver_for
from primetime.machines.maintenance import leaving_members
from primetime.rolespec.dependencies import has_no_service, label, role
from primetime.rolespec.settings import settings_classes
from primetime.topology import Topology, advice, membership

AT_ONCE = 16


@dataclass(frozen=True)
class RoleChanges:
    """Sentences about roles that a converge adds or removes, about refused changes, and hosts that were not read."""

    steps: list[str] = field(default_factory=list)
    refused: list[str] = field(default_factory=list)
    not_read: list[str] = field(default_factory=list)


def role_changes(topology: Topology, states: Mapping[str, str]) -> RoleChanges:
    """Compare the running, declared hosts. `states` is from `hosts.found`."""
    nodes = [node for node in topology.nodes if states.get(node.name) == "running"]
    if not nodes:
        return RoleChanges()
    inventory, records = live(topology), read_records(topology, [node.name for node in nodes])
    steps = []
    for node in nodes:
        if (found := records.get(node.name)) and found.roles:
            added = [group for group in node.groups if group not in found.roles and group in settings_classes()]
            for verb, groups in (("add", added), ("remove", refusals.removed_roles(node, found))):
                if labels := [
                    label(group)
                    for group in groups
                    if group not in settings_classes() or settings_classes()[group].services or has_no_service(group)
                ]:
                    steps.append(f"{node.name}: converge will {verb} {', '.join(labels)}")

    def ask(name: str, command: str) -> str:
        return inventory.host(name).run(command)

    not_read = [node.name for node in nodes if node.name not in records]
    present = member_record.present(inventory)
    route = membership.route(present, topology.nodes)
    steps += leaving_members.plan_lines(topology, present, states)
    refused = refusals.refusals(member_record.at_step(inventory, route[0]), records, ask)
    return RoleChanges(steps, list(map(str, refused)), not_read)


def read_records(topology: Topology, names: Collection[str]) -> dict[str, Record]:
    """The records of those of these existing hosts that answer."""
    nodes = [node for node in driver_for(topology).list_nodes() if node.name in names and node.state == "running"]
    groups = {node.name: node.groups for node in topology.nodes}
    settings = topology.settings

    def read(name: str, config: str) -> Record | None:
        try:
            output = ssh.Host(config, name).run(f"set +e; {record.READ_COMMAND}")
        except PrimetimeError:
            return None
        return record.parse(output, name, groups.get(name, ()), settings)

    with ThreadPoolExecutor(AT_ONCE) as pool:
        records = pool.map(lambda node: read(node.name, str(node.extra["ssh_config"])), nodes)
        return {node.name: found for node, found in zip(nodes, records, strict=True) if found}


def undeclared_sentence(topology: Topology, names: Collection[str]) -> str:
    """Names hosts that are not declared, with the command that removes only them."""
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
    holding = [name for name in undeclared if name not in records or any(map(_holds_events, records[name].roles))]
    if holding:
        raise NotAsDeclared(
            f"{topology.name}: a converge would cut off hosts that may have events, so nothing was changed",
            hint=undeclared_sentence(topology, holding),
        )


def _holds_events(group: str) -> bool:
    return group in SPOOL_ROLES or role(group) in ("hdfs", "zookeeper") or group == "hbase_regionserver"
