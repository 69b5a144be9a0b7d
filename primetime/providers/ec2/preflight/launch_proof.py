"""Finds out whether a member of each scaling group has started from the current bundle and secrets.

A converge updates running members from the checkout, so only a launch tries the bundle. The evidence is in the group's
activities, and in the log of each member, which names its bundle and outlives it.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from datetime import datetime

from libcloud.storage.base import Container

from primetime.core.errors import Problem
from primetime.drivers.aws.autoscaling import AutoScaleGroup
from primetime.providers.base import LaunchProof
from primetime.providers.ec2.boot import config_bundle
from primetime.providers.ec2.resources.existing import Aws
from primetime.providers.ec2.scaling import launch_failures
from primetime.providers.ec2.scaling.launch_failures import Newcomer
from primetime.topology import Topology, inventory_groups
from primetime.topology.ec2 import names as ec2_names
from primetime.topology.ec2.cluster import CloudGroup
from primetime.topology.secrets import topology as secrets

# Lines that bootstrap.py writes
_BEGAN = re.compile(r"^(\d{4}-[\dT:-]+Z) i-\w+ of \S+ \S+: bundle (\w+)$", re.MULTILINE)
_ENDED = re.compile(r"^\S+Z launch: (CONTINUE|ABANDON)$", re.MULTILINE)


def examine(services: Aws, topology: Topology) -> LaunchProof:
    """The latest finished launch of a group decides, so a new member clears a failure whose cause was elsewhere."""
    version, proof = config_bundle.version(topology), LaunchProof([], [], [])
    source = f"bundle {version} and the current secrets"
    names = [ec2_names.group(topology.name, declared.name) for declared in topology.scaling_groups]
    groups = {group.name: group for group in services.scaling.list_auto_scale_groups(names)}
    uploaded = _uploaded_at(services, topology, version) if groups else None
    for declared, name in zip(topology.scaling_groups, names, strict=True):
        untried = f"no member of group {declared.name} has started from {source}"
        if uploaded is None or name not in groups:
            proof.untried.append(Problem(untried, f"run {topology.command('up', '--yes')}, then this check again"))
            continue
        since = max([uploaded, *secrets.since(topology, inventory_groups(list(declared.roles))).values()])
        launches = _launches(services, topology, declared.name, groups[name], version, since.replace(microsecond=0))
        start = _how_to_start(topology, declared, groups[name])
        if (latest := next(launches, None)) is None:
            proof.untried.append(Problem(untried, start))
        elif latest.given_up:
            problem = f"{latest.name} failed to start from {source} ({latest.why or 'it left no log'})"
            read = f"read {topology.command('status', '--log', latest.id)}, " if latest.why else ""
            proof.failed.append(Problem(problem, f"{read}repair the cause, and {start}"))
        else:
            proof.passed.append(f"{latest.name} has started from {source}")
    return proof


def _uploaded_at(services: Aws, topology: Topology, version: str) -> datetime | None:
    bucket = Container(ec2_names.bucket(topology.name, topology.region, services.account), {}, services.storage)
    stored = services.storage.list_container_objects(bucket, f"{ec2_names.BUNDLES}/{version}/{ec2_names.SIGNATURE}")
    return datetime.fromisoformat(stored[0].extra["last_modified"]) if stored else None


def _launches(
    services: Aws, topology: Topology, name: str, group: AutoScaleGroup, version: str, since: datetime
) -> Iterator[Newcomer]:
    """The finished launches from this bundle that began at `since` or later, the latest first."""
    activities = launch_failures.by_instance(launch_failures.list_activities(services, group.name))
    for instance in dict.fromkeys([*activities, *(member.id for member in group.members)]):
        activity = activities.get(instance, {})
        if activity and activity["StartTime"] < since:
            continue
        log = (services.read(topology.name, ec2_names.log(name, instance)) or b"").decode(errors="replace")
        began, results = _BEGAN.search(log), _ENDED.findall(log)
        if began and (began[2] != version or datetime.fromisoformat(began[1]) < since):
            continue
        # A hook that times out is abandoned too. A launch that a scale-in cancels is not.
        if "ABANDON" in results or "abandoned" in (activity.get("StatusMessage") or ""):
            yield Newcomer(name, instance, launch_failures.find_reason(log), given_up=True)
        elif began and results:
            yield Newcomer(name, instance, "")


def _how_to_start(topology: Topology, declared: CloudGroup, group: AutoScaleGroup) -> str:
    """`roll` would do nothing if only a secret has changed."""
    more, back = (topology.command("scale", declared.name, str(group.desired + step)) for step in (1, 0))
    start = f"start a member with {more}, then return with {back}"
    if group.desired < (declared.most or 0):
        return start
    return f"raise the max of group {declared.name}, run {topology.command('up', '--yes')}, {start}"
