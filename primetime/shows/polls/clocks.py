"""The cluster's time, on which most clocks agree. An operator's wrong clock must not move a poll's closing."""

from __future__ import annotations

import http.client
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from queue import Empty, SimpleQueue
from typing import NamedTuple

import redis

from primetime.core import http_client
from primetime.core.processes import job_calls
from primetime.inventory.model import Inventory

TOLERANCE_MS = 500
RESPONSE_S = 1.5
FIRST_RESPONSE_S = 5.0  # through ssh, a request includes a login
MAX_PARALLEL_READS = 16
TIME_HEADER = "Primetime-Time"  # of a collector's GET /live, in epoch ms
TOKENS_HEADER = "Primetime-Tokens"  # its `collector_tokens`
WRITTEN_HEADER = "Primetime-Written"  # its spool has all events from before this time; version 0.12.0 does not tell


class _Reading(NamedTuple):
    at_ms: int
    rounding_ms: int  # by how much it may be rounded down
    tokens: str = ""
    written_ms: int = 0


class Offset(NamedTuple):
    """The range in which a clock is ahead of this machine's. A slow response widens it, so delay is not skew."""

    least_ms: int
    most_ms: int

    def beyond(self, other_ms: int) -> int:
        """The signed distance from `other_ms` to this range; 0 within it."""
        return min(max(other_ms, self.least_ms), self.most_ms) - other_ms


@dataclass
class Clocks:
    """The cluster's time, which is `ahead_ms` ahead of this machine's.

    `off_ms`: collector → how far it is ahead of the cluster, for those beyond the tolerance.
    """

    ahead_ms: int = 0
    off_ms: dict[str, int] = field(default_factory=dict)
    tokens: tuple[str, ...] = ()  # the `collector_tokens` that collectors have reported with their time
    written_ms: dict[str, int] = field(default_factory=dict)  # by collector, for those that have reported it

    def now_ms(self) -> int:
        return time.time_ns() // 1_000_000 + self.ahead_ms

    def on_this_machine(self) -> Clocks:
        """The same time for a job, whose host has another clock than the control machine that has measured it."""
        offset_ms = _controller_ms() - Clocks().now_ms() if job_calls.command else 0
        return replace(self, ahead_ms=self.ahead_ms + offset_ms)


@job_calls.on_controller
def _controller_ms() -> int:
    return Clocks().now_ms()


def agree(collectors: Mapping[str, Offset], others: Sequence[Offset] = ()) -> Clocks:
    """Choose the clock that most agree with. A collector's wins a tie, since it stamps the votes."""
    offsets = [*sorted(collectors.values(), key=lambda offset: abs(offset.beyond(0))), Offset(0, 0), *others]

    def count_agreeing(candidate_ms: int) -> int:
        return sum(abs(offset.beyond(candidate_ms)) <= TOLERANCE_MS for offset in offsets)

    candidates_ms = [offset.beyond(0) for offset in offsets]
    ahead_ms = max(candidates_ms, key=count_agreeing)
    differences = {node: offset.beyond(ahead_ms) for node, offset in collectors.items()}
    return Clocks(ahead_ms, {node: off_ms for node, off_ms in differences.items() if abs(off_ms) > TOLERANCE_MS})


class CollectorClocks:
    """Asks the collectors at their HTTP addresses, in the background from its creation on.

    Late threads are abandoned, because no socket timeout limits an ssh login.
    """

    def __init__(self, collectors: Mapping[str, tuple[str, int]]) -> None:
        self._collectors, self._began_s = collectors, time.monotonic()
        self._answers = SimpleQueue[tuple[str, tuple[Offset, _Reading] | None]]()
        self._slots, self._has_ended = threading.Semaphore(MAX_PARALLEL_READS), False
        for node in collectors:
            threading.Thread(target=self._ask, args=(node,), daemon=True).start()

    def agree_with(self, client: redis.Redis | None) -> Clocks:
        """Return the cluster's time. Clocks that do not answer in time are left out.

        Redis is only asked if a collector differs from this machine, because it cannot outvote all other clocks.
        """
        answers = self._wait()
        offsets = {node: answers[node][0] for node in self._collectors if node in answers}
        is_disputed = any(offset.beyond(0) for offset in offsets.values())
        of_redis = _measure(partial(_redis_time, client)) if client and is_disputed else None
        clocks = agree(offsets, [of_redis[0]] if of_redis else [])
        tokens = tuple(sorted({reading.tokens for _, reading in answers.values()}))
        written_ms = {node: reading.written_ms for node, (_, reading) in answers.items() if reading.written_ms}
        return replace(clocks, tokens=tokens, written_ms=written_ms)

    def _ask(self, node: str) -> None:
        with self._slots:
            if not self._has_ended:
                self._answers.put((node, _measure(partial(_collector_time, *self._collectors[node]))))

    def _wait(self) -> dict[str, tuple[Offset, _Reading]]:
        answers: dict[str, tuple[Offset, _Reading]] = {}
        with suppress(Empty):
            for _ in self._collectors:
                until_s = self._began_s + (RESPONSE_S if answers else FIRST_RESPONSE_S)
                node, answer = self._answers.get(timeout=max(0.0, until_s - time.monotonic()))
                answers |= {node: answer} if answer else {}
        self._has_ended = True
        return answers


def ask_collectors(inventory: Inventory) -> CollectorClocks:
    nodes = [node for node in inventory.topology.in_group("collector") if node.name not in inventory.down]
    return CollectorClocks({node.name: inventory.endpoints_on([node], "collector", "http")[0] for node in nodes})


def _measure(ask: Callable[[], _Reading]) -> tuple[Offset, _Reading] | None:
    before_ms = Clocks().now_ms()
    try:
        reading = ask()
    except (OSError, ValueError, http.client.HTTPException, redis.RedisError):
        return None
    return Offset(reading.at_ms - Clocks().now_ms() - 1, reading.at_ms + reading.rounding_ms - before_ms), reading


def _collector_time(address: str, port: int) -> _Reading:
    with http_client.urlopen(f"http://{address}:{port}/live", RESPONSE_S) as response:
        header = response.headers.get
        return _Reading(int(header(TIME_HEADER, "")), 1, header(TOKENS_HEADER, ""), int(header(WRITTEN_HEADER, "0")))


def _redis_time(client: redis.Redis) -> _Reading:
    seconds, microseconds = client.time()
    return _Reading(seconds * 1000 + microseconds // 1000, 1)
