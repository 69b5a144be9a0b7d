"""The steps of `demo reset`, which restores the seeded state of a local cluster.

It clears the stores and sends the seed events again, which is faster than snapshots of disks or tables
(docs/performance.md). Each step can be interrupted and repeated.
"""

from __future__ import annotations

import functools
from collections.abc import Callable, Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from typing import Any

import redis

from primetime.core.errors import PrimetimeError
from primetime.core.messages.progress import Progress
from primetime.core.parallel import in_parallel
from primetime.core.plurals import plural
from primetime.core.waiting import load_factor, pause
from primetime.data.storage.hbase import admin
from primetime.data.storage.tables.ledger import everything
from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.clients.redis import client_of, translate_redis_errors
from primetime.inventory.model import Inventory
from primetime.inventory.providers import driver_for, provider_of
from primetime.inventory.records import cluster_record
from primetime.providers.local import extra_collector, hosts, orphaned_spools
from primetime.providers.local.spool_disk import SpoolDisk, image_of
from primetime.rolespec.settings import value
from primetime.shows.ledger import spool_survey
from primetime.shows.ledger.segment_status import reconcile_segments
from primetime.shows.rehearsal.seeding import state_hash
from primetime.shows.rehearsal.seeding.plant_seed import RETRY_S, ShouldGiveUp, retry_until_available
from primetime.topology import NodeSpec, Topology
from primetime.topology.abilities import Ability

BATCH = 1_000
STORE_START_TIMEOUT_S = 90.0  # a killed store is back after about 25 s
RESPONSE_TIMEOUT_S = 20.0  # a host boots within 3 s
_SPOOL_UNITS = "primetime-shipper primetime-collector"
# Units with data of past events; each has its own folder in /var/lib.
_MONITORING_UNITS = ("primetime-prometheus", "primetime-alertmanager")
_DATA_BY_GROUP = {
    "collector": "the spool",
    "hbase_regionserver": "all rows of HBase",
    "redis": "all keys of Redis",
    "warehouse": "the warehouse",
    "moto": "all queues and buckets",
    "monitoring": "all metrics and alerts",
}


def require_machines(topology: Topology) -> None:
    """Raise PrimetimeError if there is nothing to reset."""
    if not topology.can(Ability.RUN_HERE):
        raise PrimetimeError(f"{topology.name} has provider {topology.provider}, and reset works for local hosts only")
    if not hosts.existing_states(topology):
        raise PrimetimeError(f"{topology.name} is not running", hint=f"start it with {topology.command('demo')}")


def planned_deletions(topology: Topology) -> list[str]:
    """Name the data and the hosts that a reset deletes."""
    data = []
    for node in topology.nodes:
        data += [f"{what} on {node.name}" for group, what in _DATA_BY_GROUP.items() if group in node.groups]
    undeclared = hosts.list_undeclared(topology, hosts.existing_states(topology))
    return [*data, *(f"{name}, which is not declared" for name in undeclared)]


def end_faults(topology: Topology, progress: Progress) -> list[str]:
    """Delete undeclared hosts, and end injected faults. Returns a sentence for each repair."""
    driver = driver_for(topology)
    nodes = {node.name: node for node in driver.list_nodes()}
    done = []
    for name in hosts.list_undeclared(topology, {name: "" for name in nodes}):
        progress(f"deleting {name}")
        driver.destroy_node(nodes.pop(name))
        done.append(f"deleted {name}, which is not declared")
    extra_collector.forget(topology.name)
    if driver.ex_breaks:
        faults = [str(fault) for node in nodes.values() for fault in node.extra.get("faults", ())]
        driver.ex_heal()
        done += [f"ended fault: {fault}" for fault in dict.fromkeys(faults)]
    return done


def heal(topology: Topology, progress: Progress) -> list[str]:
    """End all faults, and start or create all hosts. Returns a sentence for each repair."""
    done = end_faults(topology, progress)
    driver = driver_for(topology)
    nodes = hosts.existing_states(topology)
    allow_hdfs_format(topology, [node.name for node in topology.nodes if node.name not in nodes])
    started = hosts.up(topology, progress, wait=False)
    done += [f"created or started {plural(started, 'host')}"] if started else []
    done += recreate_hosts(topology, _unreachable_hosts(driver), progress)
    orphaned_spools.forget(topology)
    return done


def recreate_hosts(topology: Topology, broken: Mapping[str, str], progress: Progress) -> list[str]:
    """Create hosts (name → what is wrong) again from their image. Returns a sentence for each."""
    driver = driver_for(topology)
    done = []
    nodes = {node.name: node for node in driver.list_nodes()}
    for name, problem in broken.items():
        progress(f"deleting {name}, which is beyond repair: {problem}")
        driver.destroy_node(nodes[name])
        done.append(f"{name} created again")
    if done:
        allow_hdfs_format(topology, broken)
        hosts.up(topology, progress)
    return done


def allow_hdfs_format(topology: Topology, made: Iterable[str]) -> None:
    """Let HDFS format itself again if its only NameNode was re-created: a reset keeps no stored data."""
    namenodes = [node.name for node in topology.in_group("hdfs_namenode")]
    if len(namenodes) == 1 and set(namenodes) & set(made):
        cluster_record.write(topology, "hdfs", cluster_record.NEW)


def _unreachable_hosts(driver: Any) -> dict[str, str]:
    """Running hosts whose ssh does not answer, with the error."""
    return _errors_by_node(
        lambda node: driver.ex_wait_for_ssh([node], RESPONSE_TIMEOUT_S * load_factor()), driver.list_nodes()
    )


def clear_hosts(inventory: Inventory, progress: Progress) -> dict[str, str]:
    """Empty spools, queues, buckets and metrics, and restart their services. Returns the errors by host."""
    progress("clearing spools and metrics")
    return _errors_by_node(functools.partial(_clear_host, inventory), inventory.topology.nodes)


def _errors_by_node(work: Callable[[Any], None], nodes: Iterable[Any]) -> dict[str, str]:
    """Work on all nodes at once, and return the errors by node."""

    def attempt(node: Any) -> tuple[str, str]:
        try:
            work(node)
        except PrimetimeError as error:
            return node.name, str(error)
        return node.name, ""

    return {name: error for name, error in in_parallel(attempt, list(nodes)) if error}


def _clear_host(inventory: Inventory, node: NodeSpec) -> None:
    run = inventory.host(node.name).run
    run("systemctl show -P Version")  # fails now on a broken host, instead of later in the converge
    if {"collector", "shipper"} & set(node.groups):
        _clear_spool(inventory, node.name, run)
    if "warehouse" in node.groups:
        run("systemctl stop primetime-settle.timer primetime-settle || true")
        run(_restart_empty("primetime-warehouse", "/var/lib/primetime-warehouse"))
        run(_restart_empty("primetime-settle.timer", "/var/lib/primetime-shows"))
    if "moto" in node.groups:
        run("systemctl restart primetime-moto || true")  # it has queues and buckets only in memory
    if "monitoring" in node.groups:
        run("\n".join(_restart_empty(unit, f"/var/lib/{unit}") for unit in _MONITORING_UNITS))


def _clear_spool(inventory: Inventory, node: str, run: Callable[[str], str]) -> None:
    """Create a new spool. It gets a new name, so neither the ledger nor earlier rehearsals refer to it."""
    spool = str(value("collector", "spool_path", inventory.topology.settings))
    if provider_of(inventory.topology) == "nspawn":
        machine: Any = next(
            candidate for candidate in driver_for(inventory.topology).list_nodes() if candidate.name == node
        )
        SpoolDisk(image_of(machine), run, spool).detach()
    run(_restart_empty(_SPOOL_UNITS, spool))


def _restart_empty(units: str, folder: str) -> str:
    """A command that restarts units with an empty folder. Missing or failing units are left to the next converge."""
    clear = f"test ! -d {folder} || find {folder} -mindepth 1 -delete"
    return f"systemctl stop {units} || true; {clear}; systemctl start --no-block {units} || true"


def clear_data(inventory: Inventory, should_give_up: ShouldGiveUp, progress: Progress) -> int:
    """Empty HBase and Redis, and return the number of Redis keys removed. Waits for stores that are still starting."""
    progress("clearing HBase and Redis")
    with ThreadPoolExecutor(max_workers=4) as pool:
        cleared = pool.submit(_clear_counts, inventory, should_give_up)
        if inventory.topology.in_group("hbase_thrift"):
            with closing(hbase_of(inventory, keep_silent=True)) as hbase:
                host, port = retry_until_available(hbase.answering_address, should_give_up)
            tables = retry_until_available(functools.partial(admin.tables, host, port), should_give_up)

            def truncate(name: str) -> None:
                retry_until_available(functools.partial(admin.truncate_table, host, port, name), should_give_up)
                progress(f"emptied table {name}")

            list(pool.map(truncate, tables))
        return cleared.result()


def _clear_counts(inventory: Inventory, should_give_up: ShouldGiveUp) -> int:
    client = client_of(inventory)
    if client is None:
        return 0
    with translate_redis_errors():
        while True:
            try:
                return _delete_all(client)
            except redis.ConnectionError:
                if should_give_up():
                    raise
                pause(RETRY_S)


def _delete_all(client: redis.Redis) -> int:
    gone = 0
    keys = list(client.scan_iter(count=BATCH))
    for begin in range(0, len(keys), BATCH):
        gone += int(client.unlink(*keys[begin : begin + BATCH]))
    return gone


def unexpected_data(inventory: Inventory) -> dict[str, int]:
    """Number of items that do not belong to the seeded state, by kind. Empty unless a client sent events meanwhile."""
    with closing(hbase_of(inventory)) as hbase, ThreadPoolExecutor(1) as pool:
        spools = pool.submit(spool_survey.survey, inventory, {})
        with translate_redis_errors():
            surplus = state_hash.beside(hbase, client_of(inventory), inventory.topology.seeded)
        accounts = reconcile_segments(everything(hbase), spools.result())
    waiting = sum(account.waiting for account in accounts.segments)
    return surplus | ({"events in spools": waiting} if waiting else {})
