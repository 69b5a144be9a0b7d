"""Finds hosts that run but do not answer: they are cut off, or they hang.

The provider only knows which hosts are stopped. The probe uses the command's ssh login, so it takes the same way.
"""

from __future__ import annotations

import subprocess
import time
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import replace

from primetime.core import notices, ssh
from primetime.core.hosts import host_knowledge, urgency
from primetime.core.processes.subprocesses import dies_with_parent
from primetime.core.waiting import stretch
from primetime.inventory.model import MISSING, SILENT, UNCLAIMED, Inventory
from primetime.inventory.servers_down import down_among, survey_named
from primetime.topology import NodeSpec

SHARED_S = 2.0  # a shared connection to a lost host hangs for 20 s, so a slow one is replaced by a new login
CONNECT_S = 10
LOGIN_S = 30.0  # of a host that has accepted the connection
AT_ONCE = 32


def mark_silent_hosts(inventory: Inventory, nodes: Iterable[NodeSpec]) -> Inventory:
    """The inventory, in which those of `nodes` that do not answer are down too.

    A host that refuses the login has answered: the command reports that error by itself.
    """
    names = [node.name for node in nodes]
    inventory = _with_surveys(inventory, inventory.unsurveyed.intersection(names))
    names = [name for name in names if name not in inventory.down]
    was_urgent = urgency.is_urgent()  # another thread may relax the limits meanwhile
    with ThreadPoolExecutor(AT_ONCE) as pool:
        answers = pool.map(lambda name: _is_reachable(inventory, name), names)
        silent = {name: SILENT for name, answered in zip(names, answers, strict=True) if not answered}
    if was_urgent and len(silent) == len(names) > 1:
        urgency.relax()
        return mark_silent_hosts(inventory, [node for node in inventory.topology.nodes if node.name in names])
    announce(silent)
    return replace(inventory, down={**inventory.down, **silent}) if silent else inventory


def _with_surveys(inventory: Inventory, names: frozenset[str]) -> Inventory:
    """A server may be unclaimed or another's, so it is surveyed before its first use."""
    if not names:
        return inventory
    announce(down := down_among(inventory.topology, survey_named(inventory.topology, names)))
    return replace(inventory, down={**inventory.down, **down}, unsurveyed=inventory.unsurveyed - names)


def announce(down: dict[str, str]) -> None:
    """Tell the operator which hosts are down."""
    for name, state in down.items():
        notices.send(f"{name} {state}")


def expect_new_hosts(nodes: Iterable[NodeSpec]) -> None:
    """Announce no host that is yet to be created or claimed: a plan has a step for it."""
    for node in nodes:
        for state in (MISSING, UNCLAIMED):
            notices.withhold(f"{node.name} {state}")


def _is_reachable(inventory: Inventory, name: str) -> bool:
    if local := inventory.processes(name):
        return not local.is_paused
    config = inventory.located[name].ssh_config
    if not config:  # a host that works on its own cluster has no ssh to probe with
        return True
    return bool(urgency.attempt(config, name, lambda: _answers(config, name), ssh.login_limit()))


def _answers(config: str, node: str) -> bool:
    connect_s, began_s = ssh.login_limit(CONNECT_S), time.monotonic()
    try:
        login = ssh.log_in(config, node, connect_s)
    except ConnectionError as error:
        return not ssh.is_no_answer(str(error))
    if host_knowledge.is_valid(login.answered_s):
        return True
    shared, within_s = ssh.plain_command(config, node, "true", connect_s), ssh.login_limit(LOGIN_S)
    probes: list[tuple[list[str], float]] = [(shared, within_s)]
    is_old = not host_knowledge.is_valid(login.began_s) and login.began_s < began_s
    if is_old or login.is_kept:  # it may be lost, unlike its host
        probes = [(shared, stretch(SHARED_S)), (ssh.new_login_command(config, node, "true", connect_s), within_s)]
    for words, limit_s in probes:
        with suppress(subprocess.TimeoutExpired):
            done = subprocess.run(
                dies_with_parent(words), stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=limit_s
            )
            if done.returncode and ssh.is_no_answer(done.stderr):
                return False
            login.answered_s = time.monotonic()
            return True
    return False
