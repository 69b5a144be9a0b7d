"""`GET /viewers/VIEWER`: a viewer's audiences and suggestions, for the app's servers.

httptools reads the first request of a connection; the next ones mostly differ from it in the viewer alone. uvicorn took
twice the CPU for each, asyncio's own loop a quarter more.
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
PLAIN = re.compile(rb"GET /viewers/([\w.~-]+) HTTP/1\.1\r\n")  # a request's first line that needs no parser
LONGEST = 16_384  # bytes of a request
MOST_WAITING, MOST_UNREAD = 1000, 1 << 20  # requests, and bytes of answers, of one connection
IDLE_S = 75.0
LEAVE_S = 2.0  # for answers that are on their way when it stops
REASONS = {
    200: "OK",
    400: "Bad Request",
    401: "Unauthorized",
    404: "Not Found",
    405: "Method Not Allowed",
    431: "Request Header Fields Too Large",
    503: "Service Unavailable",
}
WORDS = {
    400: "write a viewer behind /viewers/, percent-encoded UTF-8",
    401: "send Authorization: Bearer and the token of the role warehouse",
    404: "there is GET /viewers/VIEWER and GET /live",
    405: "only GET is for here",
    431: f"a request has at most {LONGEST} bytes",
    503: "PostgreSQL does not answer: ask again",
}


def answer(status: int, body: bytes = b"") -> bytes:
    """A whole response; a status other than 200 has its sentence as body."""
    body = body or json.dumps({"error": WORDS[status]}).encode()
    more = {401: "WWW-Authenticate: Bearer\r\n", 405: "Allow: GET\r\n", 503: "Retry-After: 1\r\n"}.get(status, "")
    head = f"HTTP/1.1 {status} {REASONS[status]}\r\nContent-Type: application/json\r\nCache-Control: no-store\r\n{more}"
    return b"%sContent-Length: %d\r\n\r\n%s" % (head.encode(), len(body), body)


FOUND = answer(200, b"{}").partition(b"Content-Length")[0]  # what each answer begins with


def missing(viewer: bytes) -> bytes:
    """The answer for a viewer of whom nothing is known."""
    return json.dumps({"viewer": viewer.decode(), "audiences": [], "suggestions": []}, ensure_ascii=False).encode()


class Connection(asyncio.Protocol):
    """One client's connection. Requests are answered in their order, each when the one before has its answer."""

    everyone: ClassVar[set[Connection]] = set()

    def __init__(self, lookup: Lookup, token: bytes) -> None:
        self._lookup, self._authorization = lookup, b"Bearer " + token
        self._parser = httptools.HttpRequestParser(self)
        self._url, self._allowed, self._bytes = b"", False, 0
        self._ended, self._is_open = 0, False  # requests whose end the last bytes had; whether they began another
        # Of the last request that had the token: most clients send the same each time.
        self._headers: bytes | None = None
        self._requests: deque[tuple[bytes, bytes, bool, bool]] = deque()  # method, path, has the token, stays open
        self.is_busy = False
        self.heard = time.monotonic()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)  # uvloop's is none by its class
        self.everyone.add(self)

    def connection_lost(self, error: Exception | None) -> None:
        self.everyone.discard(self)

    def data_received(self, data: bytes) -> None:
        self.heard = time.monotonic()
        plain = None if self._is_open else PLAIN.match(data)
        if plain and not self.is_busy and data[plain.end() :] == self._headers:
            self.is_busy = self._stays = True
            self._lookup.ask(plain[1], self._tell)
            return
        if self._bytes > LONGEST:
            self._end(431)
            return
        if len(self._requests) > MOST_WAITING or self._transport.get_write_buffer_size() > MOST_UNREAD:
            self._transport.abort()  # it asks and does not listen
            return
        self._bytes += len(data)
        self._ended = 0
        try:
            self._parser.feed_data(data)
        except (httptools.HttpParserError, httptools.HttpParserUpgrade):
            self._end(400)
        if plain and self._ended == 1 and not self._is_open and self._allowed and self._parser.should_keep_alive():
            self._headers = data[plain.end() :]

    def on_message_begin(self) -> None:
        self._url, self._allowed, self._is_open = b"", False, True

    def on_url(self, url: bytes) -> None:
        self._url += url

    def on_header(self, name: bytes, value: bytes) -> None:
        if len(name) == 13 and name.lower() == b"authorization":
            self._allowed = hmac.compare_digest(value, self._authorization)

    def on_message_complete(self) -> None:
        self._bytes, self._is_open = 0, False
        self._ended += 1
        request = self._parser.get_method(), self._url, self._allowed, self._parser.should_keep_alive()
        if self.is_busy:
            self._requests.append(request)
        else:
            self._answer(*request)

    def _answer(self, method: bytes, url: bytes, allowed: bool, stays: bool) -> None:
        self.is_busy, self._stays = True, stays
        path = url.partition(b"?")[0] if b"?" in url else url
        if allowed and method == b"GET" and path.startswith(PREFIX) and (viewer := name(path[len(PREFIX) :])):
            self._lookup.ask(viewer, self._tell)
        elif path == b"/live" and method == b"GET":
            self._say(answer(200, b'{"live": true}'))
        elif not allowed:
            self._say(answer(401))
        elif not path.startswith(PREFIX):
            self._say(answer(404))
        else:
            self._say(answer(400 if method == b"GET" else 405))

    def _tell(self, found: bytes | None) -> None:
        if found is None:
            self._say(answer(503))
        else:
            self._say(b"%sContent-Length: %d\r\n\r\n%b" % (FOUND, len(found), found))

    def _say(self, response: bytes) -> None:
        if self._transport.is_closing():
            return
        self._transport.write(response)
        if not self._stays:
            self._transport.close()
        elif self._requests:  # not from here: a thousand requests would be as deep
            asyncio.get_running_loop().call_soon(self._answer, *self._requests.popleft())
        else:
            self.is_busy = False

    def _end(self, status: int) -> None:
        """Answer what cannot be read, and close: nobody knows where the next request would begin."""
        if not self._transport.is_closing():
            self._transport.write(answer(status))
            self._transport.close()

    def close_idle(self, now: float) -> None:
        if now - self.heard > IDLE_S:
            self._transport.abort()


def name(path: bytes) -> bytes:
    """The viewer that the end of a path names; empty when it is none that PostgreSQL could hold."""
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
            for connection in list(Connection.everyone):
                connection.close_idle(time.monotonic())
    server.close()
    until = time.monotonic() + LEAVE_S
    while any(each.is_busy for each in Connection.everyone) and time.monotonic() < until:
        await asyncio.sleep(0.01)


def serve(database: str, address: str, port: int, token: Path, workers: int) -> int:
    """Answer until SIGTERM, by `workers` processes that share the port; 1 when one of them ended by itself."""
    secret = token.read_text().strip().encode()
    children = []
    for _ in range(workers):
        if not (child := os.fork()):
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
