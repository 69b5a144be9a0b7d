"""Finds services that a converge has left down or silent: those of the roles, and all others that ran before it."""

from __future__ import annotations

from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

from primetime.converge import ConvergeReport, Failure
from primetime.converge.engine import quoting
from primetime.converge.engine.report import name_in_deploy
from primetime.core import notices
from primetime.core.waiting import attempts, load_factor
from primetime.health import ask
from primetime.health.ask import Run
from primetime.inventory.live import live
from primetime.inventory.records import maintenance
from primetime.rolespec.dependencies import role
from primetime.rolespec.settings import settings_classes
from primetime.topology import NodeSpec, Topology
from primetime.verify import runner, silent_services
from primetime.verify.live_node import LiveNode, live_node
from primetime.verify.ssh_backend import Unreachable
from primetime.verify.unit_survey import shell_of

TIMEOUT_S = 30.0  # on an idle machine. A service may crash until another one is ready
MAX_TIMEOUT_S = 120.0  # the converge holds the lock meanwhile
ROUND_S = 10.0  # of one command on the host


def add_failures(report: ConvergeReport, topology: Topology, here: bool = False) -> ConvergeReport:
    """The report of a converge, with a failure for each such service. `here`: this host has converged itself."""
    if report.failures or not (report.changes or report.services or report.unproved):
        return report
    return replace(report, failures=tuple(_find(report, topology, here)))


def _find(report: ConvergeReport, topology: Topology, here: bool) -> list[Failure]:
    """Examines changed hosts, and hosts with a project's services. Each failure has the service's journal."""
    inventory = live(topology, here)
    away = frozenset(() if here else maintenance.windows(topology))
    visited = {name for name, _ in (*report.changes, *report.services, *report.unproved)} - away
    specs = [spec for spec in inventory.topology.nodes if spec.name in visited]
    if not specs:
        return []

    def examine(spec: NodeSpec, node: LiveNode) -> list[Failure]:
        def run(command: str) -> str:
            if isinstance(host := hosts[spec.name], Unreachable):
                raise host
            return shell_of(host)(command)

        ran_before = [unit.removesuffix(".service") for name, unit in report.ran_before if name == spec.name]
        # A host that converges itself may be ahead of the hosts that its services need.
        unproved = [unit for name, unit in report.unproved if name == spec.name and not here]
        titles = _titles(spec, report)
        try:
            up, down = watch(run, list(titles), ran_before)
            is_asked = not down and any(name == spec.name for name, _ in (*report.changes, *report.unproved))
            silent = silent_services.watch(run, node, up, unproved, _timeout_s()) if is_asked else {}
            failures = []
            for unit, why in (down | silent).items():
                said = f"{why}, and nothing was put back\n{_journal(run, unit, topology)}"
                failures.append(Failure(spec.name, f"{titles[unit]}Keep {unit} running", said))
            return failures
        except Unreachable as error:  # a role may have rebooted it
            notices.send(f"warning: the services of {spec.name} were not examined: {error}")
            return []

    nodes = [live_node(inventory, spec, away) for spec in specs]
    with ThreadPoolExecutor(runner.MAX_PARALLEL_CHECKS) as pool, runner.connected(nodes, pool, inventory.down) as hosts:
        return [failure for failures in pool.map(examine, specs, nodes) for failure in failures]


def _titles(spec: NodeSpec, report: ConvergeReport) -> dict[str, str]:
    """The host's services → the beginning of the names of their role's operations."""
    units = [(unit, "") for name, unit in (*report.ran_before, *report.services) if name == spec.name]
    for group, cls in settings_classes().items():
        units += [(unit, name_in_deploy(role(group).capitalize(), "")) for unit in cls.services if group in spec.groups]
    titles = {unit.removesuffix(".service"): title for unit, title in units}
    return {unit: title for unit, title in titles.items() if unit != "ssh"}  # a server's owner decides how sshd starts


def watch(run: Run, names: list[str], ran_before: Sequence[str] = ()) -> tuple[set[str], dict[str, str]]:
    """Wait until each unit is up or down. Returns those that are up, and the reason for each that should be."""
    up: set[str] = set()
    down: dict[str, str] = {}
    for _ in attempts(_timeout_s(), 0):
        units = ask.settle(run, names, ran_before, ROUND_S)
        for unit in units:
            down.pop(unit.name, None)
            if unit.state == "up":
                up.add(unit.name)
            elif unit.state == "crashing":
                down[unit.name] = "after the converge, it exits again and again"
            elif unit.state == "hung" or (unit.state == "down" and unit.is_due):
                down[unit.name] = f"after the converge, it is {unit.why}"
        names = [unit.name for unit in units if unit.state in ("starting", "crashing")]
        if not names:
            break
    return up, down


def _timeout_s() -> float:
    return min(TIMEOUT_S * load_factor(), MAX_TIMEOUT_S)


def _journal(run: Run, unit: str, topology: Topology) -> str:
    quoting.read_secrets(topology)
    output = run(quoting.journal_command(unit))
    return "\n".join(quoting.journal(output.splitlines()))
