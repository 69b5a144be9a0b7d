"""Serves `GET /viewers/VIEWER`, a viewer's audiences and suggestions, to the app's servers.

httptools parses the first request of a connection. Later requests usually differ only in the viewer, and then skip the
parser. uvicorn takes twice the CPU per request, and asyncio's own loop a quarter more than uvloop.
"""

from __future__ import annotations

import asyncio
import hmac
import json
import logging
import os
import re
import signal
import time
from collections import deque
from contextlib import suppress
from pathlib import Path
from typing import ClassVar, cast
from urllib.parse import unquote_to_bytes

import httptools
import uvloop

from primetime.agents.audience.lookup import Lookup

PREFIX = b"/viewers/"
PLAIN = re.compile(rb"GET /viewers/([\w.~-]+) HTTP/1\.1\r\n")  # a request line for the fast path
MAX_REQUEST_BYTES = 16_384
# Limits of one connection.
MAX_QUEUED = 1000  # requests
MAX_UNSENT_BYTES = 1 << 20

IDLE_S = 75.0
SHUTDOWN_S = 2.0  # time for responses in progress at shutdown
REASONS = {
    200: "OK",
    400: "Bad Request",
    401: "Unauthorized",
    404: "Not Found",
    405: "Method Not Allowed",
    431: "Request Header Fields Too Large",
    503: "Service Unavailable",
}
ERROR_MESSAGES = {
    400: "write a viewer after /viewers/, as percent-encoded UTF-8",
    401: "send Authorization: Bearer and the secret warehouse_audience_token",
    404: "the routes are GET /viewers/VIEWER and GET /live",
    405: "only GET is allowed",
    431: f"a request has at most {MAX_REQUEST_BYTES} bytes",
    503: "PostgreSQL does not answer: ask again",
}


def build_response(status: int, body: bytes = b"") -> bytes:
    """Build a complete response. Without `body`, the body is the status's error message."""
    body = body or json.dumps({"error": ERROR_MESSAGES[status]}).encode()
    extra = {401: "WWW-Authenticate: Bearer\r\n", 405: "Allow: GET\r\n", 503: "Retry-After: 1\r\n"}.get(status, "")
    head = (
        f"HTTP/1.1 {status} {REASONS[status]}\r\nContent-Type: application/json\r\nCache-Control: no-store\r\n{extra}"
    )
    return b"%sContent-Length: %d\r\n\r\n%s" % (head.encode(), len(body), body)


OK_PREFIX = build_response(200, b"{}").partition(b"Content-Length")[0]  # the common start of all 200 responses


def missing(viewer: bytes) -> bytes:
    """Return the JSON for an unknown viewer."""
    return json.dumps({"viewer": viewer.decode(), "audiences": [], "suggestions": []}, ensure_ascii=False).encode()


class Connection(asyncio.Protocol):
    """One client connection. Pipelined requests are handled in order, one at a time."""

    instances: ClassVar[set[Connection]] = set()

    def __init__(self, lookup: Lookup, token: bytes) -> None:
        self._lookup = lookup
        self._authorization = b"Bearer " + token
        self._parser = httptools.HttpRequestParser(self)
        self._url = b""
        self._is_authorized = False
        self._request_bytes = 0
        self._completed = 0  # requests that the last chunk has completed
        self._is_open = False  # another request has begun
        # Headers of the last authorized request: most clients send the same ones every time.
        self._headers: bytes | None = None
        self._requests: deque[tuple[bytes, bytes, bool, bool]] = deque()  # method, path, is authorized, keep-alive
        self.is_busy = self._is_rejected = False
        self.last_read_s = time.monotonic()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)  # uvloop's transport is not a subclass
        self.instances.add(self)

    def connection_lost(self, error: Exception | None) -> None:
        self.instances.discard(self)

    def data_received(self, data: bytes) -> None:
        if self._is_rejected:
            return
        self.last_read_s = time.monotonic()
        request_line = None if self._is_open or len(data) > MAX_REQUEST_BYTES else PLAIN.match(data)
        if request_line and not self.is_busy and data[request_line.end() :] == self._headers:
            self.is_busy = self._keep_alive = True
            self._lookup.fetch(request_line[1], self._on_lookup)
            return
        if len(self._requests) > MAX_QUEUED or self._transport.get_write_buffer_size() > MAX_UNSENT_BYTES:
            self._transport.abort()  # the client sends requests without reading responses
            return
        self._completed = 0
        try:
            self._parse(data)
        except (httptools.HttpParserError, httptools.HttpParserUpgrade):
            self._reject(400)
        is_one_request = self._completed == 1 and not self._is_open
        if request_line and is_one_request and self._is_authorized and self._parser.should_keep_alive():
            self._headers = data[request_line.end() :]

    def _parse(self, data: bytes) -> None:
        """Parse in pieces that end at the limit of a request, so that the limit holds however its bytes arrive."""
        while data:
            room = MAX_REQUEST_BYTES - self._request_bytes
            if not room:
                break
            piece = data[:room]
            data = data[room:]
            self._request_bytes += len(piece)
            self._parser.feed_data(piece)
        if data:
            self._reject(431)

    def on_message_begin(self) -> None:
        self._url = b""
        self._is_authorized = False
        self._is_open = True

    def on_url(self, url: bytes) -> None:
        self._url += url

    def on_header(self, name: bytes, value: bytes) -> None:
        if len(name) == 13 and name.lower() == b"authorization":
            self._is_authorized = hmac.compare_digest(value, self._authorization)

    def on_message_complete(self) -> None:
        self._request_bytes = 0
        self._is_open = False
        self._completed += 1
        request = self._parser.get_method(), self._url, self._is_authorized, self._parser.should_keep_alive()
        if self.is_busy:
            self._requests.append(request)
        else:
            self._handle(*request)

    def _handle(self, method: bytes, url: bytes, is_authorized: bool, keep_alive: bool) -> None:
        self.is_busy = True
        self._keep_alive = keep_alive
        path = url.partition(b"?")[0] if b"?" in url else url
        is_lookup = is_authorized and method == b"GET" and path.startswith(PREFIX)
        viewer = decode_viewer(path[len(PREFIX) :]) if is_lookup else b""
        if viewer:
            self._lookup.fetch(viewer, self._on_lookup)
        elif path == b"/live" and method == b"GET":
            self._send(build_response(200, b'{"live": true}'))
        elif not is_authorized:
            self._send(build_response(401))
        elif not path.startswith(PREFIX):
            self._send(build_response(404))
        else:
            self._send(build_response(400 if method == b"GET" else 405))

    def _on_lookup(self, body: bytes | None) -> None:
        if body is None:
            self._send(build_response(503))
        else:
            self._send(b"%sContent-Length: %d\r\n\r\n%b" % (OK_PREFIX, len(body), body))

    def _send(self, response: bytes) -> None:
        if self._is_rejected or self._transport.is_closing():
            return
        self._transport.write(response)
        if not self._keep_alive:
            self._transport.close()
        elif self._requests:  # not a direct call: a thousand queued requests would recurse too deeply
            asyncio.get_running_loop().call_soon(self._handle, *self._requests.popleft())
        else:
            self.is_busy = False

    def _reject(self, status: int) -> None:
        """Reject an unparsable request and end, because the start of the next request is unknown.

        Further input is discarded until the client closes or IDLE_S has passed: a reset could destroy the response.
        """
        self._is_rejected = True
        if not self._transport.is_closing():
            self._transport.write(build_response(status))
            self._transport.write_eof()

    def close_idle(self, now: float) -> None:
        if now - self.last_read_s > IDLE_S:
            self._transport.abort()


def decode_viewer(path: bytes) -> bytes:
    """Decode the viewer from the end of a path. Return empty bytes if PostgreSQL could not store the name."""
    if path.isascii() and b"%" not in path:
        return path
    viewer = unquote_to_bytes(path)
    try:
        viewer.decode()
    except UnicodeDecodeError:
        return b""
    return b"" if b"\0" in viewer else viewer


async def _serve(database: str, address: str, port: int, token: bytes) -> None:
    loop = asyncio.get_running_loop()
    lookup = Lookup(database, missing)
    lookup.connect()
    server = await loop.create_server(lambda: Connection(lookup, token), address, port, reuse_port=True, backlog=1024)
    stop = asyncio.Event()
    loop.add_signal_handler(signal.SIGTERM, stop.set)
    loop.add_signal_handler(signal.SIGINT, stop.set)
    while not stop.is_set():
        try:
            await asyncio.wait_for(stop.wait(), IDLE_S / 5)
        except TimeoutError:
            for connection in list(Connection.instances):
                connection.close_idle(time.monotonic())
    server.close()
    until = time.monotonic() + SHUTDOWN_S
    while any(client.is_busy for client in Connection.instances) and time.monotonic() < until:
        await asyncio.sleep(0.01)


def serve(database: str, address: str, port: int, token: Path, workers: int) -> int:
    """Serve until SIGTERM with `workers` processes that share the port. Return 1 if one of them exits by itself."""
    secret = token.read_text().strip().encode()
    children = []
    for _ in range(workers):
        child = os.fork()
        if child == 0:
            try:
                uvloop.run(_serve(database, address, port, secret))
            except OSError as error:
                logging.error("%s:%d: %s", address, port, error.strerror)
                os._exit(1)
            os._exit(0)
        children.append(child)
    stopping = []

    def stop(*_: object) -> None:
        stopping.append(True)
        for child in children:
            with suppress(ProcessLookupError):
                os.kill(child, signal.SIGTERM)

    signal.signal(signal.SIGTERM, stop)
    signal.signal(signal.SIGINT, stop)
    os.wait()
    if not stopping:
        stop()
        return 1
    return 0
