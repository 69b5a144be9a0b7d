"""Keeps a spool's record in HBase current, and merges finished ledger rows. It never delays shipping.

The file `spool.undrained` exists from before the record is opened until after the drain is recorded. So a drain waits
for that file like for a segment, and needs no access to HBase.
"""

from __future__ import annotations

import logging
import socket
import time
from collections import deque
from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path
from threading import Event

import msgspec
import redis

from primetime.core.errors import PrimetimeError
from primetime.data.storage.hbase import Hbase, HbaseUnavailable
from primetime.data.storage.spool.directory import HANDED_OVER, UNDRAINED, Spool
from primetime.data.storage.tables import ledger_merge, spool_records
from primetime.data.storage.tables.spool_records import HEARTBEAT_S, IN_REDIS, SpoolRecord, SpoolState

log = logging.getLogger("shipper")

LAUNCHING = Path("/run/primetime-launching")  # no phone reaches this machine yet (providers/ec2/boot/bootstrap.py)
POLL_S = 0.25
RETRY_S = 1.0
SETTLE_S = 2.0  # a collector that has begun to drain answers its last request within this time
MERGE_POLL_S = ledger_merge.EVERY_MS / 1000
FULL_MERGE_S = 3600.0  # also before the first one, so that an upgrade has reached all shippers
QUIET_POLLS = 10  # after so many without a new segment, only full merges remain
MAX_WAITING_EVENTS = 5000  # with more, a merge would take CPU from a lane that is behind


class SpoolRecorder:
    """Writes the record of one spool.

    `is_last_run` means that the shipper exits when the spool is empty. `waiting` estimates the events that are not
    stored. `fallback` gets the record while HBase does not take it.
    """

    def __init__(
        self,
        spool: Spool,
        hbase: Hbase,
        drain_file: Path,
        is_last_run: bool,
        waiting: Callable[[], int],
        node: str = "",
        fallback: redis.Redis | None = None,
    ) -> None:
        self._fallback = fallback
        self._is_in_redis = False
        self._spool = spool
        self._hbase = hbase
        self._waiting = waiting
        self._drain_file = drain_file
        self._is_last_run = is_last_run
        self._node = node or socket.gethostname()
        self._written: tuple[str, SpoolState, dict[str, int]] | None = None
        self._written_s = float("-inf")
        self._serving_s = time.monotonic()  # when the drain file was last seen absent

    def run(self, stop: Event) -> None:
        while not stop.is_set():
            try:
                self.step()
            except (PrimetimeError, OSError, ValueError):  # the lane reports the same outage of HBase or the disk
                stop.wait(RETRY_S)
            stop.wait(POLL_S)

    def step(self) -> None:
        """Write the record if it has changed or its heartbeat is due."""
        name = self._spool.ulid()
        if name and self._may_have_events():
            try:
                self._record_own(name)
            except HbaseUnavailable:
                self._record_in_redis(name)
                raise
            self._remove_from_redis(name)
        for path in self._spool.directory.glob(f"*{HANDED_OVER}"):
            with suppress(msgspec.DecodeError):
                last = msgspec.json.decode(path.read_bytes(), type=dict[str, int])
                self._write(path.stem, SpoolState.DRAINED, last, last)
            path.unlink()

    def _may_have_events(self) -> bool:
        """Return whether a phone can have reached this spool.

        A machine whose launch fails ends without a drain and has lost nothing, so it must not get a record.
        """
        return not LAUNCHING.exists() or any(self._spool.last_numbers().values())

    def _record_own(self, name: str) -> None:
        """Write this spool's record if it is due. After a drain, remove the file `spool.undrained`."""
        # In this order: no segment can begin after the first answer, or escape both of the others.
        has_ended = self._has_ended(name)
        last = self._spool.last_numbers()
        segments = Spool(self._spool.directory).scan()
        state = SpoolState.DRAINED if has_ended and not segments else SpoolState.OPEN
        if (name, state, last) == self._written and time.monotonic() < self._written_s + HEARTBEAT_S:
            return
        removed = dict(last)
        for source, number in segments:
            removed[source] = min(number - 1, removed.get(source, number))
        self._write(name, state, last, removed)
        self._written = (name, state, last)
        self._written_s = time.monotonic()
        if state is SpoolState.DRAINED:
            (self._spool.directory / UNDRAINED).unlink(missing_ok=True)

    def _record_in_redis(self, name: str) -> None:
        """Write the record to Redis while HBase is down.

        A new shipper counts nothing before it has reached HBase, so this may be the only trace of its events.
        """
        if self._fallback and Spool(self._spool.directory).scan():
            now_ms = time.time_ns() // 1_000_000
            last = self._spool.last_numbers()
            record = SpoolRecord(self._node, SpoolState.OPEN, now_ms, last, waiting=self._waiting())
            with suppress(redis.RedisError):
                self._fallback.hset(IN_REDIS, name, msgspec.json.encode(record))
                self._is_in_redis = True

    def _remove_from_redis(self, name: str) -> None:
        """Delete the record from Redis, now that HBase has it.

        One attempt is enough: a record that stays names only segments that have existed.
        """
        if self._fallback and self._is_in_redis:
            self._is_in_redis = False
            with suppress(redis.RedisError):
                self._fallback.hdel(IN_REDIS, name)

    def _has_ended(self, name: str) -> bool:
        """Return whether the spool was told to drain, and can get no further segment."""
        is_draining = self._drain_file.exists()
        if not is_draining:
            self._serving_s = time.monotonic()
        if self._spool.has_collector():
            return is_draining and time.monotonic() >= self._serving_s + SETTLE_S
        # The drain file disappears when the collector stops.
        return is_draining or self._is_last_run or self._was_drained(name)

    def _was_drained(self, name: str) -> bool:
        if self._written:
            return self._written[:2] == (name, SpoolState.DRAINED)
        return spool_records.read(self._hbase, name).state is SpoolState.DRAINED

    def _write(self, name: str, state: SpoolState, last: Mapping[str, int], removed: dict[str, int]) -> None:
        """Write a record. Its last numbers never fall below those of the stored one."""
        before = spool_records.read(self._hbase, name)
        if state is SpoolState.OPEN and not self._spool.is_undrained():  # only now: without HBase, no drain must wait
            with suppress(OSError):  # a full disk must not prevent the record
                (self._spool.directory / UNDRAINED).touch(0o640)
        highest = {source: max(before.last.get(source, 0), last.get(source, 0)) for source in {*before.last, *last}}
        waiting = self._waiting() if state is SpoolState.OPEN else 0
        node = before.node or self._node
        now_ms = time.time_ns() // 1_000_000
        spool_records.write(self._hbase, name, SpoolRecord(node, state, now_ms, highest, removed, waiting))


def keep_merging(spool: Spool, hbase: Hbase, waiting: Callable[[], int], stop: Event) -> None:
    """Merge the ledger's finished rows until `stop` is set: quickly while events arrive, and fully once an hour."""
    next_full_s = time.monotonic() + FULL_MERGE_S
    recent_numbers = deque[dict[str, int]]([{}], maxlen=QUIET_POLLS)
    while not stop.wait(MERGE_POLL_S):
        try:
            recent_numbers.append(spool.last_numbers())
            is_quick = time.monotonic() < next_full_s
            is_quiet = recent_numbers[0] == recent_numbers[-1]
            if waiting() > MAX_WAITING_EVENTS or (is_quick and is_quiet):
                continue
            if not is_quick:
                next_full_s = time.monotonic() + FULL_MERGE_S
            rows = ledger_merge.merge_if_due(hbase, time.time_ns() // 1_000_000, is_quick=is_quick)
            if rows:
                log.info("merged %d finished rows of the ledger", rows)
        except (PrimetimeError, OSError) as error:
            log.warning("the ledger's finished rows will be merged later: %s", error)
