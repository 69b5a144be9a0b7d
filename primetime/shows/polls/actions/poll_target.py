"""Finds the broadcast and the round that a `poll` command means."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import closing
from datetime import UTC, datetime
from functools import cached_property

from primetime.core import notices
from primetime.core.errors import UsageError
from primetime.core.messages.suggestions import suggestion
from primetime.core.poll_spec import PollSpec
from primetime.data.storage.classify import MAX_POLL
from primetime.data.storage.polls.records import Poll, parse_polls
from primetime.inventory.model import Inventory
from primetime.inventory.records.applied_polls import find_newer_spec
from primetime.shows.polls import clocks, cluster_stores, times
from primetime.shows.polls.stores import REDIS, Stores
from primetime.shows.polls.vote_results import spec_of
from primetime.topology import Topology
from primetime.topology.shows import series


def resolve_show(topology: Topology, current: Callable[[], Inventory], argument: str, poll: str, action: str) -> str:
    """The `show` that an argument means. Between two broadcasts, a series' name means the next one.

    Only a result is that of the last one, as long as the next one has no round of the poll.
    """
    now = datetime.now(UTC)
    last = series.latest_broadcast(topology, argument, now) if argument in series.calendars(topology) else None
    if not last or now < last.until:
        return series.resolve_show(topology, argument, now)
    upcoming = series.next_broadcast(topology, argument, now)
    if upcoming and (action == "open" or _has_round(current(), upcoming.name, poll)):
        notices.send(f"{argument} means the broadcast {upcoming.name}")
        return upcoming.name
    if action == "result":
        return series.resolve_show(topology, argument, now)
    unopened = f"{upcoming.name} has not opened the poll {poll}" if upcoming else "no other one follows"
    dated = topology.command("poll", action, last.name, poll, "--at", times.utc(round(now.timestamp() * 1000)))
    raise UsageError(f"{last.name} is over, and {unopened}", hint=f"if you mean that broadcast, run {dated}")


def _has_round(inventory: Inventory, show: str, poll: str) -> bool:
    with closing(cluster_stores.connect(inventory, show, cluster_stores.SHORT_TIMEOUT_S)) as stores:
        stores.load()
        return (show, poll) in parse_polls(stores.records)


class PollTarget:
    """One poll of a broadcast. `current` returns the inventory, which may change while a result is awaited.

    `spec` describes a poll that the topology does not declare. `number` chooses a round other than the latest.
    """

    def __init__(
        self, current: Callable[[], Inventory], show: str, name: str, spec: PollSpec | None, number: int | None
    ) -> None:
        if len(name) > MAX_POLL:
            raise UsageError(f"no vote can name poll {name}", hint=f"give it a name of up to {MAX_POLL} characters")
        self._current_inventory = current
        self._given_spec = spec
        self.show = show
        self.name = name
        self.round = number
        self.inventory = current()
        self.topology = self.inventory.topology
        self.zone = times.zone_of(self.topology, show)
        self.broadcast = series.broadcast_named(self.topology, show)

    @cached_property
    def spec(self) -> PollSpec | None:
        """The poll as it is declared today."""
        return self._given_spec or find_newer_spec(self.topology, self.name) or spec_of(self.topology, self.name)

    def find_hosts_again(self) -> Inventory:
        self.inventory = self._current_inventory()
        return self.inventory

    def selected_round(self, stores: Stores) -> Poll:
        latest = self.latest_round(stores)
        for poll in latest.rounds:
            if poll.round == (self.round or latest.round):
                return poll
        stores.require_hbase()
        raise UsageError(f"poll {self.name} has no round {self.round}", hint=f"its latest is round {latest.round}")

    def latest_round(self, stores: Stores) -> Poll:
        """The latest round, even if the poll is no longer declared, or else a new poll as declared."""
        if recorded := parse_polls(stores.records).get((self.show, self.name)):
            return recorded.current(clocks.Clocks().now_ms(), self.spec) if recorded.is_rehearsal else recorded
        series.require_show(self.topology, self.show)
        if not self.spec:
            hint = suggestion(self.name, self.topology.polls) or "declare it, as in polls: {final: [a, b]}"
            raise UsageError(f"{self.topology.given} declares no poll {self.name}", hint=hint)
        return Poll(self.show, self.name, self.spec)

    def real_round(self, stores: Stores) -> Poll:
        """The selected round, or the first real one after it if it is a rehearsal."""
        selected = self.selected_round(stores)
        latest = self.latest_round(stores)
        real = [poll for poll in latest.rounds if poll.round >= selected.round and not poll.is_rehearsal]
        return real[0] if real else latest.following(self.spec or latest.spec)

    def command(self, action: str, *options: str, poll: Poll | None = None) -> str:
        """`poll` is the round that an order has reached, which may be later than the chosen one."""
        number = ("--round", str(poll.round if poll else self.round)) if self.round and "--again" not in options else ()
        show = series.argument_for(self.topology, self.show)
        return self.topology.command("poll", action, show, self.name, *number, *options)


def read_clocks(collectors: clocks.CollectorClocks, stores: Stores) -> clocks.Clocks:
    return collectors.agree_with(stores.client if REDIS in stores.copies else None)
