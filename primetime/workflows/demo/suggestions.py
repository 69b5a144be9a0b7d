"""Fills a demo's warehouse with the seeded shows and their friends, so that `suggest` answers at once."""

from __future__ import annotations

from primetime.core.errors import PrimetimeError
from primetime.core.messages.progress import Progress
from primetime.inventory.clients.warehouse import run_job, warehouse_of
from primetime.inventory.model import Inventory
from primetime.shows.audience import friends
from primetime.shows.ledger.warehouse.rebuild import rebuild
from primetime.shows.rehearsal.seeding import seed_items
from primetime.shows.rehearsal.seeding.state_hash import Seeded


def prepare(inventory: Inventory, seeded: Seeded, progress: Progress) -> str:
    """Compute the suggestions unless they exist, and return a viewer who has some. Imported friends stay."""
    viewer = seed_items.viewers(next(iter(seeded.events)), seeded.seed)[0].user
    with warehouse_of(inventory) as postgres:
        if postgres.execute("SELECT FROM answers WHERE viewer = %s", [viewer]).fetchone() is not None:
            return viewer
        for show, events in seeded.events.items():  # the warehouse may be newer than these events
            rebuild(postgres, show, events, progress)
        if postgres.execute("SELECT FROM friends LIMIT 1").fetchone() is None:
            friends.store(postgres, [pair for show in seeded.events for pair in seed_items.friends(show, seeded.seed)])
    if failed := run_job(inventory, list(seeded.events), progress).get("failed"):
        raise PrimetimeError("\n".join(failed.values()))
    return viewer
