"""Serves an agent's metrics to Prometheus. Uses only the standard library, because hosts also run this file alone."""

from __future__ import annotations

import sys
import threading
from collections.abc import Callable, Mapping
from http.server import BaseHTTPRequestHandler
from socketserver import ThreadingTCPServer
from typing import Any

CLIENT_TIMEOUT_S = 4.0  # below Prometheus' scrape timeout
MAX_REQUESTS = 8


class Unavailable(Exception):
    """There are no current metrics. The client gets status 503 with this message."""


class DaemonThreadServer(ThreadingTCPServer):
    """A server with one daemon thread per connection, so that no connection delays the exit."""

    allow_reuse_address = True
    daemon_threads = True


class MetricsServer(DaemonThreadServer):
    """Serves the result of `rendered` at GET /metrics in Prometheus' text format, and 404 for other paths.

    Serves at most MAX_REQUESTS requests at once and drops the rest. `rendered` may raise Unavailable.
    `json_pages` has the functions of further paths.
    """

    def __init__(
        self,
        address: tuple[str, int],
        rendered: Callable[[], str],
        json_pages: Mapping[str, Callable[[], str]] | None = None,
    ) -> None:
        super().__init__(address, _Handler)
        self.json_pages = json_pages or {}
        self.metric_pages = {"/metrics": rendered}
        self._slots = threading.BoundedSemaphore(MAX_REQUESTS)

    def verify_request(self, request: Any, client_address: Any) -> bool:
        return self._slots.acquire(blocking=False)

    def finish_request(self, request: Any, client_address: Any) -> None:
        try:
            super().finish_request(request, client_address)
        finally:
            self._slots.release()

    def handle_error(self, request: Any, client_address: Any) -> None:
        """Print the traceback, unless the client only disconnected."""
        if not isinstance(sys.exc_info()[1], ConnectionError):
            super().handle_error(request, client_address)


class _Handler(BaseHTTPRequestHandler):
    server: MetricsServer

    def setup(self) -> None:
        super().setup()
        self.connection.settimeout(CLIENT_TIMEOUT_S)

    def do_GET(self) -> None:
        if page := self.server.json_pages.get(self.path):
            self._respond(200, page(), "application/json")
            return
        if self.path not in self.server.metric_pages:
            self._respond(404, "not found: GET /metrics\n")
            return
        try:
            text = self.server.metric_pages[self.path]()
        except Unavailable as error:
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

    def log_message(self, format: str, *arguments: object) -> None:
        """Disable the access log."""
