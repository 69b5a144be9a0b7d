"""Reads the events of a run from HBase, to compare their ids and content.

Keys are enough, since the qualifier of a cell has the event's id and the digest of its bytes. Only the seconds of the
burst are read, so a conflict at another position of the show is not found. An event that was stored as unverified has
another qualifier, and so does not count as stored.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from itertools import islice
from queue import Empty, Queue
from threading import Event, Thread

from primetime.core.event import DIGEST_LENGTH, ID_LENGTH, SALTS, digest, row_key, row_prefix, salt
from primetime.core.native.loops import Texts, cut
from primetime.core.plurals import plural
from primetime.core.waiting import pause
from primetime.data.storage.hbase import Hbase, HbaseUnavailable, side_by_side
from primetime.data.storage.hbase.paging import Paging
from primetime.data.storage.tables.events import with_retries
from primetime.data.storage.tables.ledger import MERGED, events_read
from primetime.shows.rehearsal.ids import event_id, number_of, numbers_of
from primetime.shows.rehearsal.plan import Burst

MIN_POLL_S = 0.1
MAX_POLL_S = 3.0
LEDGER_MAX_S = 0.1  # the ledger answers in milliseconds
WATCH_EVERY_S = 0.25
AT_ONCE = 1000  # events whose digests are computed together
MAX_PREPARED = 1_000_000  # events; more would delay the burst
LEDGER_LAG_S = 15.0  # a segment is sealed after 10 s at the latest


class StoredEvents:
    """Events of a run that were found in HBase. Further reads only add events."""

    def __init__(self, burst: Burst) -> None:
        self.burst = burst
        self.stored = bytearray(burst.plan.updates)  # 1: its bytes, as sent, are in `events`
        self.dead = bytearray(burst.plan.updates)  # 1: its bytes, as sent, are a dead letter
        self.others: set[bytes] = set()  # identities of this run's ids with bytes that were never sent
        self._show = burst.plan.show.encode()
        self._digests = b""  # of all events, if they are prepared

    def prepare(self) -> None:
        """Compute the digests of all events in advance, unless they are too many. Reading then takes less time."""
        every = range(self.burst.plan.updates)
        if len(every) <= MAX_PREPARED:
            self._digests = b"".join([self._digests_of(every[first : first + AT_ONCE]) for first in every[::AT_ONCE]])

    def _digests_of(self, numbers: Sequence[int]) -> bytes:
        if not (known := self._digests):
            return Texts(self.burst.events(numbers)).digests()
        return b"".join([known[number * DIGEST_LENGTH : (number + 1) * DIGEST_LENGTH] for number in numbers])

    def missing(self, numbers: Iterable[int]) -> list[int]:
        """Those of `numbers` that are neither stored nor dead letters."""
        stored = self.stored
        dead = self.dead
        return [number for number in numbers if not stored[number] and not dead[number]]

    @property
    def identities(self) -> int:
        """The number of distinct events that were found, including dead letters and conflicts."""
        known = (int.from_bytes(self.stored) | int.from_bytes(self.dead)).bit_count()
        return known + len(self.others)

    def read(self, hbase: Hbase, slices: Iterable[int] = range(SALTS), beside: Sequence[Hbase] = ()) -> None:
        """Read the run's cells in some of the 64 slices, and its dead letters. `beside` are additional connections."""
        to_read = Queue[int]()
        for slice_ in slices:
            to_read.put(slice_)
        readers = (hbase, *beside)
        with side_by_side(readers) as pool:
            list(pool.map(lambda one: self._read_slices(one, to_read), readers))
        self._read_dead_letters(hbase)

    def _read_slices(self, hbase: Hbase, to_read: Queue[int]) -> None:
        first = self.burst.plan.start_pos_ms // 1000
        last = self.burst.pos_ms(self.burst.plan.updates - 1) // 1000
        paging = Paging()
        with suppress(Empty):
            while True:
                slice_ = to_read.get_nowait()
                start = row_prefix(slice_, self._show, first)
                stop = row_prefix(slice_, self._show, last + 1)
                self._read_cells(hbase, start, stop, self.burst.run_bytes, paging)

    def look_up(self, hbase: Hbase, numbers: Iterable[int]) -> None:
        """Look up single events, and dead letters."""
        for number in numbers:
            id_ = event_id(self.burst.run_bytes, number)
            row = row_key(id_, self._show, self.burst.pos_ms(number))
            self._read_cells(hbase, row, row + b"\0", id_)
        self._read_dead_letters(hbase)

    def _read_cells(self, hbase: Hbase, start: bytes, stop: bytes, prefix: bytes, paging: Paging | None = None) -> None:
        cells = hbase.scan("events", start, stop, prefix=prefix, keys_only=True, paging=paging)
        while identities := [qualifier for _, qualifier, _, _ in islice(cells, AT_ONCE)]:
            self._compare(identities)

    def _compare(self, identities: Sequence[bytes]) -> None:
        """Compare the digests of this run's events with those of the bytes that were sent."""
        run = self.burst.run_bytes
        updates = self.burst.plan.updates
        stored = self.stored
        ours = numbers_of(run, identities)
        if max(ours) < updates and self._digests_of(ours) == b"".join([each[ID_LENGTH:] for each in identities]):
            for number in ours:
                stored[number] = 1
            return
        known = [(number, identity) for number, identity in zip(ours, identities, strict=True) if number < updates]
        sent = cut(self._digests_of([number for number, _ in known]), DIGEST_LENGTH)
        for (number, identity), digest_ in zip(known, sent, strict=True):
            if identity[ID_LENGTH:] == digest_:
                stored[number] = 1
            else:
                self.others.add(identity)

    def _read_dead_letters(self, hbase: Hbase) -> None:
        for _, qualifier, event, _ in hbase.scan("deadletters", b"", b"", prefix=b"event"):
            at = event.find(self.burst.run_bytes)
            number = self._number(event[at : at + ID_LENGTH]) if at >= 0 and qualifier == b"event" else None
            if number is None:
                continue
            if event == self.burst.event(number):
                self.dead[number] = 1
            else:
                self.others.add(event_id(self.burst.run_bytes, number) + digest(event))

    def _number(self, id_: bytes) -> int | None:
        number = number_of(self.burst.run_bytes, id_)
        return number if number is not None and number < self.burst.plan.updates else None


class ShippedCounter:
    """Counts events of a show that were stored since this object was created, from the shippers' ledger.

    `seen` has all counts with their time (CLOCK_MONOTONIC seconds), for the chart.
    """

    def __init__(self, hbase: Hbase, show: str) -> None:
        self._hbase = hbase
        self._show = show
        self._before = events_read(hbase, show)
        self.seen: list[tuple[float, int]] = []

    def count(self) -> int:
        after = events_read(self._hbase, self._show)
        events = sum(max(0, read - self._before.get(row, 0)) for row, read in after.items())
        if any(row.startswith(MERGED.encode()) for row in after.keys() - self._before.keys()):
            events = max(0, events - sum(self._before[row] for row in self._before.keys() - after.keys()))
        self.seen.append((time.monotonic(), events))
        return events

    @contextmanager
    def keep_counting(self) -> Iterator[None]:
        """Count regularly during the block, which must not use HBase itself."""
        done = Event()

        def look() -> None:
            while not done.wait(WATCH_EVERY_S):
                with suppress(HbaseUnavailable):
                    self.count()

        watching = Thread(target=look, daemon=True)
        watching.start()
        try:
            yield
        finally:
            done.set()
            watching.join()


def wait_until_readable(
    in_store: StoredEvents,
    acked: list[int],
    probes: list[int],
    shipped: ShippedCounter,
    hbase: Hbase,
    until: float,
    progress: Callable[[str], None],
    beside: Sequence[Hbase] = (),
) -> float | None:
    """Wait until all `acked` events are readable or dead letters, and return that time (CLOCK_MONOTONIC seconds).

    Reading a million keys takes seconds, and CPU time that storing needs. So the first steps are cheap: poll the
    shippers' ledger, then look up `probes`, the events acknowledged last, since a spool is stored in order. Then the
    whole run is read once. If this finds all events, the result is the time before that read. Otherwise slices with
    missing events are read again, and the result is the end of the last read. Returns None if `until` is reached first;
    the whole run has been read in that case, too.
    """
    _wait_for_the_ledger(shipped, len(acked), until, progress)
    since = time.monotonic()
    while waiting := in_store.missing(probes):
        progress(_not_stored(max(len(waiting), len(acked) - shipped.seen[-1][1]), len(acked)))
        with_retries(partial(in_store.look_up, hbase, waiting), until, progress)
        if in_store.missing(probes) and not _pause(since, until):
            break
    moment = None if in_store.missing(probes) else time.monotonic()
    slices = set(range(SALTS))
    while True:
        progress(f"reading back {plural(len(acked), 'event')}")
        with_retries(partial(in_store.read, hbase, slices, beside), until, progress)
        missing = in_store.missing(acked)
        if not missing:
            return moment or time.monotonic()
        moment = None
        slices = {salt(event_id(in_store.burst.run_bytes, number)) for number in missing}
        progress(_not_stored(len(missing), len(acked)))
        if not _pause(since, until):
            return None


def _wait_for_the_ledger(shipped: ShippedCounter, acked: int, until: float, progress: Callable[[str], None]) -> None:
    """Wait until the ledger counts as many events as were acknowledged, or makes no progress.

    The count is not exact: it includes other events of the show, and restarts for a segment that is shipped again.
    """
    since = changed = time.monotonic()
    before = -1
    while (events := with_retries(shipped.count, until, progress)) < acked:
        now = time.monotonic()
        if events != before:
            before = events
            changed = now
        elif now > changed + LEDGER_LAG_S:
            return
        progress(_not_stored(acked - events, acked))
        if not _pause(since, until, LEDGER_MAX_S):
            return


def _not_stored(waiting: int, acked: int) -> str:
    return f"waiting for HBase: {waiting:,} of {plural(acked, 'event')} not stored yet"


def _pause(since: float, until: float, most_s: float = MAX_POLL_S) -> bool:
    """Sleep for a tenth of the wait so far, so that the measured time is precise to 10 %. False after `until`."""
    now = time.monotonic()
    if now < until:
        pause(min(max(MIN_POLL_S, (now - since) / 10), most_s))
    return now < until


def count_duplicates(in_store: StoredEvents, shipped: ShippedCounter, progress: Callable[[str], None]) -> int:
    """The number of events that the shippers have read more than once.

    The ledger can lag behind the store, so this waits until it includes all events that were found.
    """
    since = time.monotonic()
    until = since + LEDGER_LAG_S
    while True:
        surplus = with_retries(shipped.count, until, progress) - in_store.identities
        if surplus >= 0 or not _pause(since, until):
            return max(0, surplus)
