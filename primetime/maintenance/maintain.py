"""Begins and ends the maintenance of a host: other hosts take its work, and its alerts are silenced.

The cluster's record, the silences and the host's own unit each end by their time. They are set before the hand-over, so
that a command that is killed leaves nothing behind permanently.
"""

from __future__ import annotations

import time
from collections.abc import Collection, Mapping
from contextlib import closing, suppress
from dataclasses import replace
from functools import partial
from typing import Any

from primetime.core.errors import NotAsDeclared, PrimetimeError
from primetime.core.messages.progress import Progress
from primetime.core.parallel import in_parallel
from primetime.core.waiting import scale_by_load, wait_while
from primetime.inventory.model import MISSING, HostsDown, Inventory
from primetime.inventory.records import maintenance
from primetime.inventory.records.maintenance import Window
from primetime.maintenance import fitness, handover, pause, silences
from primetime.maintenance.drain import drain
from primetime.rolespec.dependencies import label
from primetime.rolespec.settings import settings_classes
from primetime.topology import NodeSpec

HAND_OVER_S = 900.0  # the longest that a hand-over, or the start of the paused services, may take
FAILOVER_S = 60.0
UNCHECKED_S = 1.0  # `--for 1s` is the operator's way to return a host that fails its check
# Inventory group → the service that stays stopped, since it would take work again.
PAUSED = {
    "app_process": "primetime-app-process",
    "app_web": "primetime-app-web",
    "app_worker": "primetime-app-jobs",
    "collector": "primetime-collector",
    "hbase_regionserver": "primetime-hbase-regionserver",
    "redis": "primetime-redis",
}


def begin(inventory: Inventory, node: NodeSpec, seconds: float, progress: Progress, like: Window) -> tuple[Window, str]:
    """Put a host into maintenance for `seconds` after its hand-over, with the reason of `like`.

    Returns the window, and why its alerts are not silenced, if so. A host that is down has nothing to hand over.
    Raises NotAsDeclared if the cluster cannot spare the host. If the hand-over fails, the host takes its work back.
    """
    windows = maintenance.windows(inventory.topology)
    earlier = windows.get(node.name)
    if node.name in inventory.down:
        if earlier and earlier.paused and inventory.down[node.name] != MISSING:
            raise HostsDown(inventory.topology, inventory.down_among([node]), "its maintenance cannot be changed")
        return _hold(inventory, node, seconds, like)
    away = _reasons_for_absence(inventory, windows)
    require_spare(inventory, node, away)
    if overdue := _find_overdue(inventory, node, away):
        away |= overdue
        require_spare(inventory, node, away)
    groups = [group for group in node.groups if _is_replaceable(inventory, node, group, away)]
    paused = {PAUSED[group] for group in groups if group in PAUSED}
    if earlier:
        paused.update(earlier.paused)
    like = replace(like, paused=tuple(sorted(paused)))
    try:
        _hold(inventory, node, seconds + HAND_OVER_S, like)
        _hand_over(inventory, node, groups, progress)
        return _hold(inventory, node, seconds, like, is_checked=seconds > UNCHECKED_S)
    except BaseException:
        with suppress(PrimetimeError):  # then it ends by its time
            if earlier:
                remaining_s = max(1.0, earlier.until_s - time.time())
                _hold(inventory, node, remaining_s, replace(earlier, paused=like.paused))
            else:
                end(inventory, node, progress)
        raise


def pause_again(inventory: Inventory, node: NodeSpec, window: Window, progress: Progress) -> None:
    """Stop the paused services that a converge has started. Raises NotAsDeclared if the cluster needs them by now."""
    away = _reasons_for_absence(inventory, maintenance.windows(inventory.topology))
    require_spare(inventory, node, away)
    try:
        _hold(inventory, node, window.until_s - time.time() + HAND_OVER_S, window)  # a new installation lacks the unit
        groups = [group for group in node.groups if PAUSED.get(group) in window.paused]
        _hand_over(inventory, node, groups, progress, is_repeated=True)
    finally:
        _hold(inventory, node, max(1.0, window.until_s - time.time()), window)


def end(inventory: Inventory, node: NodeSpec, progress: Progress) -> str:
    """Start the host's paused services, and end its maintenance. Returns why its silences last longer, if so.

    Raises HostsDown if the host has paused services and is down, because it would stop them again when it starts.
    """
    window = maintenance.windows(inventory.topology).get(node.name)
    down = inventory.down_among([node])
    if down and window and window.paused and down[node.name] != MISSING:
        raise HostsDown(inventory.topology, down, "its services cannot be started")
    try:
        if not down:
            progress(f"{node.name}: {'taking its work back' if window else 'looking for paused services'}")
            _run(inventory, node, pause.END)
    finally:
        maintenance.record(inventory.topology, node.name, None)
        problem = silences.silence(inventory, node, 0)
    return problem


def hand_over_all(inventory: Inventory, node: NodeSpec, progress: Progress) -> None:
    """Move all work that the other hosts of a healthy cluster can take, without a maintenance."""
    groups = [group for group in node.groups if _is_replaceable(inventory, node, group, ())]
    _hand_over(inventory, node, groups, progress)


def require_spare(inventory: Inventory, node: NodeSpec, away: Mapping[str, str]) -> None:
    """Raise NotAsDeclared if a role with several hosts needs this one, because others are `away` (name → reason)."""
    for group in _roles(node):
        hosts = inventory.topology.in_group(group)
        missing = [host.name for host in hosts if host != node and host.name in away]
        needed = len(hosts) // 2 + 1 if settings_classes()[group].quorum else 1
        remaining = len(hosts) - len(missing) - 1
        if missing and remaining < needed:
            states = ", ".join(f"{name} {away[name]}" for name in missing)
            raise NotAsDeclared(
                f"{label(group)} needs {node.name}, because {states}", hint=f"bring {', '.join(missing)} back first"
            )


def sole_roles(inventory: Inventory, node: NodeSpec) -> list[str]:
    """The host's roles that no other host can take over."""
    return [label(group) for group in _roles(node) if not _is_replaceable(inventory, node, group, ())]


def _reasons_for_absence(inventory: Inventory, windows: Mapping[str, Window]) -> dict[str, str]:
    """The state of each host that is in maintenance or down."""
    in_maintenance = {name: str(window) for name, window in windows.items()}
    return {**in_maintenance, **inventory.down}


def _find_overdue(inventory: Inventory, node: NodeSpec, away: Collection[str]) -> dict[str, str]:
    """The hosts that would take this one's work, but are still paused although their record has expired."""
    shared = {group for group in node.groups if group in PAUSED and _is_replaceable(inventory, node, group, away)}
    peers = [peer for peer in inventory.fixed if peer != node and peer.name not in away and shared & set(peer.groups)]
    reasons = in_parallel(lambda peer: _run(inventory, peer, pause.CHECK), peers)
    return {peer.name: f"is out of service ({reason})" for peer, reason in zip(peers, reasons, strict=True) if reason}


def _roles(node: NodeSpec) -> list[str]:
    """The host's inventory groups with services, without base and exporters."""
    classes = settings_classes()
    return [
        group
        for group in node.groups
        if group != "base" and group in classes and classes[group].services and not classes[group].watches
    ]


def _is_replaceable(inventory: Inventory, node: NodeSpec, group: str, away: Collection[str]) -> bool:
    topology = inventory.topology
    if group == "redis" and not topology.in_group("redis_sentinel"):  # then its hosts are independent
        return False
    return any(other != node and other.name not in away for other in topology.in_group(group))


def _hold(
    inventory: Inventory, node: NodeSpec, seconds: float, like: Window, is_checked: bool = True
) -> tuple[Window, str]:
    """Record a window of `seconds`, let the host's unit end it, and silence the alerts. Returns what `begin` does."""
    window = replace(like, until_s=time.time() + seconds)
    maintenance.record(inventory.topology, node.name, window)
    if window.paused:
        afterwards = handover.load_regions_command(node) if PAUSED["hbase_regionserver"] in window.paused else ""
        check = fitness.script(node, window.paused) if is_checked else ""
        _run(inventory, node, pause.arm(window.paused, seconds, afterwards, check))
    return window, silences.silence(inventory, node, seconds)


def _hand_over(
    inventory: Inventory, node: NodeSpec, groups: list[str], progress: Progress, is_repeated: bool = False
) -> None:
    """Move the work of these inventory groups to other hosts, and stop the services that would take it back."""
    run = partial(_run, inventory, node)
    pausing = [group for group in groups if group in PAUSED]
    running = [group for group in pausing if run(f"systemctl is-active {PAUSED[group]} || true") == "active"]
    progress(f"{node.name}: moving its work to other hosts")
    moving = tuple(group for group in groups if group in running or group not in PAUSED)
    handover.hand_over(inventory, replace(node, groups=moving), is_repeated)
    if "collector" in running:
        try:
            drain(inventory.host(node.name), inventory.settings(node), progress)
        except PrimetimeError as error:
            if "shipper" not in node.groups:
                raise
            logs = inventory.topology.command("logs", "--node", node.name, "--unit", "shipper")
            raise PrimetimeError(f"{node.name}: its spool was not stored", hint=f"see {logs}") from error
    if "redis" in running:
        _await_redis(inventory, node, or_replica=True)
    if pausing:
        services = " ".join(PAUSED[group] for group in pausing)
        run(f"systemctl stop {services}")  # Redis waits for its replicas before it ends
    if "redis" in running:
        _await_redis(inventory, node, or_replica=False)


def _await_redis(inventory: Inventory, node: NodeSpec, *, or_replica: bool) -> None:
    """Wait until another host is Redis' primary or, with `or_replica`, has a complete copy."""
    import redis  # imported late: most hosts have no Redis

    from primetime.inventory.clients.redis import client_of

    def find_problem() -> str:
        client: Any = client_of(inventory, timeout_s=5)
        try:
            with closing(client):
                if client.config_get("bind")["bind"] != inventory.located[node.name].address:
                    return ""
                replicas = [value for value in client.info("replication").values() if isinstance(value, dict)]
        except redis.RedisError as error:
            return str(error)
        if not any(replica["state"] == "online" for replica in replicas):
            return "no replica has a copy"
        return "" if or_replica else "it is still the primary"

    if last_problem := wait_while(find_problem, scale_by_load(FAILOVER_S)):
        verify = inventory.topology.command("verify", "--role", "redis")
        raise PrimetimeError(f"{node.name}: no other Redis takes over ({last_problem})", hint=f"see {verify}")


def _run(inventory: Inventory, node: NodeSpec, script: str) -> str:
    return inventory.host(node.name).run(script, HAND_OVER_S)
