"""Tells from their surveys which servers are down."""

from __future__ import annotations

from collections.abc import Collection

from primetime.core.errors import NotAsDeclared
from primetime.drivers.ssh import site
from primetime.inventory.model import SILENT, UNCLAIMED
from primetime.topology import Topology


def why_down(server: site.ReachedServer) -> str:
    """The reason in `Inventory.down` for a server that cannot be used."""
    if server.state != site.UNREACHABLE:
        return UNCLAIMED
    return SILENT if server.is_silent else server.problem


def down_among(topology: Topology, surveys: Collection[site.ReachedServer]) -> dict[str, str]:
    """The servers that cannot be used, with the reasons. NotAsDeclared if one belongs to others."""
    for host in surveys:
        if host.state == site.FOREIGN:
            raise NotAsDeclared(f"{host.server} {host.problem}", hint=f"run {topology.command('doctor')}")
    return {host.server.name: why_down(host) for host in surveys if host.state != site.OURS}


def survey_named(topology: Topology, names: Collection[str]) -> list[site.ReachedServer]:
    """The state of these declared servers. No other one is asked."""
    assert topology.servers
    named = [server for server in topology.servers.site.servers if server.name in names]
    return topology.servers.site.survey(named) if named else []
