"""Runs all checks from the control machine."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field, replace
from datetime import datetime
from functools import cache, cached_property, partial

from primetime.converge import converge
from primetime.core.errors import PrimetimeError
from primetime.core.messages.progress import Progress
from primetime.core.plurals import plural
from primetime.data.backup import drills, manifest
from primetime.inventory import backup_places, phones
from primetime.inventory.availability import mark_silent_hosts
from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.live import live
from primetime.inventory.locator import locator_of
from primetime.inventory.model import SILENT, HostsDown, Inventory
from primetime.maintenance import notifications
from primetime.providers.base import CloudAccount, provider_for
from primetime.shows.polls.stores import HBASE, REDIS
from primetime.shows.ready import app, calendar, safeguards, services, trial
from primetime.shows.ready.declared import Occasion, broadcast_of, declared_by
from primetime.shows.ready.entrance import Way
from primetime.shows.ready.gauges import Gauges, Latest
from primetime.shows.ready.polls import list_polls
from primetime.shows.ready.result import (
    Check,
    Line,
    NotApplicable,
    NotChecked,
    Readiness,
    Warned,
    listed,
    run_checks,
    skipped,
)
from primetime.shows.ready.secrets import check_secrets
from primetime.shows.rehearsal import probe
from primetime.topology import Topology
from primetime.verify import drift

_NO_HOSTS = "the hosts cannot be reached"


def check_show(
    topology: Topology,
    show: str,
    now: datetime,
    progress: Progress,
    *,
    with_trial: bool,
    wait_s: float,
    on_line: Callable[[Line], None] = lambda line: None,
) -> Readiness:
    """UsageError for a show that is not declared, or is over. Any other problem becomes a failed line."""
    broadcast = broadcast_of(topology, show, now)
    occasion = Occasion(declared_by(topology), broadcast, now, topology.command)
    name = broadcast.name if broadcast else show
    run = _Run(topology, occasion, progress, wait_s, name)
    checks = run.checks() | ({} if with_trial else {"alert": skipped("--no-trial was given")})
    lines = []
    for line in run_checks(checks, f"run {topology.command('verify')}", progress):
        lines.append(line)
        on_line(line)
    return Readiness(topology.name, name, broadcast, now, tuple(lines))


@dataclass
class _Run:
    topology: Topology
    occasion: Occasion
    progress: Progress
    wait_s: float
    show: str  # as in events
    _outages: dict[str, str] = field(default_factory=dict)  # part → its error, or empty if it has answered

    def checks(self) -> dict[str, Check]:
        gauges, topology = self._gauges(), self.topology
        way = Way(
            self.occasion,
            self.show,
            addresses=lambda: self._way_in,
            own=self._own_addresses,
            certificates_end=gauges.certificates_end,
            credentials=lambda _: (phones.public_trust(topology), phones.token(topology, topology.shows[0])),
            sender=self._sender,
        )
        return {
            **gauges.checks(),
            **way.checks(),
            "hosts": partial(self._hosts, gauges),
            "safeguards": partial(safeguards.check, self.occasion),
            "calendar": partial(calendar.check, self.occasion),
            "web": partial(app.check_hosts, gauges),
            "app": partial(app.check_page, self.occasion),
            "quotas": self._quotas,
            "launch": self._launch,
            "drift": self._drift,
            "secrets": partial(check_secrets, topology, needs_kept_key=self.occasion.broadcast is not None),
            "ledger": lambda: services.check_ledger(self._needing(HBASE, REDIS), self.progress),
            "polls": self._polls,
            "counts": lambda: services.check_counts(self._needing(REDIS), self.wait_s),
            "alert": partial(trial.check, self.occasion, lambda: notifications.send_trial(self._inventory)),
        }

    @cached_property
    def _inventory_or_error(self) -> Inventory | PrimetimeError:
        try:
            inventory = live(self.topology)
            return mark_silent_hosts(inventory, inventory.fixed)
        except PrimetimeError as error:
            return error

    @property
    def _inventory(self) -> Inventory:
        if isinstance(self._inventory_or_error, PrimetimeError):
            raise NotChecked(_NO_HOSTS)
        return self._inventory_or_error

    def _find_outage(self, part: str) -> str:
        """The error of HBase or Redis, if it is down. Each is asked once, so that no further check waits for it."""
        if part not in self._outages:
            try:
                {HBASE: services.ping_hbase, REDIS: services.ping_redis}[part](self._inventory)
                self._outages[part] = ""
            except PrimetimeError as error:
                self._outages[part] = error.message
        return self._outages[part]

    def _needing(self, *parts: str) -> Inventory:
        """The inventory for a check that needs HBase or Redis. PrimetimeError if one is down."""
        for outage in filter(None, map(self._find_outage, parts)):
            raise PrimetimeError(outage, f"run {self.topology.command('status')}")
        return self._inventory

    def _polls(self) -> str:
        if self.topology.poll_specs:
            down = [part for part in (HBASE, REDIS) if self._find_outage(part)]
            if down:
                raise NotChecked(f"{', '.join(down)} was not read")
        return list_polls(self._inventory, self.show)

    @cached_property
    def _way_in(self) -> list[tuple[str, int]]:
        if not self.occasion.declared.hosts.get("collector"):
            raise NotChecked("the topology has no collector")
        return phones.way_in(self._inventory)[0]

    def _gauges(self) -> Gauges:
        gauges = Gauges(
            self.occasion,
            None,
            backups=self._backup_reader(),
            ready_collectors=lambda: services.count_ready_collectors(self._inventory),
            redis_memory=lambda: services.read_redis_memory(self._needing(REDIS)),
        )
        if not self.topology.in_group("monitoring"):
            return replace(gauges, why_not="the topology has no monitoring host")
        try:
            address, port = self._inventory.endpoint("monitoring", "prometheus")
        except (NotChecked, HostsDown) as error:
            return replace(
                gauges, why_not=str(error) if isinstance(error, NotChecked) else "the monitoring host is down"
            )
        return replace(gauges, prometheus=Latest(f"http://{address}:{port}"))

    def _backup_reader(self) -> Callable[[], tuple[float, float]]:
        """The place itself, since the hosts learn of a new backup or drill only with their next run."""

        @cache
        def times() -> tuple[float, float]:
            [(address, region)] = backup_places.scheduled_place(self.topology).items()
            vault = backup_places.vault_of(self.topology, address, region)
            newest = manifest.newest_readable(vault, self.topology.name)
            return newest.began_ms / 1000 if newest else 0, drills.drilled_s(vault, self.topology.name)

        return times

    @property
    def _account(self) -> CloudAccount | None:
        return provider_for(self.topology).account

    def _hosts(self, gauges: Gauges) -> str:
        if isinstance(self._inventory_or_error, PrimetimeError):
            raise self._inventory_or_error
        if down := self._inventory_or_error.down:
            raise HostsDown(self.topology, down)
        self.occasion.require_shippers()
        answering = plural(len(self._inventory_or_error.fixed), "host answers", "hosts answer")
        evidence, broadcast = gauges.hosts() if gauges.prometheus else answering, self.occasion.broadcast
        until = broadcast.until if broadcast else None
        if self._account and (outages := self._account.announced_outages(until)):
            raise Warned(evidence, listed(outage.message for outage in outages), outages[0].hint)
        return evidence

    def _own_addresses(self) -> set[str]:
        return locator_of(self.topology).dns_targets(lambda: self._inventory, lambda: phones.resolve(self._way_in))

    def _sender(self) -> probe.Probe:
        self.occasion.require_shippers()  # or the burst would wait in vain
        hbase = hbase_of(self._needing(HBASE), probe.RESPONSE_TIMEOUT_S)
        shippers = partial(probe.shipper_problems, self._inventory)
        return probe.Probe(
            hbase, shippers, self.topology.command, self.progress, self.wait_s, ("show", "ready", self.show)
        )

    def _quotas(self) -> str:
        """The quotas of `plan`, with as many collectors as this show needs."""
        if not self._account:
            raise NotApplicable("the topology is not on EC2")
        quotas = self._account.quotas(self.occasion.collectors if self.occasion.broadcast else None)
        if quotas.problems:
            hints = listed(problem.hint for problem in quotas.problems)
            raise PrimetimeError(listed(problem.message for problem in quotas.problems), hints)
        if quotas.warnings:
            doubts = listed(warning.message for warning in quotas.warnings)
            raise Warned(quotas.summary, doubts, listed(warning.hint for warning in quotas.warnings))
        return quotas.summary

    def _launch(self) -> str:
        if not (self._account and self.topology.scaling_groups):
            raise NotApplicable("no group scales")
        proof = self._account.launch_proof()
        if problems := proof.failed or proof.untried:
            text = listed(problem.message for problem in problems)
            hints = listed(problem.hint for problem in problems)
            raise PrimetimeError(text, hints) if proof.failed else Warned("", text, hints)
        return listed(proof.passed)

    def _drift(self) -> str:
        """`plan` on EC2, then `verify --drift`."""
        topology = self.topology
        warnings = list[str]()
        account = self._account
        if account and (differences := account.differences_before(self.occasion.broadcast, warnings.append)):
            raise PrimetimeError(
                f"AWS differs: {listed(differences)}", f"review {topology.command('plan')}, and apply it"
            )
        exceptions = drift.read(drift.exceptions_file(topology.file))
        argument = self._inventory.topology.argument
        if self._find_outage(HBASE):  # the dry run would wait for it, and then take its tables for missing
            raise NotChecked(f"{HBASE} does not answer")
        silent = [name for name, state in self._inventory.down.items() if state == SILENT]
        if silent:  # the dry run would wait for these too
            raise NotChecked(f"{', '.join(silent)} cannot be read")
        report = converge(argument, dry=True, progress=self.progress)
        review = f"review {topology.command('verify', '--drift')}"
        if report.errors:
            raise PrimetimeError(listed(f"{each.host}: {each.operation} failed" for each in report.errors), review)
        drifted = drift.drift(report.plan, exceptions, self.occasion.now.astimezone().date())
        if drifted.differing:
            differing = listed(f"{each.node}: {each.operation}" for each, _ in drifted.differing)
            raise PrimetimeError(f"not as declared: {differing}", f"{review}, then run {topology.command('converge')}")
        if report.down:
            raise NotChecked(f"{', '.join(report.down)} cannot be read; the other hosts are as declared")
        accepted = f", except for {plural(len(drifted.accepted), 'accepted difference')}" if drifted.accepted else ""
        evidence = f"a converge would change nothing{accepted}"
        warnings += [f"{name} exists, but is not declared" for name in provider_for(topology).list_undeclared()]
        if warnings:
            raise Warned(evidence, listed(warnings), f"review {topology.command('plan')}")
        return evidence
