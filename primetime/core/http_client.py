"""HTTP for the cluster's hosts. It connects with `connections`, and ignores proxy variables."""

from __future__ import annotations

import http.client
import ssl
import urllib.request
from collections.abc import Mapping
from functools import partial

from primetime.core import connections
from primetime.core.waiting import stretch

__all__ = ["urlopen"]

_MAX_ANSWER = 4096  # bytes


class Connection(http.client.HTTPConnection):
    """A connection to a port of a host, with TLS if it has a `context`."""

    def __init__(
        self, host: str, port: int | None = None, timeout: float = 10, context: ssl.SSLContext | None = None
    ) -> None:
        if context:
            self.default_port = http.client.HTTPS_PORT
        super().__init__(host, port, timeout)
        self._tls = context
        self.received_ms = 0  # the collector's time of the last events that were accepted

    def connect(self) -> None:
        self.sock = connections.connect((self.host, self.port), self.timeout)
        if self._tls:
            self.sock = self._tls.wrap_socket(self.sock, server_hostname=self.host)

    def post_events(self, body: bytes, headers: Mapping[str, str]) -> tuple[int, str]:
        """Send a JSON list of events. Returns the status, which is 204 if they were accepted, and the answer's text."""
        self.request("POST", "/events", body, {"Content-Type": "application/json", **headers})
        response = self.getresponse()
        received = response.getheader("Primetime-Received", "")
        self.received_ms = int(received) if received.isdecimal() else 0
        return response.status, response.read(_MAX_ANSWER).decode(errors="replace").strip()


class _Handler(urllib.request.AbstractHTTPHandler):
    def __init__(self, context: ssl.SSLContext | None) -> None:
        super().__init__()
        self._context = context

    def http_open(self, request: urllib.request.Request) -> http.client.HTTPResponse:
        return self.do_open(Connection, request)  # type: ignore[arg-type]

    def https_open(self, request: urllib.request.Request) -> http.client.HTTPResponse:
        from primetime.core import tls  # imported late: slow

        return self.do_open(partial(Connection, context=self._context or tls.context()), request)

    http_request = https_request = urllib.request.AbstractHTTPHandler.do_request_


def urlopen(
    url: str | urllib.request.Request, timeout: float, context: ssl.SSLContext | None = None, *, redirects: bool = True
) -> http.client.HTTPResponse:
    """As `urllib.request.urlopen`. Without `redirects`, a redirect raises HTTPError like any status but 2xx."""
    opener = urllib.request.OpenerDirector()
    for handler in (_Handler(context), urllib.request.HTTPErrorProcessor(), urllib.request.HTTPDefaultErrorHandler()):
        opener.add_handler(handler)
    if redirects:
        opener.add_handler(urllib.request.HTTPRedirectHandler())
    response: http.client.HTTPResponse = opener.open(url, timeout=stretch(timeout))
    return response
