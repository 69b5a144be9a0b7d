"""The demo's seeded shows: computes their events, sends them, and prepares the viewers' suggestions."""

from __future__ import annotations

from concurrent.futures import Executor, Future

from primetime.core.messages.progress import Reporter
from primetime.core.waiting import scale_by_load
from primetime.data.storage.warehouse.audiences import Suggestions
from primetime.inventory.model import Inventory
from primetime.shows.rehearsal.seeding import plant_seed
from primetime.shows.rehearsal.seeding.state_hash import Seeded
from primetime.topology import Topology
from primetime.workflows.demo.results import SeededState

SLOW_MACHINE = 10  # time factor: a demo must also pass on a laptop with a tenth of a core to spare


def start_computing(pool: Executor, topology: Topology, seed: int) -> Future[Seeded]:
    return pool.submit(Seeded.of, topology.seeded, seed, _suggestions(topology))


def send(
    inventory: Inventory, seeded: Seeded, reporter: Reporter, should_give_up: plant_seed.ShouldGiveUp | None = None
) -> SeededState:
    if not plant_seed.fits(inventory.topology):
        return None
    should_give_up = should_give_up or plant_seed.after(scale_by_load(plant_seed.WITHIN_S))
    return plant_seed.plant(inventory, seeded, reporter.progress, should_give_up)


def prepare_suggestions(inventory: Inventory, seeded: Seeded, reporter: Reporter) -> str:
    """Returns a seeded viewer who has suggestions, or an empty string for a topology without them."""
    if not _suggestions(inventory.topology):
        return ""
    from primetime.workflows.demo import suggestions  # imported here because most demos have no warehouse

    with reporter.stage("suggestions"):
        return suggestions.prepare(inventory, seeded, reporter.progress)


def _suggestions(topology: Topology) -> Suggestions | None:
    """The topology's suggestions, if it has seeded shows and a warehouse that computes them."""
    return topology.suggestions if topology.seeded and topology.in_group("warehouse") else None
