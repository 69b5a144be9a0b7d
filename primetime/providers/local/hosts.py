"""Hosts of a local topology: create, start and remove them, and find leftovers."""

from __future__ import annotations

import os
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Protocol, cast, runtime_checkable

from primetime import artifacts
from primetime.core import distributions
from primetime.core.errors import NotAsDeclared
from primetime.core.guards import interruptions
from primetime.core.messages.progress import Progress
from primetime.core.parallel import in_parallel
from primetime.drivers.base import MachineDriver, MakesMany, Prepares, Resizes
from primetime.drivers.vagrant import containers
from primetime.inventory import host_differences
from primetime.inventory.host_data import heap_mb
from primetime.inventory.providers import driver_for, existing_hosts
from primetime.inventory.records import cluster_record, member_record
from primetime.providers.local import expiry
from primetime.providers.local.locator import record_addresses
from primetime.rolespec import local_packages
from primetime.rolespec.settings import local_host_packages
from primetime.topology import NodeSpec, Topology, advice
from primetime.topology.membership import Membership
from primetime.topology.secrets import topology as secrets

REPLACING = "replacing"  # the record with the host whose replacement has not ended
FULLEST = 0.9  # share of its new memory that a host may use when it shrinks


@runtime_checkable
class RepairsNetwork(Protocol):
    """A driver whose hosts depend on this machine's firewall."""

    def ex_repair_network(self) -> None: ...


@dataclass(frozen=True)
class HostDifference:
    """A difference between the declared and the existing hosts, and the action that removes it."""

    action: str  # "create", "resize", "replace" or "start"
    node: NodeSpec
    difference: str = ""  # of its size or release
    roles: tuple[str, ...] = ()  # as the topology's file has them

    def __str__(self) -> str:
        if self.difference:
            return f"{self.action} {self.node.name} ({self.difference})"
        return f"{self.action} {self.node.name} ({self.node.memory_mb} MiB: {', '.join(self.roles)})"


def plan(topology: Topology, found: dict[str, str]) -> list[HostDifference]:
    """Steps from the existing hosts (node name → libcloud state) to the declared ones."""
    steps, resized = [], host_differences.resized(topology)
    for node in topology.nodes:
        if node.name in found and node.name in resized:
            steps.append(HostDifference("resize", node, resized[node.name]))
        roles = topology.written_roles.get(topology.group_of(node), ())
        if node.name not in found:
            steps.append(HostDifference("create", node, roles=roles))
        elif found[node.name] != "running":
            steps.append(HostDifference("start", node, roles=roles))
    return steps


def plan_replacements(topology: Topology) -> list[HostDifference]:
    """The further steps of `up --yes`."""
    reasons = {cluster_record.read(topology, REPLACING): "interrupted"}
    for name, release in host_differences.outdated(topology).items():
        reasons[name] = f"{release} to {topology.image}, with its data"
    return [HostDifference("replace", node, reasons[node.name]) for node in topology.nodes if node.name in reasons]


def existing_states(topology: Topology) -> dict[str, str]:
    """Node name → libcloud state of every existing host of this topology."""
    return {name: host.state for name, host in existing_hosts(topology).items()}


def count_resizes(topology: Topology) -> int:
    """The number of hosts that `up` would resize."""
    resized = host_differences.resized(topology)
    return len(resized.keys() & existing_states(topology).keys()) if resized else 0


def list_undeclared(topology: Topology, found: Iterable[str]) -> list[str]:
    """Hosts that exist but are not declared (any more)."""
    return sorted(set(found) - {node.name for node in topology.nodes})


def up(topology: Topology, progress: Progress, *, wait: bool = True, plain: bool = False) -> int:
    """Create, resize and start the declared hosts; returns the number of hosts that were changed.

    With `wait`, returns when all hosts accept SSH connections. New hosts start with the packages of their roles
    installed, unless `plain` is set. Raises NotAsDeclared at the end if there are undeclared hosts.
    """
    for node in topology.nodes:
        heap_mb(node)  # fails for a host that is too small for its daemons, before anything is created
    driver = driver_for(topology)
    created = secrets.make_missing(topology)
    if created:
        progress(f"created secrets: {', '.join(created)}")
    exists = existing_states(topology)
    _require_addresses(topology, driver)
    if refused := host_differences.unchangeable(topology):
        raise NotAsDeclared("\n".join(map(str, refused)))
    interruptions.announce_first_change(topology.name)
    if isinstance(driver, RepairsNetwork):
        driver.ex_repair_network()
    steps = plan(topology, exists)
    resizes = [step for step in steps if step.action == "resize"]
    _resize(topology, driver, resizes, progress)
    steps = [step for step in steps if step not in resizes]
    image = driver.ex_ensure_image(topology.image, progress=progress) if steps else None
    with ThreadPoolExecutor(max_workers=8) as pool:
        new = {step.node.groups for step in steps if step.action == "create"}
        if isinstance(driver, Prepares) and not plain:
            prepared = prepare_layers(driver, new, image, progress)
            _apply_steps(driver, steps, image, pool, progress, prepared)
        else:
            fetched = pool.submit(_fetch_debs, steps, image, progress)
            _apply_steps(driver, steps, image, pool, progress, _ordinary_layers(driver, new, image, progress))
            fetched.result()
    extra = list_undeclared(topology, exists)
    nodes = driver.list_nodes()
    record_addresses(topology, {node.name: str(node.extra["address"]) for node in nodes})
    if not exists:  # spares the first converge a survey
        member_record.write(topology, Membership([node.name for node in topology.nodes]))
    if wait:
        driver.ex_wait_for_ssh([node for node in nodes if node.name not in extra])
    if extra:
        from primetime.providers.local import changes  # imported late: it loads the converge

        raise NotAsDeclared(f"{topology.name}: the declared hosts are up", changes.undeclared_sentence(topology, extra))
    return len({step.node.name for step in (*resizes, *steps)})


def _resize(topology: Topology, driver: Any, steps: list[HostDifference], progress: Progress) -> None:
    """Give running hosts their new limits without a restart. NotAsDeclared, before any change, if one would not fit."""
    if not steps or not isinstance(driver, Resizes):
        return
    nodes = {step.node.name: step.node for step in steps}
    existing = {node.name: node for node in cast("MachineDriver", driver).list_nodes() if node.name in nodes}
    for name, node in nodes.items():
        is_shrinking = node.memory_mb < existing[name].extra["memory_mb"]
        if is_shrinking and (used_mb := driver.ex_used_mb(existing[name])) > node.memory_mb * FULLEST:
            raise NotAsDeclared(
                f"{name} uses {used_mb} MiB, too much for {node.memory_mb}, so no host was changed",
                hint=f"let {topology.command('converge')} make its services smaller first, or declare more memory",
            )
    for step in steps:
        progress(str(step))
        driver.ex_resize(existing[step.node.name], step.node.memory_mb, step.node.cpus, step.node.cpu_weight)


def prepare(topology: Topology, progress: Progress) -> None:
    """Create the network and the image that the hosts need."""
    driver = driver_for(topology)
    driver.ex_create_network()
    driver.ex_ensure_image(topology.image, progress=progress)


def prepare_layers(
    driver: Any, new: set[tuple[str, ...]], image: Any, progress: Progress
) -> dict[tuple[str, ...], list[str]]:
    """Return image layers with the packages and archives of each host's roles, so that no converge waits for them."""
    from primetime.artifacts import jvm_class_archive  # imported late, for a quick start

    kinds = sorted(new, key=lambda groups: not jvm_class_archive.units(groups))  # hosts with Java take longest

    def prepare(groups: tuple[str, ...]) -> list[str]:
        wanted = local_host_packages(groups, distributions.release(image.id))
        driver.ex_prepare(image, wanted, [], [], progress)  # another thread may still be fetching the jars
        built = artifacts.ensure(groups, image.id, progress)
        tars, jvms = artifacts.tars_to_unpack(groups, built), jvm_class_archive.units(groups)
        return list(driver.ex_prepare(image, wanted, tars, jvms, progress))

    with ThreadPoolExecutor(os.cpu_count()) as pool:
        return dict(zip(kinds, pool.map(prepare, kinds), strict=True))


def _ordinary_layers(
    driver: Any, new: set[tuple[str, ...]], image: Any, progress: Progress
) -> dict[tuple[str, ...], list[str]]:
    """Return the layers of plain hosts: only the packages that a project's code finds on any server."""
    wanted = {groups: local_packages.ordinary(groups) for groups in new if isinstance(driver, Prepares)}
    return {groups: driver.ex_prepare(image, names, [], [], progress) for groups, names in wanted.items() if names}


def _apply_steps(
    driver: Any,
    steps: list[HostDifference],
    image: Any,
    pool: ThreadPoolExecutor,
    progress: Progress,
    prepared: dict[tuple[str, ...], list[str]],
) -> None:
    """Carry out the steps, in one call if the driver supports it."""
    if isinstance(driver, MakesMany):
        for step in steps:
            progress(str(step))
        if steps:
            driver.ex_create_nodes([step.node.name for step in steps], progress)
        return
    nodes = {node.name: node for node in driver.list_nodes()}

    def take(step: HostDifference) -> None:
        progress(str(step))
        if step.action == "create":
            size = driver.ex_size(step.node.memory_mb, step.node.cpus, step.node.cpu_weight)
            layers = {"ex_prepared": prepared[step.node.groups]} if step.node.groups in prepared else {}
            driver.create_node(step.node.name, size=size, image=image, ex_address=step.node.address, **layers)
        else:
            driver.start_node(nodes[step.node.name])

    list(pool.map(take, steps))


def _require_addresses(topology: Topology, driver: Any) -> None:
    """NotAsDeclared if the network or a host has other addresses than declared: they cannot change later."""
    made = driver.ex_network()
    declared = {node.name: node.address for node in topology.nodes if node.address}
    differ = [
        f"{node.name} has {node.extra['address']}, not {declared[node.name]}"
        for node in driver.list_nodes()
        if declared.get(node.name) not in (None, node.extra["address"])
    ]
    if made and topology.network not in (None, made["cidr"]):
        differ.append(f"its network is {made['cidr']}, not {topology.network}")
    if differ:
        raise NotAsDeclared(
            f"{topology.name} has other addresses than declared: {', '.join(differ)}",
            hint="declare the existing ones, or "
            + advice.deleting(topology, f"remove everything with {topology.command('down')} and create it again"),
        )


def _fetch_debs(steps: list[HostDifference], image: Any, progress: Progress) -> None:
    """Download the packages of new hosts while they boot, if their image is on this machine."""
    if image is not None and "root" in image.extra:
        new = [step.node.groups for step in steps if step.action == "create"]
        artifacts.ensure_debs(new, image.id, Path(image.extra["root"]), progress)


def stop(topology: Topology, progress: Progress) -> None:
    """Shut every host of a topology down. Their data, addresses and network stay."""
    driver: Any = driver_for(topology)
    nodes = [node for node in driver.list_nodes() if node.state != "stopped"]
    progress(f"stop {', '.join(node.name for node in nodes)}")
    if isinstance(driver, MakesMany):
        driver.ex_stop_nodes(nodes, progress)
    else:
        in_parallel(driver.stop_node, nodes)


def down(topology: Topology, progress: Progress) -> None:
    """Remove every host of a topology and its network, and cancel a scheduled removal."""
    expiry.end(topology.name)
    driver = driver_for(topology)
    nodes = driver.list_nodes()

    def remove(node: Any) -> None:
        progress(f"remove {node.name}")
        driver.destroy_node(node)

    if isinstance(driver, MakesMany):
        driver.ex_destroy_nodes(nodes, progress)
    else:
        in_parallel(remove, nodes)
    driver.ex_destroy_network()


def remaining(topology: Topology) -> list[str]:
    """Leftovers of a topology on this machine, a sentence each; empty after a complete removal."""
    from primetime.drivers.nspawn import leftovers  # imported late, for a quick start

    return [*leftovers.find(topology.name), *containers.remaining(topology.name)]
