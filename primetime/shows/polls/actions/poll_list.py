"""Lists the stored shows with their polls."""

from __future__ import annotations

from contextlib import closing
from datetime import UTC, datetime
from typing import NamedTuple

from primetime.core.errors import UsageError
from primetime.core.records.verdict import Verdict
from primetime.data.storage.polls.records import Poll, parse_polls
from primetime.inventory.model import Inventory
from primetime.shows.erasure.retention import find_stored, received_shows
from primetime.shows.polls import cluster_stores
from primetime.shows.polls.clocks import Clocks
from primetime.shows.polls.cluster_stores import LONG_TIMEOUT_S
from primetime.shows.polls.stores import HBASE, Stores
from primetime.topology import Topology
from primetime.topology.shows import series


class Listing(NamedTuple):
    """Show → the latest round of each poll. The verdict says whether both stores were read."""

    polls: dict[str, list[Poll]]
    verdict: Verdict


def list_polls(inventory: Inventory, show: str = "") -> Listing:
    """The polls of one show, or of all. A show that is on air or next also has the declared, unopened ones."""
    topology = inventory.topology
    if not topology.in_group("hbase_thrift"):
        raise UsageError(f"polls need HBase, which {topology.given} lacks", hint="choose another topology")
    with closing(cluster_stores.connect(inventory, show, LONG_TIMEOUT_S)) as stores:
        stores.load()
        polls: dict[str, dict[str, Poll]] = {name: {} for name in _stored_shows(stores)}
    for name in _coming_shows(topology):
        if show in ("", name) and topology.poll_specs:
            polls[name] = {poll: Poll(name, poll, spec) for poll, spec in topology.poll_specs.items()}
    for (name, poll), recorded in parse_polls(stores.records).items():
        polls.setdefault(name, {})[poll] = recorded.current(Clocks().now_ms())
    if show and not polls:
        series.require_show(topology, show)
    unread = tuple(f"{store} does not answer, and may have more ({cause})" for store, cause in stores.failures.items())
    verdict = Verdict(tuple(f"the polls in {store}" for store in stores.copies), unknowns=unread)
    return Listing({name: list(polls[name].values()) for name in sorted(polls)}, verdict)


def _stored_shows(stores: Stores) -> list[str]:
    stored = []
    if HBASE not in stores.failures:
        with stores.recording_failure(HBASE):
            names = [stores.show] if stores.show else [past.show for past in received_shows(stores.hbase)]
            stored = sorted(find_stored(stores.hbase, names))
    return stored


def _coming_shows(topology: Topology) -> list[str]:
    """The declared shows without a time, and the broadcast of each other one that is on air or next."""
    now = datetime.now(UTC)
    broadcasts = [series.next_broadcast(topology, show.name, now) for show in topology.timed]
    untimed = [name for name in topology.shows if not series.has_time(topology, name)]
    return [*untimed, *(broadcast.name for broadcast in broadcasts if broadcast)]
