"""Gives hosts of nspawn the system of a newer release, with their data folders."""

from __future__ import annotations

from libcloud.compute.base import Node

from primetime.converge import converge
from primetime.converge.removal.record import Record
from primetime.core.errors import PrimetimeError
from primetime.core.messages.progress import Progress, prefixed
from primetime.drivers.nspawn.driver import NspawnNodeDriver
from primetime.inventory import host_differences
from primetime.inventory.live import live
from primetime.inventory.model import Inventory
from primetime.inventory.only_copies import OnlyCopy
from primetime.inventory.records import cluster_record
from primetime.maintenance.replacement import list_unkept
from primetime.providers.local import hosts
from primetime.rolespec.built_in import is_built_in
from primetime.rolespec.settings import data_dirs
from primetime.topology import NodeSpec, Topology
from primetime.verify import readiness, stopped_services


class LocalMachines:
    """See `maintenance.replacement.Machines`. With `plain`, new hosts lack the preinstalled packages."""

    def __init__(self, topology: Topology, progress: Progress, plain: bool) -> None:
        self.topology, self._progress, self._plain = topology, progress, plain
        self._driver = NspawnNodeDriver(topology.name)
        self._image = self._driver.ex_ensure_image(topology.image, progress)
        self._layers: dict[tuple[str, ...], list[str]] = {}
        self._kept: dict[str, list[str]] = {}

    def inventory(self) -> Inventory:
        return live(self.topology)

    def list_behind(self) -> list[str]:
        return list(host_differences.outdated(self.topology))

    def read_turn(self) -> str:
        return cluster_record.read(self.topology, hosts.REPLACING)

    def write_turn(self, node: NodeSpec, has_begun: bool) -> None:
        cluster_record.write(self.topology, hosts.REPLACING, node.name if has_begun else "")

    def prepare(self, inventory: Inventory, node: NodeSpec, roles: Record) -> list[OnlyCopy]:
        with_data = [group for group in roles.roles if data_dirs([group]) or not is_built_in(group)]
        folders = {*data_dirs(node.groups), *(path for group in with_data for path in roles.roles[group].data)}
        if "backup" in node.groups and (place := str(self.topology.settings.get("backup_to"))).startswith("/"):
            folders.add(place)
        self._kept[node.name] = sorted(folders)
        if not self._plain:
            self._layers |= hosts.prepare_layers(self._driver, {node.groups}, self._image, self._progress)
        return list_unkept(inventory.host(node.name), roles, folders)

    def discard(self, node: NodeSpec) -> None:
        layers = self._layers.get(node.groups, ())
        try:
            self._driver.ex_rebuild(self._find(node), self._image, self._kept[node.name], layers)
        finally:
            self._driver.ex_wait_for_ssh([self._find(node)])

    def complete(self, node: NodeSpec) -> None:
        topology = self.topology
        report = converge(topology, limit=[node.name], progress=prefixed(self._progress, f"{node.name}: "))
        report = stopped_services.add_failures(report, topology)
        if report.failures:
            raise PrimetimeError(f"the new {node.name} has its data, but its converge failed:\n{report.complaint()}")
        readiness.wait_after(report, topology, self._progress, [node.name])

    def _find(self, node: NodeSpec) -> Node:
        return next(found for found in self._driver.list_nodes() if found.name == node.name)
