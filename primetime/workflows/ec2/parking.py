"""Parks a cluster on EC2 once all its events are stored, and wakes it. Both run under the lock of `up`."""

from __future__ import annotations

from contextlib import ExitStack, suppress
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

from primetime.core import notices
from primetime.core.errors import NotAsDeclared, PrimetimeError
from primetime.core.guards import interruptions, objections
from primetime.core.messages.progress import Reporter
from primetime.core.parallel import in_parallel
from primetime.core.plurals import plural
from primetime.core.waiting import pause, scale_by_load, wait_while
from primetime.drivers.aws.tags import SHIPPED
from primetime.inventory import backup_places, only_copies
from primetime.inventory.live import live
from primetime.inventory.model import Inventory, NoHostUp
from primetime.inventory.records import maintenance
from primetime.maintenance import drain, health, shutdown, silences
from primetime.providers.base import Created, UpOptions
from primetime.providers.ec2 import lock, parking, parking_record
from primetime.providers.ec2.hosts import live as ec2_live
from primetime.providers.ec2.hosts import members
from primetime.providers.ec2.parking_record import Phase
from primetime.providers.ec2.planning import preview
from primetime.providers.ec2.provider import Ec2Provider
from primetime.providers.ec2.resources.lookup import find
from primetime.providers.ec2.scaling import emptying, member_logs, orphaned_spools, reservations
from primetime.topology import NodeSpec, cloud_of
from primetime.workflows.credentials import certificate
from primetime.workflows.data import backup, ledger
from primetime.workflows.guards.change import Change

LATE_S = 30.0  # under traffic, some younger event always waits in a spool
OPEN_REQUESTS_S = 3.0  # longer than the collector's own deadline
STORED_S = 120.0
BOOT_S = 300.0
SILENCE_S = 3600.0  # if the command is killed, alerts reach people again after this time
RETRY_S = 5.0


def park_or_wake(options: UpOptions, change: Change, reporter: Reporter) -> Created:
    provider = change.provider
    assert isinstance(provider, Ec2Provider)
    cluster = Parking(provider, change, reporter)
    if not cloud_of(provider.topology).is_parked:
        return cluster.wake(options)
    with emptying.stating_on_failure(cluster.describe_votes):
        return cluster.park(options)


class Parking:
    """Takes a cluster from any recorded phase to PARKED or AWAKE."""

    def __init__(self, provider: Ec2Provider, change: Change, reporter: Reporter) -> None:
        self._provider, self._change, self._reporter = provider, change, reporter
        self._services, self._topology, self._progress = provider.services, provider.topology, reporter.progress
        self._phase = parking_record.read(self._services, self._topology)

    def park(self, options: UpOptions) -> Created:
        services, topology = self._services, self._topology
        planned = preview.plan_parking(services, topology)
        if options.plan:
            saved = preview.read_saved(topology, Path(options.plan))
            preview.require_as_saved(planned, topology, saved, Path(options.plan))
            preview.note_unfinished(topology, saved)
        for refusal in parking.refusals(topology, planned.found):
            raise refusal
        if planned.plan.steps:
            interruptions.announce(topology.name, parking.list_interruptions(services, topology))
        for text in parking.missed_shows(topology):
            notices.send(f"warning: {text}")
        if planned.plan.steps and self._may_hold_events():
            self._store_events(options.purge)
        with self._reporter.stage("stop"):
            if planned.plan.steps:
                self._record(Phase.STOPPING)
                parking.empty_groups(services, topology, self._progress)
                self._stop_hosts()
            orphaned_spools.delete_shipped(services, topology.name, self._progress)
        self._record(Phase.PARKED)
        self._change.record_commit()
        preview.note_finished(topology)
        changed = len(planned.plan.steps)
        lines = [f"warning: {text}" for text in reservations.warnings(services, topology, planned.found.values())]
        lines += [*parking.consequences(topology), f"{topology.name} is parked: {plural(changed, 'change')}"]
        return Created(changed=changed, lines=lines, details={"parked": True, "calls": len(services.calls)})

    def describe_votes(self) -> str:
        """The effect of a failed parking on phones."""
        if self._phase is Phase.AWAKE:
            return "the collectors are as before, so this parking refuses no votes"
        is_partial = self._phase in (Phase.DRAINING, Phase.WAKING)
        state = "collectors may be refusing votes" if is_partial else "no collector serves, so all votes are refused"
        return f"warning: {state}: to serve again, {parking_record.waking_advice(self._topology)}"

    def wake(self, options: UpOptions) -> Created:
        """The ordinary `up` starts the hosts and fills the groups. Without `wait`, the next one finishes the rest."""
        has_stopped = self._phase in (Phase.STOPPING, Phase.PARKED)
        if has_stopped:
            certificate.require_valid(self._topology, self._reporter)
        if self._phase is Phase.STOPPING:  # a boot starts the services that have been stopped
            with self._reporter.stage("stop"):
                self._stop_hosts()
            self._record(Phase.PARKED)
        elif self._phase in (Phase.DRAINING, Phase.EMPTYING):  # first, so that a failed step cannot keep them idle
            with suppress(PrimetimeError):  # a step may have to admit this machine's address first
                self._resume_collectors()
                self._record(Phase.WAKING)
        with ExitStack() as until_awake:

            def after_steps() -> None:
                if options.wait or not has_stopped:
                    until_awake.callback(self._silence, 0)
                if self._phase in (Phase.DRAINING, Phase.EMPTYING):
                    self._resume_collectors()
                self._record(Phase.WAKING)
                if options.wait and has_stopped:
                    self._silence(SILENCE_S, BOOT_S)  # the monitoring starts minutes before the first collector

            created = self._provider.up(options, self._change, self._reporter, after_steps)
            if not options.wait:
                return replace(
                    created, lines=[*parking.describe_unfinished(self._services, self._topology), *created.lines]
                )
            with self._reporter.stage("wake"):
                self._await_services()
        self._record(Phase.AWAKE)
        return replace(created, lines=[f"{self._topology.name} is awake", *created.lines])

    def _record(self, phase: Phase) -> None:
        if phase is not self._phase:
            interruptions.announce_first_change(self._topology.name)
            parking_record.write(self._services, self._topology, phase)
            self._phase = phase

    def _may_hold_events(self) -> bool:
        """False if the ledger has been checked, and the cluster cannot have served since."""
        running = {machine.name for machine in ec2_live.machines(self._services, self._topology)}
        fixed = {node.name for node in self._topology.nodes}
        if self._phase is Phase.STOPPING:
            return not running <= fixed
        if self._phase in (Phase.PARKED, Phase.WAKING):  # someone may have started hosts in AWS's console
            collectors = {node.name for node in self._topology.in_group("collector")}
            return bool(running) and (running >= fixed or not running <= fixed - collectors)
        return True

    def _store_events(self, purge: bool) -> None:
        """Drain, check, back up, and empty the groups. The last check covers members that have joined meanwhile."""
        self._require_idle()
        if self._phase is not Phase.EMPTYING:
            self._require_stored(LATE_S)
        self._send_logs(purge)
        self._silence(SILENCE_S)
        try:
            if self._phase is not Phase.EMPTYING:
                self._drain_and_back_up()
            with self._reporter.stage("groups"):
                self._stop_unguarded_collectors()
                parking.empty_groups(self._services, self._topology, self._progress)
            self._require_stored()
        except BaseException:
            self._silence(0)
            raise
        self._silence(BOOT_S)  # until the monitoring has stopped

    def _send_logs(self, purge: bool) -> None:
        """The disks of members are deleted, and only those with a guard wait for their log sender."""
        if not self._topology.in_group("logs_store"):
            return
        unsent = []
        for group in parking.of_kind(find(self._services, self._topology.name), "group"):
            unsent += member_logs.send_all(self._services, self._topology, group, self._progress)
        objections.enforce(only_copies.objections(self._topology, "parking", unsent, purge))
        only_copies.announce(unsent)

    def _require_idle(self) -> None:
        topology = self._topology
        lock.require_free(self._services.ec2, topology.name, "up", lock.REHEARSAL)
        for name, window in maintenance.windows(topology).items():
            raise PrimetimeError(f"{name} {window}", f"end that with {topology.command('maintain', name, '--end')}")
        if not ec2_live.machines(self._services, topology):
            hint = f"first {parking_record.waking_advice(topology)}"
            raise NotAsDeclared(f"no host of {topology.name} runs, so its events cannot be checked", hint)

    def _drain_and_back_up(self) -> None:
        """After a failure or Ctrl-C, the collectors serve again."""
        earlier = Phase.WAKING if self._phase in (Phase.STOPPING, Phase.PARKED, Phase.WAKING) else Phase.AWAKE
        self._record(Phase.DRAINING)
        try:
            with self._reporter.stage("drain"):
                inventory, collectors = self._collectors()
                in_parallel(lambda node: drain.refuse_events(inventory.host(node.name)), collectors)
                pause(OPEN_REQUESTS_S)
            self._require_stored()
            for address, region in backup_places.scheduled_place(self._topology).items():
                backup.back_up(self._topology, address, region, reporter=self._reporter)
                self._reporter.print(f"took a backup to {address}")
            self._change.check_interruptions([interruptions.PARKING])  # a show or a freeze may have begun
        except BaseException:
            with suppress(PrimetimeError):  # then the record stays, and `status` reports it
                self._resume_collectors()
                self._record(earlier)
            raise
        self._silence(SILENCE_S)
        self._record(Phase.EMPTYING)

    def _collectors(self) -> tuple[Inventory, list[NodeSpec]]:
        """The collectors that run, without the members that are launching or leaving."""
        inventory = live(self._topology)
        away = {*inventory.down, *(inventory.members - members.in_service(self._services, self._topology))}
        return inventory, [node for node in inventory.topology.in_group("collector") if node.name not in away]

    def _resume_collectors(self) -> None:
        inventory, collectors = self._collectors()

        def resume(node: NodeSpec) -> None:
            if spool := inventory.located[node.name].spool_volume:
                orphaned_spools.volume_driver(self._services).ex_unmark_volume(spool, [SHIPPED])
            drain.accept_events(inventory.host(node.name))

        in_parallel(resume, collectors)

    def _stop_unguarded_collectors(self) -> None:
        """Wait until every sink has their events, and mark the volumes of members, as a guard does."""
        inventory, collectors = self._collectors()

        def stop(node: NodeSpec) -> None:
            drain.drain(inventory.host(node.name), inventory.settings(node), self._progress)
            if node.name in inventory.members and (spool := inventory.located[node.name].spool_volume):
                mark = {SHIPPED: datetime.now(UTC).isoformat(timespec="seconds")}
                orphaned_spools.volume_driver(self._services).ex_mark_volume(spool, mark)

        in_parallel(stop, [node for node in collectors if "guard" not in node.groups or node in inventory.fixed])

    def _require_stored(self, tolerated_age_s: float = 0.0) -> None:
        """NotAsDeclared unless all older events are proved to be stored. Without a tolerance, it waits for that."""
        within_s = 0.0 if tolerated_age_s else scale_by_load(STORED_S)
        with self._reporter.stage("ledger"):
            problem = wait_while(lambda: self._find_unstored(tolerated_age_s), within_s, RETRY_S, self._progress)
        if problem:
            hint = f"see {self._topology.command('ledger')}, repair the cause, and run the command again"
            raise NotAsDeclared(f"{self._topology.name} was not parked, because {problem}", hint)

    def _find_unstored(self, tolerated_age_s: float) -> str:
        topology = self._topology
        if volumes := members.unshipped_volumes(self._services, topology):
            return f"the spools of lost members may hold events ({', '.join(volumes)})"
        if not topology.in_group("hbase_thrift"):  # a partial cluster has no ledger, but its collectors are drained
            return ""
        report = ledger.check_ledger(topology, runs=0)
        if not report.verdict.is_proved:
            return f"the ledger does not prove that all events are stored ({report.verdict.reasons[0]})"
        waiting = sum(spool["events"] for spool in report.waiting() if spool["age_s"] >= tolerated_age_s)
        return f"{plural(waiting, 'event is', 'events are')} not stored yet" if waiting else ""

    def _stop_hosts(self) -> None:
        with suppress(NoHostUp):
            shutdown.stop_services(live(self._topology), self._progress)
        parking.stop_nodes(self._services, self._topology, self._progress)

    def _silence(self, seconds: float, within_s: float = 0.0) -> None:
        """Silence the alerts, or with 0 seconds end that. It tries for `within_s`, and then warns."""

        def attempt() -> str:
            try:  # each time, since a host gets its public address while it starts
                inventory = ec2_live.inventory(self._topology, self._services, with_stopped=True)
            except PrimetimeError as error:
                return error.message
            return silences.silence_cluster(inventory, seconds)

        if self._topology.in_group("monitoring") and (why := wait_while(attempt, within_s, RETRY_S, self._progress)):
            state = "are not silenced" if seconds else "may stay silenced for an hour"
            notices.send(f"warning: the alerts {state}: {why}")

    def _await_services(self) -> None:
        """A problem is only a warning, because the hosts may need a converge. The probe of `up` has the last word."""
        topology, inventory = self._topology, live(self._topology)
        fixed = replace(inventory, topology=topology)
        if problem := health.await_health(fixed, scale_by_load(BOOT_S), self._progress):
            notices.send(f"warning: {problem}: run {topology.command('converge')} and {topology.command('verify')}")
        certificate.install_on_fixed_hosts(topology, self._reporter)
        wait_while(lambda: silences.describe_pages(inventory), silences.GRACE_S, RETRY_S, self._progress)
