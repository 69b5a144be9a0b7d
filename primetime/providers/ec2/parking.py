"""The repeatable calls to AWS that park a cluster, and its plan. workflows/ec2/parking.py has the order."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from datetime import UTC, datetime

from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.guards.interruptions import PARKING, Interruption
from primetime.core.messages.progress import Progress
from primetime.core.waiting import wait_while
from primetime.drivers.aws.tags import OWNER
from primetime.inventory import backup_places
from primetime.providers.base import Status
from primetime.providers.ec2 import parking_record
from primetime.providers.ec2.hosts import live
from primetime.providers.ec2.kinds.action import delete_actions
from primetime.providers.ec2.parking_record import ClusterParked, Phase
from primetime.providers.ec2.planning import stacks
from primetime.providers.ec2.resources.existing import Aws, ExistingResource, Key
from primetime.providers.ec2.resources.lookup import find, find_balancers
from primetime.providers.ec2.resources.resource import Resource, Step
from primetime.providers.ec2.scaling import emptying, reservations
from primetime.topology import Topology, cloud_of
from primetime.topology.ec2 import show_risks
from primetime.topology.ec2.names import EXPIRY_ACTION
from primetime.topology.shows.schedule import WAKE_BEFORE, next_broadcasts

EMPTY_S = 900.0
STOPPED_S = 900.0  # EC2 powers off an instance that does not shut down, but that takes minutes
POLL_S = 2.0

Resources = Mapping[Key, ExistingResource]
FINISHING = Interruption("finish parking the cluster")


def list_interruptions(services: Aws, topology: Topology) -> list[Interruption]:
    """For the guard. A cluster that has stopped serving cannot be kept ready for a show by a refusal."""
    has_stopped = parking_record.read(services, topology) in (Phase.STOPPING, Phase.PARKED)
    return [FINISHING if has_stopped else PARKING]


def steps(found: Resources) -> list[Step]:
    """The steps that are left until no machine runs, and none can start."""
    groups = [group for group in of_kind(found, "group") if emptying.may_launch(group.extra) or group.extra.members]
    nodes = [node for node in of_kind(found, "node") if node.extra != "stopped"]
    return [
        *(Step("remove", Resource(*action.key, action.values)) for action in _actions(found)),
        *(Step("change", Resource(*group.key), "will be drained and emptied") for group in groups),
        *(Step("change", Resource(*node.key), "will be stopped") for node in nodes),
    ]


def _actions(found: Resources) -> list[ExistingResource]:
    """Without the action that ends a trial, which starts no member."""
    return [action for action in of_kind(found, "action") if action.id != EXPIRY_ACTION]


def of_kind(found: Resources, kind: str) -> list[ExistingResource]:
    resources = [resource for resource in found.values() if resource.kind == kind]
    return sorted(resources, key=lambda resource: resource.name)


def refusals(topology: Topology, found: Resources) -> Iterator[PrimetimeError]:
    """The reasons why these resources cannot be parked. The events of an undeclared host would not be checked."""
    hint = f"run {topology.command('up', '--yes')} without the key parked first"
    existing = {name for kind, name in found if kind in ("node", "group")}
    declared = {node.name for node in topology.nodes} | {group.name for group in topology.scaling_groups}
    if not existing:
        yield UsageError(f"{topology.name} does not exist, so it cannot be parked", hint=hint)
    elif stacks.is_stack(found):
        yield UsageError(
            "up cannot wake a stack of CloudFormation", hint=f"remove the key parked from {topology.given}"
        )
    elif steps(found) and existing != declared:
        others = ", ".join(sorted(existing ^ declared))
        yield PrimetimeError(f"{topology.name} cannot be parked, because it differs from its file in {others}", hint)
    for group in topology.scaling_groups:
        existing_group = found.get(("group", group.name))
        if existing_group:
            has_agent = any(role.partition("/")[0] in ("guard", "app") for role in group.roles)
            yield from emptying.obstacles(existing_group.extra, topology.region, lifts_protection=has_agent)


def missed_shows(topology: Topology) -> list[str]:
    """For a parked cluster: a sentence for each show that is near or on air."""
    now = datetime.now(UTC)
    return [
        f"{show.name} needs its machines from {show.since:%a %Y-%m-%d %H:%M} UTC, and a parked cluster has none: "
        + parking_record.waking_advice(topology)
        for show in next_broadcasts(topology.timed, now)
        if show.since < now + WAKE_BEFORE
    ]


def consequences(topology: Topology) -> list[str]:
    """The sentences that an operator must read before leaving a parked cluster alone."""
    lines = [f"nothing wakes a parked cluster by itself: {parking_record.waking_advice(topology)}"]
    if upcoming := next_broadcasts(topology.timed, datetime.now(UTC)):
        show = upcoming[0]
        lines.append(f"the next show is {show.name}: wake the cluster well before {show.since:%a %Y-%m-%d %H:%M} UTC")
    else:
        lines.append("no further show is declared")
    return [*lines, "the heartbeat, alerts, backups and renewals of the certificate stop: pause the heartbeat's alarm"]


def plan_lines(services: Aws, topology: Topology, found: Resources) -> list[str]:
    """The sentences that precede the steps of parking or waking. An ordinary plan has none."""
    if not cloud_of(topology).is_parked:
        lines = describe_unfinished(services, topology) if found else []
        return [f"{topology.name} is parked, and up wakes it"] if lines and is_parked(services, topology) else lines
    if not steps(found):
        return (
            [f"{topology.name} is parked; other changes wait until it wakes", *consequences(topology)] if found else []
        )
    backup = (
        "and takes a backup"
        if backup_places.scheduled_place(topology)
        else "but takes no backup, since none is declared"
    )
    first = f"up parks {topology.name}: it first drains the collectors, checks the ledger, {backup}"
    return [first, "other changes wait until it wakes", *consequences(topology)]


def status(services: Aws, topology: Topology) -> Status | None:
    """The status of a parked cluster; None if it is awake, or a machine runs."""
    if not is_parked(services, topology):
        return None
    groups = services.scaling.list_auto_scale_groups(ex_tags={OWNER: topology.name})
    risks = [*missed_shows(topology), *map(str, show_risks.check_images(services.ec2, groups, topology.command))]
    warnings = [*risks, *reservations.warnings(services, topology, find_balancers(services, topology.name))]
    lines = [f"{topology.name} is parked", *consequences(topology), *(f"warning: {text}" for text in warnings)]
    return Status(inventory=None, is_complete=False, lines=lines, details={"parked": True, "shows_at_risk": risks})


def describe_unfinished(services: Aws, topology: Topology) -> list[str]:
    """For a cluster with running machines: a line if its parking or waking has begun."""
    if not (phase := parking_record.read(services, topology)):
        return []
    begun = "waking" if phase in (Phase.PARKED, Phase.WAKING) else "parking"
    effect = "parks" if cloud_of(topology).is_parked else "wakes"
    return [f"the {begun} of {topology.name} is not finished: {topology.command('up', '--yes')} {effect} it"]


def is_parked(services: Aws, topology: Topology) -> bool:
    return bool(parking_record.read(services, topology)) and not live.machines(services, topology)


def require_awake(services: Aws, topology: Topology) -> None:
    """Raise ClusterParked, for commands that need no inventory."""
    if is_parked(services, topology):
        raise ClusterParked(topology)


def empty_groups(services: Aws, topology: Topology, progress: Progress) -> None:
    """Delete the actions of shows, and let all members leave through their hooks."""
    from primetime.providers.ec2.undeclared import await_no_members  # imported late: it loads HBase's clients

    found = find(services, topology.name)
    groups = of_kind(found, "group")
    for group in groups:
        delete_actions(
            services.scaling, group.id, [action.id for action in _actions(found) if action.extra == group.id]
        )
        if emptying.may_launch(group.extra):
            progress(f"empty group {group.name}")
        emptying.empty(services.scaling, group.extra)
    await_no_members(services, groups, EMPTY_S, progress)


def stop_nodes(services: Aws, topology: Topology, progress: Progress) -> None:
    """Stop the fixed hosts, and wait for that. EC2 refuses to stop one that is still pending."""

    def stop_running() -> str:
        nodes = of_kind(find(services, topology.name), "node")
        running = [node.id for node in nodes if node.extra == "running"]
        if running:
            services.ec2.connection.invoke("StopInstances", InstanceIds=running)
        names = ", ".join(node.name for node in nodes if node.extra != "stopped")
        return names and f"EC2 has not stopped {names} yet"

    problem = wait_while(stop_running, STOPPED_S, POLL_S, progress)
    if problem:
        raise PrimetimeError(problem, hint="see the AWS console, then run the command again")
