"""The provider of hosts on this machine: nspawn and Vagrant.

Every command that locks loads this module, so methods import what only they need.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from contextlib import AbstractContextManager, suppress

from primetime.core.errors import NotAsDeclared, UsageError
from primetime.core.guards.interruptions import Interruption
from primetime.core.messages.progress import Progress, Reporter
from primetime.core.plurals import plural
from primetime.drivers.nspawn import driver_lock, volumes
from primetime.drivers.nspawn.state import Network
from primetime.inventory import host_differences
from primetime.inventory.live import live
from primetime.inventory.model import NoHostUp
from primetime.inventory.needed_collectors import check_stored_key
from primetime.inventory.providers import provider_of
from primetime.providers.base import (
    Created,
    Deleted,
    DeletionPlan,
    DownOptions,
    GuardedChange,
    Plan,
    PlanOptions,
    UpOptions,
)
from primetime.providers.driver_provider import ThisMachineProvider
from primetime.providers.local import hosts, ownership
from primetime.rolespec.dependencies import role
from primetime.rolespec.settings import data_dirs
from primetime.topology import optional_groups

_SEARCHED = "processes, mounts, links, nft tables, cgroups, sysctls, containers, files"


class LocalProvider(ThisMachineProvider):
    def lock(self, command: str) -> AbstractContextManager[None]:
        return driver_lock.locked(Network(self.topology.name), command)

    def list_undeclared(self) -> list[str]:
        if provider_of(self.topology) != "nspawn":
            return super().list_undeclared()
        return hosts.list_undeclared(self.topology, [record.name for record in Network(self.topology.name).records()])

    def plan(self, options: PlanOptions) -> Plan:
        from primetime.providers.local import changes  # imported late, for a quick start
        from primetime.providers.plan_warnings import plan_warnings

        topology = self.topology
        states = hosts.existing_states(topology)
        replacements = hosts.plan_replacements(topology)
        steps = [str(step) for step in (*hosts.plan(topology, states), *replacements)]
        undeclared, roles = hosts.list_undeclared(topology, states), changes.role_changes(topology, states)
        refused = [*map(str, host_differences.unchangeable(topology)), *roles.refused]
        lost = changes.find_lost_data(topology, undeclared)
        lines = [*steps, *roles.steps, *roles.empty_starts, *(f"refused: {reason}" for reason in refused)]
        lines += [changes.removal_advice(topology, [name]) for name in undeclared]
        lines += lost.plan_lines()
        stopped = [name for name in undeclared if name not in lost.records]
        lines += [f"{name} does not answer, so its data was not listed" for name in stopped]
        lines += [f"{name} does not answer, so its roles were not compared" for name in roles.not_read]
        _, slow_key = check_stored_key(topology)
        return Plan(
            steps=steps,
            interruptions=[Interruption(f"replace {step.node.name}") for step in replacements],
            refused=refused,
            undeclared=undeclared,
            is_blocked=bool(refused or roles.not_read),
            lines=[*(lines or ["no changes"]), *plan_warnings(topology), *slow_key],
            details={"roles": roles.steps, "not_read": roles.not_read, "destroys": lost.to_json()},
        )

    def check_up(self, options: UpOptions) -> None:
        from primetime.providers import doctor
        from primetime.providers.doctor import prerequisites

        topology = self.topology
        if options.plan:
            raise UsageError(f"--plan works on EC2 only, and {topology.name} is local", hint="remove --plan")
        prerequisites.require_root("up")
        prerequisites.require(prerequisites.missing_for(provider_of(topology), topology.all_groups()), "up")
        if options.bake:
            from primetime.providers.vagrant import lxc_boxes  # imported late: it loads the converge

            lxc_boxes.require_containers(provider_of(topology))
        doctor.require(topology, topology.given, "up")

    def up(self, options: UpOptions, change: GuardedChange, reporter: Reporter) -> Created:
        topology = self.topology
        boxes = self._bake(reporter) if options.bake else []
        details = {"boxes": boxes} if boxes else {}
        with ownership.claim_hosts(topology, "up", options.take_over), reporter.stage("machines"):
            if options.prepare:
                hosts.prepare(topology, reporter.progress)
                return Created(lines=self._fill_cache(reporter.progress), details=details)
            resized = hosts.count_resizes(topology)
            changed = hosts.up(topology, reporter.progress, wait=options.wait, plain=options.plain)
        state = "up" if options.wait else "up or booting"
        summary = f"{topology.name}: {plural(len(topology.nodes), 'host')} {state}"
        summary += f", {changed - resized} created or started"
        summary += f", {resized} resized" if resized else ""
        if replaced := self._replace(options, change, reporter):
            summary += f", {len(replaced)} replaced"
            details["replaced"] = replaced
        return Created(changed=changed + len(replaced), lines=[summary], details=details)

    def _fill_cache(self, progress: Progress) -> list[str]:
        from primetime.providers import downloads

        return downloads.fetch_all(self.topology, downloads.for_this_machine(self.topology), progress)

    def _replace(self, options: UpOptions, change: GuardedChange, reporter: Reporter) -> list[str]:
        """Replace the hosts of an older release. That restarts services, so it needs a confirmation."""
        topology = self.topology
        if not (names := [step.node.name for step in hosts.plan_replacements(topology)]):
            return []
        if not options.yes:
            raise NotAsDeclared(
                f"{topology.name}: the hosts are up, but {', '.join(names)} must still move to {topology.image}",
                hint=f"{topology.command('up', '--yes')} replaces one host at a time, and keeps its data",
            )
        from primetime.maintenance.replacement import replace_all
        from primetime.providers.local.replacement import LocalMachines  # imported late: they load the converge

        def before_host() -> None:
            change.recheck()
            change.record_commit()

        with reporter.stage("replace"):
            machines = LocalMachines(topology, reporter.progress, options.plain)
            return replace_all(machines, reporter.progress, before_host, options.purge)

    def _bake(self, reporter: Reporter) -> list[str]:
        from primetime.providers.vagrant import lxc_boxes

        with reporter.stage("bake"):
            boxes = lxc_boxes.bake(self.topology, reporter.progress)
        reporter.print(f"built boxes {', '.join(boxes)}: new hosts will use them")
        return boxes

    def plan_down(self, nodes: Sequence[str] | None, options: DownOptions) -> DeletionPlan:
        states = hosts.existing_states(self.topology)
        self.topology.require_nodes(name for name in nodes or () if name not in states)
        ownership.require_no_mounts(Network(self.topology.name).folder)
        doomed = [f"{name} ({state})" for name, state in states.items() if nodes is None or name in nodes]
        lines = [f"would delete {host}" for host in doomed]
        if not doomed:
            return DeletionPlan(would_remove=[])
        if nodes is None:
            return DeletionPlan(would_remove=doomed, lines=[*lines, *self._describe_all_data(states)])
        from primetime.providers.decommission import warn_of_refusal  # it loads HBase's clients
        from primetime.providers.local import changes

        warn_of_refusal(self.topology, nodes, options.purge)
        lost = changes.find_lost_data(self.topology, [name for name in nodes if name in states])
        lines += lost.dry_run_lines(options.purge)
        return DeletionPlan(would_remove=doomed, lines=lines, details={"destroys": lost.to_json()})

    def _describe_all_data(self, existing: Collection[str]) -> list[str]:
        nodes = [node for node in self.topology.nodes if node.name in existing]
        groups = [group for node in nodes for group in node.groups]
        roles = dict.fromkeys(role(group) for group in groups if data_dirs([group]))
        return [f"would destroy the data of {', '.join(roles)}"] if roles else []

    def check_down(self, nodes: Sequence[str] | None, options: DownOptions, reporter: Reporter) -> None:
        from primetime.providers.doctor import prerequisites

        prerequisites.require_root("down")
        ownership.require(self.topology, "down", options.take_over)
        ownership.require_no_mounts(Network(self.topology.name).folder)

    def down(self, options: DownOptions, reporter: Reporter) -> Deleted:
        deleted = self._describe_deletion()
        hosts.down(self.topology, reporter.progress)
        return deleted

    def check_stop(self) -> None:
        from primetime.providers.doctor import prerequisites

        prerequisites.require_root("down")

    def stop(self, progress: Progress) -> None:
        from primetime.maintenance import shutdown

        with suppress(NoHostUp):  # only undeclared hosts run
            shutdown.stop_services(live(self.topology), progress)
        hosts.stop(self.topology, progress)

    def confirm_deleted(self, deleted: Deleted) -> Deleted:
        optional_groups.forget(self.topology.name)
        left = hosts.remaining(self.topology)
        if left:
            return Deleted(left=left, lines=[f"left behind: {thing}" for thing in left])
        return Deleted(lines=["; ".join([*deleted.lines, self._describe_nothing_left(_SEARCHED)])])

    def remove_nodes(self, nodes: Sequence[str], options: DownOptions, reporter: Reporter) -> Deleted:
        from primetime.providers.decommission import leave  # imported late: it loads HBase's clients

        topology = self.topology
        leave(topology, list(nodes), reporter.progress, options.purge)
        if left := sorted(hosts.existing_states(topology).keys() & nodes):
            return Deleted(left=left, lines=[f"left behind: {name}" for name in left])
        is_declared = any(node.name in nodes for node in topology.nodes)
        lower = f"lower the count in {topology.given}, or up creates them again; then " if is_declared else ""
        return Deleted(lines=[f"deleted {', '.join(nodes)}; {lower}run {topology.command('converge')}"])

    def after_converge(self, progress: Progress, *, has_failed: bool) -> None:
        if not has_failed and volumes.folder_of(Network(self.topology.name)).exists():
            from primetime.providers.local import orphaned_spools

            orphaned_spools.hand_over(live(self.topology), progress)
