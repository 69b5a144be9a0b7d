"""The provider of servers that already exist. It claims and releases them, and never stops one."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from primetime.core import deletion, notices
from primetime.core.architectures import MACHINES
from primetime.core.errors import NotAsDeclared, PrimetimeError, UsageError
from primetime.core.guards import objections
from primetime.core.messages.progress import Progress, Reporter
from primetime.core.plurals import plural
from primetime.core.ssh import logins
from primetime.drivers.ssh.login import Server, folder_of
from primetime.drivers.ssh.on_server import Release
from primetime.drivers.ssh.site import OURS, RELEASED, UNREACHABLE, ReachedServer, Site, recorded_servers
from primetime.inventory import backup_keys, only_copies, protection
from primetime.inventory.locator import locator_of
from primetime.inventory.model import Inventory
from primetime.inventory.needed_collectors import check_stored_key
from primetime.inventory.only_copies import OnlyCopy
from primetime.providers.base import (
    Created,
    Deleted,
    DeletionPlan,
    DownOptions,
    GuardedChange,
    Plan,
    PlanOptions,
    Status,
    UpOptions,
)
from primetime.providers.driver_provider import DriverProvider
from primetime.topology import advice
from primetime.topology.abilities import Ability

if TYPE_CHECKING:
    from primetime.providers.doctor.checks import Finding
    from primetime.providers.servers.claims import Plan as PlannedClaims


class ServersProvider(DriverProvider):
    """The code that checks, claims and releases servers is imported late, because each poll loads this class."""

    @property
    def _site(self) -> Site:
        assert self.topology.servers
        return self.topology.servers.site

    def status(self, on_located: Callable[[Inventory], None]) -> Status:
        with suppress(NotAsDeclared):  # the driver's nodes tell why
            on_located(locator_of(self.topology).inventory(here=False))  # libcloud is imported during the probes
        return super().status(lambda _: None)

    def plan(self, options: PlanOptions) -> Plan:
        from primetime.providers.local import changes
        from primetime.providers.plan_warnings import plan_warnings
        from primetime.providers.servers import claims, effects

        topology = self.topology
        planned = claims.plan(topology)
        running = {host.server.name: "running" for host in planned.found if host.state == OURS}
        roles = changes.RoleChanges() if planned.refused else changes.role_changes(topology, running)
        steps = [f"claim {host.server}" for host in planned.new]
        refused = [*map(str, planned.refused), *roles.refused]
        not_read = [host.server.name for host in planned.found if host.state == UNREACHABLE] + roles.not_read
        lines = [*steps, *roles.steps, *roles.empty_starts, *(f"refused: {reason}" for reason in refused)]
        lines += [changes.removal_advice(topology, [name]) for name in planned.undeclared]
        lines += changes.find_lost_data(topology, planned.undeclared).plan_lines()
        warnings = _warnings(planned)
        changed = [str(finding) for finding in planned.findings if finding.check.endswith(f" {effects.CHANGE}")]
        lines += changed if steps or roles.steps else []
        _, slow_key = check_stored_key(topology)
        return Plan(
            steps=steps,
            refused=refused,
            undeclared=planned.undeclared,
            is_blocked=bool(refused or not_read),
            lines=[
                *(lines or ["no changes"]),
                *(f"warning: {text}" for text in warnings),
                *plan_warnings(topology),
                *slow_key,
            ],
            details={"roles": roles.steps, "not_read": not_read, "warnings": warnings, "effects": changed},
        )

    def check_up(self, options: UpOptions) -> None:
        for option, value in {"--bake": options.bake, "--plan": options.plan}.items():
            if value:
                self.topology.require(Ability.CREATE_HOSTS, option, hint="remove the option")

    def prepare_alone(self, reporter: Reporter) -> Created:
        """The servers are not asked, so the programs are built for both architectures."""
        from primetime.providers import downloads  # imported late: slow

        topology = self.topology
        needed: list[downloads.Download] = []
        for architecture in MACHINES:
            needed += downloads.for_programs(topology.all_groups(), topology.image, architecture)
        with reporter.stage("downloads"):
            return Created(lines=downloads.fetch_all(topology, needed, reporter.progress))

    def up(self, options: UpOptions, change: GuardedChange, reporter: Reporter) -> Created:
        from primetime.providers.local import changes
        from primetime.providers.servers import claims

        topology = self.topology
        with reporter.stage("machines"):
            planned = claims.plan(topology)
            claims.up(topology, planned, reporter.progress)
        warnings = _warnings(planned)
        for warning in warnings:
            reporter.print(f"warning: {warning}")
        if planned.undeclared:
            sentence = changes.undeclared_sentence(topology, planned.undeclared)
            raise NotAsDeclared(f"{topology.name}: the declared servers are claimed", sentence)
        summary = f"{topology.name}: {plural(len(topology.nodes), 'server')} claimed, {len(planned.new)} of them new"
        return Created(changed=len(planned.new), lines=[summary], details={"warnings": warnings})

    def plan_down(self, nodes: Sequence[str] | None, options: DownOptions) -> DeletionPlan:
        from primetime.providers.servers import claims

        servers = self._survey(nodes)
        parts = {RELEASED: "the data", OURS: "the roles and their data" if options.purge else "the roles"}
        removals = [f"{parts[host.state]} of {host.server}" for host in claims.to_release(servers, options.purge)]
        lost = self._lost_servers(servers) if nodes and options.purge else []
        unreachable = claims.unreleasable([host for host in servers if host.server not in lost])
        lines = [f"would remove {part}" for part in removals]
        lines += [f"would abandon {server}" for server in lost]
        lines += unreachable
        claimed = [host.server.name for host in servers if host.state == OURS]
        if nodes and claimed:
            from primetime.providers.decommission import warn_of_refusal  # it loads HBase's clients

            warn_of_refusal(self.topology, claimed, options.purge)
        releases = claims.preview_release(self.topology, servers, options.purge)
        staying, details = _staying(releases, options.purge)
        lines += [f"{name}: would delete {path}" for name, paths in details["deleted"].items() for path in paths]
        lines = [*lines, *staying] or ["nothing to remove"]
        return DeletionPlan(would_remove=removals, unreachable=unreachable, lines=lines, details=details)

    def check_down(self, nodes: Sequence[str] | None, options: DownOptions, reporter: Reporter) -> None:
        if not options.yes:
            if nodes and options.purge and self._all_lost(nodes):
                raise UsageError(f"down gives up {', '.join(nodes)}, and any events that are only there", "add --yes")
            effect = "deletes all roles and their data" if options.purge else "stops and removes all roles"
            raise UsageError(f"down {effect} on {self._describe(nodes)}", hint="add --yes")

    def down(self, options: DownOptions, reporter: Reporter) -> Deleted:
        servers = self._survey(None)
        if options.purge:
            self._save_backup_key(reporter)
        deleted = self._release(servers, None, options.purge, reporter)
        logins.close_cluster_at_exit(folder_of(self.topology.name))
        return deleted

    def remove_nodes(self, nodes: Sequence[str], options: DownOptions, reporter: Reporter) -> Deleted:
        from primetime.maintenance.lost_data import ACTION
        from primetime.providers.decommission import leave  # imported late: it loads HBase's clients

        topology = self.topology
        servers = self._survey(nodes)
        lost = self._lost_servers(servers) if options.purge else []
        if options.purge and protection.is_data_protected(topology):
            unknown = self._list_unknown_data([host for host in servers if host.server not in lost])
            objections.enforce(only_copies.objections(topology, ACTION, unknown, options.purge))
        if lost:
            reporter.print(self._abandon(lost))
            servers = [host for host in servers if host.server not in lost]
        claimed = [host.server.name for host in servers if host.state == OURS]
        if claimed:
            leave(topology, claimed, reporter.progress, options.purge)
        deleted = self._release(servers, nodes, options.purge, reporter)
        next_step = f"{self._undeclare(nodes)}run {topology.command('converge')}"
        return deleted if deleted.left else replace(deleted, lines=[*deleted.lines, next_step])

    def abandon_lost(self, nodes: Sequence[str]) -> Deleted | None:
        lost = self._all_lost(nodes)
        if not lost:
            return None
        command = self.topology.command
        next_step = f"{command('ledger')} names events that were lost; between shows, run {command('converge')}"
        return Deleted(lines=[self._abandon(lost), next_step], details={"data": {}})

    def releases(self) -> dict[str, str]:
        return {host.server.name: host.release for host in self._site.survey() if host.release}

    def doctor(self) -> list[Finding]:
        from primetime.providers.servers import checks

        with logins.only_new():  # a kept login proves no access
            return checks.of_servers(self.topology)

    def after_converge(self, progress: Progress, *, has_failed: bool) -> None:
        from primetime.providers.servers import shared_state

        try:
            shared_state.share(self.topology)
        except PrimetimeError as error:  # the report of the converge matters more
            notices.send(f"the cluster's state was not copied to all servers: {error}")

    def _describe(self, nodes: Sequence[str] | None) -> str:
        return f"the servers of {self.topology.name}" if nodes is None else ", ".join(nodes)

    def _describe_state(self, state: str | None) -> str:
        return "not claimed" if state is None else state.replace("unknown", "not reachable")

    def _undeclare(self, nodes: Sequence[str]) -> str:
        """The start of a next step, if the topology still has some of these servers."""
        declared = [node.name for node in self.topology.nodes if node.name in nodes]
        return f"remove {', '.join(declared)} from {self.topology.given}, and " if declared else ""

    def _survey(self, nodes: Sequence[str] | None) -> list[ReachedServer]:
        servers = self._site.survey_all()
        known = {host.server.name for host in servers}
        self.topology.require_nodes(name for name in nodes or () if name not in known)
        return [host for host in servers if nodes is None or host.server.name in nodes]

    def _release(
        self, servers: list[ReachedServer], nodes: Sequence[str] | None, purge: bool, reporter: Reporter
    ) -> Deleted:
        from primetime.providers.servers import claims

        releases, problems = claims.release(self.topology, servers, purge, reporter.progress)
        lines, details = _staying(releases, purge)
        lines += [f"not released: {problem}" for problem in problems]
        if problems:
            lines.append("run the same command again when that is fixed")
            silent = [host.server.name for host in servers if host.state == UNREACHABLE]
            if nodes and silent:
                abandon = advice.abandon_servers(self.topology, silent)
                lines.append(f"for a server that is lost for good, {self._undeclare(silent)}run {abandon}")
        elif not claims.to_release(servers, purge):
            lines.append(f"nothing to release on {self._describe(nodes)}")
        else:
            lines.append(f"released {self._describe(nodes)}; no server was stopped")
        if details["data"] and not purge and nodes is None:
            lines.append(f"delete the data with {self.topology.command('down', '--purge')}")
        return Deleted(left=problems, lines=lines, details=details)

    def _save_backup_key(self, reporter: Reporter) -> None:
        try:
            message = backup_keys.keep_copy(self.topology)
            if message:
                reporter.print(message)
        except PrimetimeError as error:  # without the key of the secrets, the servers' copy is of no use
            reporter.print(f"warning: the key of the backups was not saved: {error}")

    def _list_unknown_data(self, servers: Sequence[ReachedServer]) -> list[OnlyCopy]:
        """For the servers that may have data of this cluster, but do not tell which, as a released one."""
        from primetime.providers.local import changes

        names = [host.server.name for host in servers if host.state in (OURS, RELEASED, UNREACHABLE)]
        records = changes.read_records(self.topology, names)
        return [OnlyCopy(f"whatever data is on {name}") for name in names if name not in records]

    def _lost_servers(self, servers: Sequence[ReachedServer]) -> list[Server]:
        """The servers that are neither declared nor reachable."""
        declared = self._site.servers
        return [host.server for host in servers if host.state == UNREACHABLE and host.server not in declared]

    def _all_lost(self, nodes: Sequence[str]) -> list[Server]:
        """These servers if each of them is lost, or else none."""
        if any(node.name in nodes for node in self.topology.nodes):
            return []
        lost = self._lost_servers(servers := self._survey(nodes))
        return lost if len(lost) == len(servers) else []

    def _abandon(self, lost: Sequence[Server]) -> str:
        """Take servers off the list of claimed ones. Returns a line for the operator."""
        site = self._site
        site.record_servers(server for server in recorded_servers(site.survey()) if server not in lost)
        return (
            f"abandoned {', '.join(map(str, lost))}: roles, data and secrets stay there, so erase such a server before "
            "it runs again, and take it out of your load balancer"
        )


def _staying(releases: Mapping[str, Release], purge: bool) -> tuple[list[str], dict[str, Any]]:
    """The lines that name what stays on the servers, and the details of the result."""
    data = {name: release["data"] for name, release in releases.items() if release["data"]}
    kept = [
        {"node": name, "path": path, "reason": reason}
        for name, release in releases.items()
        for path, reason in release["kept"].items()
    ]
    lines = [] if purge else [f"{name}: data stays in {', '.join(folders)}" for name, folders in data.items()]
    lines += [f"{entry['node']}: {entry['path']} stays: {entry['reason']}" for entry in kept]
    deleted = {name: deletion.outermost(release["deleted"]) for name, release in releases.items()}
    return lines, {"data": data, "kept": kept, "deleted": deleted}


def _warnings(planned: PlannedClaims) -> list[str]:
    from primetime.providers.doctor.checks import WARNING

    return [str(finding) for finding in planned.findings if finding.verdict == WARNING]
