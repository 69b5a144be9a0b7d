"""Reads an exporter's metrics."""

from __future__ import annotations

from primetime.core import http_client
from primetime.core.parsing.metrics_text import read
from primetime.core.waiting import scale_by_load

__all__ = ["read", "samples"]


def samples(address: str, port: int, path: str = "/metrics") -> dict[str, float]:
    """All samples of an exporter, by name and labels as written. Raises OSError if it does not answer."""
    with http_client.urlopen(f"http://{address}:{port}{path}", timeout=scale_by_load(10)) as answer:
        return read(answer.read().decode())
