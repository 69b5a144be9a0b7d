"""Queries the monitoring host's Prometheus for a period of time.

HTTP API: https://prometheus.io/docs/prometheus/latest/querying/api/ (a range query returns at most 11,000 points).
"""

from __future__ import annotations

import json
import math
from collections.abc import Mapping
from dataclasses import dataclass
from http.client import HTTPException
from typing import Any
from urllib.error import HTTPError
from urllib.parse import urlencode

from primetime.core import error_text, http_client, program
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
        return [_series(each, window.since.timestamp()) for each in self._invoke("query_range", asked)["result"]]

    def _invoke(self, what: str, asked: Mapping[str, str]) -> dict[str, Any]:
        """The `data` of an answer. PrimetimeError if the query fails."""
        try:
            found = _read_json(f"{self.url}/api/v1/{what}?{urlencode(asked)}")
        except (OSError, HTTPException, ValueError) as error:
            raise PrimetimeError(
                f"Prometheus at {self.url} does not answer: {error_text.describe(error)}",
                hint=f"check it with {program.command('verify')}",
            ) from error
        if found.get("status") != "success":
            raise PrimetimeError(f"Prometheus at {self.url} refuses {asked['query']!r}: {found.get('error')}")
        data: dict[str, Any] = found["data"]
        return data


def _read_json(url: str) -> Any:
    """The body of a response, also of one with an error status: Prometheus gives its reason there."""
    try:
        with http_client.urlopen(url, TIMEOUT_S) as response:
            return json.load(response)
    except HTTPError as error:
        with error:
            return json.load(error)


def step_s(window: Window, least_s: float) -> float:
    """Seconds between two points: a whole number that keeps the number of points below the limit."""
    return max(least_s, float(math.ceil(window.seconds / POINTS)))


def _series(found: Mapping[str, Any], since_s: float) -> Series:
    points = [(at - since_s, float(value)) for at, value in found["values"]]
    return Series(found["metric"], [(at, value) for at, value in points if math.isfinite(value)])
