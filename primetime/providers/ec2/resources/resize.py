"""Gives a fixed node another instance type. It keeps its id, its private address and its disks, but it restarts.

A running node is stopped only while the cluster is healthy, and the step ends when it is healthy again. So one node is
down at a time, also if an interrupted `up` is repeated. The record RECORD names a node whose regions have moved away,
so that the `up` which starts it after a failure returns them.
"""

from __future__ import annotations

from dataclasses import replace

from primetime.core import notices
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.messages.progress import Progress
from primetime.core.waiting import attempts
from primetime.drivers.aws.errors import InUse
from primetime.inventory.model import Inventory
from primetime.inventory.records import cluster_record
from primetime.maintenance import handover, health
from primetime.maintenance.peers import without_members
from primetime.providers.ec2.hosts import live
from primetime.providers.ec2.resources.existing import Aws
from primetime.providers.ec2.resources.step_context import StepContext, retry_until_visible
from primetime.providers.ec2.scaling.emptying import stating_on_failure
from primetime.topology import NodeSpec, Topology

STOPS_S = 900.0  # EC2 powers off an instance that does not shut down, but on failed hardware that takes minutes
HEALTHY_S = 900.0  # for a boot, and for the store to replay its logs; also for nodes that the same `up` has launched
RECORD = "resizing"


def resize(context: StepContext, name: str, size: str) -> None:
    """Change the type of a node, and start it. A node that is stopped already needs no healthy cluster."""
    services, topology, instance = context.aws, context.topology, context.id_of("node", name)
    node = _node_named(topology, name)
    was_running = not context.found["node", name].is_stopped_node
    if was_running:
        hint = f"repair that, or stop {instance} yourself if it is the cause; then run the command again"
        handover.hand_over(await_health(services, topology, context.progress, f"{name} was not resized", hint), node)
        _record_moved_regions(topology, node, name)
        context.invoke("StopInstances", InstanceIds=[instance])
    with stating_on_failure(lambda: f"{name} is stopped: {topology.command('up', '--yes')} starts it"):
        when_stopped(context, name, "ModifyInstanceAttribute", InstanceId=instance, InstanceType={"Value": size})
        when_stopped(context, name, "StartInstances", InstanceIds=[instance])
    if was_running:
        hint = "repair that, then run the command again for the other nodes"
        handover.return_regions(await_health(services, topology, context.progress, f"{name} is now {size}", hint), node)
        _record_moved_regions(topology, node, "")
    else:
        _return_left_regions(context, node)
    context.progress(f"{name} is now {size}: {topology.command('converge')} fits its services to it")


def start(context: StepContext, name: str) -> None:
    """Start a stopped node that has its declared type."""
    when_stopped(context, name, "StartInstances", InstanceIds=[context.id_of("node", name)])
    _return_left_regions(context, _node_named(context.topology, name))


def _node_named(topology: Topology, name: str) -> NodeSpec:
    return next(node for node in topology.nodes if node.name == name)


def _record_moved_regions(topology: Topology, node: NodeSpec, text: str) -> None:
    if handover.can_move_regions(topology, node):
        cluster_record.write(topology, RECORD, text)


def _return_left_regions(context: StepContext, node: NodeSpec) -> None:
    """End a resize that has failed while its node was stopped. Otherwise HBase's balancer does so within minutes."""
    topology = context.topology
    if not handover.can_move_regions(topology, node) or cluster_record.read(topology, RECORD) != node.name:
        return
    stopped = [resource.name for resource in context.found.values() if resource.is_stopped_node]
    if stopped == [node.name]:  # the cluster cannot be healthy while others wait for their start
        try:
            inventory = await_health(context.aws, topology, context.progress, f"{node.name} was started", "")
            handover.return_regions(inventory, node)
        except PrimetimeError as error:
            notices.send(f"warning: {node.name} gets its regions back only from HBase's balancer: {error}")
    cluster_record.write(topology, RECORD, "")


def when_stopped(context: StepContext, name: str, action: str, **values: object) -> None:
    """Make a call that EC2 refuses while the node is still stopping, or its new type is not known everywhere."""
    retry_until_visible(
        lambda: context.invoke(action, **values),
        context.progress,
        f"node {name}",
        lambda error: isinstance(error, InUse),
        STOPS_S,
    )


def await_health(
    services: Aws,
    topology: Topology,
    progress: Progress,
    state: str,
    hint: str,
    needs_copies: bool = True,
    leaving: str = "",
) -> Inventory:
    """The inventory, as soon as all services run. PrimetimeError at the deadline, which begins with `state`.

    A ZooKeeper, JournalNode or NameNode on the node `leaving` may be broken.
    """
    for _ in attempts(HEALTHY_S, health.RETRY_S):
        try:
            inventory = live.inventory(topology, services)  # each time, since a start changes a public address
            needed = replace(inventory, topology=without_members(inventory.topology, leaving))
            if not (problem := health.first_problem(needed, needs_copies)):
                return inventory
        except UsageError as error:  # a node does not run yet
            problem = str(error)
        if isinstance(problem, health.LastingProblem):
            break
        progress(f"waiting: {problem}")
    raise PrimetimeError(f"{state}, and the cluster is degraded: {problem}", hint=hint)
