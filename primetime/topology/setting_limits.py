"""Finds settings of built-in roles with which a service cannot work: out of their range, or too large for their host.

`check` and the commands that apply a topology refuse them. All others go on, since the cluster may have such a value.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping
from dataclasses import fields
from functools import cached_property
from typing import Any

from primetime.core.errors import Problem, UsageError
from primetime.core.paths import REPO, project
from primetime.rolespec import ranges
from primetime.rolespec.built_in import is_built_in
from primetime.rolespec.dependencies import role
from primetime.rolespec.settings import settings_classes, value
from primetime.topology import NodeSpec, Topology, collector_defaults, host_groups, layers
from primetime.topology.abilities import Ability
from primetime.topology.shows.capacity_data import FIGURES

KB = 2**10
MB = 2**20
SYSTEM_MB = 32  # for systemd, sshd and journald
# Setting → the bytes that each of its units takes at least, when the service uses all that the setting allows.
BYTES_EACH: dict[str, float] = {
    **dict.fromkeys(("redis_maxmemory_mb", "warehouse_shared_mb", "warehouse_audience_memory_mb"), MB),
    **dict.fromkeys(("collector_body_max_kb", "logs_sender_batch_kb"), KB),
    "hbase_jobs_memory_mb": MB,
    "collector_connections": FIGURES["connection_bytes"].value,
    "collector_worker_connections": 432,  # nginx allocates them when a worker starts
    "collector_workers": 8 * MB,
    "warehouse_connections": 40 * KB,  # in PostgreSQL's shared memory
    "warehouse_audience_workers": 8 * MB,
    "collectd_receiver_most_figures": 500,
    "collectd_agent_queue": 100,
    **dict.fromkeys(("balancer_max_connections", "app_web_max_connections", "app_worker_max_connections"), KB),
    **dict.fromkeys(("hbase_regionserver_handlers", "hdfs_namenode_handlers", "app_worker_at_once"), 100 * KB),
    **{f"shipper_{sink}_lanes": 8 * MB for sink in ("hbase", "redis", "warehouse", "kinesis")},
    **{f"shipper_{sink}_batch_events": 150 for sink in ("hbase", "redis", "warehouse", "kinesis")},
}
_FOR_EACH_WORKER = ("collector_worker_connections",)
_OF_SPOOL = ("collector_spool_budget_mb", "collector_segment_mb", "collector_workers")
_OF_HEAP = ("hbase_regionserver_memstore_share", "hbase_regionserver_block_cache_share")
HEAP_PERCENT = 80  # a RegionServer does not start if those two leave less than a fifth of its heap


def require(topology: Topology) -> None:
    """Raise UsageError with all problems."""
    if found := problems(topology):
        raise UsageError("\n".join(map(str, found)))


def problems(topology: Topology) -> list[Problem]:
    found: list[Problem] = []
    for node in host_groups.one_of_each_kind(topology):
        host = _Host(topology, node)
        found += [*host.check_ranges()] or [*host.check_memory(), *host.check_spool(), *host.check_heap()]
    return list(dict.fromkeys(found))


class _Host:
    def __init__(self, topology: Topology, node: NodeSpec) -> None:
        self._topology = topology
        self._node = node
        self._is_processes = not topology.can(Ability.LOG_IN)
        self._settings = topology.settings_on(node)
        self._stated = dict(_list_stated(node, self._settings))

    def check_ranges(self) -> Iterator[Problem]:
        for key, stated in self._stated.items():
            least, most = self._find_range(key)
            for number in stated if isinstance(stated, list | tuple) else [stated]:
                if isinstance(number, int | float) and not least <= number <= most:
                    yield Problem(f"{self._name(key)} is {number}", f"write a number from {least} to {most}")

    def check_memory(self) -> Iterator[Problem]:
        """Only stated settings count, so that a small host is never refused for a default."""
        if self._is_processes:  # they share the memory of this machine
            return
        needs_mb = {key: self._count(key) * BYTES_EACH[key] / MB for key in self._stated if key in BYTES_EACH}
        total_mb = math.ceil(sum(needs_mb.values())) + SYSTEM_MB
        if total_mb > self._node.memory_mb:
            key = max(needs_mb, key=needs_mb.__getitem__)
            group = self._topology.group_of(self._node)
            needs = f"a host of the group {group} needs at least {total_mb:,} MiB, and has {self._node.memory_mb:,}"
            yield Problem(f"{self._name(key)} is {self._stated[key]}, so {needs}", "lower it, or raise memory_mb")

    def check_spool(self) -> Iterator[Problem]:
        """Each worker reserves a whole segment before it is ready, and one more must fit for it to go on."""
        stated = [key for key in _OF_SPOOL if key in self._stated]
        if not stated:
            return
        settings = self._settings | collector_defaults.of_host(self._topology, self._node)
        budget_mb = value("collector", "spool_budget_mb", settings)
        segments = (value("collector", "workers", settings) or 1) + 1
        needed_mb = segments * value("collector", "segment_mb", settings)
        if budget_mb < needed_mb:
            needs = f"a spool of {budget_mb:,} MiB must hold {segments} segments with {needed_mb:,} MiB"
            hint = "raise collector_spool_budget_mb, or lower collector_segment_mb"
            yield Problem(f"{self._name(stated[0])} is {self._stated[stated[0]]}, so {needs}", hint)

    def check_heap(self) -> Iterator[Problem]:
        stated = [key for key in _OF_HEAP if key in self._stated]
        shares = [value("hbase_regionserver", name, self._settings) for name in ("memstore_share", "block_cache_share")]
        percent = round(100 * sum(shares))
        if stated and percent > HEAP_PERCENT:
            takes = f"memstores and block cache take {percent} % of the heap"
            hint = f"keep {' and '.join(_OF_HEAP)} at {HEAP_PERCENT / 100} together"
            yield Problem(f"{self._name(stated[0])} is {self._stated[stated[0]]}, so {takes}", hint)

    def _find_range(self, key: str) -> ranges.Range:
        """A project's copy of a unit may have the right to open privileged ports. Processes get other ports."""
        found = ranges.of_setting(key)
        if found != ranges.UNPRIVILEGED_PORT:
            return found
        has_own_unit = project() != REPO and any((project() / "templates" / role(key)).glob("*.service.j2"))
        return ranges.ANY_PORT if has_own_unit or self._is_processes else found

    def _count(self, key: str) -> int:
        workers = value("collector", "workers", self._settings) or 1
        return int(self._stated[key] * (workers if key in _FOR_EACH_WORKER else 1))

    @cached_property
    def _layers(self) -> list[layers.Layer]:
        return layers.of_host(self._topology, self._node)

    def _name(self, key: str) -> str:
        places = layers.with_key(self._layers, key)
        return f"{key} in {places[-1].where}" if places else key


def _list_stated(node: NodeSpec, settings: Mapping[str, Any]) -> Iterator[tuple[str, Any]]:
    """The settings of a host's built-in roles that differ from their defaults, without flags and texts."""
    for group, cls in settings_classes().items():
        for field in fields(cls) if group in node.groups and is_built_in(group) else ():
            key = f"{group}_{field.name}"
            if type(stated := settings.get(key)) in (int, float, list, tuple) and stated != field.default:
                yield key, stated
