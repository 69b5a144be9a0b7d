"""`patch`: upgrades the packages of one host after the other, and reboots it if it still runs old code.

Each host is in maintenance meanwhile. The next one follows when the cluster is healthy as after a roll, and when the
host passes every check that it passed before. The host at which a patch stopped is recorded, and is the first one of
the next patch, so that a bad update cannot spread by a second attempt.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import replace

from primetime.core import notices
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.messages.progress import Progress
from primetime.core.plurals import plural
from primetime.core.waiting import scale_by_load, wait_while
from primetime.inventory.model import Inventory
from primetime.inventory.records import cluster_record, maintenance
from primetime.inventory.records.maintenance import Window
from primetime.maintenance import handover, health, maintain, updates
from primetime.maintenance.peers import STORE
from primetime.maintenance.roll import RECOVERY_TIMEOUT_S
from primetime.maintenance.updates import Pending, Scope
from primetime.rolespec.dependencies import role
from primetime.topology import NodeSpec, Topology
from primetime.verify.runner import run_checks

RECORD = "patch"
AT_ONCE = 8  # hosts that refresh their package lists
WINDOW_S = 3600.0  # of a host's maintenance, if the command is killed
CHECKED_S = 120.0


def survey(inventory: Inventory, nodes: Sequence[NodeSpec], scope: Scope) -> dict[str, Pending]:
    """The work on each of these hosts. Raises UsageError for a package that none of them has."""
    with ThreadPoolExecutor(AT_ONCE) as pool:
        work = pool.map(lambda node: updates.pending(inventory, node, scope), nodes)
        by_host = {node.name: pending for node, pending in zip(nodes, work, strict=True)}
    for name in scope.packages if by_host else ():
        if all(name in pending.not_installed for pending in by_host.values()):
            raise UsageError(f"no selected host has the package {name}", "write its name as `dpkg -l` lists it")
    return by_host


def due(topology: Topology, work: Mapping[str, Pending]) -> list[NodeSpec]:
    """The surveyed hosts that have work, or at which the last patch stopped."""
    stopped = _stopped_hosts(topology)
    return [node for node in topology.nodes if node.name in work and (work[node.name] or node.name in stopped)]


def in_maintenance(topology: Topology) -> dict[str, Window]:
    """The hosts that an operator has put into maintenance."""
    return {name: window for name, window in maintenance.windows(topology).items() if not window.is_patch}


def require_possible(inventory: Inventory, work: Mapping[str, Pending]) -> None:
    """Raise NotAsDeclared if one of the hosts must not be patched."""
    away = {name: str(window) for name, window in in_maintenance(inventory.topology).items()}
    for node in due(inventory.topology, work):
        updates.require_same_majors(inventory, node, work[node.name])
        maintain.require_spare(inventory, node, away)


def patch(
    inventory: Inventory, work: Mapping[str, Pending], scope: Scope, progress: Progress, may_go_on: Callable[[], None]
) -> Iterator[tuple[str, str]]:
    """Patch the hosts that are due, and yield each with the reason of its reboot, which is empty if there was none.

    `may_go_on` raises an error if no further host must be begun. Raises PrimetimeError at the first host that does not
    recover.
    """
    topology = inventory.topology
    remaining = due(topology, work)
    stopped = _stopped_hosts(topology)

    def rank(node: NodeSpec) -> tuple[bool, int]:
        return node.name not in stopped, len(handover.find_leaders(inventory, node))

    while remaining:
        may_go_on()
        node = min(remaining, key=rank)
        try:
            reason = _patch_one(inventory, node, work[node.name], scope, progress)
        except PrimetimeError as error:
            again = topology.command("patch", "--yes", *scope.words)
            hint = f"{error}; no further host was changed. Repair this, then continue with {again}"
            raise PrimetimeError(f"patch stopped at {node.name}", hint=hint) from None
        remaining.remove(node)
        yield node.name, reason


def _patch_one(inventory: Inventory, node: NodeSpec, work: Pending, scope: Scope, progress: Progress) -> str:
    topology = inventory.topology
    stopped = _stopped_hosts(topology)
    # A host at which a patch stopped may be unhealthy, and the next update may be its repair.
    _require_health(inventory, {node.name} & stopped.keys(), progress)
    if node.name not in stopped:
        progress(f"{node.name}: running its checks")
        stopped[node.name] = sorted(_failures(inventory, node))
    if work.updates:
        progress(f"{node.name}: downloading {plural(len(work.updates), 'package')}")
        updates.download(inventory, node, scope)
    cluster_record.write(topology, RECORD, json.dumps(stopped))
    reason = ""
    if work:
        reason = _upgrade(inventory, node, work, scope, progress)
    elif node.name in maintenance.windows(topology):
        maintain.end(inventory, node, progress)
    _require_health(inventory, (), progress)
    progress(f"{node.name}: running its checks again")
    failed_before = stopped.pop(node.name)

    def new_failures() -> list[str]:
        failures = _failures(inventory, node)
        return [f"{check} ({evidence})" for check, evidence in failures.items() if check not in failed_before]

    if failed := wait_while(new_failures, scale_by_load(CHECKED_S), health.RETRY_S):
        raise PrimetimeError(f"{plural(len(failed), 'check fails', 'checks fail')} since the update: {failed[0]}")
    cluster_record.write(topology, RECORD, json.dumps(stopped))
    return reason


def _upgrade(inventory: Inventory, node: NodeSpec, work: Pending, scope: Scope, progress: Progress) -> str:
    """Install and reboot, in maintenance. The maintenance also ends after a failure, so that alerts fire."""
    _, problem = maintain.begin(inventory, node, WINDOW_S, progress, Window(0, "patch", is_patch=True))
    if problem:
        notices.send(f"the alerts of {node.name} are not silenced: {problem}")
    try:
        if work.updates or work.is_interrupted:
            progress(f"{node.name}: installing {plural(len(work.updates), 'package')}")
            updates.install(inventory, node, scope)
        if reason := updates.reboot_reason(inventory, node):
            progress(f"{node.name}: rebooting, because {reason}")
            updates.reboot(inventory, node)
    except BaseException:
        with suppress(PrimetimeError):
            maintain.end(inventory, node, progress)
        raise
    if "monitoring" in node.groups:  # Alertmanager may still be starting
        wait_while(lambda: maintain.end(inventory, node, progress), CHECKED_S, health.RETRY_S)
    else:
        maintain.end(inventory, node, progress)
    return reason


def _require_health(inventory: Inventory, ignored: Collection[str], progress: Progress) -> None:
    """Wait until the cluster is healthy, apart from `ignored` hosts and those in maintenance."""
    topology = inventory.topology
    away = {*ignored, *in_maintenance(topology)}
    nodes = [node for node in topology.nodes if node.name not in away]
    away_nodes = [node for node in topology.nodes if node.name in away]
    away_groups = {group for node in away_nodes for group in node.groups}
    if any(role(group) in STORE for group in away_groups):  # the store is only healthy as a whole
        nodes = [_without_store(node) for node in nodes]
    progress("waiting until the cluster is healthy")
    checked = replace(inventory, topology=replace(topology, nodes=tuple(nodes)))
    if problem := health.await_health(checked, scale_by_load(RECOVERY_TIMEOUT_S), progress):
        raise PrimetimeError(problem)


def _without_store(node: NodeSpec) -> NodeSpec:
    return replace(node, groups=tuple(group for group in node.groups if role(group) not in STORE))


def _failures(inventory: Inventory, node: NodeSpec) -> dict[str, str]:
    """Each failed check of a host, with its evidence."""
    results = run_checks(inventory, [node.name], lambda _: True)
    return {f"{result.role}: {result.check}": result.why for result in results if not (result.passed or result.skipped)}


def _stopped_hosts(topology: Topology) -> dict[str, list[str]]:
    """Each host at which a patch stopped, with the checks that had failed before its update."""
    return dict(json.loads(cluster_record.read(topology, RECORD) or "{}"))
