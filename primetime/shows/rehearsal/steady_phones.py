"""Phones that send one event after the other while a cluster changes, and measure its pauses.

They behave like the clients: an event is sent again, to the next address, until it is acknowledged. A second thread
looks up each acknowledged event in HBase. All times are CLOCK_MONOTONIC seconds.
"""

from __future__ import annotations

import http.client
import itertools
import json
import threading
import time
from collections.abc import Callable, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass
from typing import Self

from primetime.core import waiting
from primetime.core.errors import PrimetimeError
from primetime.core.event import SALTS, digest, row_key, row_prefix, unverified
from primetime.data.storage.hbase import Hbase
from primetime.inventory import phones
from primetime.inventory.model import Inventory
from primetime.shows.rehearsal.ids import event_id, new_run
from primetime.shows.rehearsal.probe import Entrance

EVERY_S = 0.05  # between two attempts, which is the precision of a pause in accepting
RESPONSE_S = 5.0  # a collector answers within 2 s, also if its disk is slow
LOOK_EVERY_S, AFTER_MISS_S = 0.2, 0.02  # bound the load on HBase
ADDRESSES_S = 30.0  # until addresses and tokens are looked up again
ADDRESSES_MIN_S = 1.0  # the same after a failed attempt
VIEWERS = 10_000
POS_MS = 60_000  # of all events, so that one row in each slice has them


@dataclass
class Sent:
    """The last event of a request, and when it was first sent, acknowledged, and first seen in HBase."""

    id: str
    event: bytes
    sent_at: float
    acknowledged_at: float | None = None
    stored_at: float | None = None
    failed_attempts: int = 0


@dataclass(frozen=True)
class Pause:
    """The longest wait of an event."""

    began_at: float = 0.0
    seconds: float = 0.0


def entrances_of(inventory: Inventory, show: str) -> list[Entrance]:
    """The addresses for the phones of a show, with the certificate to trust and a token."""
    addresses, trust = phones.way_in(inventory)
    return [Entrance(host, port, trust, phones.token(inventory.topology, show)) for host, port in addresses]


class SteadyPhones:
    """Sends during a `with` block. `entrances` and `hbase` are called again after failures, and may raise
    PrimetimeError. Without `hbase`, only accepting is measured. The results can be read at any time.

    A request has `batch` events. Pauses are measured by its last one, and `missing` looks for all.
    """

    def __init__(
        self,
        show: str,
        entrances: Callable[[], Sequence[Entrance]],
        hbase: Callable[[], Hbase] | None = None,
        batch: int = 1,
    ) -> None:
        self.show = show
        self.sent = list[Sent]()
        self.problem = "no answer yet"
        self.status = 0  # of the last failed request; 0 without an answer
        self.batch = batch
        self._find_entrances = entrances
        self._connect = hbase
        self._entrances: Sequence[Entrance] = ()
        self._run = new_run(time.time_ns() // 1_000_000).encode()
        self._ended = threading.Event()
        self._has_failed = False
        self._looking_up = threading.Lock()
        self._ended_at: float | None = None
        self._crash: Exception | None = None
        jobs = [self._send, self._follow_entrances, *([self._watch] if hbase else [])]
        self._threads = [threading.Thread(target=self._work, args=(job,), daemon=True) for job in jobs]

    def __enter__(self) -> Self:
        self.look_up_entrances()
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        self.stop_sending()
        self._ended.set()
        if kind is None:
            for thread in self._threads:
                thread.join()
            if self._crash:
                raise self._crash

    def stop_sending(self) -> None:
        """End after the current attempt. Acknowledged events are still looked up until the block ends."""
        self._ended_at = self._ended_at or time.monotonic()
        self._threads[0].join()

    def look_up_entrances(self) -> None:
        """Send only to the current addresses from now on, even if there are none."""
        with self._looking_up:
            try:
                self._entrances = self._find_entrances()
            except (OSError, PrimetimeError) as error:
                self._entrances = ()
                self.problem = str(error)

    @property
    def acknowledged(self) -> list[Sent]:
        return [each for each in self.sent[:] if each.acknowledged_at is not None]

    def wait_until_accepted(self, within_s: float) -> bool:
        """Wait until one more event is acknowledged. If none is, `problem` has the last answer."""
        since = time.monotonic()
        return waiting.wait_for(lambda: any(each.sent_at > since for each in self.acknowledged[-1:]), within_s)

    def wait_until_stored(self, within_s: float) -> bool:
        """Wait until each event that is acknowledged by now was seen in HBase."""
        events = self.acknowledged
        return waiting.wait_for(lambda: all(each.stored_at for each in events), within_s)

    def accepting_pause(self, since: float = 0.0) -> Pause:
        """The longest time from an event's first attempt to its acknowledgement, or to the end if it got none."""
        end = self._ended_at or time.monotonic()
        return _longest([(each.sent_at, each.acknowledged_at or end) for each in self.sent[:]], since)

    def storing_pause(self, since: float = 0.0) -> Pause:
        """The longest time from an acknowledgement until the event could be read. Events never seen do not count."""
        times = [(each.acknowledged_at, each.stored_at) for each in self.sent[:]]
        return _longest([(began, ended) for began, ended in times if began and ended], since)

    def missing(self, hbase: Hbase) -> list[str]:
        """Read all acknowledged events again, and return the ids that HBase lacks. Raises HbaseUnavailable."""
        numbers = range(len(self.acknowledged) * self.batch)  # only the last request can be unanswered
        rows = [row_prefix(slice_, self.show.encode(), POS_MS // 1000) for slice_ in range(SALTS)]
        qualifiers = {name for row in rows for name in _qualifiers(hbase, row, self._run)}
        return [id_ for id_, event in map(self._event, numbers) if not _is_among(id_, event, qualifiers)]

    def _work(self, job: Callable[[], None]) -> None:
        try:
            job()
        except Exception as error:
            self._crash = error

    def _send(self) -> None:
        turns = itertools.count()
        while not self._ended_at:
            if not self.sent or self.sent[-1].acknowledged_at:
                self.sent.append(Sent(*self._event((len(self.sent) + 1) * self.batch - 1), time.monotonic()))
            entrances = self._entrances
            sent = self.sent[-1]
            numbers = range(len(self.sent) * self.batch)[-self.batch :]
            body = b"[%b]" % b",".join(self._event(number)[1] for number in numbers)
            first = next(turns) % len(entrances) if entrances else 0
            if any(self._post(entrance, body) for entrance in (*entrances[first:], *entrances[:first])):
                sent.acknowledged_at = time.monotonic()
            else:
                sent.failed_attempts += 1
            time.sleep(EVERY_S)

    def _event(self, number: int) -> tuple[str, bytes]:
        id_ = event_id(self._run, number).decode()
        fields = {"id": id_, "show": self.show, "pos_ms": POS_MS, "user": f"steady-{number % VIEWERS}", "type": "join"}
        return id_, json.dumps(fields, separators=(",", ":")).encode()

    def _post(self, entrance: Entrance, body: bytes) -> bool:
        try:
            with closing(entrance.connection(RESPONSE_S)) as connection:
                status, text = connection.post_events(body, entrance.headers)
            if status == 204:
                return True
            self.problem = f"{entrance} answered {status} {text[:200]}"
            self.status = status
        except (OSError, http.client.HTTPException, PrimetimeError) as error:
            self.problem = f"{entrance}: {error}"
            self.status = 0
        self._has_failed = True
        return False

    def _follow_entrances(self) -> None:
        """Has its own thread, since a slow look-up would count as a pause."""
        looked_up_at = time.monotonic()
        while not self._ended.wait(ADDRESSES_MIN_S):
            if self._has_failed or not self._entrances or time.monotonic() > looked_up_at + ADDRESSES_S:
                self._has_failed = False
                looked_up_at = time.monotonic()
                with self._looking_up, suppress(OSError, PrimetimeError):
                    self._entrances = self._find_entrances()

    def _watch(self) -> None:
        assert self._connect
        while not self._ended.is_set():
            try:
                with closing(self._connect()) as hbase:
                    while not self._ended.wait(LOOK_EVERY_S):
                        self._look_up(hbase)
            except (OSError, PrimetimeError):
                self._ended.wait(ADDRESSES_MIN_S)

    def _look_up(self, hbase: Hbase) -> None:
        for sent in [each for each in self.acknowledged if not each.stored_at]:
            id_ = sent.id.encode()
            if _is_among(sent.id, sent.event, _qualifiers(hbase, row_key(id_, self.show.encode(), POS_MS), id_)):
                sent.stored_at = time.monotonic()
            elif self._ended.wait(AFTER_MISS_S):
                return


def _qualifiers(hbase: Hbase, row: bytes, prefix: bytes) -> set[bytes]:
    return {name for _, name, _, _ in hbase.scan("events", row, row + b"\0", prefix=prefix, keys_only=True)}


def _is_among(id_: str, event: bytes, qualifiers: set[bytes]) -> bool:
    """Whether the bytes that were sent are stored, also if the collector marked them as unverified."""
    return any(id_.encode() + each in qualifiers for each in (digest(event), unverified(digest(event))))


def _longest(waits: list[tuple[float, float]], since: float) -> Pause:
    pauses = [Pause(began, ended - began) for began, ended in waits if ended >= since]
    return max(pauses, key=lambda pause: pause.seconds, default=Pause())
