"""Describes the logins to a cluster's hosts for other programs: an ssh configuration, and an inventory for Ansible."""

from __future__ import annotations

import re
import shlex
from pathlib import Path
from typing import Any

from primetime.core import ssh
from primetime.inventory.live import live
from primetime.inventory.model import Inventory
from primetime.topology import NodeSpec, Topology

_OF_ANSIBLE = ("all", "ungrouped")  # it defines these groups itself


def ssh_config(topology: Topology) -> str:
    """A block for each host, and none for `*`, so that an operator's own configuration can include it.

    Names end in the topology's, since other clusters have the same hosts, and ssh would take the first.
    """
    inventory = _live(topology, "export ssh-config")
    lines = [f"# The hosts of {topology.name}. Export this again when they change."]
    for node in _reachable(inventory):
        options = _options(Path(inventory.located[node.name].ssh_config).read_text(), node.name)
        if any(option.startswith("ProxyCommand ") for option in options):
            options.append("ControlPath none")  # another cluster may have a host with the same private address
        lines += ["", f"Host {node.name}.{topology.name}", *(f"  {option}" for option in options)]
    return "\n".join(lines)


def ansible_inventory(topology: Topology) -> dict[str, Any]:
    """The hosts in Ansible's YAML format, with a group for each of the topology's groups and roles."""
    inventory = _live(topology, "export ansible")
    nodes = _reachable(inventory)
    by_group: dict[str, list[str]] = {}
    by_role: dict[str, list[str]] = {}
    for node in nodes:
        by_group.setdefault(topology.group_of(node).replace("-", "_"), []).append(node.name)
        for group in node.groups:
            by_role.setdefault(group, []).append(node.name)
    groups = by_role | by_group  # as for --limit, a group's name wins over a role's
    children = {name: {"hosts": dict.fromkeys(hosts)} for name, hosts in groups.items() if name not in _OF_ANSIBLE}
    hosts = {node.name: _variables(inventory, node) for node in nodes}
    return {"all": {"hosts": hosts, "children": children}}


def _live(topology: Topology, what: str) -> Inventory:
    topology.require_hosts(what)
    return live(topology)


def _reachable(inventory: Inventory) -> list[NodeSpec]:
    """Stopped hosts are included as long as their address is known."""
    located = inventory.located
    return [node for node in inventory.topology.nodes if node.name in located and located[node.name].ssh_config]


def _options(config: str, host: str) -> list[str]:
    """The lines of one of primetime's ssh configurations that apply to a host."""
    options = []
    applies = False
    for line in map(str.strip, config.splitlines()):
        if block := re.fullmatch(r"Host (\S+)", line):
            applies = block[1] in (host, "*")
        elif applies and line:
            options.append(line)
    return options


def _variables(inventory: Inventory, node: NodeSpec) -> dict[str, Any]:
    access = inventory.located[node.name]
    variables: dict[str, Any] = {
        "ansible_ssh_common_args": shlex.join(["-F", access.ssh_config]),
        # Ansible names its shared connections after the host, and another cluster may have one of the same name.
        "ansible_control_path_dir": f"~/.ansible/cp/{inventory.topology.name}",
        "ansible_python_interpreter": "/usr/bin/python3",
        "primetime_address": access.address,
    }
    if access.ssh_config.endswith(ssh.SUDO_ENDING):
        variables["ansible_become"] = True
    return variables
