"""The local demo: starts a cluster, seeds a show and rehearses another. `reset` restores the seeded state."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass, replace
from functools import partial

from primetime.core.errors import PrimetimeError
from primetime.core.guards import confirmation
from primetime.core.messages.progress import SILENT, Reporter
from primetime.core.waiting import stretch, stretched_at_least
from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.model import Inventory
from primetime.inventory.providers import choose
from primetime.providers.base import provider_for
from primetime.providers.doctor import fallback, prerequisites
from primetime.providers.local import expiry, ownership
from primetime.shows.rehearsal.plan import Plan
from primetime.shows.rehearsal.seeding import plant_seed, seed_events
from primetime.shows.rehearsal.seeding.state_hash import Seeded
from primetime.topology import Topology, load
from primetime.topology.abilities import Ability
from primetime.topology.shows.series import rehearsal_show
from primetime.workflows.control import session_state
from primetime.workflows.demo import as_processes, on_hosts
from primetime.workflows.demo import reset as demo_reset
from primetime.workflows.demo import seed as demo_seed
from primetime.workflows.demo.results import Demo, Reset
from primetime.workflows.guards.change import Change
from primetime.workflows.guards.changing import Terms, changing
from primetime.workflows.guards.policy import NO_OVERRIDES, Overrides
from primetime.workflows.lifecycle.up import creating
from primetime.workflows.shows.rehearse import burst

NEVER = 0.0  # as a lifetime
REQUESTS_PER_CONNECTION = 25  # at least: a connection that opens late must still get one, or the rehearsal fails


@dataclass(frozen=True, kw_only=True)
class DemoOptions:
    """The options of `demo`. Without `lifetime_s`, an earlier expiry stays."""

    updates: int = 100_000
    seed: int | None = None
    lifetime_s: float | None = None
    take_over: bool = False
    purge: bool = False  # a reset of a cluster that is no demo may delete only copies


@dataclass(frozen=True)
class Recipe:
    """The steps in which a demo on hosts differs from one as processes."""

    name: str
    estimates: dict[str, float]  # seconds per stage of a first run on 2 cores, until this machine has measured its own
    needs_root: bool
    install: Callable[[Topology, Reporter], None]
    start: Callable[[Topology, int, Reporter], Demo]
    reset: Callable[[Topology, Future[Seeded], Reporter], tuple[Inventory, Reset]]


def start(
    topology: Topology, options: DemoOptions, reporter: Reporter = SILENT, overrides: Overrides = NO_OVERRIDES
) -> Demo:
    """Start a demo, or bring a running one up to date. NotAsDeclared if a check of the hosts fails."""
    recipe = recipe_for(topology)
    recipe.install(topology, reporter)
    provider_for(topology).require_own_name("demo", options.take_over)
    seed = seed_events.SEED if options.seed is None else options.seed
    confirm = partial(_confirm_expiry, options)
    terms = Terms(take_over=options.take_over, confirm=confirm)
    with (
        changing(topology, "demo", overrides, terms) as change,
        creating(topology),
    ):
        with ownership.claim_hosts(topology, "demo", options.take_over), change.applying():
            demo = recipe.start(topology, seed, reporter)
        _record_commit(change, demo)
        demo = _rehearse(topology, demo, options.updates, reporter)
        _set_expiry(topology, options.lifetime_s)
        change.exit_code = demo.exit_code
    return demo


def reset(
    topology: Topology, options: DemoOptions, overrides: Overrides = NO_OVERRIDES, reporter: Reporter = SILENT
) -> Reset:
    """Delete all data, end all faults, and seed again, by default with the last seed."""
    from primetime.workflows.guards import cluster_data  # imported late: a start needs nothing of backups

    plan_reset(topology, options.take_over)
    seed = plant_seed.last_seed(topology.name) if options.seed is None else options.seed
    confirm = partial(_confirm_if_no_demo, "a reset deletes all its events")
    terms = Terms(take_over=options.take_over, confirm=confirm)
    with (
        changing(topology, "demo reset", overrides, terms) as change,
        ThreadPoolExecutor(max_workers=1) as pool,
    ):
        cluster_data.confirm_reset(change.provider, options.purge, reporter)
        seeded = demo_seed.start_computing(pool, topology, seed)
        is_proved = False
        try:
            with change.applying():
                inventory, result = recipe_for(topology).reset(topology, seeded, reporter)
            with reporter.stage("compare"):
                unexpected = demo_reset.unexpected_data(inventory) if result.planted else {}
            is_proved = not unexpected
        finally:
            session_state.announce_reset(topology.name, is_proved=is_proved)
        change.exit_code = 3 if unexpected else 0
    return replace(result, unexpected=unexpected)


def plan_reset(topology: Topology, take_over: bool = False) -> list[str]:
    """Return what `reset` would delete. PrimetimeError if it cannot work."""
    if recipe_for(topology).needs_root:
        prerequisites.require_root("demo reset")
    ownership.require(topology, "demo reset", take_over)
    demo_reset.require_machines(topology)
    return demo_reset.planned_deletions(topology)


def recipe_for(topology: Topology) -> Recipe:
    if topology.can(Ability.LOG_IN):
        return Recipe(
            name="demo",
            estimates={
                "install": 20.0,
                "machines": 57.0,
                "converge": 45.0,
                "verify": 10.0,
                "seed": 3.0,
                "rehearse": 10.0,
            },
            needs_root=True,
            install=on_hosts.install,
            start=on_hosts.start,
            reset=on_hosts.reset,
        )
    return Recipe(
        name="demo as processes",
        estimates={"install": 60.0, "processes": 10.0, "seed": 3.0, "rehearse": 8.0},
        needs_root=False,
        install=as_processes.install,
        start=as_processes.start,
        reset=as_processes.reset,
    )


def topology_for(named: str, provider: str | None = None, groups: Sequence[str] = ()) -> tuple[Topology, str]:
    """Return a demo's topology with its optional groups, and the reason if it falls back to processes."""
    topology = load(named, with_groups=groups)
    topology.require(Ability.CREATE_HOSTS, "demo", hint="run up and converge")
    if groups:
        choose(topology, provider).require_hosts("--with")
    if provider is not None or groups:
        return choose(topology, provider), ""
    return fallback.choose(topology)


def _confirm_expiry(options: DemoOptions, change: Change) -> None:
    if options.lifetime_s:
        change.require_unprotected("--expires")
        _confirm_if_no_demo("--expires deletes it", change)


def _confirm_if_no_demo(harm: str, change: Change) -> None:
    if change.record and not change.record.tightened_by(change.topology).is_exempt:
        topology = change.provider.topology
        reason = "has a show with a time" if change.record.is_demo else "was not created by demo"
        problem = f"{topology.name} {reason}, and {harm}"
        confirmation.confirm(problem, "choose a demo with -t", option=confirmation.Answer.NO_DEMO.option)


def _record_commit(change: Change, demo: Demo) -> None:
    if change.provider.applied_by == "up" or demo.converged:
        change.record_commit()


def _rehearse(topology: Topology, demo: Demo, updates: int, reporter: Reporter) -> Demo:
    """Returns the demo with its certificate, unless the topology lacks a role that events need."""
    if demo.planted is None:
        return demo
    with reporter.stage("rehearse"), patient_plan(rehearsal_show(topology), updates) as plan:
        demo = replace(demo, certificate=burst(demo.inventory, plan, reporter))
        if not demo.exit_code:
            _flush_events(demo.inventory)
    return demo


def _flush_events(inventory: Inventory) -> None:
    """HBase flushes when its oldest cell is a minute old. That would hit the first poll, and take its votes along."""
    with suppress(PrimetimeError), closing(hbase_of(inventory)) as hbase:  # that poll is then only slower
        hbase.flush("events")


@contextmanager
def patient_plan(show: str, updates: int) -> Iterator[Plan]:
    """The demo's rehearsal, which waits for slow answers: repeating their requests would add to the machine's load."""
    usual = Plan(show=show, updates=updates, seconds=5.0)
    with stretched_at_least(demo_seed.SLOW_MACHINE):
        yield replace(
            usual,
            connections=max(1, min(usual.connections, usual.requests // REQUESTS_PER_CONNECTION)),
            deadline_s=stretch(usual.deadline_s),
            stored_deadline_s=stretch(usual.stored_deadline_s),
        )


def _set_expiry(topology: Topology, lifetime_s: float | None) -> None:
    if lifetime_s:
        expiry.schedule(topology, time.time() + lifetime_s)
    elif lifetime_s == NEVER:
        expiry.end(topology.name)
