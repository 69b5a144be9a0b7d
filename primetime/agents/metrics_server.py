"""Serves an agent's metrics to Prometheus. Uses only the standard library, because hosts also run this file alone."""

from __future__ import annotations

from collections.abc import Callable
from http.server import BaseHTTPRequestHandler
from socketserver import ThreadingTCPServer

PATIENCE_S = 4.0  # for a client, below Prometheus' scrape timeout; programs on hosts import this name


class Threaded(ThreadingTCPServer):
    """A server with one daemon thread per connection, so that no connection delays the exit."""

    allow_reuse_address = True
    daemon_threads = True


class Teller(Threaded):
    """Serves the result of `rendered` at GET /metrics in Prometheus' text format, and 404 for other paths."""

    def __init__(self, address: tuple[str, int], rendered: Callable[[], str]) -> None:
        super().__init__(address, _Answer)
        self.rendered = rendered


class _Answer(BaseHTTPRequestHandler):
    server: Teller
    timeout = PATIENCE_S

    def do_GET(self) -> None:
        if self.path != "/metrics":
            self.send_error(404)
            return
        body = self.server.rendered().encode()
        self.send_response(200)
        self.send_header("Content-Type", "text/plain; version=0.0.4")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *arguments: object) -> None:
        """Disable the access log."""
