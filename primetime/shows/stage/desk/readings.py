"""Reads the cluster in the background, once for all browsers. A part that hangs holds up no other one."""

import math
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field, replace

import redis

from primetime.core import error_text, notices
from primetime.core.errors import PrimetimeError
from primetime.core.messages.masking import masked
from primetime.data.storage.counts import basis
from primetime.data.storage.polls.records import Poll, parse_polls
from primetime.inventory.cluster_identity import ClusterIdentity
from primetime.inventory.live import live
from primetime.inventory.model import Inventory
from primetime.inventory.records import extensions
from primetime.shows.polls import cluster_stores
from primetime.shows.polls.stores import REDIS, Stores
from primetime.topology import as_running, read_file
from primetime.topology.shows import schedule
from primetime.workflows.diagnosis.status import Overview, read_overview

HOSTS_S = 5.0  # less than host_knowledge.VALID_S, so that an order usually finds the hosts' answers
POLLS_S = 0.5
VOTES_S = 5.0
POLLS_VALID_S = 10.0
VOTES_VALID_S = 30.0
END_S = 1.0
WATCHED_S = 15.0  # after a browser's last request


@dataclass(frozen=True)
class Polls:
    """The latest round of each poll. `live` lacks the polls that Redis has not answered for, and those in `gaps`."""

    polls: dict[str, Poll]
    live: dict[str, dict[str, int]]
    failures: dict[str, str]  # store → cause
    gaps: dict[str, str] = field(default_factory=dict)  # poll → a label of core/shows/count_gaps.py


class Reading[T]:
    """The `last` answer to a question. It is current until an attempt fails, and for `valid_s` at most."""

    def __init__(self, ask: Callable[[], T], valid_s: float = math.inf) -> None:
        self._ask = ask
        self._valid_s = valid_s
        self._answered_s = 0.0
        self.last: T | None = None
        self.problem = ""

    @property
    def current(self) -> T | None:
        is_recent = time.monotonic() - self._answered_s < self._valid_s
        return self.last if is_recent and not self.problem else None

    def refresh(self) -> None:
        try:
            self.last = self._ask()
        except Exception as error:  # the page shows it, and the next attempt may succeed
            self.problem = masked(error_text.describe(error))
        else:
            self._answered_s = time.monotonic()
            self.problem = ""


class Readings:
    """The hosts, polls and votes of a show. The process keeps its logins, and orders use the `inventory` as it is."""

    def __init__(self, inventory: Inventory, show: str) -> None:
        self.inventory = inventory
        self.topology = inventory.topology
        self.show = show
        self._ends = {name: end for timed in self.topology.timed for name, end in timed.extended}
        self.hosts = Reading(self._find_hosts)
        self.polls = Reading(self._read_polls, POLLS_VALID_S)
        self.votes: Reading[Overview] = Reading(lambda: read_overview(self.inventory), VOTES_VALID_S)
        self._cluster = ClusterIdentity.of(self.topology)
        self._stores: Stores | None = None
        self._hosts_of_stores: object = None
        self._watched_until_s = 0.0
        self._votes_due_s = 0.0

    def note_browser(self) -> None:
        self._watched_until_s = time.monotonic() + WATCHED_S

    @contextmanager
    def running(self) -> Iterator[None]:
        """Read during the block."""
        has_ended = threading.Event()

        def repeat(refresh: Callable[[], None], every_s: float) -> None:
            while not has_ended.is_set():
                refresh()
                has_ended.wait(every_s)

        tasks = {
            self._follow_file: HOSTS_S,
            self.hosts.refresh: HOSTS_S,
            self.polls.refresh: POLLS_S,
            self._judge_votes_if_due: POLLS_S,
        }
        threads = [threading.Thread(target=repeat, args=task, daemon=True) for task in tasks.items()]
        for thread in threads:
            thread.start()
        try:
            yield
        finally:
            has_ended.set()
            for thread in threads:
                thread.join(END_S)
            self._disconnect()

    def _judge_votes_if_due(self) -> None:
        """That runs a program on every host, so it needs a browser that asks."""
        if self._votes_due_s <= time.monotonic() < self._watched_until_s:
            self.votes.refresh()
            self._votes_due_s = time.monotonic() + VOTES_S

    def _follow_file(self) -> None:
        """Take over a new poll or a later end, as `poll` would. A broken file must not stop a show."""
        topology = self.topology
        try:
            declared = as_running(read_file(topology.given))
            if declared != topology:
                self._cluster.require(declared)
                topology = declared
        except Exception as error:
            notices.send(f"warning: the desk keeps the topology as it was: {error_text.describe(error)}")
        with suppress(PrimetimeError):  # the links then keep the ends that were read last
            self._ends = extensions.read(topology)
        self.topology = replace(topology, timed=schedule.extend(topology.timed, self._ends))

    def _find_hosts(self) -> None:
        self.inventory = live(self.topology)

    def _read_polls(self) -> Polls:
        """An order between the reading of the records and that of the counts looks like a gap, so look again."""
        polls = self._read_stores()
        known_gaps = self.polls.last.gaps if self.polls.last else {}
        return self._read_stores() if polls.gaps.keys() - known_gaps.keys() else polls

    def _read_stores(self) -> Polls:
        inventory = self.inventory
        polls = {name: Poll(self.show, name, spec) for name, spec in inventory.topology.poll_specs.items()}
        stores = self._connected(inventory)
        stores.load()
        polls |= {poll.name: poll for poll in parse_polls(stores.records).values()}
        readings = _read_live(stores, polls)
        votes = {name: reading.votes for name, reading in readings.items() if not reading.gap}
        gaps = {name: reading.gap for name, reading in readings.items() if reading.gap}
        return Polls(polls, votes, stores.failures, gaps)

    def _connected(self, inventory: Inventory) -> Stores:
        """The same connections until a store fails or the hosts change. A new one may wait for a silent host."""
        hosts = (inventory.topology, inventory.down)
        if not self._stores or self._stores.failures or hosts != self._hosts_of_stores:
            self._disconnect()
            self._stores = cluster_stores.connect(inventory, self.show, cluster_stores.SHORT_TIMEOUT_S)
            self._hosts_of_stores = hosts
        return self._stores

    def _disconnect(self) -> None:
        stores, self._stores = self._stores, None
        if stores:
            stores.close()


def _read_live(stores: Stores, polls: dict[str, Poll]) -> dict[str, basis.Reading]:
    if stores.client and REDIS not in stores.failures:
        with suppress(PrimetimeError, redis.RedisError):
            readings = basis.read(stores.client, [poll for poll in polls.values() if not poll.result])
            return {name: reading for (_, name), reading in readings.polls.items()}
    return {}
