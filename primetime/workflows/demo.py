"""The local demo: starts a cluster, seeds a show and rehearses another. `reset` restores the seeded state."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor, wait
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from functools import cache, partial
from typing import Any

from primetime import artifacts
from primetime.artifacts import programs
from primetime.converge import ConvergeReport, converge
from primetime.converge.engine.run import Runner, start_runner
from primetime.core.errors import NotAsDeclared, PrimetimeError
from primetime.core.plurals import plural
from primetime.core.progress import SILENT, Reporter
from primetime.core.waiting import load_factor, scale_by_load, stretch, stretched_at_least
from primetime.inventory.live import live
from primetime.inventory.model import Inventory
from primetime.inventory.protection import confirm_risk
from primetime.inventory.providers import choose, provider_of
from primetime.machines import doctor
from primetime.machines.doctor import fallback, prerequisites
from primetime.machines.local import expiry, hosts, ownership
from primetime.machines.processes import nodes as process_nodes
from primetime.machines.providers import provider_for
from primetime.rehearsal.certificate import Certificate
from primetime.rehearsal.plan import Plan
from primetime.rehearsal.seeding import plant_seed, seed_events
from primetime.rehearsal.seeding.state_hash import Seeded
from primetime.storage.warehouse.audiences import Suggestions
from primetime.topology import Topology, as_processes, load
from primetime.topology.abilities import Ability
from primetime.topology.series import rehearsal_show
from primetime.verify import VerifyReport, readiness, stopped_services, verify
from primetime.workflows import demo_reset
from primetime.workflows.changing import Change, changing, check_show_and_freeze
from primetime.workflows.cluster import creating
from primetime.workflows.policy import NO_OVERRIDES, Overrides
from primetime.workflows.rehearse import burst

NEVER = 0.0  # as a lifetime
SLOW_MACHINE = 10  # time factor: a demo must also pass on a laptop with a tenth of a core to spare
REQUESTS_PER_CONNECTION = 25  # at least: a connection that opens late must still get one, or the rehearsal fails
SeededState = dict[str, Any] | None  # the seeded state; None if the topology lacks a role that events need


@dataclass(frozen=True, kw_only=True)
class DemoOptions:
    """The options of `demo`. Without `lifetime_s`, an earlier expiry stays."""

    updates: int = 100_000
    seed: int | None = None
    lifetime_s: float | None = None
    take_over: bool = False
    yes: bool = False


@dataclass(frozen=True)
class Demo:
    """A running demo. Processes are neither converged nor verified. `viewer` has suggestions."""

    inventory: Inventory
    started: int
    planted: SeededState
    converged: ConvergeReport | None = None
    verified: VerifyReport | None = None
    app_release: str = ""
    viewer: str = ""
    certificate: Certificate | None = None

    @property
    def exit_code(self) -> int:
        return 3 if self.certificate and not self.certificate.passed else 0


@dataclass(frozen=True)
class Reset:
    """The result of `demo reset`: repairs, deleted `keys` of Redis, and `unexpected` data sent meanwhile."""

    healed: list[str]
    keys: int
    planted: SeededState
    unexpected: dict[str, int] = field(default_factory=dict)


@dataclass(frozen=True)
class Recipe:
    """The steps in which a demo on hosts differs from one as processes."""

    name: str
    estimates: dict[str, float]  # seconds per stage of a first run on 2 cores, until this machine has measured its own
    needs_root: bool
    install: Callable[[Topology, Reporter], None]
    start: Callable[[Topology, int, Reporter], Demo]
    reset: Callable[[Topology, Future[Seeded], Reporter], tuple[Inventory, Reset]]


def recipe_for(topology: Topology) -> Recipe:
    if topology.can(Ability.LOG_IN):
        seconds = {"install": 20.0, "machines": 57.0, "converge": 45.0, "verify": 10.0, "seed": 3.0, "rehearse": 10.0}
        return Recipe("demo", seconds, True, _install_for_hosts, _start_hosts, _reset_hosts)
    seconds = {"install": 60.0, "processes": 10.0, "seed": 3.0, "rehearse": 8.0}
    return Recipe("demo as processes", seconds, False, _install_for_processes, _start_processes, _reset_processes)


def topology_for(named: str, provider: str | None = None, groups: Sequence[str] = ()) -> tuple[Topology, str]:
    """Return a demo's topology with its optional groups, and the reason if it falls back to processes."""
    topology = load(named, with_groups=groups)
    topology.require(Ability.CREATE_HOSTS, "demo", hint="run up and converge")
    if groups:
        choose(topology, provider).require_hosts("--with")
    return (choose(topology, provider), "") if provider is not None or groups else fallback.choose(topology)


def start(
    topology: Topology, options: DemoOptions, reporter: Reporter = SILENT, overrides: Overrides = NO_OVERRIDES
) -> Demo:
    """Start a demo, or bring a running one up to date. NotAsDeclared if a check of the hosts fails."""
    recipe = recipe_for(topology)
    check_show_and_freeze(topology, "demo", overrides)  # before anything is installed
    recipe.install(topology, reporter)
    provider_for(topology).require_own_name("demo", options.take_over)
    seed = seed_events.SEED if options.seed is None else options.seed

    def confirm(change: Change) -> None:
        if options.lifetime_s:
            change.require_unprotected("--expires")
            _confirm_if_no_demo("--expires deletes it", options, change)

    with (
        changing(topology, "demo", overrides, take_over=options.take_over, confirm=confirm) as change,
        creating(topology),
    ):
        with ownership.claim_hosts(topology, "demo", options.take_over), change.applying():
            demo = recipe.start(topology, seed, reporter)
        if change.provider.applied_by == "up":
            change.record_unchecked_commit()
        elif demo.converged:
            change.record_commit()
        if demo.planted is not None:
            with reporter.stage("rehearse"), patient_plan(rehearsal_show(topology), options.updates) as plan:
                demo = replace(demo, certificate=burst(demo.inventory, plan, reporter))
        if options.lifetime_s:
            expiry.schedule(topology, time.time() + options.lifetime_s)
        elif options.lifetime_s == NEVER:
            expiry.end(topology.name)
        change.exit_code = demo.exit_code
    return demo


@contextmanager
def patient_plan(show: str, updates: int) -> Iterator[Plan]:
    """The demo's rehearsal, which waits for slow answers: repeating their requests would add to the machine's load."""
    usual = Plan(show=show, updates=updates, seconds=5.0)
    with stretched_at_least(SLOW_MACHINE):
        yield replace(
            usual,
            connections=max(1, min(usual.connections, usual.requests // REQUESTS_PER_CONNECTION)),
            deadline_s=stretch(usual.deadline_s),
            stored_deadline_s=stretch(usual.stored_deadline_s),
        )


def _confirm_if_no_demo(harm: str, options: DemoOptions, change: Change) -> None:
    if change.record and not change.record.is_demo:
        topology = change.provider.topology
        problem = f"{topology.name} was not created by demo, and {harm}"
        confirm_risk(topology, problem, "to refuse this, add protect_data: true to its topology", yes=options.yes)


def _install_for_processes(topology: Topology, reporter: Reporter) -> None:
    doctor.require(topology, topology.given, "demo")
    with reporter.stage("install"):
        process_nodes.fetch_programs(topology, reporter.progress)


def _start_processes(topology: Topology, seed: int, reporter: Reporter) -> Demo:
    with reporter.stage("processes"), ThreadPoolExecutor(max_workers=1) as pool:
        seeded = pool.submit(Seeded.of, topology.seeded, seed)
        count = process_nodes.up(topology, reporter.progress)
    inventory = live(as_processes(topology))  # with the ports that it has got
    with reporter.stage("seed"), stretched_at_least(SLOW_MACHINE):
        planted = _send_seed(inventory, seeded.result(), reporter, plant_seed.after(plant_seed.WITHIN_S))
    return Demo(inventory, count, planted)


def _install_for_hosts(topology: Topology, reporter: Reporter) -> None:
    prerequisites.require_root("demo")
    if reason := prerequisites.image_obstacle():
        raise PrimetimeError(reason, programs.container_hint())
    with reporter.stage("install"):
        missing = prerequisites.missing_for(provider_of(topology), topology.all_groups())
        prerequisites.install(missing, reporter.progress)
    doctor.require(topology, topology.given, "demo")


def _start_hosts(topology: Topology, seed: int, reporter: Reporter) -> Demo:
    with start_runner() as runner:
        with reporter.stage("machines"), ThreadPoolExecutor(max_workers=1) as pool:
            built = pool.submit(artifacts.ensure, topology.all_groups(), topology.image, reporter.progress)
            count = hosts.up(topology, reporter.progress)
            built.result()
        inventory = live(topology)
        converged, seeded = _converge_and_compute_seed(topology, seed, runner, reporter)
    if converged.services:  # of a project; verify is about to examine the built-in ones
        converged = stopped_services.add_failures(converged, topology)
    _require_no_failures(converged)
    release = ""
    if topology.app:
        from primetime.workflows.app.releases import first_release  # imported here because most demos have no app

        with reporter.stage("app"):
            release = first_release(topology, reporter)
    verified, planted = _verify_and_seed(inventory, converged, seeded, reporter)
    viewer = _prepare_suggestions(inventory, seeded, reporter) if planted else ""
    return Demo(inventory, count, planted, converged, verified, release, viewer)


def _converge_and_compute_seed(
    topology: Topology, seed: int, runner: Runner, reporter: Reporter
) -> tuple[ConvergeReport, Seeded]:
    """Converge, and compute the seed's events from its first message on, when this process only waits."""
    with reporter.stage("converge"), ThreadPoolExecutor(max_workers=1) as pool:
        compute = cache(lambda: pool.submit(Seeded.of, topology.seeded, seed, _suggestions(topology)))

        def progress(text: str) -> None:
            reporter.progress(text)
            compute()

        return converge(topology, progress=progress, runner=runner), compute().result()


def _verify_and_seed(
    inventory: Inventory, converged: ConvergeReport, seeded: Seeded, reporter: Reporter
) -> tuple[VerifyReport, SeededState]:
    """Verify and seed in parallel, since seeding mostly waits. Raises NotAsDeclared if a check fails."""
    give_up = threading.Event()
    with ThreadPoolExecutor(max_workers=1) as pool:
        planted = pool.submit(_send_seed, inventory, seeded, SILENT, give_up.is_set)
        try:
            with reporter.stage("verify"):
                readiness.wait_after(converged, inventory.topology, reporter.progress)
                verified = verify(inventory, inventory.topology.given, reporter.progress)
            if verified.failed:
                raise NotAsDeclared("\n".join(f"failed: {finding}" for finding in verified.failed))
            if plant_seed.fits(inventory.topology):
                with reporter.stage("seed"):
                    wait([planted], scale_by_load(plant_seed.WITHIN_S))
        finally:
            give_up.set()  # if it is still waiting, it now stops with what is missing
        return verified, planted.result()


def plan_reset(topology: Topology, take_over: bool = False) -> list[str]:
    """Return what `reset` would delete. PrimetimeError if it cannot work."""
    if recipe_for(topology).needs_root:
        prerequisites.require_root("demo reset")
    ownership.require(topology, "demo reset", take_over)
    demo_reset.require_machines(topology)
    return demo_reset.planned_deletions(topology)


def reset(
    topology: Topology, options: DemoOptions, overrides: Overrides = NO_OVERRIDES, reporter: Reporter = SILENT
) -> Reset:
    """Delete all data, end all faults, and seed again, by default with the last seed."""
    plan_reset(topology, options.take_over)
    seed = plant_seed.last_seed(topology.name) if options.seed is None else options.seed
    confirm = partial(_confirm_if_no_demo, "a reset deletes all its events", options)
    with (
        changing(topology, "demo reset", overrides, take_over=options.take_over, confirm=confirm) as change,
        ThreadPoolExecutor(max_workers=1) as pool,
    ):
        seeded = pool.submit(Seeded.of, topology.seeded, seed, _suggestions(topology))
        with change.applying():
            inventory, result = recipe_for(topology).reset(topology, seeded, reporter)
        with reporter.stage("compare"):
            unexpected = demo_reset.unexpected_data(inventory) if result.planted else {}
        change.exit_code = 3 if unexpected else 0
    return replace(result, unexpected=unexpected)


def _reset_processes(topology: Topology, seeded: Future[Seeded], reporter: Reporter) -> tuple[Inventory, Reset]:
    with reporter.stage("heal"):
        healed = demo_reset.end_faults(topology, reporter.progress)
        if count := process_nodes.up(topology, reporter.progress):
            healed.append(f"started {plural(count, 'node')}")
    inventory = live(as_processes(topology))
    with reporter.stage("data"):
        process_nodes.stop_and_clear_spools(topology)
        process_nodes.up(topology, reporter.progress, only_stores=True)
        keys = demo_reset.clear_data(inventory, plant_seed.after(demo_reset.STORE_START_TIMEOUT_S), reporter.progress)
        process_nodes.up(topology, reporter.progress)
        return inventory, Reset(healed, keys, _send_seed(inventory, seeded.result(), reporter))


def _reset_hosts(topology: Topology, seeded: Future[Seeded], reporter: Reporter) -> tuple[Inventory, Reset]:
    with reporter.stage("heal"):
        healed = demo_reset.heal(topology, reporter.progress)
    with reporter.stage("hosts"):
        broken = demo_reset.clear_hosts(live(topology), reporter.progress)
        healed += demo_reset.recreate_hosts(topology, broken, reporter.progress)
        inventory = live(topology)
    with reporter.stage("data"):
        keys, planted, report = _reseed(inventory, seeded, reporter)
    if report.failures:
        with reporter.stage("remake"):
            broken = {failure.host: str(failure) for failure in reversed(report.failures)}
            healed += demo_reset.recreate_hosts(topology, broken, reporter.progress)
            inventory = live(topology)
            demo_reset.clear_hosts(inventory, reporter.progress)  # spools may hold events of the deleted store
            keys, planted, report = _reseed(inventory, seeded, reporter)
        _require_no_failures(report)
    if topology.app and topology.in_group("moto"):
        from primetime.workflows.app import deploy  # imported here because most demos have no app

        with reporter.stage("app"):
            deploy.migrate_again(topology, reporter.progress)
    if planted:
        _prepare_suggestions(inventory, seeded.result(), reporter)
    return inventory, Reset(healed, keys, planted)


def _reseed(
    inventory: Inventory, seeded: Future[Seeded], reporter: Reporter
) -> tuple[int, SeededState, ConvergeReport]:
    """Converge, then clear and seed the stores. Returns the number of Redis keys removed and the seeded state.

    Not side by side: a table is disabled for clearing, and a converge enables disabled tables.
    """
    report = converge(inventory.topology, progress=reporter.progress)
    report = stopped_services.add_failures(report, inventory.topology)
    if report.failures:
        return 0, None, report
    keys = demo_reset.clear_data(
        inventory, plant_seed.after(demo_reset.STORE_START_TIMEOUT_S * load_factor()), reporter.progress
    )
    return keys, _send_seed(inventory, seeded.result(), reporter), report


def _require_no_failures(report: ConvergeReport) -> None:
    if report.failures:
        raise PrimetimeError(report.complaint())


def _send_seed(
    inventory: Inventory, seeded: Seeded, reporter: Reporter, should_give_up: plant_seed.ShouldGiveUp | None = None
) -> SeededState:
    if not plant_seed.fits(inventory.topology):
        return None
    should_give_up = should_give_up or plant_seed.after(scale_by_load(plant_seed.WITHIN_S))
    return plant_seed.plant(inventory, seeded, reporter.progress, should_give_up)


def _suggestions(topology: Topology) -> Suggestions | None:
    """The topology's suggestions, if it has seeded shows and a warehouse that computes them."""
    return topology.suggestions if topology.seeded and topology.in_group("warehouse") else None


def _prepare_suggestions(inventory: Inventory, seeded: Seeded, reporter: Reporter) -> str:
    """Returns a seeded viewer who has suggestions, or an empty string for a topology without them."""
    if not _suggestions(inventory.topology):
        return ""
    from primetime.workflows import demo_suggestions  # imported here because most demos have no warehouse

    with reporter.stage("suggestions"):
        return demo_suggestions.prepare(inventory, seeded, reporter.progress)
