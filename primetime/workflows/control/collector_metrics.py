"""Reads the number of accepted updates from the collectors' metrics.

Without such metrics, it uses the totals in Redis, which lag behind by the time of shipping.
"""

from __future__ import annotations

import http.client
import re
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from primetime.core import http_client
from primetime.core.errors import UsageError
from primetime.core.waiting import stretch
from primetime.inventory.model import Inventory
from primetime.workflows.control.cluster_readers import TIMEOUT_S, CountReading, Counts, SourceUnavailable

EVENTS = re.compile(r"^primetime_collector_events_total(?:\{[^}]*\})? ([0-9.e+]+)$", re.MULTILINE)
READY = re.compile(r"^primetime_collector_ready(?:\{[^}]*\})? ([01])$", re.MULTILINE)
REFUSED = re.compile(
    r'^primetime_collector_requests_total\{route="(?:events|beacon)",code="503"\} (\S+)$', re.MULTILINE
)
ENDPOINT = "metrics"
MAX_AT_ONCE = 16


class CollectorState(NamedTuple):
    """Accepted events of a collector, whether it is ready, and the requests of phones that got 503."""

    events: int
    is_ready: bool
    refused: int = 0


class AcceptedCounter:
    """Counts accepted updates. `counts` provides polls, and totals if there are no metrics."""

    def __init__(self, inventory: Inventory, counts: Counts) -> None:
        self._counts = counts
        self._sum = CounterSum()
        self._pool = ThreadPoolExecutor(max_workers=MAX_AT_ONCE)
        self.follow(inventory)

    def follow(self, inventory: Inventory) -> None:
        """Use the collectors of another inventory. Counts of earlier collectors are kept."""
        try:
            self._endpoints = inventory.every_endpoint("collector", ENDPOINT)
        except UsageError:
            self._endpoints = []
        self.counted = "accepted" if self._endpoints else self._counts.counted

    def read(self) -> CountReading:
        asked = self._endpoints
        if not asked:
            return self._counts.read()
        answers = zip(asked, self._pool.map(read_state, asked), strict=True)
        answered = {where: answer for where, answer in answers if answer}
        known = {f"{host}:{port}": answer.events for (host, port), answer in answered.items()}
        if not known:
            raise SourceUnavailable("no metrics from any collector")
        try:
            poll = self._counts.read().poll
        except SourceUnavailable:
            poll = None
        by_host = {host: answer.events for (host, _), answer in answered.items()}
        refusing = frozenset(host for (host, _), answer in answered.items() if not answer.is_ready)
        return CountReading(self._sum.add(known), poll, by_host, refusing)


class CounterSum:
    """The sum of counters that may restart at 0. The sum itself never decreases."""

    def __init__(self) -> None:
        self._last: dict[str, int] = {}
        self.total = 0

    def add(self, now: Mapping[str, int]) -> int:
        for name, value in now.items():
            before = self._last.get(name, 0)
            self.total += value - before if value >= before else value
            self._last[name] = value
        return self.total


def read_state(where: tuple[str, int]) -> CollectorState | None:
    """Read a collector's metrics, or None if it does not respond."""
    connection = http_client.Connection(*where, timeout=stretch(TIMEOUT_S))
    try:
        connection.request("GET", "/metrics")
        answer = connection.getresponse()
        text = answer.read().decode()
    except (OSError, http.client.HTTPException, UnicodeDecodeError):
        return None
    finally:
        connection.close()
    return read(text) if answer.status == 200 else None


def read(metrics: str) -> CollectorState | None:
    """Parse a collector's metrics. Returns None for other metrics."""
    events = EVENTS.findall(metrics)
    if not events:
        return None
    accepted = sum(int(float(value)) for value in events)
    is_ready = "0" not in READY.findall(metrics)
    refused = sum(int(float(value)) for value in REFUSED.findall(metrics))
    return CollectorState(accepted, is_ready, refused)
