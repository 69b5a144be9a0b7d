"""Connects to the hosts of a converge, and leaves out those that do not answer."""

from __future__ import annotations

from contextlib import suppress

import gevent
from pyinfra.api.exceptions import PyinfraError
from pyinfra.api.state import State

from primetime.core.waiting import stretch
from primetime.inventory.availability import mark_silent_hosts
from primetime.inventory.model import Inventory

LOGIN_TIMEOUT_S = 15.0  # after that, a probe tells a busy host from one that hangs


def connect(state: State, inventory: Inventory) -> dict[str, str]:
    """Activate the hosts within the limit. Returns those that are down, with the reasons.

    They do not count as failed, so the roles that depend on theirs are applied. A host that refuses the login fails.
    """
    hosts = [host for host in state.inventory if state.is_host_in_limit(host)]
    logins = {host: state.pool.spawn(host.connect) for host in hosts if host.name not in inventory.down}
    gevent.joinall(list(logins.values()), timeout=stretch(LOGIN_TIMEOUT_S))
    waiting = {host.name for host in logins if not host.connected}
    down = mark_silent_hosts(inventory, [node for node in inventory.topology.nodes if node.name in waiting]).down
    failed = set()
    left_out = {}
    for host in hosts:
        if host.name in down and not host.connected:
            left_out[str(host.name)] = down[host.name]
            host.data.is_down = True  # for this_host.asked
            if host in logins:
                logins[host].kill()
            continue
        logins[host].get()
        if host.connected:
            state.activate_host(host)
        else:
            failed.add(host)
    with suppress(PyinfraError):  # "no hosts remaining"; the caller reports each failure
        state.fail_hosts(failed, activated_count=len(hosts))
    return left_out
