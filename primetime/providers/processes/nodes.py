"""Configures and starts the nodes of a cluster. There is no converge: `up` restarts those whose files change."""

from __future__ import annotations

import shutil
from concurrent.futures import ThreadPoolExecutor
from functools import cache

from primetime.artifacts import jvm_class_archive, loops, programs
from primetime.core import architectures, notices
from primetime.core.errors import PrimetimeError
from primetime.core.guards import interruptions
from primetime.core.guards.interruptions import Interruption
from primetime.core.messages.progress import Progress
from primetime.drivers.processes.driver import ProcessDriver
from primetime.drivers.processes.node import SPOOL
from primetime.inventory import lowered_limits
from primetime.inventory.model import HostAccess, Inventory
from primetime.inventory.records import converge_record
from primetime.providers.processes.addresses import allocate
from primetime.providers.processes.setup import NodeSetup
from primetime.rolespec import template_copies
from primetime.topology import Topology, as_processes
from primetime.topology.secrets import earlier
from primetime.topology.secrets import topology as secrets


def fetch_programs(topology: Topology, progress: Progress) -> None:
    """Fill the cache with everything that the topology's nodes run."""
    with ThreadPoolExecutor(max_workers=1) as pool:
        compiled = pool.submit(_compile_library) if topology.in_group("collector") else None
        if set(programs.SERVERS.groups) & set(topology.all_groups()):
            programs.SERVERS.ensure(progress)
        if topology.in_group("hbase"):
            jvm_class_archive.ensure_local(progress)
    if compiled and (problem := compiled.result()):
        notices.send(f"collectors and shippers are slower without their compiled library: {problem}")


@cache  # a command tries only once
def _compile_library() -> str:
    """Return why the library could not be built, or an empty string."""
    try:
        loops.ensure(architectures.local())
    except (PrimetimeError, OSError) as error:
        return str(error).partition("\n")[0]
    return ""


def plan(topology: Topology) -> list[str]:
    """Return the steps of `up`."""
    driver = ProcessDriver(topology.name)
    if not driver.nodes():
        return [f"create {node.name}" for node in topology.nodes]
    lowered_limits.confirm(as_processes(topology), dry=True)
    addresses = allocate(topology, driver).addresses
    steps = [_step(setup) for setup in _setups(topology, driver, addresses)]
    return [step for step in steps if step]


def list_interruptions(topology: Topology) -> list[Interruption]:
    """The steps of `up` that restart a running node."""
    driver = ProcessDriver(topology.name)
    if not any(node.is_running for node in driver.nodes()):
        return []
    setups = _setups(as_processes(topology), driver, allocate(topology, driver).addresses)
    return [Interruption(f"restart {each.spec.name}") for each in setups if each.process.is_running and _step(each)]


def up(topology: Topology, progress: Progress, *, only_stores: bool = False) -> int:
    """Start all nodes, wait until they serve, and return how many were started.

    After an error or Ctrl-C, those are stopped again. Their data stays.
    """
    driver = ProcessDriver(topology.name)
    fetch_programs(topology, progress)
    secrets.make_missing(topology)
    interruptions.announce(topology.name, list_interruptions(topology))
    interruptions.announce_first_change(topology.name)
    driver.ex_heal()
    lowered_limits.confirm(as_processes(topology))
    for node in driver.nodes():
        if not node.is_running:
            node.kill()  # services that have outlived their supervisor would hold the ports
    record = allocate(topology, driver)
    driver.save(record)
    setups = _setups(as_processes(topology), driver, record.addresses)
    started = []
    try:
        # The stores come first, because a shipper pauses after each failure to reach them.
        for is_store in (True,) if only_stores else (True, False):
            wave = [setup for setup in setups if bool({"hbase", "redis"} & {*setup.spec.groups}) == is_store]
            for setup in filter(_step, wave):
                progress(_step(setup))
                started.append(setup.process)
                setup.process.kill()
                setup.apply()
                setup.process.start()
            for setup in wave:
                progress(f"waiting for {setup.spec.name}")
                for finish in setup.after_start:
                    finish()
    except BaseException:
        for node in started:
            node.kill()
        raise
    if not only_stores:
        running = as_processes(topology)
        converge_record.note_converged(running, converge_record.declared(running))
        earlier.drop_unneeded(running, [node.name for node in running.nodes])
    return len(started)


def stop_and_clear_spools(topology: Topology) -> None:
    """Stop the nodes that have a spool, and delete it."""
    for node in ProcessDriver(topology.name).nodes():
        if (node.folder / SPOOL).exists():
            node.kill()
            shutil.rmtree(node.folder / SPOOL)


def _setups(topology: Topology, driver: ProcessDriver, addresses: dict[str, str]) -> list[NodeSetup]:
    template_copies.require_no_programs()
    located = {name: HostAccess(address, "", "", "") for name, address in addresses.items()}
    inventory = Inventory(topology, located, driver.record().network, ())
    return [NodeSetup(inventory, node, driver.node(node.name)) for node in topology.nodes]


def _step(setup: NodeSetup) -> str:
    if not setup.process.is_running:
        return f"{'start' if setup.process.folder.exists() else 'create'} {setup.spec.name}"
    return "" if setup.is_applied else f"restart {setup.spec.name} with its new configuration"
