"""Chooses the libcloud driver for a topology's provider.

Hosts may be created with another provider than the file declares (`demo --provider vagrant:lxc`). Until `down`, every
command then uses that provider.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any

from primetime.core.errors import UsageError
from primetime.drivers.nspawn.state import Network
from primetime.drivers.vagrant import containers, project
from primetime.topology import Topology
from primetime.topology.abilities import Ability, abilities_of
from primetime.topology.validate_values import PROVIDERS, problem_of_provider

if TYPE_CHECKING:
    from primetime.drivers.base import MachineDriver


def driver_for(topology: Topology) -> MachineDriver:
    """The libcloud driver for a topology's local hosts or servers. UsageError for a topology on EC2."""
    if topology.can(Ability.MANAGE_ACCOUNT):
        raise UsageError(f"{topology.name} is on EC2, but this command only works for local hosts")
    from libcloud.compute.providers import get_driver  # imported late: most commands only need the hosts' addresses

    kind, _, by = provider_of(topology).partition(":")
    if topology.servers:
        site = topology.servers.site
        driver: Any = get_driver(kind)(topology.name, ex_servers=site.servers, ex_login=site.login)
    elif kind == "vagrant":
        file, nodes = topology.file, [node.name for node in topology.nodes]
        driver = get_driver(kind)(
            topology.name, ex_provider=by, ex_topology=file, ex_cidr=topology.network, ex_nodes=nodes
        )
    else:
        driver = get_driver(kind)(topology.name, ex_cidr=topology.network)
    made: MachineDriver = driver
    return made


def provider_of(topology: Topology) -> str:
    """The provider of a topology's existing hosts, or else the declared one."""
    if topology.servers:  # local hosts of the same name are another cluster
        return topology.provider
    return remembered(topology.name) or topology.provider


def remembered(name: str) -> str:
    """The provider with which a topology's hosts were created; empty if there are none."""
    network = Network(name)
    if made := project.recorded(name):
        return f"vagrant:{made.provider}"
    if containers.named(name):  # the record is missing, for example after an interrupted command
        return "vagrant:lxc"
    return "nspawn" if network.records() else ""


def choose(topology: Topology, wanted: str | None) -> Topology:
    """The topology with another local provider. UsageError if it is unknown, or if the hosts exist in another one."""
    if wanted is None:
        return topology
    if topology.can(Ability.MANAGE_ACCOUNT) or wanted == "ec2":
        raise UsageError(f"--provider chooses between local providers: {topology.name} cannot switch to or from EC2")
    if not topology.can(Ability.RUN_HERE) or Ability.RUN_HERE not in abilities_of(wanted):
        raise UsageError(f"--provider chooses between local providers: {topology.name} cannot switch to or from ssh")
    if wanted not in PROVIDERS:
        raise UsageError(f"--provider {wanted}: unknown provider", hint=problem_of_provider(wanted))
    has = remembered(topology.name)
    if has not in ("", wanted):
        raise UsageError(
            f"{topology.name} already runs in {has}, not {wanted}",
            hint=f"remove it first with {topology.command('down', '--yes')}",
        )
    return replace(topology, provider=wanted)
