"""Reads metrics in Prometheus' text format."""

from __future__ import annotations

import re

from primetime.core import http_client
from primetime.core.waiting import scale_by_load

SAMPLE = re.compile(r"([a-zA-Z_:][a-zA-Z0-9_:]*(?:\{.*\})?) (\S+)")


def samples(address: str, port: int, path: str = "/metrics") -> dict[str, float]:
    """All samples of an exporter, by name and labels as written. Raises OSError if it does not answer."""
    with http_client.urlopen(f"http://{address}:{port}{path}", timeout=scale_by_load(10)) as answer:
        return read(answer.read().decode())


def read(text: str) -> dict[str, float]:
    """Parse samples. Raises ValueError for an invalid line."""
    found = {}
    for line in text.splitlines():
        if not line or line.startswith("#"):
            continue
        matched = SAMPLE.fullmatch(line)
        if not matched:
            raise ValueError(f"not a sample: {line}")
        found[matched[1]] = float(matched[2])
    return found
