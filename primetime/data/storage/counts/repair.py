"""Closes the gap in a poll's live counts with the votes in HBase, while the lanes go on counting.

A voter's highest ballot wins in any order, so a vote may come from both sides. Any moment can be the last: the gap
stays until the end, and another process takes over when the lease expires.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import compress
from typing import Any

import orjson
import redis

from primetime.core.errors import PrimetimeError
from primetime.core.event import DIGEST_LENGTH, SALTS, rows_of_show
from primetime.core.native.loops import Texts
from primetime.core.shows.count_gaps import LOSS, RESTORE, SERVER, TIMES
from primetime.core.waiting import attempts
from primetime.data.storage.counts import basis, catch_up, past
from primetime.data.storage.counts.client import script
from primetime.data.storage.counts.encoding import encode_repair
from primetime.data.storage.counts.keys import lease_key, poll_keys
from primetime.data.storage.counts.lease import Lease
from primetime.data.storage.hbase import Hbase
from primetime.data.storage.hbase.encoding import LATEST_MS
from primetime.data.storage.polls import in_hbase, in_redis
from primetime.data.storage.polls.records import Poll, Windows, parse_polls
from primetime.data.storage.spool.segment_stream import Move
from primetime.data.storage.tables import forgotten

BATCH_EVENTS = 5000  # as in a lane


class Overtaken(PrimetimeError):
    """Something has changed the poll or its counts during a repair, which must begin again."""


def repair(hbase: Hbase, client: redis.Redis, polls: Sequence[Poll], wait_s: float) -> bool:
    """Close the gap of one poll, or of a show's polls without any mark. Return False if there was nothing to do.

    That is also so while another process repairs them, or a restore runs. `wait_s` is the time that one store has to
    catch up with the other. Raises PrimetimeError and Redis' errors.
    """
    work = _Repair(hbase, client, list(polls), wait_s)
    with work.lease.held() as is_own:
        return is_own and work.run()


def read_forgotten(hbase: Hbase) -> forgotten.ForgottenViewers:
    return forgotten.read(hbase) if hbase.has_table(forgotten.TABLE) else forgotten.ForgottenViewers()


class _Repair:
    def __init__(self, hbase: Hbase, client: redis.Redis, polls: list[Poll], wait_s: float) -> None:
        first = polls[0]
        self.hbase = hbase
        self.client = client
        self.polls = polls
        self.wait_s = wait_s
        self.lease = Lease(client, lease_key(first.show, first.name))
        self._show = first.show
        self._window = first.window
        self._windows: Windows = {(first.show, first.name): first.window} if first.marks else {}

    def run(self) -> bool:
        readings = self._read_gaps()
        self.polls = [poll for poll in self.polls if readings.polls[poll.show, poll.name].gap]
        if readings.is_restoring or not self.polls:
            return False
        gaps = {readings.polls[poll.show, poll.name].gap for poll in self.polls}
        past_since_ms = past.since_ms(self.client, self._show)  # without its ballots, no vote can be added
        removes_votes = bool(gaps & {TIMES, RESTORE} or past_since_ms)
        spools = catch_up.Spools.since(self.hbase, self.client, self._window.opened_ms)
        erased = read_forgotten(self.hbase)
        if gaps == {SERVER} and self._do_lanes_recover(spools):
            self._begin(readings, SERVER, removes_votes=False)
        else:
            gap = (RESTORE if RESTORE in gaps else TIMES) if removes_votes else LOSS
            self._begin(readings, gap, removes_votes=removes_votes)
            if removes_votes:
                spools.wait_for_hbase(self.wait_s, self.lease.renew)  # the lanes will not send those votes again
            self._cast_stored_votes(erased, past_since_ms or LATEST_MS)
        if read_forgotten(self.hbase) != erased:
            self._begin(readings, TIMES, removes_votes=True)
            raise Overtaken("a viewer was forgotten during the repair")
        self._change("finish", is_past=past_since_ms is not None)
        return True

    def _read_gaps(self) -> basis.Readings:
        """The caller's records may be old, and a repair by old times would spoil right counts."""
        version = in_redis.version(self.client)
        recorded = parse_polls(in_redis.read(self.client, self._show) | in_hbase.read(self.hbase, self._show))
        for poll in self.polls:
            latest = recorded.get((poll.show, poll.name))
            if basis.times_of(latest.window if latest else None) != basis.times_of_poll(poll):
                raise Overtaken(f"poll {poll.name} has other times by now")
        readings = basis.read(self.client, self.polls)
        if readings.polls_version != version:
            raise Overtaken("a poll was opened or closed just now")
        return readings

    def _begin(self, readings: basis.Readings, gap: str, *, removes_votes: bool) -> None:
        times = basis.times_of_poll(self.polls[0])
        state = {"polls_version": readings.polls_version, "present": readings.present}
        self._change("begin", times=times, gap=gap, removes_votes=removes_votes, **state)

    def _change(self, action: str, **fields: Any) -> None:
        change = script(self.client, "basis.lua")
        for poll in self.polls:
            request = {"action": action, "owner": self.lease.owner, **poll_keys(poll.show, poll.name), **fields}
            if not change(args=[orjson.dumps(request)]):
                raise Overtaken(f"another command has changed poll {poll.name}, or is reconciling")

    def _do_lanes_recover(self, spools: catch_up.Spools) -> bool:
        """Whether Redis gets as far as HBase is now, from the spools alone. That spares a scan after most failovers."""
        stored = spools.stored()
        for _ in attempts(self.wait_s, catch_up.WAIT_STEP_S):
            self.lease.renew()
            removed = spools.removed()  # first: a segment leaves the spool after Redis has passed it
            counted = spools.counted()
            places = {source: catch_up.place_of(counted.get(source)) for source in stored | removed}
            if any(places[source][0] <= number for source, number in removed.items()):
                return False
            if all(places[source] >= place for source, place in stored.items()):
                return True
        return False

    def _cast_stored_votes(self, erased: forgotten.ForgottenViewers, until_ms: int) -> None:
        only = [(poll.show, poll.name) for poll in self.polls]
        apply = script(self.client)
        for move in self._read_moves(min(until_ms, self._window.closed_ms)):
            batch = encode_repair(without(move, erased), self._windows, only, self.lease.owner)
            if apply(args=[batch])[0] != 1:
                raise Overtaken(f"another command has changed poll {self.polls[0].name}, or is reconciling")

    def _read_moves(self, until_ms: int) -> Iterator[Move]:
        """Yield the events in the window. A move has the latest time of its events."""
        since_ms = self._window.opened_ms
        for salt in range(SALTS if since_ms < until_ms else 0):
            self.lease.renew()
            for page in self.hbase.versions("events", *rows_of_show(salt, self._show), since_ms, until_ms):
                self.lease.renew()
                for first in range(0, len(page), BATCH_EVENTS):
                    yield as_move(*page.columns(slice(first, first + BATCH_EVENTS)))


def without(move: Move, erased: forgotten.ForgottenViewers) -> Move:
    return replace(move, events=erased.without(move.events), unverified=erased.without(move.unverified))


def as_move(events: Sequence[bytes], digests: Sequence[bytes], times_ms: Sequence[int]) -> Move:
    """An unverified event is stored under another digest than its own."""
    own = Texts(events).digests()
    are_verified = [own.startswith(digest, index * DIGEST_LENGTH) for index, digest in enumerate(digests)]
    unverified = [event for event, is_verified in zip(events, are_verified, strict=True) if not is_verified]
    return Move("", "", list(compress(events, are_verified)), unverified=unverified, received_ms=max(times_ms))
