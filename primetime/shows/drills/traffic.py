"""Traffic of a drill, sent in the background: a burst from the load generator, or the replay of a stored show."""

import http.client
import itertools
import threading
import time
from abc import ABC, abstractmethod
from collections import Counter, deque
from collections.abc import Iterator
from contextlib import closing, suppress
from functools import partial

from primetime.core import http_client, waiting
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.plurals import plural
from primetime.data.storage.tables import events
from primetime.inventory import phones
from primetime.shows.drills import replay
from primetime.shows.drills.cluster import READ_S, RECOVERY_S, Cluster
from primetime.shows.drills.sentences import clock
from primetime.shows.rehearsal import worker_pool
from primetime.shows.rehearsal.ids import new_run
from primetime.shows.rehearsal.plan import MAX_BATCH, Burst, Plan, undeclared_poll
from primetime.shows.rehearsal.probe import Entrance
from primetime.shows.rehearsal.record import Record
from primetime.shows.rehearsal.steady_phones import POS_MS, RESPONSE_S
from primetime.shows.rehearsal.worker_messages import ACKED

START_POS_MS = POS_MS + 60_000  # after the steady phones, whose second is counted by itself
CONNECTIONS = 32  # of a replay
TICK_MS = 10  # replayed events of this time share a request
RETRY_S = 0.2


class Traffic(ABC):
    """Events to send. After `finish`, `acknowledged` has their numbers, and `latencies` is as in a Tally."""

    def __init__(self, cluster: Cluster, burst: Burst, origin: str = "") -> None:
        self.burst = burst
        self.origin = origin
        self.requests = burst.plan.requests
        self.acknowledged = list[int]()
        self.latencies = Counter[int]()
        self.refusal = ""
        self.began_at = self.ended_at = 0.0
        self._shortfall = ""  # how the traffic was lighter than its step says
        self._cluster = cluster
        self._stopped = threading.Event()
        self._error: Exception | None = None
        self._thread = threading.Thread(target=self._work, daemon=True)

    def start(self) -> None:
        """Return when the first events are due. Raises PrimetimeError if none can be sent."""
        self._thread.start()
        while not self.began_at and self._thread.is_alive():
            waiting.pause(0.02)
        if self._error:
            raise self._error

    @property
    def due_until(self) -> float:
        """The monotonic time at which the last event is due."""
        return self.began_at + self.burst.plan.seconds

    def finish(self) -> str:
        """Wait until each request is answered or given up, and describe the result."""
        self._thread.join()
        if self._error:
            raise self._error
        sent = plural(self.burst.plan.updates, "event")
        took_s = self.ended_at - self.began_at
        return f"{self.origin}{len(self.acknowledged):,} of {sent} acknowledged in {took_s:.1f} s{self._shortfall}"

    def stop(self) -> None:
        """Give up the rest."""
        self._stopped.set()
        if self._thread.is_alive():
            self._thread.join()

    def _work(self) -> None:
        try:
            self._send()
        except Exception as error:
            self._error = error
        self.ended_at = time.monotonic()

    @abstractmethod
    def _send(self) -> None:
        """Set `began_at`, send everything, and fill in the results."""


def _plan(cluster: Cluster, updates: int, seconds: float, poll: str = "") -> Plan:
    batch = 1 if poll else 10
    return Plan(
        cluster.show,
        updates,
        seconds,
        batch,
        start_pos_ms=START_POS_MS,
        deadline_s=RECOVERY_S,
        poll=poll,
        mix_poll=undeclared_poll(cluster.declared_polls),
    )


def _new_run() -> str:
    return new_run(time.time_ns() // 1_000_000)


class BurstTraffic(Traffic):
    """A rehearsal's burst. With a poll, each request has one vote."""

    def __init__(self, cluster: Cluster, number: int, duration: float, poll: str = "") -> None:
        super().__init__(cluster, Burst(_new_run(), _plan(cluster, number, duration, poll)))

    def _send(self) -> None:
        entrances = self._cluster.entrances()
        addresses = phones.resolve([(each.host, each.port) for each in entrances])
        tally = worker_pool.send(self.burst, addresses, self._note_progress, entrances[0].trust, entrances[0].token)
        requests = [request for request, outcome in enumerate(tally.outcomes) if outcome == ACKED]
        self.acknowledged = [number for request in requests for number in self.burst.numbers(request)]
        self.latencies = Counter(tally.latencies)
        self.refusal = next(iter(tally.refusals), "")
        if limit := Record.of(self.burst, tally).limit:
            self._shortfall = f", longer than planned: the {limit} was the limit"
        if tally.unopened:  # no failure: the scenario may have stopped a collector
            self._shortfall += f"; {plural(tally.unopened, 'connection')} never opened"

    def _note_progress(self, _: str) -> None:
        """The generator reports at its start and then each second. An error here ends its processes."""
        self.began_at = self.began_at or time.monotonic()
        if self._stopped.is_set():
            raise PrimetimeError("the burst was stopped")


class ReplayTraffic(Traffic):
    """A part of a stored show at its own pace; by default its busiest minute. `start` and `end` are seconds."""

    def __init__(self, cluster: Cluster, show: str, start: int | None = None, end: int = 0, factor: float = 1) -> None:
        if start is None:
            with closing(cluster.hbase(READ_S)) as hbase:
                start = events.with_retries(partial(replay.busiest_minute, hbase, show), waiting.deadline(READ_S))
            if start is None:
                raise UsageError(f"HBase has no events of {show}", hint="name a stored show, or restore a backup")
            end = start + replay.MINUTE_S
        stored = events.events(partial(cluster.hbase, READ_S), show, start * 1000, end * 1000)
        disguised = replay.disguised(
            stored, start * 1000, factor, _new_run(), _plan(cluster, 1, end - start), cluster.declared_polls
        )
        super().__init__(cluster, disguised, f"{clock(start)} to {clock(end)} of {show}: ")
        self._batches = deque(_batches(disguised))
        self._results = threading.Lock()
        self.requests = len(self._batches)

    def _send(self) -> None:
        senders = [threading.Thread(target=self._send_batches, args=(n,), daemon=True) for n in range(CONNECTIONS)]
        self._entrances = self._cluster.entrances()
        self.began_at = time.monotonic()
        for sender in senders:
            sender.start()
        for sender in senders:
            while sender.is_alive():
                sender.join(1)
                with suppress(PrimetimeError):  # an added collector, or a new token
                    self._entrances = self._cluster.entrances()

    def _send_batches(self, first: int) -> None:
        with closing(_Phone(first)) as phone, suppress(IndexError):
            while True:
                numbers = self._batches.popleft()
                due = self.began_at + (self.burst.pos_ms(numbers[-1]) - START_POS_MS) / 1000
                if self._stopped.wait(due - time.monotonic()):
                    return
                self._deliver(phone, numbers, due + RECOVERY_S)

    def _deliver(self, phone: _Phone, numbers: range, until: float) -> None:
        body = b"[%b]" % b",".join(self.burst.events(numbers))
        began = time.monotonic()
        while True:
            status, answer = phone.post(self._entrances[phone.turn % len(self._entrances)], body)
            if status == 204:
                with self._results:
                    self.acknowledged += numbers
                    self.latencies[int((time.monotonic() - began) * 10_000)] += 1
                return
            is_final = 400 <= status < 500 and status != 429
            if is_final or time.monotonic() > until or self._stopped.wait(RETRY_S):
                self.refusal = answer
                return


def _batches(burst: Burst) -> Iterator[range]:
    for _, same in itertools.groupby(range(burst.plan.updates), lambda number: burst.pos_ms(number) // TICK_MS):
        numbers = list(same)
        tick = range(numbers[0], numbers[-1] + 1)
        yield from (tick[first : first + MAX_BATCH] for first in range(0, len(tick), MAX_BATCH))


class _Phone:
    """A persistent connection. `turn` chooses its address, and grows with each failure."""

    def __init__(self, turn: int) -> None:
        self.turn = turn
        self._connection: http_client.Connection | None = None

    def post(self, entrance: Entrance, body: bytes) -> tuple[int, str]:
        """The status, which is 0 without an answer, and the answer as text."""
        if self._connection and (self._connection.host, self._connection.port) != (entrance.host, entrance.port):
            self.close()
        try:
            if not self._connection:
                self._connection = entrance.connection(RESPONSE_S)
            status, text = self._connection.post_events(body, entrance.headers)
            text = f"{status} {text}"
        except (OSError, http.client.HTTPException, PrimetimeError) as error:
            status = 0
            text = f"{entrance}: {error}"
        if status != 204:
            self.turn += 1
            self.close()
        return status, text

    def close(self) -> None:
        if self._connection:
            self._connection.close()
        self._connection = None
