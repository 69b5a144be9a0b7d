"""The steps of a demo that runs as the user's own processes, without hosts."""

from __future__ import annotations

from concurrent.futures import Future, ThreadPoolExecutor

from primetime.core.messages.progress import Reporter
from primetime.core.plurals import plural
from primetime.core.waiting import stretched_at_least
from primetime.inventory.live import live
from primetime.inventory.model import Inventory
from primetime.providers import doctor
from primetime.providers.processes import nodes
from primetime.shows.rehearsal.seeding import plant_seed
from primetime.shows.rehearsal.seeding.state_hash import Seeded
from primetime.topology import Topology, as_processes
from primetime.workflows.demo import reset as demo_reset
from primetime.workflows.demo import seed as demo_seed
from primetime.workflows.demo.results import Demo, Reset


def install(topology: Topology, reporter: Reporter) -> None:
    doctor.require(topology, topology.given, "demo")
    with reporter.stage("install"):
        nodes.fetch_programs(topology, reporter.progress)


def start(topology: Topology, seed: int, reporter: Reporter) -> Demo:
    with reporter.stage("processes"), ThreadPoolExecutor(max_workers=1) as pool:
        seeded = pool.submit(Seeded.of, topology.seeded, seed)
        started = nodes.up(topology, reporter.progress)
    inventory = live(as_processes(topology))  # with the ports that it has got
    with reporter.stage("seed"), stretched_at_least(demo_seed.SLOW_MACHINE):
        planted = demo_seed.send(inventory, seeded.result(), reporter, plant_seed.after(plant_seed.WITHIN_S))
    return Demo(inventory, started, planted)


def reset(topology: Topology, seeded: Future[Seeded], reporter: Reporter) -> tuple[Inventory, Reset]:
    with reporter.stage("heal"):
        healed = demo_reset.end_faults(topology, reporter.progress)
        started = nodes.up(topology, reporter.progress)
        if started:
            healed.append(f"started {plural(started, 'node')}")
    inventory = live(as_processes(topology))
    with reporter.stage("data"):
        nodes.stop_and_clear_spools(topology)
        nodes.up(topology, reporter.progress, only_stores=True)
        should_give_up = plant_seed.after(demo_reset.STORE_START_TIMEOUT_S)
        keys = demo_reset.clear_data(inventory, should_give_up, reporter.progress)
        nodes.up(topology, reporter.progress)
        planted = demo_seed.send(inventory, seeded.result(), reporter)
    return inventory, Reset(healed, keys, planted)
