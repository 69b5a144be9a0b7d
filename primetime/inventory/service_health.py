"""A quick look at a node's services: whether they run, and on a host whether they listen. `verify` checks far more."""

from __future__ import annotations

import re
import shlex

from primetime.core import ssh
from primetime.core.errors import PrimetimeError
from primetime.inventory.availability import LOGIN_S, is_no_answer
from primetime.inventory.model import SILENT, Inventory
from primetime.rolespec.dependencies import label
from primetime.rolespec.settings import settings_classes
from primetime.topology import NodeSpec

HEALTHY = "healthy"
_SOCKET = re.compile(r"^(tcp|udp) +\S+ +\d+ +\d+ +\S+:(\d+) ", re.MULTILINE)


def describe_health(inventory: Inventory, node: NodeSpec) -> str:
    """HEALTHY, or the node's problems in one line."""
    if node.name in inventory.down:
        return inventory.down[node.name]
    if local := inventory.processes(node.name):
        stopped = [f"{service.name} does not run" for service in local.services() if not local.pid_of(service.name)]
        return SILENT if local.is_paused else ", ".join(stopped) or HEALTHY
    try:
        return ", ".join(_host_problems(inventory, node)) or HEALTHY
    except PrimetimeError as error:
        return SILENT if is_no_answer(str(error)) else f"unknown: {error}"


def _host_problems(inventory: Inventory, node: NodeSpec) -> list[str]:
    group_of = {
        unit: group for group, cls in settings_classes().items() if group in node.groups for unit in cls.services
    }
    group_of.pop("ssh", None)  # it answers, and a server's owner may start it by a socket
    script = f'for unit in {shlex.join(group_of)}; do echo "$unit is $(systemctl is-active "$unit")"; done; ss -Hltun'
    output = inventory.host(node.name).run(script, ssh.login_limit(LOGIN_S))
    states, sockets = dict(re.findall(r"(?m)^(\S+) is (\S+)$", output)), set(_SOCKET.findall(output))
    stopped = [unit for unit in group_of if states.get(unit) != "active"]
    running = set(group_of.values()) - {group_of[unit] for unit in stopped}
    return [f"{unit} is {states.get(unit, 'unknown')}" for unit in stopped] + [
        f"{label(group)} does not listen on {endpoint.port}"
        for group, endpoint in inventory.endpoints(node, inventory.settings(node))
        if group in running and not endpoint.leader_only and (endpoint.transport, str(endpoint.port)) not in sockets
    ]
