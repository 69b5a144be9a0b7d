"""Runs one command line on many hosts."""

from __future__ import annotations

import subprocess
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from primetime.core import ssh
from primetime.core.processes.subprocesses import dies_with_parent
from primetime.inventory.availability import mark_silent_hosts
from primetime.inventory.live import live
from primetime.inventory.selection import Selection
from primetime.topology import Topology
from primetime.workflows.hosts.selected_hosts import selected


class Outcome(NamedTuple):
    """The result of the command on a host."""

    code: int
    stdout: str
    stderr: str


def run_on_hosts(
    topology: Topology, selection: Selection, line: str, parallel: int
) -> tuple[dict[Outcome, list[str]], list[str]]:
    """Returns the hosts of each distinct outcome, and the hosts that are down."""
    names = selected(topology, selection)
    inventory = live(topology)
    nodes = [node for node in inventory.topology.nodes if not names or node.name in names]
    inventory = mark_silent_hosts(inventory, nodes)
    down = [node.name for node in nodes if node.name in inventory.down]
    running = [node.name for node in nodes if node.name not in down]
    hosts_of: dict[Outcome, list[str]] = {}
    pool = ThreadPoolExecutor(parallel)
    try:
        outcomes = pool.map(lambda name: _run_on(inventory.located[name].ssh_config, name, line), running)
        for name, outcome in zip(running, outcomes, strict=True):
            hosts_of.setdefault(outcome, []).append(name)
    finally:
        pool.shutdown(wait=False, cancel_futures=True)  # after Ctrl-C, no further host may start the command
    return hosts_of, down


def _run_on(config: str, node: str, line: str) -> Outcome:
    done = subprocess.run(
        dies_with_parent(ssh.command(config, node, line)), stdin=subprocess.DEVNULL, capture_output=True
    )
    return Outcome(done.returncode, *(text.decode(errors="backslashreplace") for text in (done.stdout, done.stderr)))
