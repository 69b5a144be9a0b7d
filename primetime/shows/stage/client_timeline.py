"""Reads client reports of the last minutes from the monitoring host, with deploys, scaling and faults."""

import math
import time
from collections.abc import Callable, Iterable
from dataclasses import replace
from datetime import UTC, datetime, timedelta

from primetime.core.errors import PrimetimeError
from primetime.core.records.run_log import Run
from primetime.core.texts import Texts
from primetime.shows.report import clients, timeline
from primetime.shows.report.prometheus import Prometheus
from primetime.shows.report.time_range import Window
from primetime.workflows.control.page_state import AppVersion, Clients

SPAN_S = 600
STEP_S = 5
MAX_VERSIONS = 3
MAX_MARKS = 40


class ClientTimeline:
    """`runs` returns the topology's logged commands."""

    def __init__(
        self,
        prometheus: Prometheus,
        runs: Callable[[], Iterable[Run]],
        texts: Texts,
        clock: Callable[[], float] = time.time,
    ) -> None:
        self._prometheus = prometheus
        self._runs = runs
        self._texts = texts
        self._clock = clock
        self._last: Clients | None = None

    def read(self) -> Clients | None:
        """None if no client has reported. If Prometheus does not answer, the last reading with the error."""
        try:
            self._last = self._query()
        except PrimetimeError:  # its message has an address, and recordings are passed on
            self._last = self._last and replace(self._last, trouble=self._texts("live.felt_old"))
        return self._last

    def _query(self) -> Clients | None:
        until = datetime.fromtimestamp(math.floor(self._clock() / STEP_S) * STEP_S, UTC)
        window = Window(until - timedelta(seconds=SPAN_S), until, "the last minutes")
        by_version = clients.groups(self._prometheus, window, "version")
        if not by_version:
            return None
        delays = clients.delays(self._prometheus, window, STEP_S, "version")
        versions = []
        for group in clients.notable(by_version, MAX_VERSIONS):
            (name,) = group.labels
            points = tuple((round(at), round(ms)) for at, ms in delays[name].points) if name in delays else ()
            versions.append(AppVersion(name, points, group.slow_ms, group.retries, group.refusals, group.errors))
        devices = tuple(
            (self._texts(f"device.{group.labels[0]}"), group.slow_ms)
            for group in clients.groups(self._prometheus, window, "device")
            if group.slow_ms is not None
        )
        marks = timeline.find_marks(self._prometheus, self._runs(), window, STEP_S, self._texts)
        return Clients(SPAN_S, STEP_S, tuple(versions), devices, tuple(marks[-MAX_MARKS:]))
