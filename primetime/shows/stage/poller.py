"""Polls the cluster for all browsers together, while the page is open, and creates snapshots.

Each reader has its own thread and interval, so that a slow one does not delay the others.
"""

import os
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, Protocol

from primetime.core.errors import PrimetimeError
from primetime.core.poll_spec import PollSpec
from primetime.core.shows.brand import Brand
from primetime.core.texts import Texts
from primetime.core.waiting import stretch
from primetime.inventory.model import Inventory
from primetime.shows.stage import clip
from primetime.shows.stage.backlog import Backlog
from primetime.shows.stage.coverage import Coverage
from primetime.shows.stage.cue_script import Script
from primetime.shows.stage.expiry_time import Expiry
from primetime.shows.stage.panel import Panel
from primetime.shows.stage.rate_window import WINDOW_S, Window
from primetime.workflows.control.cluster_readers import CountReading, queues
from primetime.workflows.control.page_state import (
    Clients,
    Counter,
    Curve,
    Node,
    PageState,
    Poll,
    Proof,
    Queue,
    View,
)

COUNTS_S = 0.25
SPOOLS_S = 1.0
HOSTS_S = 1.0
BOOKS_S = 3.0
AUDIENCE_S = 30.0
CLIENTS_S = 5.0
RETRY_S = 1.0
FRESH_S = 5.0  # the longest wait for a reading of the counts


class CountsReader(Protocol):
    counted: str

    def read(self) -> CountReading: ...
    def follow(self, inventory: Inventory) -> None: ...


class SpoolsReader(Protocol):
    def read(self) -> dict[str, dict[str, Any] | None]: ...
    def follow(self, inventory: Inventory) -> None: ...


class BooksReader(Protocol):
    def read(self) -> Proof: ...
    def note(self, report: Mapping[str, Any]) -> None: ...


class AudienceReader(Protocol):
    def read(self) -> Curve | None: ...


class ClientsReader(Protocol):
    def read(self) -> Clients | None: ...


class HostsReader(Protocol):
    def read(self) -> list[Node]: ...
    def follow(self, inventory: Inventory) -> None: ...


@dataclass(frozen=True)
class Readers:
    """Readers of a cluster (cluster_readers.py). Some also have `close`."""

    counts: CountsReader
    spools: SpoolsReader
    books: BooksReader
    hosts: HostsReader
    audience: AudienceReader | None = None  # of a topology with a warehouse
    clients: ClientsReader | None = None  # of a topology with monitoring


@dataclass(frozen=True)
class Billing:
    """Fixed data of the page. A burst has 1:`scale` of a million updates."""

    topology: str
    show: str
    scale: int
    vote_at: str = ""
    price: str = ""
    cost: Mapping[str, str] | None = None
    capacity: tuple[Mapping[str, Any], ...] = ()
    brand: Brand = field(default_factory=Brand)
    polls: Mapping[str, PollSpec] = field(default_factory=dict)
    commands: Mapping[str, str] = field(default_factory=dict)

    @property
    def goal(self) -> int:
        return 1_000_000 // self.scale


class Poller:
    """Polls the cluster and creates snapshots.

    Each snapshot calls `view` for the page's own state, and `proved` for the failed checks of each node with
    their time (epoch milliseconds). `follow` keeps that state up to date.
    """

    def __init__(
        self,
        billing: Billing,
        readers: Readers,
        proved: Callable[[], tuple[Mapping[str, tuple[str, ...]], int]] = lambda: ({}, 0),
        script: Script | None = None,
    ) -> None:
        self.billing = billing
        self.readers = readers
        self.view: Callable[[], View] = View
        self.follow: Callable[[], None] = lambda: None
        self.proved = proved
        self.script = script or Script()
        self.validators = 0  # number of readings; 0 until the page is opened
        self._window = Window()
        self._counted_s = 0.0  # CLOCK_MONOTONIC
        self._asked_s = 0.0  # the start of the last finished attempt to read the counts
        self._counts_trouble = ""
        self._first: int | None = None  # the total when the page was first opened
        self._best = 0
        self._burst: tuple[int, float] | None = None
        self.coverage = Coverage()
        specs = {**clip.specs(billing.brand.texts), **billing.polls}
        self._polls = {
            name: {"question": spec.question, "choices": [*spec.choices.items()]} for name, spec in specs.items()
        }
        self._panel = Panel(billing.show, self._polls, is_shared=bool(billing.vote_at))
        self._backlog = Backlog()
        self._poll: Poll | None = None
        self._queues: tuple[Queue, ...] = ()
        self._statuses: Mapping[str, Any] = {}
        self._nodes: tuple[Node, ...] = ()
        self._each: dict[str, Window] = {}  # address of a collector → its rate
        self._answered: frozenset[str] = frozenset()  # addresses of collectors that responded last time
        self._refusing: frozenset[str] = frozenset()
        self._expiry = Expiry(billing.topology)
        self.proof = Proof()
        self._curve: Curve | None = None
        self._clients: Clients | None = None
        self._viewers = 0
        self._changed = threading.Condition()
        self._closing = False
        jobs = [
            (COUNTS_S, self._read_counts),
            (SPOOLS_S, self._read_spools),
            (HOSTS_S, self._read_hosts),
            (BOOKS_S, self._read_ledger),
        ]
        if readers.audience:
            jobs.append((AUDIENCE_S, self._read_audience))
        if readers.clients:
            jobs.append((CLIENTS_S, self._read_clients))
        self._threads = [threading.Thread(target=self._loop, args=job, daemon=True) for job in jobs]
        for thread in self._threads:
            thread.start()

    @contextmanager
    def looking(self) -> Iterator[None]:
        """Poll the cluster during the block."""
        with self._changed:
            self._viewers += 1
            self._changed.notify_all()
        try:
            yield
        finally:
            with self._changed:
                self._viewers -= 1

    def close(self) -> None:
        """Stop polling."""
        with self._changed:
            self._closing = True
            self._changed.notify_all()
        for thread in self._threads:
            thread.join(timeout=5)
        for reader in (self.readers.spools, self.readers.books):
            if close := getattr(reader, "close", None):
                close()

    def snapshot(self) -> PageState:
        """A snapshot of the latest readings."""
        view = self.view()
        at_ms = time.time_ns() // 1_000_000
        now = time.monotonic()
        window = self._window
        behind = now - self._counted_s if self._counted_s else 0.0
        waiting = sum(queue.waiting for queue in self._queues if queue.sink == "hbase")
        verified, verified_ms = self.proved()
        checked_ms = max(self.proof.checked_ms, self.coverage.compared_ms)
        return PageState(
            topology=self.billing.topology,
            show=self.billing.show,
            scale=self.billing.scale,
            goal=self.billing.goal,
            at_ms=at_ms,
            counter=Counter(
                last=window.within(now),
                best=self._best,
                burst=self._burst,
                rate=window.rate(now),
                total=window.total - (self._first or 0),
                history=window.history(now),
                counted=self._counts_trouble or self.readers.counts.counted,
                behind_s=round(behind, 1) if behind > RETRY_S + COUNTS_S else 0.0,
            ),
            proof=replace(self.proof, waiting=waiting, checked_ms=checked_ms, uncompared=not self.coverage.is_whole),
            nodes=tuple(replace(node, verified=verified.get(node.name)) for node in self._nodes),
            queues=self._queues,
            accepted=self._accept_rates(now),
            refusing=tuple(node.name for node in self._nodes if node.kind == "collector" and self._refuses(node)),
            poll=self._poll,
            moments=view.moments,
            next=self.script.next(),
            verified_ms=verified_ms,
            health=health(self.billing.brand.texts),
            price=self.billing.price,
            cost=self.billing.cost,
            capacity=self.billing.capacity,
            expires_ms=self._expiry.at_ms(),
            vote_at=self.billing.vote_at,
            audience=self._curve,
            clients=self._clients,
            room=view.room,
            polls=self._polls,
            last_burst=view.last_burst,
            commands=self.billing.commands,
            phase=view.phase,
            screen=view.screen,
            has_room_in_panel=self._panel.has_room(view.room, self._poll, at_ms),
            meeting=view.meeting,
        )

    def _accept_rates(self, now: float) -> dict[str, int | None]:
        """Collector → updates per second, or None if it does not respond. Empty without metrics of collectors."""
        each = self._each
        answered = self._answered
        collectors = [node for node in self._nodes if node.kind == "collector" and each]
        addresses = {node.name: node.address for node in collectors}
        return {name: each[address].rate(now) if address in answered else None for name, address in addresses.items()}

    def _refuses(self, node: Node) -> bool:
        return node.address in self._refusing & self._answered

    def note_burst(self, accepted: int, seconds: float) -> None:
        """Correct the best count with a burst's exact result: on a busy machine, late readings spread it out."""
        self._burst = accepted, seconds
        if seconds <= WINDOW_S:
            self._best = max(self._best, accepted)

    def start_over(self) -> None:
        """Forget the readings from before a reset, and stop the script."""
        self.script.stop()
        self.proof = Proof()
        self._poll = None
        self._curve = None
        self._clients = None
        self._first = None
        self._best = 0
        self._burst = None
        self._window = Window()

    def _loop(self, every_s: float, look: Callable[[], None]) -> None:
        while True:
            with self._changed:
                self._changed.wait_for(lambda: self._viewers or self._closing)
                if self._closing:
                    return
            began = time.monotonic()
            look()
            self.validators += 1
            with self._changed:
                self._changed.wait_for(lambda: self._closing, max(0.0, began + every_s - time.monotonic()))

    def wait_for_counts(self) -> None:
        """Wait until the counts were read again, or that has failed. Somebody must be `looking`."""
        now = time.monotonic()
        with self._changed:
            self._changed.wait_for(lambda: self._asked_s > now or self._closing, stretch(FRESH_S))

    def _read_counts(self) -> None:
        self.follow()
        began = time.monotonic()
        self._take_counts()
        with self._changed:
            self._asked_s = began
            self._changed.notify_all()

    def _take_counts(self) -> None:
        try:
            counted = self.readers.counts.read()
        except PrimetimeError as error:
            self._counts_trouble = str(error)
            self._answered = frozenset()
            self._pause()
            return
        now = time.monotonic()
        self.coverage.note_reading(counted.total)
        self._window.add(now, counted.total)
        self._counted_s = now  # afterwards, so that no snapshot calls an old total current
        self._first = counted.total if self._first is None else min(self._first, counted.total)
        self._best = max(self._best, self._window.within(self._counted_s))
        each = {address: self._each.get(address, Window()) for address in {*self._each, *counted.each}}
        for address, total in counted.each.items():
            each[address].add(self._counted_s, total)
        self._each = each
        self._answered = frozenset(counted.each)
        self._refusing = counted.refusing
        self._poll = counted.poll
        self._counts_trouble = ""

    def _read_spools(self) -> None:
        statuses = self.readers.spools.read()
        renewed = [node for node, status in statuses.items() if status and status != self._statuses.get(node)]
        answering = [node for node in self._nodes if node.kind == "collector" and node.address in self._answered]
        accepted = {node.name: self._each[node.address].total for node in answering}
        self._queues = tuple(self._backlog.limit(queues(self._statuses, statuses), accepted, renewed))
        self._statuses = statuses

    def _read_hosts(self) -> None:
        self._nodes = tuple(self.readers.hosts.read())

    def _read_ledger(self) -> None:
        try:
            self.proof = self.readers.books.read()
        except PrimetimeError as error:
            self.proof = replace(self.proof, trouble=str(error))

    def _read_audience(self) -> None:
        assert self.readers.audience
        self._curve = self.readers.audience.read()

    def _read_clients(self) -> None:
        assert self.readers.clients
        self._clients = self.readers.clients.read()

    def _pause(self) -> None:
        with self._changed:
            self._changed.wait_for(lambda: self._closing, RETRY_S)


def health(texts: Texts) -> dict[str, str]:
    """Load and free memory of this machine."""
    load = {texts("live.load"): texts("live.load_on_cores", load=os.getloadavg()[0], count=os.cpu_count())}
    try:
        fields = dict(line.split(":", 1) for line in Path("/proc/meminfo").read_text().splitlines())
    except FileNotFoundError:  # macOS
        return load
    free_gib = int(fields["MemAvailable"].split()[0]) / (1 << 20)
    return {**load, texts("live.free_memory"): texts.format("{:.1f} GiB", free_gib)}
