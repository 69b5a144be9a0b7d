"""The steps that the erasure of viewers and of shows have in common."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, NamedTuple

from primetime.core.messages.progress import Reporter
from primetime.core.records.verdict import Verdict
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.tables.erasures import Erasures
from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.clients.redis import client_of, translate_redis_errors
from primetime.inventory.clients.warehouse import warehouse_of
from primetime.inventory.model import Inventory
from primetime.shows.erasure import erasure_records, leftovers

if TYPE_CHECKING:
    import psycopg
    from redis import Redis


class Stores(NamedTuple):
    """Connections to the stores with viewers' data. None for a store that the topology lacks."""

    hbase: Hbase
    redis: Redis | None
    postgres: psycopg.Connection[Any] | None


@dataclass
class Outcome:
    """The result of an erasure: known backup places, remaining copies, failed steps, and checks of the new state."""

    places: Mapping[str, erasure_records.Place]
    remains: list[str]
    failures: list[str]
    checks: list[Verdict] = field(default_factory=list)

    @property
    def verdict(self) -> Verdict:
        return Verdict.combine([*map(Verdict.failed, self.failures), *self.checks])


@contextmanager
def connected(inventory: Inventory) -> Iterator[Stores]:
    with ExitStack() as stack, translate_redis_errors():
        hbase, client = stack.enter_context(closing(hbase_of(inventory))), client_of(inventory)
        has_warehouse = bool(inventory.topology.in_group("warehouse"))
        yield Stores(hbase, client, stack.enter_context(warehouse_of(inventory)) if has_warehouse else None)


def start(inventory: Inventory, hbase: Hbase, erased: Erasures) -> Outcome:
    """Write the erasures to the backup places, before any data is deleted."""
    places = erasure_records.known_places(inventory.topology, hbase)
    return Outcome(places, *erasure_records.publish(inventory.topology, places, erased))


def finish(inventory: Inventory, outcome: Outcome, reporter: Reporter) -> None:
    """Clear the servers' files, and list the copies that remain."""
    with reporter.stage("clear files"):
        outcome.failures += leftovers.clear(inventory, reporter.progress)
    outcome.remains += leftovers.remaining(inventory)
