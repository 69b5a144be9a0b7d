"""The steps of a demo on local hosts."""

from __future__ import annotations

import threading
from concurrent.futures import Future, ThreadPoolExecutor, wait
from functools import cache

from primetime import artifacts
from primetime.artifacts import programs
from primetime.converge import ConvergeReport, converge
from primetime.core.errors import NotAsDeclared, PrimetimeError
from primetime.core.messages.progress import SILENT, Reporter
from primetime.core.processes.converge_process import Runner, start_runner
from primetime.core.waiting import load_factor, scale_by_load
from primetime.inventory.live import live
from primetime.inventory.model import Inventory
from primetime.inventory.providers import provider_of
from primetime.providers import doctor
from primetime.providers.doctor import prerequisites
from primetime.providers.local import hosts
from primetime.shows.rehearsal.seeding import plant_seed
from primetime.shows.rehearsal.seeding.state_hash import Seeded
from primetime.topology import Topology
from primetime.verify import VerifyReport, readiness, stopped_services, verify
from primetime.workflows.demo import reset as demo_reset
from primetime.workflows.demo import seed as demo_seed
from primetime.workflows.demo.results import Demo, Reset, SeededState


def install(topology: Topology, reporter: Reporter) -> None:
    prerequisites.require_root("demo")
    if reason := prerequisites.image_obstacle():
        raise PrimetimeError(reason, programs.container_hint())
    with reporter.stage("install"):
        missing = prerequisites.missing_for(provider_of(topology), topology.all_groups())
        prerequisites.install(missing, reporter.progress)
    doctor.require(topology, topology.given, "demo")


def start(topology: Topology, seed: int, reporter: Reporter) -> Demo:
    with start_runner() as runner:
        started = _start_hosts_and_build_artifacts(topology, reporter)
        inventory = live(topology)
        converged, seeded = _converge_and_compute_seed(topology, seed, runner, reporter)
    _require_converged(converged, topology)
    release = _deploy_app(topology, reporter)
    verified, planted = _verify_and_seed(inventory, converged, seeded, reporter)
    viewer = demo_seed.prepare_suggestions(inventory, seeded, reporter) if planted else ""
    return Demo(inventory, started, planted, converged, verified, release, viewer)


def reset(topology: Topology, seeded: Future[Seeded], reporter: Reporter) -> tuple[Inventory, Reset]:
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
    _migrate_app(topology, reporter)
    if planted:
        demo_seed.prepare_suggestions(inventory, seeded.result(), reporter)
    return inventory, Reset(healed, keys, planted)


def _start_hosts_and_build_artifacts(topology: Topology, reporter: Reporter) -> int:
    """Returns the number of hosts that were created, started or resized."""
    with reporter.stage("machines"), ThreadPoolExecutor(max_workers=1) as pool:
        built = pool.submit(artifacts.ensure, topology.all_groups(), topology.image, reporter.progress)
        started = hosts.up(topology, reporter.progress)
        built.result()
    return started


def _converge_and_compute_seed(
    topology: Topology, seed: int, runner: Runner, reporter: Reporter
) -> tuple[ConvergeReport, Seeded]:
    """Converge, and compute the seed's events from its first message on, when this process only waits."""
    with reporter.stage("converge"), ThreadPoolExecutor(max_workers=1) as pool:
        compute_once = cache(lambda: demo_seed.start_computing(pool, topology, seed))

        def progress(text: str) -> None:
            reporter.progress(text)
            compute_once()

        converged = converge(topology, progress=progress, runner=runner)
        seeded = compute_once().result()
    return converged, seeded


def _require_converged(report: ConvergeReport, topology: Topology) -> None:
    if report.services:  # of a project; verify is about to examine the built-in ones
        report = stopped_services.add_failures(report, topology)
    _require_no_failures(report)


def _require_no_failures(report: ConvergeReport) -> None:
    if report.failures:
        raise PrimetimeError(report.complaint())


def _deploy_app(topology: Topology, reporter: Reporter) -> str:
    """Returns the app's release, or an empty string for a topology without an app."""
    if not topology.app:
        return ""
    from primetime.workflows.app.releases import first_release  # imported here because most demos have no app

    with reporter.stage("app"):
        return first_release(topology, reporter)


def _migrate_app(topology: Topology, reporter: Reporter) -> None:
    if not (topology.app and topology.in_group("moto")):
        return
    from primetime.workflows.app import deploy  # imported here because most demos have no app

    with reporter.stage("app"):
        deploy.migrate_again(topology, reporter.progress)


def _verify_and_seed(
    inventory: Inventory, converged: ConvergeReport, seeded: Seeded, reporter: Reporter
) -> tuple[VerifyReport, SeededState]:
    """Verify and seed in parallel, since seeding mostly waits. Raises NotAsDeclared if a check fails."""
    give_up = threading.Event()
    with ThreadPoolExecutor(max_workers=1) as pool:
        planted = pool.submit(demo_seed.send, inventory, seeded, SILENT, give_up.is_set)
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
    should_give_up = plant_seed.after(demo_reset.STORE_START_TIMEOUT_S * load_factor())
    keys = demo_reset.clear_data(inventory, should_give_up, reporter.progress)
    planted = demo_seed.send(inventory, seeded.result(), reporter)
    return keys, planted, report
