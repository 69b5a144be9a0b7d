"""Serves the shipper's metrics to Prometheus. Reads only the status file.

The exporter has its own process, so a slow client delays neither the supervisor nor a lane.
"""

from __future__ import annotations

import json
import logging
import os
import socketserver
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from threading import Event
from typing import Any

from primetime.agents.shipper import metrics
from primetime.core.errors import PrimetimeError

log = logging.getLogger("shipper")

POLL_INTERVAL_S = 0.2
STALE_S = 15.0  # an older status means that the supervisor is stuck, and is not served
CLIENT_TIMEOUT_S = 5.0  # for a client's socket
MAX_REQUESTS = 8


class _Handler(BaseHTTPRequestHandler):
    server: _Server

    def setup(self) -> None:
        super().setup()
        self.connection.settimeout(CLIENT_TIMEOUT_S)

    def do_GET(self) -> None:
        if self.path != "/metrics":
            self._respond(404, "nothing is here: GET /metrics\n")
            return
        try:
            text = metrics.render(read_fresh_status(self.server.status))
        except PrimetimeError as error:
            self._respond(503, f"{error}\n")
        else:
            self._respond(200, text, "text/plain; version=0.0.4")

    def _respond(self, code: int, text: str, content_type: str = "text/plain") -> None:
        body = text.encode()
        self.send_response(code)
        self.send_header("Content-Type", content_type)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *arguments: Any) -> None:
        """Disable the access log."""


class _Server(socketserver.ThreadingTCPServer):
    """Serves at most MAX_REQUESTS requests at once and drops the rest."""

    allow_reuse_address = True
    daemon_threads = True
    block_on_close = False
    timeout = POLL_INTERVAL_S

    def __init__(self, address: str, port: int, status: Path) -> None:
        self.status = status
        self._slots = threading.BoundedSemaphore(MAX_REQUESTS)
        super().__init__((address, port), _Handler)

    def get_request(self) -> tuple[Any, Any]:
        try:
            return super().get_request()
        except ConnectionError:  # the client disconnected before it was accepted
            raise
        except OSError as error:  # the listening socket is broken, and polling it again would spin
            raise PrimetimeError(f"the metrics socket failed: {error}") from error

    def process_request(self, request: Any, client_address: Any) -> None:
        if self._slots.acquire(blocking=False):
            super().process_request(request, client_address)
        else:
            self.shutdown_request(request)

    def process_request_thread(self, request: Any, client_address: Any) -> None:
        try:
            super().process_request_thread(request, client_address)
        finally:
            self._slots.release()

    def handle_error(self, request: Any, client_address: Any) -> None:
        """Ignore errors from clients that disconnect."""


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


def run(address: str, port: int, status: Path, stop: Event, supervisor: int) -> None:
    """Serve until `stop` is set, or the process `supervisor` is no longer the parent."""
    try:
        with _Server(address, port, status) as server:
            while not stop.is_set() and os.getppid() == supervisor:
                server.handle_request()
    except (OSError, PrimetimeError) as error:
        log.error("no metrics on %s:%d: %s", address, port, error)
        sys.exit(1)
