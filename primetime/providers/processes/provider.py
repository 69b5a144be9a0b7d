"""The provider of nodes that are this user's processes."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from primetime.core.errors import UsageError
from primetime.core.messages import launcher
from primetime.core.messages.progress import Progress, Reporter
from primetime.core.plurals import plural
from primetime.drivers.processes.driver import ProcessDriver
from primetime.inventory.providers import remembered
from primetime.providers import doctor
from primetime.providers.base import (
    Created,
    Deleted,
    DeletionPlan,
    DownOptions,
    GuardedChange,
    Obstacles,
    Plan,
    PlanOptions,
    UpOptions,
)
from primetime.providers.driver_provider import ThisMachineProvider
from primetime.providers.local import expiry, ownership
from primetime.providers.processes import nodes as process_nodes
from primetime.topology import idle_settings, optional_groups, unapplied_settings
from primetime.topology.processes import PROVIDER, limits
from primetime.topology.shows import evening


class ProcessesProvider(ThisMachineProvider):
    applied_by = "up"

    @property
    def _driver(self) -> ProcessDriver:
        return ProcessDriver(self.topology.name)

    def plan(self, options: PlanOptions) -> Plan:
        steps = process_nodes.plan(self.topology)
        notes = [*self._warnings(), *idle_settings.warnings(self.topology), *evening.plan_lines(self.topology)]
        notes += [role.warning for role in self.topology.lone_roles]
        return Plan(
            steps=steps,
            interruptions=process_nodes.list_interruptions(self.topology),
            undeclared=self.list_undeclared(),
            lines=[*(steps or ["no changes"]), *notes],
        )

    def require_own_name(self, verb: str, take_over: bool) -> None:
        """The file of hosts with this name would lead to the processes from now on."""
        super().require_own_name(verb, take_over)
        if (other := remembered(self.topology.name)) not in ("", PROVIDER):
            raise UsageError(
                f"{self.topology.name} already runs in {other}, not {PROVIDER}", hint="choose another name"
            )

    def check_up(self, options: UpOptions) -> None:
        for option in ("plan", "bake", "plain"):
            if getattr(options, option):
                raise UsageError(f"--{option} does not work with provider processes", hint=f"remove --{option}")
        doctor.require(self.topology, self.topology.given, "up")

    def up(self, options: UpOptions, change: GuardedChange, reporter: Reporter) -> Created:
        topology = self.topology
        with ownership.claim_hosts(topology, "up", options.take_over), reporter.stage("machines"):
            if options.prepare:
                process_nodes.fetch_programs(topology, reporter.progress)
                return Created()
            changed = process_nodes.up(topology, reporter.progress)
        summary = f"{topology.name}: {plural(len(topology.nodes), 'node')} up as processes, {changed} started"
        warnings = [*self._warnings(), *idle_settings.warnings(topology)]
        return Created(changed=changed, lines=[summary, *limits(), *warnings])

    def plan_down(self, nodes: Sequence[str] | None, options: DownOptions) -> DeletionPlan:
        if nodes is not None:
            raise self.topology.needs_hosts("down --node")
        ownership.require_no_mounts(self._driver.folder)
        doomed = [f"{node.name} ({node.state})" for node in self._driver.list_nodes()]
        return DeletionPlan(would_remove=doomed, lines=[f"would delete {node}" for node in doomed])

    def check_down(self, nodes: Sequence[str] | None, options: DownOptions, reporter: Reporter) -> None:
        ownership.require(self.topology, "down", options.take_over)
        ownership.require_no_mounts(self._driver.folder)

    def down(self, options: DownOptions, reporter: Reporter) -> Deleted:
        deleted = self._describe_deletion()
        expiry.end(self.topology.name)
        self._driver.ex_destroy_network()  # raises if a process does not end
        optional_groups.forget(self.topology.name)
        return deleted

    def stop(self, progress: Progress) -> None:
        for node in self._driver.nodes():
            progress(f"stop {node.name}")
            node.kill()

    def confirm_deleted(self, deleted: Deleted) -> Deleted:
        if (folder := self._driver.folder).exists():
            return Deleted(left=[str(folder)], lines=[f"left behind: {folder}"])
        return replace(deleted, lines=["; ".join([*deleted.lines, self._describe_nothing_left("processes, files")])])

    def remove_nodes(self, nodes: Sequence[str], options: DownOptions, reporter: Reporter) -> Deleted:
        raise self.topology.needs_hosts("down --node")

    def obstacles(self) -> Obstacles:
        started = launcher.current()
        remedy = "the demo as root" if started.is_direct else started.use_hosts()
        return super().obstacles()._replace(converge=f"needs hosts: run {remedy}")

    def list_undeclared(self) -> list[str]:
        return sorted({node.name for node in self._driver.nodes()} - {node.name for node in self.topology.nodes})

    def _warnings(self) -> list[str]:
        return [*unapplied_settings.as_processes(self.topology)] + [
            f"{name} is no longer declared, and stays until {self.topology.command('down')}"
            for name in self.list_undeclared()
        ]
