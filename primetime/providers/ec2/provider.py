"""The provider of clusters on EC2."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, suppress
from dataclasses import asdict, replace
from datetime import UTC, datetime
from functools import cached_property
from pathlib import Path

from libcloud.common.types import LibcloudError

from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.guards import interruptions, objections
from primetime.core.messages.progress import Progress, Reporter
from primetime.core.plurals import plural
from primetime.core.ssh import logins
from primetime.inventory import backup_keys, only_copies
from primetime.inventory.model import Inventory
from primetime.inventory.needed_collectors import check_stored_key
from primetime.inventory.only_copies import OnlyCopy
from primetime.inventory.protection import deletion_refusal
from primetime.inventory.records import extensions, guard_record
from primetime.maintenance import leaving_members
from primetime.maintenance.lost_data import ACTION
from primetime.providers.base import (
    Created,
    Deleted,
    DeletionPlan,
    DownOptions,
    GuardedChange,
    Plan,
    PlanOptions,
    Provider,
    Status,
    UpOptions,
)
from primetime.providers.doctor import Finding, remote
from primetime.providers.ec2 import entrances, generators, lock, parking, parking_record, undeclared, up_down
from primetime.providers.ec2.boot import config_bundle, golden_images
from primetime.providers.ec2.hosts import health, live, outdated_nodes, own_keys
from primetime.providers.ec2.hosts.ssh import state_folder
from primetime.providers.ec2.kinds import queue as ec2_queues
from primetime.providers.ec2.losses import find_losses, list_only_copies
from primetime.providers.ec2.planning import interrupting_steps, preview, stacks
from primetime.providers.ec2.preflight import before_show, company_account, refusals
from primetime.providers.ec2.resources.existing import Aws
from primetime.providers.ec2.resources.lookup import find, find_balancers
from primetime.providers.ec2.scaling import (
    change_freeze,
    launch_failures,
    launch_times,
    orphaned_spools,
    reservations,
    show_extension,
    size_status,
)
from primetime.providers.plan_warnings import plan_warnings
from primetime.rolespec.dependencies import WAY_TO_STORE
from primetime.topology import Topology, app_entrance, cloud_of, inventory_groups
from primetime.topology.ec2 import aws_endpoints
from primetime.topology.ec2.zones import place_nodes
from primetime.topology.shows import crowds, needed_hosts, shared_calendar
from primetime.topology.weak_spots import zone_warnings

_SEARCHED = "EC2, Auto Scaling, Elastic Load Balancing, S3, SSM and IAM"


class Ec2Provider(Provider):
    converges_on_up = True
    plans_secrets = True

    @cached_property
    def services(self) -> Aws:
        return up_down.services(self.topology)

    @property
    def account(self) -> before_show.Ec2Account:
        return before_show.Ec2Account(self.services, self.topology)

    def plan(self, options: PlanOptions) -> Plan:
        services = self.services
        topology = self.topology
        planned, explained, preflight = self._preview(options)
        if options.refresh_prices:
            preview.refresh_prices(planned)
        is_parked = cloud_of(topology).is_parked
        obstacles = [str(error) for error in parking.refusals(topology, planned.found)] if is_parked else []
        now = datetime.now(UTC)
        groups = {group.name: group.extra for group in parking.of_kind(planned.found, "group")}
        risks = size_status.find_risks(services, topology, groups)
        warnings = [*planned.plan.warnings, *shared_calendar.warnings(topology, now), *risks]
        warnings += reservations.warnings(services, topology, planned.found.values())
        zones = place_nodes(topology, preview.existing_zones(planned.found), stacks.is_stack(planned.found))
        key, slow_key = check_stored_key(topology)
        needs = crowds.of_shows(topology, key)
        unreservable = list(refusals.reservation_warnings(services, topology))
        bundle_warnings = config_bundle.warnings(topology)
        bundle_files = config_bundle.unusual_files(topology)
        node_names = [name for kind, name in planned.found if kind == "node"]
        moves = leaving_members.plan_lines(topology, planned.members, node_names)
        lost = undeclared.find_lost_data(services, topology, planned.found, planned.plan.removable)
        differences = planned.text_lines(explained, preflight, lost.plan_lines())
        lines = [
            *entrances.text_lines(entrances.entrances(topology, planned.found.values())),
            *plan_warnings(topology),
            *zone_warnings(topology, zones),
            *slow_key,
            *(f"show {show}: {line}" for show, need in needs.items() for line in need.text_lines()),
            *(
                [f"every instance can also read these files of the bundle: {', '.join(bundle_files)}"]
                if bundle_files
                else []
            ),
            *(f"warning: {text}" for text in (*unreservable, *bundle_warnings, *aws_endpoints.warnings(topology))),
            *(() if is_parked else size_status.surplus_lines(topology, planned)),
            *parking.plan_lines(services, topology, planned.found),
            *(f"warning: {text}" for text in warnings),
            *(line for line in differences if line != "no changes" or not moves),
            *moves,
            *(f"refused: {text}" for text in obstacles),
        ]
        if stacks.is_stack(planned.found) and not planned.clear:
            lines.append(f"to apply this, {stacks.how_to_update(topology)}")
        if options.save:
            preview.save(planned, topology, Path(options.save))
            lines.append(f"plan saved; apply it with {topology.command('up', '--plan', options.save, '--yes')}")
        if is_parked:
            interrupting = parking.list_interruptions(services, topology) if planned.plan.steps else []
        else:
            interrupting = interrupting_steps.list_interruptions(planned.plan.steps, planned.found)
        preflight_warnings = preflight.warned if preflight else ()
        details = {
            "conflicts": list(planned.plan.conflicts),
            "missing": list(planned.plan.missing),
            "warnings": [*preflight_warnings, *warnings, *map(str, needed_hosts.find_shortages(topology, now))],
            "shows_at_risk": risks,
            "parked": is_parked,
            "cost": planned.costs.to_json(),
            "balancers": planned.addresses,
            "reservation_warnings": unreservable,
            "bundle_warnings": bundle_warnings,
            "bundle_files": bundle_files,
            "crowds": {show: asdict(need) for show, need in needs.items()},
            "collectors": needed_hosts.collectors_by_show(topology),
            "destroys": lost.to_json(),
            "calls": len(services.calls),
        }
        return Plan(
            steps=[str(step) for step in planned.plan.steps],
            refused=list(preflight.refused) if preflight else obstacles,
            undeclared=list(planned.plan.undeclared),
            interruptions=interrupting,
            lines=lines,
            details=details,
        )

    def _preview(self, options: PlanOptions) -> tuple[preview.PlanWithCost, list[str], refusals.Preflight | None]:
        """The plan, its steps in detail, and the verdict on them."""
        services = self.services
        topology = self.topology
        if cloud_of(topology).is_parked:
            planned = preview.plan_parking(services, topology)
            return planned, preview.explain_steps(services, topology, planned), None
        planned = preview.make_plan(services, topology, {} if options.newest_image else None)
        if not planned.plan.steps:
            return planned, [], None
        return (
            planned,
            preview.explain_steps(services, topology, planned, options.in_full),
            preview.check_preflight(services, topology, planned),
        )

    def parks_or_wakes(self) -> bool:
        """Whether `up` has to park the cluster, keep it parked, or wake it."""
        return cloud_of(self.topology).is_parked or bool(parking_record.read(self.services, self.topology))

    def advice_to_stop(self) -> str:
        apply = self.topology.command("up", "--yes")
        return f"park it instead: add parked: true to {self.topology.given}, and run {apply}"

    def require_awake(self) -> None:
        parking.require_awake(self.services, self.topology)

    def check_up(self, options: UpOptions) -> None:
        if not options.yes:
            hint = f"review {self.topology.command('plan')}, then add --yes"
            raise UsageError("up creates hosts that cost money", hint=hint)
        if options.bake and not (options.wait or options.prepare):
            raise UsageError("--bake needs hosts that are ready", hint="remove --no-wait")
        if cloud_of(self.topology).is_parked and (options.bake or options.newest_image):
            raise UsageError("a parked cluster gets no new image", hint="give that option when you wake it")
        own_keys.require(self.topology)
        roles = {role for group in self.topology.instance_groups for role in inventory_groups(list(group.roles))}
        sends_probe = options.wait and not options.prepare and roles >= {*WAY_TO_STORE}
        if sends_probe and (obstacle := company_account.no_way_in(self.topology)):
            hint = "or add --no-wait, which sends no probe"
            raise PrimetimeError(f"up could not read its probe event, so nothing was changed: {obstacle}", hint)

    def up(
        self,
        options: UpOptions,
        change: GuardedChange,
        reporter: Reporter,
        after_steps: Callable[[], None] = lambda: None,
    ) -> Created:
        services = self.services
        topology = self.topology
        progress = reporter.progress
        for text in (*config_bundle.warnings(topology), *aws_endpoints.warnings(topology)):
            reporter.print(f"warning: {text}")
        if options.prepare:
            return self._prepare(reporter)

        def before_host() -> None:
            change.renew()
            change.recheck()
            change.record_commit()

        is_behind = bool(change.lacks_commit)
        unconverged = list[str]()
        with reporter.stage("machines"), _recording_partial(topology, change):
            saved = Path(options.plan) if options.plan else None
            changed = up_down.up(
                services,
                topology,
                progress,
                saved,
                options.wait,
                options.newest_image,
                before_host,
                is_behind,
                after_steps,
                unconverged.extend,
                options.purge,
            )
        if unconverged:
            options = replace(options, wait=False)
        change.record_commit()
        images = self._bake(change, reporter) if options.bake else []
        if images:
            changed += up_down.up(services, topology, progress, wait=options.wait, keeps_members=is_behind)
            reporter.print(f"built images {', '.join(images)}: new hosts will use them; `roll` replaces existing ones")
        serving = None
        if options.wait:
            health.wait_for_silent_nodes(services, topology, progress)
            has_collectors = any("collector" in group.roles for group in topology.instance_groups)
            serving = live.inventory(topology, services) if has_collectors else None
        lines = self.short_leads() if changed and options.wait else []
        balancers = entrances.entrances(topology, find_balancers(services, topology.name))
        lines += [*entrances.text_lines(balancers), *entrances.records(balancers)]
        if changed and not options.wait:
            lines.append(f"hosts are still converging: {topology.command('status')} shows their progress")
        lines.append(f"{topology.name}: {plural(changed, 'change')}, {len(services.calls)} AWS calls")
        details = {"images": images, "calls": len(services.calls), "probes": {}, **entrances.to_json(balancers)}
        return Created(changed=changed, serving=serving, lines=lines, details=details)

    def _prepare(self, reporter: Reporter) -> Created:
        """Create what a CloudFormation template cannot: bucket, secrets and bundle."""
        with reporter.stage("prepare"):
            parameters = up_down.prepare(self.services, self.topology, reporter.progress)
        lines = [f"{name}={value}" for name, value in parameters.items()]
        return Created(lines=lines, details={"parameters": parameters})

    def _bake(self, change: GuardedChange, reporter: Reporter) -> list[str]:
        with reporter.stage("bake"):
            return golden_images.bake(self.services, self.topology, reporter.progress, change.renew)

    def short_leads(self) -> list[str]:
        """A warning for each show whose lead time is shorter than recent launches took."""
        times = launch_times.of_collectors(self.services, self.topology)
        shows = times.too_short(self.topology.timed)
        return [f"show {name}: its lead time is too short ({times}): {launch_times.LENGTHEN}" for name in shows]

    def plan_down(self, nodes: Sequence[str] | None, options: DownOptions) -> DeletionPlan:
        topology = self.topology
        if nodes is not None:
            planned, copies = self._plan_removal(nodes, options.purge)
            objections.preview(only_copies.objections(topology, ACTION, copies, options.purge))
            return planned
        doomed, _ = up_down.remaining(self.services, topology.name, _dns_names(topology), with_spools=False)
        lines = [f"would delete {thing}" for thing in doomed]
        lines += [f"would destroy {data}" for data in find_losses(topology, find(self.services, topology.name)).stored]
        return DeletionPlan(would_remove=doomed, lines=lines)

    def _plan_removal(self, nodes: Sequence[str], purge: bool) -> tuple[DeletionPlan, list[OnlyCopy]]:
        found = find(self.services, self.topology.name)
        leaving = undeclared.list_resources(self.topology, found, nodes)
        doomed = [f"{thing.kind} {thing.name} ({thing.id})" for thing in leaving.values()]
        lost = undeclared.find_lost_data(self.services, self.topology, found, nodes)
        lines = [*(f"would delete {thing}" for thing in doomed), *lost.dry_run_lines(purge)]
        planned = DeletionPlan(would_remove=doomed, lines=lines, details={"destroys": lost.to_json()})
        return planned, lost.only_copies(purge)

    def check_down(self, nodes: Sequence[str] | None, options: DownOptions, reporter: Reporter) -> None:
        name = self.topology.name
        if nodes is None and guard_record.strictest(self.topology).protect_data:
            raise deletion_refusal(self.topology, "down")
        if nodes is not None:
            if not options.yes:
                planned, _ = self._plan_removal(nodes, options.purge)
                reporter.print("\n".join(planned.lines))
                raise UsageError(f"down --node deletes {', '.join(nodes)} for good", hint="add --yes")
            return
        found = find(self.services, name)
        up_down.require_deletable(self.services, name, found, options.leave_spools, self._guarded_groups())
        lost = find_losses(self.topology, found)
        for sentence in lost.text_lines():
            reporter.print(f"down {sentence}")
        if options.yes:
            return
        if not (lost.stored and options.ask):
            raise UsageError(f"down deletes everything of {name}", hint="add --yes")
        if options.ask(f"Type {name} to delete all its stored events: ").strip() != name:
            raise UsageError(f"that is not {name}: nothing was deleted")

    def down(self, options: DownOptions, reporter: Reporter) -> Deleted:
        topology = self.topology
        if saved := backup_keys.keep_copy(topology):  # its parameter is about to be deleted
            reporter.print(saved)
        guarded = self._guarded_groups()
        dns = _dns_names(topology)
        up_down.down(self.services, topology.name, reporter.progress, options.leave_spools, guarded, dns)
        logins.close_cluster_at_exit(state_folder(topology))
        return Deleted()

    def _guarded_groups(self) -> list[str]:
        return [group.name for group in self.topology.scaling_groups if "guard" in group.roles]

    def list_only_copies(self) -> list[OnlyCopy]:
        return list_only_copies(self.services, self.topology, find(self.services, self.topology.name))

    def confirm_deleted(self, deleted: Deleted) -> Deleted:
        name = self.topology.name
        remaining, cost = up_down.remaining(self.services, name, _dns_names(self.topology))
        lines = [f"left behind: {resource}" for resource in remaining]
        where = f"{_SEARCHED} of account {self.services.account.number} in {self.topology.region}"
        lines.append(f"{name}: {plural(len(remaining), 'resource')} left, {cost} (looked up in {where})")
        return Deleted(left=remaining, lines=lines, details={"calls": len(self.services.calls)})

    def remove_nodes(self, nodes: Sequence[str], options: DownOptions, reporter: Reporter) -> Deleted:
        undeclared.remove(self.services, self.topology, nodes, reporter.progress, options.purge)
        existing = find(self.services, self.topology.name)
        remaining = [f"{kind} {name}" for kind, name in existing if kind in ("node", "group") and name in nodes]
        if remaining:
            return Deleted(left=remaining, lines=[f"left behind: {resource}" for resource in remaining])
        next_commands = f"{self.topology.command('up', '--yes')} and {self.topology.command('converge')}"
        return Deleted(lines=[f"deleted {', '.join(nodes)}; now run {next_commands}"])

    def status(self, on_located: Callable[[Inventory], None]) -> Status:
        """Also has spools of terminated instances, and hosts that are starting or failed to start."""
        services = self.services
        topology = extensions.with_recorded_sizes(self.topology)
        lines = []
        parked = parking.status(services, topology)
        if parked:
            return parked
        inventory = live.survivors(topology, services, needs_disks=False)
        on_located(inventory)
        waiting = orphaned_spools.text_lines(orphaned_spools.list_orphans(services, topology.name))
        lacking = launch_failures.lacking(services, topology)
        lacking += launch_failures.lost_nodes(topology, inventory)
        lines.append(
            f"the hosts' addresses are private: {topology.command('open', 'SERVICE')} forwards one to this machine"
        )
        balancer_resources = find_balancers(services, topology.name)
        balancers = entrances.entrances(topology, balancer_resources)
        queues = ec2_queues.status(services, topology)
        for name, numbers in queues.items():
            counts = ", ".join(f"{number} {state.replace('_', ' ')}" for state, number in numbers.items())
            lines.append(f"queue {name}: {counts}")
        sizes = size_status.read(services, topology)
        lacking += parking.describe_unfinished(services, topology)
        lines += [*sizes.lines, *waiting, *lacking, *entrances.text_lines(balancers)]
        lines += [
            f"warning: {text}"
            for text in (*sizes.risks, *reservations.warnings(services, topology, balancer_resources))
        ]
        details = {"spools": waiting, "lacking": lacking, "group_sizes": sizes.groups, **entrances.to_json(balancers)}
        details["shows_at_risk"] = sizes.risks
        if topology.app:
            details["queues"] = queues
        missing = tuple(name for name in inventory.down if name not in inventory.located)
        return Status(inventory=inventory, is_complete=not lacking, left_out=missing, lines=lines, details=details)

    def releases(self) -> dict[str, str]:
        return {host.name: name for host, name in outdated_nodes.read_releases(self.services, self.topology).items()}

    def doctor(self) -> list[Finding]:
        return remote.findings(self.topology)

    def lock(self, command: str) -> AbstractContextManager[Callable[[], None]]:
        return lock.locked(self.services.ec2, self.topology.name, command)

    @contextmanager
    def rehearsal_lock(self, command: str, progress: Progress) -> Iterator[Callable[[], None]]:
        """A lock of its own, so that groups can be scaled under a rehearsal."""
        with lock.locked(self.services.ec2, self.topology.name, command, kind=lock.REHEARSAL) as renew:
            generators.terminate(self.services, self.topology.name, progress)  # of a rehearsal that was killed
            yield renew

    def frozen_groups(self) -> list[str]:
        return change_freeze.frozen_groups(self.services, self.topology)

    def keep_members(self, extended: Topology, old_end: datetime, new_end: datetime) -> list[str]:
        return show_extension.keep_members(self.services, extended, old_end, new_end)

    def check_purge(self) -> None:
        raise UsageError("--purge does not work on EC2, where data is on volumes", hint="remove the option")


@contextmanager
def _recording_partial(topology: Topology, change: GuardedChange) -> Iterator[None]:
    """Record the commit if the block fails after its first change. Else an older clone could undo the applied steps."""
    was_untouched = interruptions.is_untouched(topology.name)
    try:
        yield
    except PrimetimeError:
        if was_untouched and not interruptions.is_untouched(topology.name):
            with suppress(PrimetimeError, LibcloudError):  # the step's error matters more
                change.record_commit()
        raise


def _dns_names(topology: Topology) -> str:
    return " ".join(app_entrance.dns_records(topology))
