"""Whether everything that is declared exists and serves, and what is missing. `up`, `scale` and `roll` wait for it."""

from __future__ import annotations

import time
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from primetime.core.errors import PrimetimeError
from primetime.core.plurals import plural
from primetime.core.progress import Progress
from primetime.core.waiting import deadline, pause
from primetime.drivers.aws.ec2 import ec2_filters
from primetime.drivers.aws.query_protocol import untagged
from primetime.drivers.aws.tags import OWNER
from primetime.inventory.ec2.resources import NODE, Aws, ExistingResource, Key, find
from primetime.machines.ec2 import launch_failures
from primetime.machines.ec2.node_checks import NodeChecks, has_host_key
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
    until, before = deadline(within_s), None
    nodes = None if groups_only else NodeChecks(services, topology, healthy_s(topology))
    while problems := list(_find_problems(services, topology, nodes, new_targets)):
        failed = {each for one in problems for each in one.given_up}
        before = failed if before is None else before
        _require_progress(services, topology, [each for one in problems for each in one.given_up if each not in before])
        sentences = [each.sentence for each in problems]
        if time.monotonic() > until:
            raise PrimetimeError(f"{topology.name} is not healthy after {within_s:.0f} s: {'; '.join(sentences)}")
        progress(f"waiting: {sentences[0]}")
        pause(_POLL_S)
    for warning in nodes.warnings.values() if nodes else ():
        progress(f"warning: {warning}")


def wait_for_silent_nodes(services: Aws, topology: Topology, progress: Progress) -> None:
    """Wait until every fixed node has uploaded its host key, and then until the late ones have passed their checks.

    PrimetimeError if a node stays silent for longer than a launch takes: no command can log in to it.
    """
    until, was_late = deadline(BEFORE_S), False
    nodes = [thing for thing in find(services, topology.name).values() if thing.kind == "node"]
    while nodes := [node for node in nodes if not has_host_key(services, topology, node)]:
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
    for group in {each.group: None for each in failed}:
        mine = [each for each in failed if each.group == group]
        if len(mine) >= MAX_FAILED_LAUNCHES:
            latest = launch_failures.explained(services, topology.name, mine[0])
            raise PrimetimeError(
                f"{plural(len(mine), 'new member')} of group {group} failed, one after the other: {latest}: "
                f"{launch_failures.next_step(topology, latest)}. Fix the cause; the group keeps trying, and its "
                "other members still serve"
            )


def _find_problems(
    services: Aws, topology: Topology, nodes: NodeChecks | None, new_targets: Collection[str]
) -> Iterator[Symptom]:
    found = find(services, topology.name)
    for thing in found.values():
        if thing.kind == "group":
            healthy = healthy_targets(services, thing, new_targets)
            good = [
                each
                for each in thing.extra.members
                if each.state == "InService" and each.health == "Healthy" and (healthy is None or each.id in healthy)
            ]
            if len(good) < thing.extra.desired:
                yield _too_few(services, topology, thing, len(good))
    if nodes:
        yield from _node_problems(services, topology, found, nodes)


def _node_problems(
    services: Aws, topology: Topology, found: Mapping[Key, ExistingResource], nodes: NodeChecks
) -> Iterator[Symptom]:
    for thing in found.values():
        if thing.kind == "node" and thing.extra != "running":
            yield Symptom(f"node {thing.name} ({thing.id}) is {thing.extra}: see its console log")
        elif thing.kind == "node" and (sentence := nodes.problem(thing)):
            yield Symptom(sentence)
    if missing := [each.name for each in topology.nodes if ("node", each.name) not in found]:
        yield from _missing_nodes(services, topology, missing)


def healthy_targets(services: Aws, group: ExistingResource, ignored: Collection[str] = ()) -> set[str] | None:
    """Members that the load balancer finds healthy on all their ports; None for a group without a balancer."""
    targets = group.extra.extra.get("TargetGroupARNs") or ()
    every = [services.balancing.ex_target_health(each) for each in targets if each not in ignored]
    healthy = [{member for member, state in each.items() if state == "healthy"} for each in every]
    return set.intersection(*healthy) if healthy else None


def _missing_nodes(services: Aws, topology: Topology, names: Sequence[str]) -> Iterator[Symptom]:
    """Yield the declared nodes that do not exist. PrimetimeError with EC2's reason if one was terminated."""
    answer = services.ec2.connection.invoke("DescribeInstances", Filter=ec2_filters({f"tag:{OWNER}": topology.name}))
    every = [each for one in answer.get("reservationSet") or [] for each in one["instancesSet"]]
    latest = {
        untagged(each["tagSet"], "key", "value").get(NODE, ""): each
        for each in sorted(every, key=lambda each: each.get("launchTime") or "")
    }
    for name in names:
        if name in latest and latest[name]["instanceState"]["name"] in ENDED:
            reason = latest[name].get("stateReason") or {}
            why = reason.get("message") or reason.get("code") or "EC2 gives no reason"
            raise PrimetimeError(
                f"node {name} ({latest[name]['instanceId']}) was terminated: {why}",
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
