"""Finds the hosts on which a converge lowers a size limit. Its open shells save a second login to each host."""

from __future__ import annotations

import shlex
from contextlib import suppress
from functools import partial

from pyinfra.api.host import Host
from pyinfra.api.state import State

from primetime.converge.each_host import on_each
from primetime.inventory import lowered_limits
from primetime.inventory.model import Inventory


def find_hosts(state: State, inventory: Inventory) -> list[str]:
    nodes = {node.name: node for node in inventory.topology.nodes}

    def is_affected(host: Host) -> bool:
        return lowered_limits.has_any(inventory, nodes[host.name], partial(_read_file, host))

    answers = on_each(state.inventory.get_active_hosts(), is_affected)
    return [str(host.name) for host, answer in answers.items() if answer]


def _read_file(host: Host, path: str) -> str:
    """Not as a fact, because a dry run would count that among the inputs of the roles."""
    with suppress(OSError):  # the host's first fact reports it
        _, output = host.run_shell_command(f"cat {shlex.quote(path)}")
        return str(output.stdout)
    return ""
