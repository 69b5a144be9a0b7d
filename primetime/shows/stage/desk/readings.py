"""Reads the cluster in the background, once for all browsers. A part that hangs holds up no other one."""

import math
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace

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
from primetime.shows.flow import vote_flow
from primetime.shows.polls import cluster_stores, count_notes
from primetime.shows.polls.clocks import Clocks, ask_collectors
from primetime.shows.polls.count_notes import CountNote
from primetime.shows.polls.stores import REDIS, Stores
from primetime.shows.stage import rate_window
from primetime.topology import as_running, read_file
from primetime.topology.shows import schedule
from primetime.workflows.diagnosis.status import Overview, read_overview

HOSTS_S = 5.0  # less than host_knowledge.VALID_S, so that an order usually finds the hosts' answers
POLLS_S = 0.5
VOTES_S = 5.0
CLOCKS_S = 60.0
RATE_S = 3.0  # shippers count in batches
POLLS_VALID_S = 10.0
VOTES_VALID_S = 30.0
END_S = 1.0
WATCHED_S = 15.0  # after a browser's last request


@dataclass(frozen=True)
class Polls:
    """The latest round of each poll, with all that was recorded before the monotonic time `began_s`.

    `live` lacks the polls that Redis has not answered for, and those in `gaps`.
    """

    began_s: float
    polls: dict[str, Poll]
    live: dict[str, dict[str, int]]
    failures: dict[str, str]  # store → cause
    gaps: dict[str, str]  # poll → a label of core/shows/count_gaps.py
    notes: dict[tuple[str, int], tuple[Poll, CountNote]]  # by poll and round

    def note_of(self, poll: Poll) -> CountNote | None:
        noted = self.notes.get((poll.name, poll.round))
        return noted[1] if noted else None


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
        self.votes: Reading[Overview] = Reading(self._read_votes, VOTES_VALID_S)
        self._clocks = Reading(lambda: ask_collectors(self.inventory).agree_with(None))
        self._cluster = ClusterIdentity.of(self.topology)
        self._stores: Stores | None = None
        self._hosts_of_stores: object = None
        self._watched_until_s = 0.0
        self._votes_due_s = 0.0
        self._are_polls_due = threading.Event()
        self._rates: dict[tuple[str, int], rate_window.Window] = {}
        self._lag_s: float | None = None  # of the live counts, if every shipper has just told its own
        self._complete_s: float | None = None  # they had all votes from before this monotonic time

    def now_ms(self) -> int:
        """The cluster's time, by which polls close."""
        return (self._clocks.last or Clocks()).now_ms()

    def rate_of(self, poll: Poll) -> float:
        """The growth of a round's live count, in votes a second."""
        window = self._rates.get((poll.name, poll.round))
        return window.within(time.monotonic(), RATE_S) / RATE_S if window else 0

    def live_age_s(self) -> float | None:
        """The age of the oldest vote that the live counts may lack. None if they were never known to be complete."""
        read = self.polls.last
        if not read or self._complete_s is None:
            return None
        if self._lag_s is None or not self.votes.current:
            return time.monotonic() - self._complete_s
        return time.monotonic() - read.began_s + self._lag_s

    def hurry(self) -> None:
        """Read the polls at once, because their records have changed."""
        self._are_polls_due.set()

    def note_browser(self) -> None:
        self._watched_until_s = time.monotonic() + WATCHED_S

    @contextmanager
    def running(self) -> Iterator[None]:
        """Read during the block."""
        has_ended = threading.Event()

        def repeat(refresh: Callable[[], None], every_s: float, is_due: threading.Event = has_ended) -> None:
            while not has_ended.is_set():
                refresh()
                is_due.wait(every_s)

        tasks = [
            (self._follow_file, HOSTS_S),
            (self.hosts.refresh, HOSTS_S),
            (self._clocks.refresh, CLOCKS_S),
            (self._refresh_polls, POLLS_S, self._are_polls_due),
            (self._judge_votes_if_due, POLLS_S),
        ]
        threads = [threading.Thread(target=repeat, args=task, daemon=True) for task in tasks]
        for thread in threads:
            thread.start()
        try:
            yield
        finally:
            has_ended.set()
            self.hurry()
            for thread in threads:
                thread.join(END_S)
            self._disconnect()

    def _refresh_polls(self) -> None:
        self._are_polls_due.clear()
        self.polls.refresh()

    def _judge_votes_if_due(self) -> None:
        """That runs a program on every host, so it needs a browser that asks."""
        if self._votes_due_s <= time.monotonic() < self._watched_until_s:
            self.votes.refresh()
            self._votes_due_s = time.monotonic() + VOTES_S

    def _read_votes(self) -> Overview:
        began_s = time.monotonic()
        overview = read_overview(self.inventory)
        lag_s = vote_flow.live_lag_s(overview.nodes)
        if lag_s is not None:
            self._complete_s = began_s - lag_s
        self._lag_s = lag_s
        return overview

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
        if polls.gaps.keys() - known_gaps.keys():
            polls = self._read_stores()
        self._note_rates(polls)
        return polls

    def _note_rates(self, read: Polls) -> None:
        """A poll whose live count has had a gap begins anew, since its repair is no burst of votes."""
        rates = {}
        for name, votes in read.live.items():
            key = name, read.polls[name].round
            rates[key] = self._rates.get(key) or rate_window.Window()
            rates[key].add(time.monotonic(), sum(votes.values()))
        self._rates = rates

    def _read_stores(self) -> Polls:
        began_s = time.monotonic()
        inventory = self.inventory
        polls = {name: Poll(self.show, name, spec) for name, spec in inventory.topology.poll_specs.items()}
        stores = self._connected(inventory)
        stores.load()
        polls |= {poll.name: poll for poll in parse_polls(stores.records).values()}
        readings = _read_live(stores, polls)
        votes = {name: reading.votes for name, reading in readings.items() if not reading.gap}
        gaps = {name: reading.gap for name, reading in readings.items() if reading.gap}
        return Polls(began_s, polls, votes, stores.failures, gaps, _read_notes(stores, polls))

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


def _read_notes(stores: Stores, polls: dict[str, Poll]) -> dict[tuple[str, int], tuple[Poll, CountNote]]:
    records = stores.records
    notes = {}
    for latest in polls.values():
        for poll in latest.rounds:
            if note := count_notes.latest(records, poll):
                notes[poll.name, poll.round] = poll, note
    return notes


def _read_live(stores: Stores, polls: dict[str, Poll]) -> dict[str, basis.Reading]:
    if stores.client and REDIS not in stores.failures:
        with suppress(PrimetimeError, redis.RedisError):
            readings = basis.read(stores.client, [poll for poll in polls.values() if not poll.result])
            return {name: reading for (_, name), reading in readings.polls.items()}
    return {}
