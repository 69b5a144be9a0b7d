"""Queries the monitoring host's Prometheus for a period of time.

HTTP API: https://prometheus.io/docs/prometheus/latest/querying/api/ (a range query returns at most 11,000 points).
"""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

import requests

from primetime.core import program
from primetime.core.errors import PrimetimeError
from primetime.shows.report.time_range import Window

POINTS = 1000  # per query: a drawing cannot show more
TIMEOUT_S = 20


@dataclass(frozen=True)
class Series:
    """A series: its labels, and its finite values as (seconds since the beginning of the window, value)."""

    labels: Mapping[str, str]
    points: list[tuple[float, float]]


@dataclass(frozen=True)
class Prometheus:
    """A Prometheus server at `http://ADDRESS:PORT`."""

    url: str

    def over(self, expression: str, window: Window, step: float) -> list[Series]:
        """Values of an expression in a window, every `step` seconds (see `step_s`)."""
        asked = {
            "query": expression,
            "start": f"{window.since.timestamp():.3f}",
            "end": f"{window.until.timestamp():.3f}",
            "step": f"{step:g}",
        }
        return [_series(each, window.since.timestamp()) for each in self._ask("query_range", asked)["result"]]

    def _ask(self, what: str, asked: Mapping[str, str]) -> dict[str, Any]:
        """The `data` of an answer. PrimetimeError if the query fails."""
        try:
            answer = requests.get(f"{self.url}/api/v1/{what}", params=dict(asked), timeout=TIMEOUT_S)
            found = answer.json()
        except (requests.RequestException, ValueError) as error:
            raise PrimetimeError(
                f"Prometheus at {self.url} does not answer: {error}: check it with {program.command('verify')}"
            ) from error
        if found.get("status") != "success":
            raise PrimetimeError(f"Prometheus at {self.url} refuses {asked['query']!r}: {found.get('error')}")
        data: dict[str, Any] = found["data"]
        return data


def step_s(window: Window, least_s: float) -> float:
    """Seconds between two points: a whole number that keeps the number of points below the limit."""
    return max(least_s, float(math.ceil(window.seconds / POINTS)))


def _series(found: Mapping[str, Any], since_s: float) -> Series:
    points = [(at - since_s, float(value)) for at, value in found["values"]]
    return Series(found["metric"], [(at, value) for at, value in points if math.isfinite(value)])
