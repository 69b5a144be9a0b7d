"""The stores' limits of connections, threads and memory, from the largest number of shippers that a topology allows."""

from __future__ import annotations

import math
import re
from collections.abc import Iterator
from typing import NamedTuple

from primetime.rolespec.settings import value
from primetime.topology import Topology, inventory_groups

OVERLAP = 1.2  # a member that leaves still ships beside its replacement
OTHER_LOGINS = 20  # commands, monitoring, the job for audiences and PostgreSQL's superuser
FEWEST_OTHER_LOGINS = 8  # that shippers leave free under a stated limit that is too low
LANE_MB = 15  # of PostgreSQL, while a lane catches up
SMALLEST_CACHE_MB = 128  # PostgreSQL's default
DEFAULT_GATEWAY_THREADS, CALLS_PER_HANDLER, REDIS_CLIENTS = 1000, 10, 10_000  # defaults of HBase and Redis


class WarehouseConnections(NamedTuple):
    """PostgreSQL's limit, the shippers' part of it, and the number that the topology needs."""

    total: int
    shipper: int
    needed: int


def most_hosts(topology: Topology, group: str) -> int:
    """The hosts of an inventory group when all groups have their largest size. `topology` is without members."""
    scaling = (each.most or 0 for each in topology.scaling_groups if group in inventory_groups(list(each.roles)))
    return len(topology.in_group(group)) + sum(scaling)


def warehouse_connections(topology: Topology) -> WarehouseConnections:
    """The derived limit grows in hundreds, because a change restarts PostgreSQL."""
    settings, lanes = topology.settings, _lanes(topology, "warehouse")
    others = value("warehouse", "reader_connections", settings) + value("warehouse_audience", "workers", settings)
    others += OTHER_LOGINS
    others += len(value("warehouse", "logins", settings)) * value("warehouse", "login_connections", settings)
    total = value("warehouse", "connections", settings) or _round_up(lanes * OVERLAP + others, 100)
    return WarehouseConnections(total, max(total - others, min(lanes, total - FEWEST_OTHER_LOGINS), 1), lanes + others)


def warehouse_cache_mb(topology: Topology, usual_mb: int) -> int:
    """PostgreSQL's cache. `usual_mb` is a quarter of its memory, and shrinks if the lanes need more than the rest."""
    rest_mb = 4 * usual_mb - _lanes(topology, "warehouse") * LANE_MB
    return min(usual_mb, max(rest_mb, SMALLEST_CACHE_MB))


def redis_clients(topology: Topology) -> int | None:
    """The `maxclients` of Redis and its Sentinels, or None if their default is enough."""
    limit = _round_up(_redis_connections(topology) * OVERLAP, REDIS_CLIENTS // 2)
    return limit if limit > REDIS_CLIENTS else None


def hbase_properties(topology: Topology) -> dict[str, int]:
    """The properties of hbase-site.xml whose defaults are too low. All shippers may use the same server."""
    calls = (_lanes(topology, "hbase") + most_hosts(topology, "shipper")) * OVERLAP
    threads, properties = _round_up(2 * calls + 100, DEFAULT_GATEWAY_THREADS), {}
    if threads > DEFAULT_GATEWAY_THREADS:
        properties["hbase.thrift.maxWorkerThreads"] = threads  # one for each connection
    if calls > (1 + CALLS_PER_HANDLER) * value("hbase_regionserver", "handlers", topology.settings):
        properties["hbase.ipc.server.max.callqueue.length"] = _round_up(calls, 500)
    return properties


def warnings(topology: Topology) -> Iterator[str]:
    """A line for each stated limit or size that the largest fleet exceeds."""
    shippers = most_hosts(topology, "shipper")
    for node in topology.in_group("warehouse"):
        cache_mb = value("warehouse", "shared_mb", topology.settings) or min(node.memory_mb // 4, SMALLEST_CACHE_MB)
        connections, needed_mb = warehouse_connections(topology), _lanes(topology, "warehouse") * LANE_MB + cache_mb
        if connections.total < connections.needed:
            yield (
                f"warning: warehouse_connections is {connections.total}, but shippers and other logins can need "
                f"{connections.needed}: remove the setting, and the limit follows the topology"
            )
        if node.memory_mb < needed_mb:
            yield (
                f"warning: {node.name} has {node.memory_mb} MiB, but the warehouse needs {needed_mb} while {shippers} "
                "shippers catch up: raise its memory_mb, or lower shipper_warehouse_lanes"
            )
    stated = re.findall(r"(?im)^\s*maxclients\s+(\d+)", "\n".join(value("redis", "extra_lines", topology.settings)))
    if stated and topology.in_group("redis") and int(stated[-1]) < (clients := _redis_connections(topology)):
        yield (
            f"warning: redis_extra_lines has maxclients {stated[-1]}, but shippers and other logins can need "
            f"{clients}: remove the line, and the limit follows the topology"
        )


def _redis_connections(topology: Topology) -> int:
    """Beside its lanes, a shipper reads polls and records its spool."""
    return _lanes(topology, "redis") + 2 * most_hosts(topology, "shipper") + OTHER_LOGINS


def _lanes(topology: Topology, sink: str) -> int:
    return most_hosts(topology, "shipper") * int(value("shipper", f"{sink}_lanes", topology.settings))


def _round_up(number: float, step: int) -> int:
    return math.ceil(number / step) * step
