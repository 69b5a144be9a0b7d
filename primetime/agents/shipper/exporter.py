"""Serves the shipper's metrics to Prometheus. Reads only the status file.

The exporter has its own process, so a slow client delays neither the supervisor nor a lane.
"""

from __future__ import annotations

import json
import logging
import os
import sys
import time
from pathlib import Path
from threading import Event
from typing import Any

from primetime.agents.metrics_server import MetricsServer, Unavailable
from primetime.agents.shipper import metrics
from primetime.core.errors import PrimetimeError

log = logging.getLogger("shipper")

POLL_INTERVAL_S = 0.2
STALE_S = 15.0  # an older status means that the supervisor is stuck, and is not served


class _Server(MetricsServer):
    """Fails if its listening socket breaks, so that the supervisor starts a new exporter."""

    timeout = POLL_INTERVAL_S

    def get_request(self) -> tuple[Any, Any]:
        try:
            return super().get_request()
        except ConnectionError:  # the client disconnected before it was accepted
            raise
        except OSError as error:  # polling the socket again would spin
            raise PrimetimeError(f"the metrics socket failed: {error}") from error


def _render(status: Path) -> str:
    try:
        return metrics.render(read_fresh_status(status))
    except PrimetimeError as error:
        raise Unavailable(str(error)) from error


def read_fresh_status(path: Path) -> dict[str, Any]:
    """Read the status. Raises PrimetimeError if it is missing or stale."""
    try:
        status = dict(json.loads(path.read_text()))
    except FileNotFoundError as error:
        raise PrimetimeError(f"{path}: not there yet: the shipper has just started") from error
    age_s = time.time() - status["at_ms"] / 1000
    if age_s > STALE_S:
        raise PrimetimeError(f"{path}: {age_s:.0f} s old: the shipper's supervisor is stuck")
    return status


def earlier_file(status: Path) -> Path:
    """The status of about two seconds ago, from which the command `status` gets rates without waiting."""
    return status.with_stem("earlier")


def run(address: str, port: int, status: Path, stop: Event, supervisor: int) -> None:
    """Serve until `stop` is set, or the process `supervisor` is no longer the parent."""
    try:
        with _Server((address, port), lambda: _render(status)) as server:
            server.metric_pages["/metrics?earlier"] = lambda: _render(earlier_file(status))
            while not stop.is_set() and os.getppid() == supervisor:
                server.handle_request()
    except (OSError, PrimetimeError) as error:
        log.error("no metrics on %s:%d: %s", address, port, error)
        sys.exit(1)
