"""Waits after a converge for states that services reach some time after their start, such as a quorum."""

from __future__ import annotations

import importlib
import time
from collections.abc import Callable, Collection, Iterator
from concurrent.futures import Future, ThreadPoolExecutor

from primetime.converge import ConvergeReport
from primetime.core import notices
from primetime.core.messages.progress import LONG_WAIT_S, Progress
from primetime.core.waiting import attempts, load_factor
from primetime.inventory.host_releases import observed
from primetime.inventory.live import live
from primetime.inventory.records import maintenance
from primetime.rolespec.built_in import is_built_in
from primetime.rolespec.dependencies import role
from primetime.topology import Topology
from primetime.verify import collect, runner
from primetime.verify.check_files import check_text, groups_of
from primetime.verify.collect import Check
from primetime.verify.live_node import LiveNode, live_node
from primetime.verify.result import Result
from primetime.verify.run import Finding
from primetime.verify.ssh_backend import Unreachable

TIMEOUT_S = 30.0  # on an idle machine. A Sentinel looks for replicas every 10 s, and Hadoop updates metrics as often
MAX_TIMEOUT_S = 120.0  # the converge holds the lock meanwhile
POLL_S = 0.5


def awaited(function: Callable[..., str | None]) -> Callable[..., str | None]:
    """Mark a function in a built-in verify.py that a converge repeats until it passes. It gets no `network`."""
    function.__dict__["is_awaited"] = True
    return function


def waits_itself(function: Callable[..., str | None]) -> Callable[..., str | None]:
    """Mark an awaited function that a converge runs only once, since more time would not change its result."""
    function.__dict__["waits_itself"] = True
    return function


def wait_after(report: ConvergeReport, topology: Topology, progress: Progress, names: Collection[str] = ()) -> None:
    """Wait for the hosts in `names`, or for all, if a built-in role has changed. At the timeout, send warnings.

    After a failure, or while a host is down, the cluster cannot become ready, so nothing is awaited.
    """
    if not report.failures and any(is_built_in(change.group) for change in report.changes_with_roles):
        wait_for_hosts(topology, progress, names)


def wait_for_hosts(topology: Topology, progress: Progress, names: Collection[str] = ()) -> None:
    """The same, whatever has changed."""
    inventory = observed(live(topology), names)
    if inventory.down:
        return
    in_maintenance = frozenset(maintenance.windows(topology))
    chosen = [spec for spec in inventory.topology.nodes if not names or spec.name in names]
    nodes = [live_node(inventory, spec, in_maintenance) for spec in chosen if spec.name not in in_maintenance]
    if not nodes:
        return
    modules = collect.modules(group for node in nodes for group in node.groups)
    for finding in runner.with_explained_assertions(modules, lambda: _wait(nodes, progress)):
        notices.send(f"warning: not ready: {finding}: check it with {topology.command('verify')}")


def awaited_checks(group: str) -> Iterator[Check]:
    members = vars(importlib.import_module(f"roles.{role(group)}.verify")) if is_built_in(group) else {}
    for name, function in members.items():
        if getattr(function, "is_awaited", False):
            marked = [daemon for mark in getattr(function, "pytestmark", ()) for daemon in mark.args]
            if group in groups_of(role(group), marked, members.get("GROUP")):
                yield Check(group, check_text(name), function, {})


def _wait(nodes: list[LiveNode], progress: Progress) -> list[Finding]:
    """Return the checks that have not passed in time."""
    with ThreadPoolExecutor(runner.MAX_PARALLEL_CHECKS) as pool, runner.connected(nodes, pool, {}) as hosts:
        answering = [node for node in nodes if not isinstance(hosts[node.name], Unreachable)]
        pending: list[tuple[LiveNode, Check]] = []
        for node in answering:
            for group in node.groups:
                pending += [(node, check) for check in awaited_checks(group)]

        def run_check(pair: tuple[LiveNode, Check]) -> Result:
            node, check = pair
            return runner.run_check(node, check, hosts[node.name], Future())

        shown, began_s = "", time.monotonic()
        failed: dict[tuple[LiveNode, Check], Result] = {}
        for _ in attempts(min(TIMEOUT_S * load_factor(), MAX_TIMEOUT_S), POLL_S):
            results = failed | dict(zip(pending, pool.map(run_check, pending), strict=True))
            failed = {pair: result for pair, result in results.items() if not (result.passed or result.skipped)}
            pending = [(node, check) for node, check in failed if not hasattr(check.function, "waits_itself")]
            if not pending:
                break
            node, check = pending[0]
            line = f"waiting for {node.name}: {check.role}: {check.text}"
            if time.monotonic() - began_s >= LONG_WAIT_S and (why := failed[node, check].why.partition("\n")[0]):
                line += f" ({why})"
            if shown != line:
                shown = line
                progress(line)
    return [Finding(result.node, result.role, result.check, result.why) for result in failed.values()]
