"""Finds the servers of the provider ssh."""

from __future__ import annotations

from collections.abc import Callable, Collection
from typing import Any

from primetime.core.errors import UsageError
from primetime.core.hosts import host_knowledge
from primetime.drivers.ssh import site
from primetime.drivers.ssh.login import config_for
from primetime.inventory import early_logins
from primetime.inventory.locator import Locator
from primetime.inventory.model import HostAccess, HostsDown, Inventory, advice_for_down
from primetime.inventory.servers_down import down_among, survey_named, why_down


def _access_to(host: site.ReachedServer) -> HostAccess:
    return HostAccess(
        host.server.address,
        "",
        "",
        host.config,
        host.server.reached_at,
        architecture=host.architecture,
        release=host.release,
    )


class ServersLocator(Locator):
    keeps_disks = True

    def inventory(self, here: bool) -> Inventory:
        topology = self.topology
        assert topology.servers
        servers, names = topology.servers.site, {node.name for node in topology.nodes}
        if not names <= {server.name for server in servers.servers}:  # `down --node` adds undeclared ones
            surveys = servers.survey_all()
        elif (needs := host_knowledge.needs()) and not needs.has_state:
            surveys = survey_named(topology, [server.name for server in servers.in_groups(needs.groups)])
        else:
            surveys = servers.survey_promptly()
        surveyed = {host.server.name: host for host in surveys}
        declared = {
            server.name: surveyed.get(server.name)
            or site.ReachedServer(server, config_for(servers.topology, servers.login, server), site.OURS)
            for server in servers.servers
        }
        located = {name: _access_to(host) for name, host in (declared | surveyed).items()}
        if len(down := down_among(topology, surveys)) == len(located):
            raise HostsDown(topology, down)
        usable = [server.name for server in servers.servers if server.name not in down]
        early_logins.remember_servers(topology.file, {name: located[name].ssh_config for name in usable})
        controllers, unsurveyed = topology.servers.controllers, frozenset(located.keys() - surveyed.keys())
        return Inventory(topology, located, str(topology.network), controllers, down=down, unsurveyed=unsurveyed)

    def start_lookup(self) -> None:
        assert self.topology.servers
        self.topology.servers.site.start_surveys()

    def ssh_config(self, name: str) -> str:
        surveyed = survey_named(self.topology, [name]) or self._survey_undeclared(name)
        if not surveyed:
            self.topology.require_nodes([name])
        [host] = surveyed
        if host.state != site.OURS:
            raise UsageError(f"{self.topology.name}: {name} is not running", self.advice_for_stopped([name]))
        return host.config

    def _survey_undeclared(self, name: str) -> list[site.ReachedServer]:
        """The server that was claimed under this name, if it answers."""
        assert self.topology.servers
        surveys = self.topology.servers.site.survey_all()
        return [each for each in surveys if each.server.name == name and each.state == site.OURS]

    def advice_for_stopped(self, names: Collection[str]) -> str:
        surveys = survey_named(self.topology, names)
        return advice_for_down(self.topology, {each.server.name: why_down(each) for each in surveys})

    def lost_among(self, undeclared: Collection[str]) -> list[str]:
        assert self.topology.servers
        silent = {
            each.server.name for each in self.topology.servers.site.survey_all() if each.state == site.UNREACHABLE
        }
        return [name for name in undeclared if name in silent]

    def host_data(self, inventory: Inventory) -> dict[str, Any]:
        return super().host_data(inventory) | {"is_guest": True, "is_network_shared": True}

    def dns_targets(
        self, inventory: Callable[[], Inventory], entrance: Callable[[], list[tuple[str, int]]]
    ) -> set[str]:
        return set()  # servers are often behind address translation; a burst shows where the name leads
