"""Sends the seed events through the normal ingest path."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from contextlib import closing
from functools import partial
from pathlib import Path
from typing import Any, TypeVar

import redis

from primetime.core import program, waiting
from primetime.core.errors import NotAsDeclared, PrimetimeError
from primetime.core.messages.progress import Progress
from primetime.core.paths import home
from primetime.core.plurals import plural
from primetime.data.storage.hbase import Hbase, HbaseUnavailable
from primetime.data.storage.tables.ledger import events_read
from primetime.inventory import phones
from primetime.inventory.clients.hbase import hbase_of
from primetime.inventory.clients.redis import client_of
from primetime.inventory.model import Inventory
from primetime.rolespec.dependencies import WAY_TO_STORE
from primetime.shows.rehearsal.seeding import seed_events, state_hash
from primetime.shows.rehearsal.seeding.send import send
from primetime.shows.rehearsal.seeding.state_hash import Seeded
from primetime.topology import Topology

ShouldGiveUp = Callable[[], bool]  # whether to stop waiting
T = TypeVar("T")

WITHIN_S = 90.0  # HBase may be restarting
POLL_S = 0.1
RETRY_S = 0.5


def fits(topology: Topology) -> bool:
    """Whether the topology has all roles that events need."""
    return all(topology.in_group(group) for group in WAY_TO_STORE)


def after(seconds: float) -> ShouldGiveUp:
    """A function that is true after this time."""
    until = waiting.deadline(seconds)
    return lambda: time.monotonic() > until


def retry_until_available(call: Callable[[], T], should_give_up: ShouldGiveUp) -> T:
    """Repeat a call until HBase responds. Raises HbaseUnavailable when `should_give_up`."""
    while True:
        try:
            return call()
        except HbaseUnavailable:
            if should_give_up():
                raise
            waiting.pause(RETRY_S)


def plant(
    inventory: Inventory, seeded: Seeded, progress: Progress, should_give_up: ShouldGiveUp | None = None
) -> dict[str, Any]:
    """Send the seed events, unless they are already stored. Returns {"seed", "shows", "updates", "sha256"}.

    Raises NotAsDeclared if a seeded show has other events, and PrimetimeError if the seeded state is not reached until
    `should_give_up`, by default WITHIN_S.
    """
    topology = inventory.topology
    should_give_up = should_give_up or after(WITHIN_S)
    client = client_of(inventory)
    wanted = seeded.sha256(counts=client is not None)
    with closing(hbase_of(inventory)) as hbase:
        missing = {show: _missing(hbase, seeded, show, topology, should_give_up) for show in seeded.events}
        if not any(missing.values()) and _now(hbase, client, seeded) == wanted:
            progress("the seeded shows are already stored")
        else:
            # Redis would count an old event twice, so stored ones are sent only if nothing else can be wrong.
            for show, events in (missing if any(missing.values()) else seeded.events).items():
                send(events, inventory.entrance(), progress, should_give_up, phones.headers(topology, show))
            while not (_has_arrived(hbase, client, seeded) and _now(hbase, client, seeded) == wanted):
                if should_give_up():
                    raise PrimetimeError(
                        f"the seeded shows do not match seed {seeded.seed}",
                        hint=f"run {program.command('ledger')} to find waiting or missing events",
                    )
                progress("waiting until all events are stored and counted")
                waiting.pause(POLL_S)
    _remember(topology.name, seeded.seed)
    return {"seed": seeded.seed, "shows": list(seeded.events), "updates": seeded.updates, "sha256": wanted}


def last_seed(name: str) -> int:
    """The last seed of a topology."""
    try:
        return int(_file(name).read_text())
    except (OSError, ValueError):
        return seed_events.SEED


def _remember(name: str, seed: int) -> None:
    _file(name).parent.mkdir(parents=True, exist_ok=True, mode=0o700)
    _file(name).write_text(f"{seed}\n")


def _file(name: str) -> Path:
    return home() / "seeds" / name


def _missing(
    hbase: Hbase, seeded: Seeded, show: str, topology: Topology, should_give_up: ShouldGiveUp
) -> Sequence[bytes]:
    """The seed events of a show that are not stored. Raises NotAsDeclared for events of another seed or a rehearsal."""
    events = seeded.events[show]
    stored = set(retry_until_available(partial(_names, hbase, show), should_give_up))
    if not stored:
        return events
    known = {name: event for _, name, event in state_hash.cells_of(show, events)}
    if others := stored - known.keys():
        raise NotAsDeclared(
            f"{show} has {plural(len(others), 'event that does not belong', 'events that do not belong')} to seed "
            f"{seeded.seed}",
            f"run {topology.command('demo', 'reset', '--seed', str(seeded.seed))} to restore the seeded state",
        )
    return [event for name, event in known.items() if name not in stored]


def _names(hbase: Hbase, show: str) -> list[bytes]:
    return [name for _, name, _ in state_hash.stored(hbase, show)]


def _has_arrived(hbase: Hbase, client: redis.Redis | None, seeded: Seeded) -> bool:
    """Whether all events are stored and counted."""
    try:
        for show, events in seeded.events.items():
            counted = int(str(client.get(f"total:{show}") or 0)) if client else len(events)
            if counted < len(events) or sum(events_read(hbase, show).values()) < len(events):
                return False
    except (HbaseUnavailable, redis.RedisError):
        return False
    return True


def _now(hbase: Hbase, client: redis.Redis | None, seeded: Seeded) -> str:
    """The present hash, or an empty string if HBase or Redis does not respond."""
    try:
        return state_hash.current_hash(hbase, client, seeded.events)
    except (HbaseUnavailable, redis.RedisError):
        return ""
