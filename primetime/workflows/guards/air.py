"""Finds out whether a cluster is on air, and which planned steps would interrupt its votes."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta

from primetime.core.errors import PrimetimeError
from primetime.core.guards.interruptions import Interruption
from primetime.core.parallel import in_parallel
from primetime.core.plurals import plural
from primetime.inventory.locator import locator_of
from primetime.inventory.model import Inventory
from primetime.providers.base import Provider
from primetime.rolespec.settings import settings_classes
from primetime.shows.flow.poll_gains import PollGain
from primetime.topology import Topology
from primetime.topology.ec2 import names as ec2_names
from primetime.topology.shows.schedule import WAKE_BEFORE, Broadcast, broadcasts

# The groups on the way of a vote, from the viewer's page to the live counts and the store.
NEEDED = (
    *("app_web", "app_worker", "app_process", "balancer", "collector", "shipper", "redis", "redis_sentinel"),
    *("hbase_thrift", "hbase_regionserver", "hbase_master", "zookeeper"),
    *("hdfs_datanode", "hdfs_namenode", "hdfs_journalnode"),
)
_ASKED_COLLECTORS = 3  # each knows the live counts of all


@dataclass(frozen=True)
class Air:
    """The reasons why a cluster must not be interrupted now."""

    shows: Sequence[Broadcast] = ()
    polls: tuple[str, ...] = ()  # the open ones with recent votes, as in "poll final of quiz"
    frozen: Sequence[str] = ()  # AWS's names of groups


@dataclass(frozen=True)
class Calendar:
    """The reasons against parking a cluster at the time `now`."""

    now: datetime
    shows: Sequence[Broadcast] = ()  # on air, or due within WAKE_BEFORE
    frozen: Sequence[str] = ()


def read_calendar(provider: Provider, strictest: Topology) -> Calendar:
    return Calendar(datetime.now(UTC), shows_within(strictest, WAKE_BEFORE), provider.frozen_groups())


def read(
    provider: Provider,
    strictest: Topology,
    margin: timedelta,
    groups: Collection[str] | None,
    invented: Collection[str],
) -> Air:
    """Ask no further than the first reason.

    With `groups`, only a freeze of these counts. The polls of `invented` shows have no real voters.
    """
    if shows := shows_within(strictest, margin):
        return Air(shows=shows)
    frozen = provider.frozen_groups()
    if groups is not None:
        concerned = {ec2_names.group(strictest.name, group) for group in groups}
        frozen = sorted(concerned.intersection(frozen))
    if frozen:
        return Air(frozen=frozen)
    return Air(polls=tuple(poll.name for poll in _find_live_polls(provider.topology) if poll.show not in invented))


def shows_within(topology: Topology, period: timedelta) -> list[Broadcast]:
    """The broadcasts that are on air now or within `period`, from their lead time to their longest overrun."""
    now = datetime.now(UTC)
    coming = broadcasts(topology.timed, now, now + period + timedelta(days=1))
    return [show for show in coming if show.since <= now + period]


def _find_live_polls(topology: Topology) -> list[PollGain]:
    """The open polls with recent votes. Without a collector that answers, there are none."""
    from primetime.inventory.service_health import examine  # imported late: an unchanged converge must be quick
    from primetime.shows.flow import vote_flow

    inventory = _find_hosts(topology) if _has_collectors(topology) else None
    if not inventory:
        return []
    running = [node for node in inventory.topology.in_group("collector") if _is_located(inventory, node.name)]
    asked = running[:_ASKED_COLLECTORS]
    return vote_flow.polls_on_air(in_parallel(lambda node: examine(inventory, node, (vote_flow.AFTER,)), asked))


def find_needed(planned: Sequence[Interruption]) -> list[Interruption]:
    """The steps that stop a host or a service on the way of votes."""
    return [step for step in planned if not step.unit or _group_of(step.unit)]


def without_repairs(topology: Topology, planned: Sequence[Interruption]) -> list[Interruption]:
    """Leave out the services that do not work now, since their restart is a start."""
    from primetime.inventory.service_health import examine  # imported late: an unchanged converge must be quick

    names = {step.host for step in planned if step.unit}
    inventory = _find_hosts(topology) if names else None
    if not inventory:
        return list(planned)
    nodes = [node for node in inventory.topology.nodes if node.name in names and _is_located(inventory, node.name)]
    idle = set[tuple[str, str]]()
    for health in in_parallel(lambda node: examine(inventory, node), nodes):
        idle |= {(health.node.name, fault.group) for fault in health.faults if fault.unit or fault.needs_converge}
    return [step for step in planned if (step.host, _group_of(step.unit)) not in idle]


def describe(planned: Sequence[Interruption]) -> str:
    """The steps as the end of a sentence; empty without any. One that several hosts share is named once."""
    hosts_by_step: dict[str, dict[str, None]] = {}
    for step in planned:
        text = step.text.replace(f" on {step.host}", " on {}") if step.host else step.text
        hosts_by_step.setdefault(text, {})[step.host] = None
    return ", ".join(text.replace(" on {}", f" on {_name_hosts([*hosts])}") for text, hosts in hosts_by_step.items())


def _name_hosts(hosts: Sequence[str]) -> str:
    first, *others = hosts
    return f"{first} and {plural(len(others), 'more host')}" if others else first


def carries_votes(topology: Topology, host: str) -> bool:
    """Whether votes need a host. An undeclared one is like the others of its group, or else may be needed."""
    group = host.rpartition("-")[0]
    same = [node for node in topology.nodes if node.name == host]
    alike = same or [node for node in topology.nodes if topology.group_of(node) == group]
    return not alike or any(set(node.groups).intersection(NEEDED) for node in alike)


def _has_collectors(topology: Topology) -> bool:
    return bool(topology.in_group("collector")) or any("collector" in group.roles for group in topology.scaling_groups)


def _group_of(unit: str) -> str:
    """The needed group that has this unit; empty if there is none."""
    name = unit.partition("@")[0]
    return next((group for group in NEEDED if name in settings_classes()[group].services), "")


def _find_hosts(topology: Topology) -> Inventory | None:
    try:
        return locator_of(topology).inventory(False)
    except PrimetimeError:  # no host runs, or the command itself reports this
        return None


def _is_located(inventory: Inventory, name: str) -> bool:
    return name in inventory.located and name not in inventory.down
