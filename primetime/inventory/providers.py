"""Chooses the libcloud driver for a topology's provider.

Hosts may be created with another provider than the file declares (`demo --provider vagrant:lxc`). Until `down`, every
command then uses that provider.
"""

from __future__ import annotations

import os
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple, cast

from primetime.core.errors import UsageError
from primetime.core.paths import STATE, process_folder
from primetime.drivers.nspawn import machine
from primetime.drivers.nspawn.state import Network
from primetime.drivers.processes.driver import ProcessDriver
from primetime.drivers.vagrant import containers, project
from primetime.topology import Topology, as_processes, processes
from primetime.topology.abilities import Ability
from primetime.topology.parsing.validate_values import problem_of_provider
from primetime.topology.providers import PROVIDERS, create_part

if TYPE_CHECKING:
    from primetime.drivers.base import MachineDriver


class ExistingHost(NamedTuple):
    state: str  # as in libcloud, such as "running"
    ssh_config: str


def existing_hosts(topology: Topology) -> dict[str, ExistingHost]:
    """The nodes of a topology's driver, by name. Those of nspawn are read without libcloud, which is slow to import."""
    if provider_of(topology) != "nspawn":
        nodes = driver_for(topology).list_nodes()
        return {node.name: ExistingHost(str(node.state), str(node.extra.get("ssh_config", ""))) for node in nodes}
    network = Network(topology.name)
    hosts = {}
    for record in network.records():
        state = "running" if machine.is_running(network, record.name) else "stopped"
        hosts[record.name] = ExistingHost(state, str(network.ssh_config))
    return hosts


def driver_for(topology: Topology) -> MachineDriver:
    """The libcloud driver for a topology's local hosts or servers. UsageError for a topology on EC2."""
    return cast("MachineDriver", create_part(topology, "driver"))


def _libcloud_driver(kind: str, topology: Topology, **options: Any) -> object:
    from libcloud.compute.providers import get_driver  # imported late: most commands only need the hosts' addresses

    return get_driver(kind)(topology.name, **options)


def hosts_driver(topology: Topology) -> object:
    kind, _, by = provider_of(topology).partition(":")
    of_vagrant = {"ex_provider": by, "ex_topology": topology} if by else {}
    return _libcloud_driver(kind, topology, ex_cidr=topology.network, **of_vagrant)


def servers_driver(topology: Topology) -> object:
    assert topology.servers
    site = topology.servers.site
    return _libcloud_driver("ssh", topology, ex_servers=site.servers, ex_login=site.login)


def no_driver(topology: Topology) -> object:
    raise UsageError(f"{topology.name} is on EC2, but this command only works for local hosts")


def processes_driver(topology: Topology) -> object:
    return ProcessDriver(topology.name)


def provider_of(topology: Topology) -> str:
    """The provider of a topology's existing hosts, or else the declared one."""
    if topology.servers or not topology.can(Ability.LOG_IN):  # local hosts of the same name are another cluster
        return topology.provider
    return remembered(topology.name) or topology.provider


def remembered(name: str) -> str:
    """The provider with which a topology's hosts were created; empty if there are none."""
    if process_folder(name).is_dir():
        return processes.PROVIDER
    if not os.access(STATE, os.X_OK) and STATE.exists():
        return ""  # only root can tell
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
    for provider, title in (("ec2", "EC2"), ("ssh", "ssh")):
        if provider in (topology.provider, wanted):
            cause = f"{topology.name} cannot switch to or from {title}"
            raise UsageError(f"--provider chooses between local providers: {cause}")
    if wanted not in PROVIDERS:
        raise UsageError(f"--provider {wanted}: unknown provider", hint=problem_of_provider(wanted))
    has = remembered(topology.name)
    if has not in ("", wanted):
        raise UsageError(
            f"{topology.name} already runs in {has}, not {wanted}",
            hint=f"remove it first with {topology.command('down')}",
        )
    if wanted == processes.PROVIDER:
        return as_processes(topology)
    if not topology.can(Ability.LOG_IN):
        raise UsageError(
            f"{topology.name} declares provider: processes", f"write provider: {wanted} in {topology.file}"
        )
    return replace(topology, provider=wanted)


def state_folder(topology: Topology) -> Path:
    """The folder of a local cluster's records, which `down` deletes."""
    return Network(topology.name).folder if topology.can(Ability.LOG_IN) else process_folder(topology.name)
