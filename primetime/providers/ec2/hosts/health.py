"""Whether everything that is declared exists and serves, and what is missing. `up`, `scale` and `roll` wait for it."""

from __future__ import annotations

import time
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from primetime.core.errors import PrimetimeError
from primetime.core.messages.progress import Progress
from primetime.core.plurals import plural
from primetime.core.waiting import deadline, pause
from primetime.drivers.aws.ec2 import ec2_filters
from primetime.drivers.aws.parameters import untagged
from primetime.drivers.aws.tags import OWNER
from primetime.providers.ec2.hosts.node_checks import NodeChecks, has_host_key
from primetime.providers.ec2.resources.existing import NODE, Aws, ExistingResource, Key
from primetime.providers.ec2.resources.lookup import find
from primetime.providers.ec2.scaling import launch_failures
from primetime.topology import Topology, cloud_of

BEFORE_S = 600.0  # what a launch takes in addition to the machine's configuration
MAX_FAILED_LAUNCHES = 2  # after this many failed launches, another one would fail too
ENDED = ("shutting-down", "terminated")
_POLL_S = 2.0


def healthy_s(topology: Topology) -> float:
    """Seconds from a launch to a healthy member: the longest configuration time of all groups, plus BEFORE_S."""
    return max(group.configured_within_s for group in cloud_of(topology).groups) + BEFORE_S


@dataclass(frozen=True)
class Symptom:
    """Something that is missing, as a sentence. `given_up`: members of the group that ever failed to launch."""

    sentence: str
    given_up: tuple[launch_failures.Newcomer, ...] = ()


def wait_until_healthy(
    services: Aws,
    topology: Topology,
    progress: Progress,
    within_s: float | None = None,
    groups_only: bool = False,
    new_targets: Collection[str] = (),
) -> None:
    """Wait until every group has its desired number of healthy members in service, and every node is ready.

    PrimetimeError at the deadline, with the group's last scaling activity or the node's state. Also as soon as two new
    members of a group have failed meanwhile: then a further one would fail too. `groups_only` ignores fixed nodes.
    The target groups with the ARNs `new_targets` are ignored too: running members serve them only after a converge.
    """
    within_s = healthy_s(topology) if within_s is None else within_s
    until = deadline(within_s)
    failed_before = None  # the members that had failed before this wait
    nodes = None if groups_only else NodeChecks(services, topology, healthy_s(topology))
    while problems := list(_find_problems(services, topology, nodes, new_targets)):
        failed = [member for problem in problems for member in problem.given_up]
        if failed_before is None:
            failed_before = set(failed)
        _require_progress(services, topology, [member for member in failed if member not in failed_before])
        sentences = [problem.sentence for problem in problems]
        if time.monotonic() > until:
            raise PrimetimeError(f"{topology.name} is not healthy after {within_s:.0f} s: {'; '.join(sentences)}")
        progress(f"waiting: {sentences[0]}")
        pause(_POLL_S)
    if nodes:
        for warning in nodes.warnings.values():
            progress(f"warning: {warning}")


def wait_for_silent_nodes(services: Aws, topology: Topology, progress: Progress) -> None:
    """Wait until every fixed node has uploaded its host key, and then until the late ones have passed their checks.

    PrimetimeError if a node stays silent for longer than a launch takes: no command can log in to it.
    """
    until = deadline(BEFORE_S)
    was_late = False
    nodes = [resource for resource in find(services, topology.name).values() if resource.kind == "node"]
    while True:
        nodes = [node for node in nodes if not has_host_key(services, topology, node)]
        if not nodes:
            break
        sentence = f"node {nodes[0].name} ({nodes[0].id}) has not uploaded its host key"
        if time.monotonic() > until:
            console_log = f"aws ec2 get-console-output --region {topology.region} --instance-id {nodes[0].id}"
            hint = (
                f"its user-data has not run, or cannot reach S3: see `{console_log}`. Fix the cause, terminate the "
                f"instance, then run {topology.command('up', '--yes')}"
            )
            raise PrimetimeError(sentence, hint=hint)
        progress(f"waiting: {sentence}")
        was_late = True
        pause(_POLL_S)
    if was_late:
        wait_until_healthy(services, topology, progress)


def _require_progress(services: Aws, topology: Topology, failed: Sequence[launch_failures.Newcomer]) -> None:
    """PrimetimeError if several new members of a group have failed."""
    for group in {member.group: None for member in failed}:
        group_members = [member for member in failed if member.group == group]
        if len(group_members) >= MAX_FAILED_LAUNCHES:
            latest = launch_failures.explained(services, topology.name, group_members[0])
            raise PrimetimeError(
                f"{plural(len(group_members), 'new member')} of group {group} failed, one after the other: {latest}: "
                f"{launch_failures.next_step(topology, latest)}. Fix the cause; the group keeps trying, and its "
                "other members still serve"
            )


def _find_problems(
    services: Aws, topology: Topology, nodes: NodeChecks | None, new_targets: Collection[str]
) -> Iterator[Symptom]:
    existing = find(services, topology.name)
    for resource in existing.values():
        if resource.kind == "group":
            healthy = healthy_targets(services, resource, new_targets)
            serving = [
                member
                for member in resource.extra.members
                if member.state == "InService"
                and member.health == "Healthy"
                and (healthy is None or member.id in healthy)
            ]
            if len(serving) < resource.extra.desired:
                yield _too_few(services, topology, resource, len(serving))
    if nodes:
        yield from _node_problems(services, topology, existing, nodes)


def _node_problems(
    services: Aws, topology: Topology, existing: Mapping[Key, ExistingResource], nodes: NodeChecks
) -> Iterator[Symptom]:
    for node in existing.values():
        if node.kind != "node":
            continue
        if node.extra != "running":
            yield Symptom(f"node {node.name} ({node.id}) is {node.extra}: see its console log")
            continue
        problem = nodes.problem(node)
        if problem:
            yield Symptom(problem)
    missing = [spec.name for spec in topology.nodes if ("node", spec.name) not in existing]
    if missing:
        yield from _missing_nodes(services, topology, missing)


def healthy_targets(services: Aws, group: ExistingResource, ignored: Collection[str] = ()) -> set[str] | None:
    """Members that the load balancer finds healthy on all their ports; None for a group without a balancer."""
    targets = group.extra.extra.get("TargetGroupARNs") or ()
    healthy_sets = []
    for arn in targets:
        if arn not in ignored:
            states = services.balancing.ex_target_health(arn)
            healthy_sets.append({member for member, state in states.items() if state == "healthy"})
    return set.intersection(*healthy_sets) if healthy_sets else None


def _missing_nodes(services: Aws, topology: Topology, names: Sequence[str]) -> Iterator[Symptom]:
    """Yield the declared nodes that do not exist. PrimetimeError with EC2's reason if one was terminated."""
    answer = services.ec2.connection.invoke("DescribeInstances", Filters=ec2_filters({f"tag:{OWNER}": topology.name}))
    reservations = answer.get("Reservations") or []
    instances = [instance for reservation in reservations for instance in reservation["Instances"]]
    instances.sort(key=lambda instance: instance["LaunchTime"])
    latest = {untagged(instance["Tags"]).get(NODE, ""): instance for instance in instances}
    for name in names:
        if name in latest and latest[name]["State"]["Name"] in ENDED:
            reason = latest[name].get("StateReason") or {}
            explanation = reason.get("Message") or reason.get("Code") or "EC2 gives no reason"
            raise PrimetimeError(
                f"node {name} ({latest[name]['InstanceId']}) was terminated: {explanation}",
                hint=f"fix this, then launch a new one with {topology.command('up', '--yes')}",
            )
        yield Symptom(f"node {name} does not exist yet")


def _too_few(services: Aws, topology: Topology, thing: ExistingResource, good: int) -> Symptom:
    recent = launch_failures.list_activities(services, thing.id)
    failed = tuple(launch_failures.failed_launches(thing.name, recent))
    details = launch_failures.member_problems(services, topology, thing.name, thing.extra, recent)
    few = f"group {thing.name} has {good} of {plural(thing.extra.desired, 'healthy member')}"
    return Symptom("; ".join([few, *details]) if details else few + _describe_last_activity(recent), failed)


def _describe_last_activity(activities: Sequence[Mapping[str, Any]]) -> str:
    """A group's last activity, in brackets; empty if there is none."""
    if not activities:
        return ""
    last = activities[0]
    details = last.get("StatusMessage") or last.get("Cause") or ""
    return f" (last activity: {last.get('Description')}: {last.get('StatusCode')} {details})"
