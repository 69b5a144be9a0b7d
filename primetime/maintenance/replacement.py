"""Replaces the fixed hosts that run an older release than `image`, one at a time, while the others serve.

A new host gets the name, address and data folders of the old one, so no other host needs a converge. The provider
records whose turn it is. After an interruption, that host comes first, and no other one stops before it serves again.
"""

from __future__ import annotations

import shlex
from collections.abc import Callable, Collection, Sequence
from contextlib import closing, suppress
from dataclasses import replace
from typing import Protocol

from primetime.converge.removal import drains, record, refusals
from primetime.core import distributions, notices, ssh
from primetime.core.errors import NotAsDeclared, PrimetimeError, UsageError
from primetime.core.guards import objections
from primetime.core.messages.progress import Progress
from primetime.core.paths import page, program_beside
from primetime.core.waiting import attempts
from primetime.inventory import only_copies
from primetime.inventory.clients.redis import client_on, translate_redis_errors
from primetime.inventory.host_releases import PAGE
from primetime.inventory.model import Inventory
from primetime.inventory.only_copies import OnlyCopy
from primetime.inventory.records import app_release
from primetime.maintenance import filled_folders, handover, health, last_lines, maintain, silences
from primetime.maintenance.drain import drain
from primetime.maintenance.lost_data import list_losses
from primetime.rolespec.dependencies import label, role
from primetime.rolespec.settings import data_dirs, settings_classes
from primetime.topology import NodeSpec, Topology

HEALTHY_S = 900.0  # for a boot, and for the store to replay its logs
STOPPED_S = 900.0
SILENCED_S = 1800.0
DUMPED_S = 4 * 3600.0
DUMP_SCRIPT = program_beside(__file__, "dump_warehouse.sh")


class Machines(Protocol):
    """A provider's part of a replacement."""

    topology: Topology

    def inventory(self) -> Inventory:
        """The live hosts. Raises UsageError while one does not run yet."""

    def list_behind(self) -> Collection[str]:
        """The existing hosts that run an older release."""

    def read_turn(self) -> str:
        """The host whose replacement has begun and not ended, if any."""

    def write_turn(self, node: NodeSpec, has_begun: bool) -> None: ...

    def prepare(self, inventory: Inventory, node: NodeSpec, roles: record.Record) -> list[OnlyCopy]:
        """Do the steps that need no outage, and return the data that the new host would not get."""

    def discard(self, node: NodeSpec) -> None:
        """Delete the system of a host whose services have stopped, and keep its data."""

    def complete(self, node: NodeSpec) -> None:
        """Start and converge the new host. This can be repeated."""


def replace_all(
    machines: Machines, progress: Progress, before_host: Callable[[], None], purge: bool = False
) -> list[str]:
    """Return the replaced hosts, in order. `before_host` may raise PrimetimeError, to stop between two hosts."""
    topology = machines.topology
    release = distributions.release(topology.image)
    nodes = {node.name: node for node in topology.nodes}
    replaced = []
    if interrupted := nodes.get(machines.read_turn()):
        if interrupted.name in machines.list_behind():
            _take_back(machines, machines.inventory(), interrupted)
        else:
            _finish(machines, interrupted, "", progress)
            replaced.append(interrupted.name)

    def list_remaining() -> list[NodeSpec]:
        return [nodes[name] for name in machines.list_behind() if name not in replaced]

    while remaining := list_remaining():
        if any("app" in node.groups for node in remaining) and app_release.lacks_build(topology, release):
            hint = f"run {topology.command('app', 'deploy')} first"
            raise NotAsDeclared(f"the app has no build for {release}, so no further host was replaced", hint=hint)
        inventory = _await_health(machines, progress, "no further host was replaced")
        node = choose_next(inventory, remaining)
        copies = machines.prepare(inventory, node, _read_roles(inventory, node))
        copies += last_lines.send(inventory, [node], progress)
        objections.enforce(only_copies.objections(topology, f"replacing {node.name}", copies, purge))
        only_copies.announce(copies)
        before_host()
        machines.write_turn(node, has_begun=True)
        try:
            regions = _retire(inventory, node, progress)
            progress(f"{node.name}: replacing it by a host with {release}")
            machines.discard(node)
        except BaseException:
            with suppress(PrimetimeError):  # then the next run does it
                if node.name in machines.list_behind():
                    _take_back(machines, inventory, node)
            raise
        _finish(machines, node, regions, progress)
        replaced.append(node.name)
    return replaced


def choose_next(inventory: Inventory, nodes: Sequence[NodeSpec]) -> NodeSpec:
    """Hosts that lead nothing go first. Redis' replicas and then its primary go last: no Redis follows a newer one."""

    def rank(node: NodeSpec) -> tuple[bool, bool, int]:
        has_redis = "redis" in node.groups and bool(inventory.topology.in_group("redis_sentinel"))
        is_primary = has_redis and _is_primary(inventory, node)
        return has_redis, is_primary, len(handover.find_leaders(inventory, node))

    return min(nodes, key=rank)


def list_unkept(host: ssh.Host, roles: record.Record, kept: Collection[str], disk: str = "") -> list[OnlyCopy]:
    """The only copies outside of the folders in `kept`. With `disk`, only those on that path's disk."""
    filled = filled_folders.find(lambda: host, roles, (), kept, disk=disk)
    remedy = f"to keep a folder, list it in the data_dirs of a role of that host: see {page(PAGE)}"
    return [loss.as_only_copy(remedy) for loss in list_losses(host.name, roles, filled)]


def _is_primary(inventory: Inventory, node: NodeSpec) -> bool:
    with translate_redis_errors(), closing(client_on(inventory, node)) as client:
        return bool(client.info("replication")["role"] == "master")


def _read_roles(inventory: Inventory, node: NodeSpec) -> record.Record:
    """The host's record. Raises NotAsDeclared if it has an undeclared role, whose work and data nothing would move."""
    output = inventory.host(node.name).run(f"set +e; {record.READ_COMMAND}")
    roles = record.parse(output, node.name, node.groups, inventory.settings(node))
    if removed := refusals.removed_roles(node, roles):
        problem = f"{node.name} still has the role {label(removed[0])}, so it was not replaced"
        raise NotAsDeclared(problem, hint=f"run {inventory.topology.command('converge')} first")
    return roles


def _retire(inventory: Inventory, node: NodeSpec, progress: Progress) -> str:
    """Hand the host's work over, and stop its services. Returns the list of its regions, in base64."""
    host = inventory.host(node.name)
    if problem := silences.silence(inventory, node, SILENCED_S):
        notices.send(f"the alerts of {node.name} are not silenced: {problem}")
    drain(host, inventory.settings(node), progress)  # also the only collector, since its spool is not kept
    maintain.hand_over_all(inventory, node, progress)
    if services := _services(node):
        host.run(f"systemctl stop {services}", STOPPED_S)
    spool = refusals.spool_of(inventory, node)
    if spool and host.run(drains.stuck_segment(spool)):
        hint = f"see {inventory.topology.command('ledger')}"
        raise PrimetimeError(f"{node.name} still has events in {spool}, so it was not replaced", hint=hint)
    if "warehouse" in node.groups:
        progress(f"{node.name}: dumping the warehouse for the next version of PostgreSQL")
        arguments = ["sh", "-c", DUMP_SCRIPT, "dump", *data_dirs(["warehouse"]), "/usr/lib/postgresql"]
        host.run(f"runuser -u postgres -- {shlex.join(arguments)}", DUMPED_S)
    return host.run(f"test ! -e {handover.MOVED} || base64 {handover.MOVED}")


def _take_back(machines: Machines, inventory: Inventory, node: NodeSpec) -> None:
    """Let the old host serve again."""
    if services := _services(node):
        dumps = " ".join(f"{folder}/*/dump.sql.gz" for folder in data_dirs(["warehouse"]))
        inventory.host(node.name).run(f"rm -f {drains.DRAIN_FLAG_FILE} {dumps}; systemctl start --no-block {services}")
    silences.silence(inventory, node, 0)
    machines.write_turn(node, has_begun=False)


def _finish(machines: Machines, node: NodeSpec, regions: str, progress: Progress) -> None:
    """Set the new host up, and give it its `regions` back. Without them, HBase's balancer does so within minutes."""
    machines.complete(node)
    inventory = _await_health(machines, progress, f"{node.name} was replaced")
    if regions and "hbase_regionserver" in node.groups:
        write = f"base64 -d >{handover.MOVED}; chown hbase: {handover.MOVED}"
        inventory.host(node.name).run(write, handover.STEP_S, regions)
        handover.return_regions(inventory, node)
    silences.silence(inventory, node, 0)
    machines.write_turn(node, has_begun=False)


def _services(node: NodeSpec) -> str:
    classes = [cls for group, cls in settings_classes().items() if group in node.groups and role(group) != "base"]
    return shlex.join(service for cls in classes for service in cls.services)


def _await_health(machines: Machines, progress: Progress, state: str) -> Inventory:
    """Wait until the cluster is healthy, and return its inventory.

    An old Redis does not count, because after a failover to a new one only its replacement repairs it.
    """
    topology = machines.topology
    behind = machines.list_behind()
    reported = ""

    def without_old_redis(node: NodeSpec) -> NodeSpec:
        if node.name not in behind:
            return node
        return replace(node, groups=tuple(group for group in node.groups if group != "redis"))

    for _ in attempts(HEALTHY_S, health.RETRY_S):
        try:
            inventory = machines.inventory()
            checked = replace(inventory.topology, nodes=tuple(map(without_old_redis, inventory.topology.nodes)))
            problems = health.find_problems(replace(inventory, topology=checked))
            problem = next(problems, "")
            if not problem:
                return inventory
        except UsageError as error:
            problem = str(error)
        if isinstance(problem, health.LastingProblem):
            break
        if problem != reported:
            reported = problem
            progress(f"waiting: {problem}")
    hint = f"repair that, see {topology.command('verify')}, and go on with {topology.command('up', '--yes')}"
    raise PrimetimeError(f"{state}, and the cluster is degraded: {problem}", hint=hint)
