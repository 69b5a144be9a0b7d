"""Replaces the instance of a fixed node. The new one gets its private address and its data disk."""

from __future__ import annotations

import shlex
from dataclasses import replace
from datetime import UTC, datetime

from primetime.converge.removal.record import Record
from primetime.core.errors import NotAsDeclared, PrimetimeError
from primetime.core.messages.progress import Progress
from primetime.core.waiting import wait_while
from primetime.drivers.aws.errors import InUse
from primetime.drivers.aws.parameters import tags
from primetime.inventory.model import Inventory
from primetime.inventory.only_copies import OnlyCopy
from primetime.maintenance.replacement import list_unkept
from primetime.providers.ec2.hosts import health, live, outdated_nodes
from primetime.providers.ec2.resources.apply import Builder
from primetime.providers.ec2.resources.desired_state import desired_resources
from primetime.providers.ec2.resources.destroy import Remover
from primetime.providers.ec2.resources.existing import REPLACING, Aws, ExistingResource, Key
from primetime.providers.ec2.resources.lookup import find
from primetime.providers.ec2.resources.resource import Resource, Step
from primetime.providers.ec2.resources.step_context import PROPAGATION_S, retry_until_visible
from primetime.rolespec.settings import data_dirs
from primetime.topology import NodeSpec, Topology

RELEASED_S = 600.0  # until a terminated instance has given up its address
POLL_S = 2.0


class Ec2Machines:
    """See `maintenance.replacement.Machines`. A tag of its launch template records whose turn it is."""

    def __init__(self, services: Aws, topology: Topology, progress: Progress) -> None:
        self.topology = topology
        self._aws = services
        self._progress = progress
        self._found = find(services, topology.name)
        self._turn = outdated_nodes.find_turn(topology, self._found)

    def inventory(self) -> Inventory:
        return live.inventory(self.topology, self._aws)

    def list_behind(self) -> list[str]:
        return list(outdated_nodes.find_releases(self.topology, self._found))

    def read_turn(self) -> str:
        return self._turn.node

    def write_turn(self, node: NodeSpec, has_begun: bool) -> None:
        invoke = self._aws.ec2.connection.invoke
        template = self._found["template", node.name.rpartition("-")[0]].id
        if has_begun:
            values = self._found["node", node.name].values
            self._turn = outdated_nodes.Turn(node.name, values["zone"], values["address"])
            invoke("CreateTags", Resources=[template], Tags=tags({REPLACING: " ".join(self._turn)}))
        else:
            invoke("DeleteTags", Resources=[template], Tags=[{"Key": REPLACING}])

    def prepare(self, inventory: Inventory, node: NodeSpec, roles: Record) -> list[OnlyCopy]:
        ask = f'for path in {shlex.join(data_dirs(node.groups))}; do mountpoint -q "$path" || echo "$path"; done'
        if folders := inventory.host(node.name).run(ask).splitlines():
            raise NotAsDeclared(
                f"{node.name} has {', '.join(folders)} on its root disk, so it was not replaced",
                hint=f"run {self.topology.command('converge')} and reboot the host, which moves that to its data disk",
            )
        return list_unkept(inventory.host(node.name), roles, data_dirs(node.groups), disk="/")

    def discard(self, node: NodeSpec) -> None:
        key: Key = ("node", node.name)
        machines = live.machines(self._aws, self.topology)
        spools = [machine.spool for machine in machines if machine.name == node.name and machine.spool]
        try:
            Remover(self._aws, self._progress).all({key: self._found[key]})
        finally:
            self._look()
        for spool in spools:  # drained; after an interruption, `spool list` shows it
            Remover(self._aws, self._progress).remove(ExistingResource("disk", f"{node.name}/spool", spool))

    def complete(self, node: NodeSpec) -> None:
        topology = self.topology
        key = ("node", node.name)
        if key not in self._found:
            self._launch(node)

        def describe_absence() -> str:
            return "" if key in self._look() else f"EC2 does not list the new {node.name}"

        problem = wait_while(describe_absence, PROPAGATION_S, POLL_S)
        if problem:
            raise PrimetimeError(problem, hint=f"go on with {topology.command('up', '--yes')}")
        if self._found["node", node.name].values["address"] != self._turn.address:
            self.write_turn(node, has_begun=True)
            hint = f"give it to the others with {topology.command('converge')}, then {topology.command('up', '--yes')}"
            raise PrimetimeError(f"the new {node.name} has another address, because its own was taken", hint=hint)
        health.wait_until_healthy(self._aws, topology, self._progress)
        health.wait_for_silent_nodes(self._aws, topology, self._progress)

    def _look(self) -> dict[Key, ExistingResource]:
        self._found = find(self._aws, self.topology.name)
        return self._found

    def _launch(self, node: NodeSpec) -> None:
        builder = Builder(self._aws, self.topology, self._found, self._progress)
        declared = desired_resources(self.topology, datetime.now(UTC), zones={node.name: self._turn.zone})
        instance, *others = (
            each for each in declared if each.name == node.name and each.kind in outdated_nodes.OF_INSTANCE
        )
        # With the client token of the old instance, EC2 could answer with that one.
        instance = replace(instance, details={**instance.details, "token": (self.topology.image,)})

        def create(resource: Resource) -> None:
            builder.take(Step("make", resource))

        try:
            retry_until_visible(
                lambda: create(replace(instance, values={"address": self._turn.address, **instance.values})),
                self._progress,
                f"address of {node.name}",
                lambda error: isinstance(error, InUse),
                RELEASED_S,
            )
        except InUse:  # a new member of a group may have got it
            create(instance)
        for resource in others:
            create(resource)
