"""Tracks the requests of a generator process: the next one to send, and the outcome of each.

Requests are numbered within the share. All times are CLOCK_MONOTONIC seconds.
"""

from __future__ import annotations

import heapq
from array import array
from collections import Counter
from collections.abc import Sequence
from itertools import compress
from operator import sub

from primetime.shows.rehearsal.worker_messages import (
    ACKED,
    LATEST,
    MAX_REFUSALS,
    REFUSED,
    UNANSWERED,
    Tally,
    WorkerAssignment,
)

PREPARED_BYTES = 512 << 20  # requests beyond this size are created when they are due
AT_ONCE = 2000  # events that are prepared together


class RequestLog:
    """The state of all requests. `sent` counts first attempts, and `answered` acknowledged and refused requests."""

    def __init__(self, share: WorkerAssignment) -> None:
        self.share = share
        self.total = len(share.requests)
        self.outcomes = bytearray(self.total)
        self.sent = 0
        self.answered = 0
        self._began: float | None = None
        self._given_up = 0
        self._resends = 0
        self._next = 0  # the first request that was never sent or reserved
        self._returned: list[int] = []  # heap of requests that were reserved, and not sent
        self._again: list[tuple[float, int]] = []  # heap of (when, request)
        self._first_sent = array("d", bytes(8 * self.total))
        self._acked_at = array("d", bytes(8 * self.total))
        self._refusals: Counter[str] = Counter()
        self._prepared: list[bytes] = []
        size = 0
        step = max(1, AT_ONCE // share.burst.plan.batch)
        for first in range(0, self.total, step):
            requests = share.burst.http_of(share.requests[first : first + step], share.token)
            size += sum(map(len, requests))
            if size > PREPARED_BYTES:
                break
            self._prepared += requests

    @property
    def is_settled(self) -> bool:
        return self.answered + self._given_up == self.total

    def open_requests(self, due: int) -> int:
        """The number of due requests without a final response."""
        return due - self.answered - self._given_up

    def http(self, request: int) -> bytes:
        """The bytes of a request, identical for each attempt."""
        if request < len(self._prepared) and (prepared := self._prepared[request]):
            return prepared
        return self.share.burst.http_of(self.share.requests[request : request + 1], self.share.token)[0]

    def take(self, due: int, now: float, most: int) -> list[tuple[int, bytes]]:
        """The next requests to send with their bytes, retries first. `due` is the number of requests that are due."""
        taken: list[tuple[int, bytes]] = []
        while self._again and self._again[0][0] <= now and len(taken) < most:
            self._resends += 1
            request = heapq.heappop(self._again)[1]
            taken.append((request, self.http(request)))
        requests = self._unreserved_requests(min(due - self.sent, most - len(taken)))
        self.mark_sent(requests, now)
        return taken + [(request, self.http(request)) for request in requests]

    def _unreserved_requests(self, most: int) -> list[int]:
        requests = [heapq.heappop(self._returned) for _ in range(min(most, len(self._returned)))]
        first = self._next
        self._next = min(self.total, first + max(0, most - len(requests)))
        return [*requests, *range(first, self._next)]

    @property
    def has_unreserved(self) -> bool:
        """Whether `take` still has requests that were never sent."""
        return self._next < self.total or bool(self._returned)

    def reserve(self, number: int) -> list[tuple[int, bytes]]:
        """Hand over the next prepared requests, which the caller must `mark_sent` or `give_back`.

        Their bytes are no longer kept here, so that the caller's encrypted copies need no further memory.
        """
        first = self._next
        requests = self._prepared[self._next : self._next + number]
        self._next += len(requests)
        self._prepared[first : self._next] = [b""] * len(requests)
        return list(enumerate(requests, first))

    def give_back(self, request: int) -> None:
        heapq.heappush(self._returned, request)

    def mark_sent(self, requests: Sequence[int], now: float) -> None:
        """Record first attempts."""
        first_sent = self._first_sent
        for request in requests:
            first_sent[request] = now
        if requests and not self.sent:
            self._began = now
        self.sent += len(requests)

    def count_retries(self, before: float, most: int) -> int:
        """About how many retries should have been sent before that time, up to `most`. It is 0 only if none should."""
        return sum(when < before for when, _ in self._again[:most])

    def next_at(self, start: float, with_retries: bool = True) -> float:
        """The time of the next request; infinity if none is left to send."""
        when = self._again[0][0] if self._again and with_retries else float("inf")
        if self.sent < self.total:
            when = min(when, start + self.share.burst.due_s(self.share.requests[self.sent]))
        return when

    def acknowledge(self, requests: Sequence[int], now: float) -> None:
        outcomes = self.outcomes
        acked_at = self._acked_at
        for request in requests:
            outcomes[request] = ACKED
            acked_at[request] = now
        self.answered += len(requests)

    def refuse(self, request: int, sentence: str) -> None:
        self.outcomes[request] = REFUSED
        self.answered += 1
        if sentence in self._refusals or len(self._refusals) < MAX_REFUSALS:
            self._refusals[sentence] += 1

    def schedule_retry(self, request: int, when: float) -> None:
        """Schedule a retry at `when`, or give up if that is after the deadline."""
        if when > self._first_sent[request] + self.share.burst.plan.deadline_s:
            self._given_up += 1
        else:
            heapq.heappush(self._again, (when, request))

    def tally(self, start: float) -> Tally:
        """The outcome of all requests. This runs while the burst is still being stored, so it must be cheap."""
        is_acked = self.outcomes.replace(bytes([REFUSED]), bytes([UNANSWERED]))
        acked_at = list(compress(self._acked_at, is_acked))
        requests = list(compress(self.share.requests, is_acked))
        took = Counter(map(sub, acked_at, compress(self._first_sent, is_acked)))
        burst = self.share.burst
        answered = Counter[int]()
        latencies = Counter[int]()
        for when, number in Counter(acked_at).items():  # requests that are handled together share their times
            answered[int((when - start) * 10)] += number
        for seconds, number in took.items():
            latencies[int(seconds * 10_000)] += number
        per_tenth = [answered[tenth] * burst.plan.batch for tenth in range(max(answered, default=-1) + 1)]
        if requests:  # only the last one can have fewer events
            per_tenth[int((acked_at[-1] - start) * 10)] -= burst.plan.batch - len(burst.numbers(requests[-1]))
        return Tally(
            outcomes=bytes(self.outcomes),
            first_sent=self._began,
            last_acked=max(acked_at, default=None),
            per_second=[sum(per_tenth[tenth : tenth + 10]) for tenth in range(0, len(per_tenth), 10)],
            latencies=dict(latencies),
            refusals=dict(self._refusals),
            resends=self._resends,
            latest=heapq.nlargest(LATEST, zip(reversed(acked_at), reversed(requests), strict=True)),
            per_tenth=per_tenth,
        )
