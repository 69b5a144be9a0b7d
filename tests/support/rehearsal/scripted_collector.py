"""A small HTTP server that answers, delays, closes and refuses as a test of the load generator declares."""

import json
import socketserver
import ssl
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import Any

from primetime.shows.rehearsal.plan import Burst, Plan
from primetime.shows.rehearsal.worker import Generator
from primetime.shows.rehearsal.worker_messages import Tally, WorkerAssignment

STORED = b"HTTP/1.1 204 No Content\r\nServer: test\r\nConnection: keep-alive\r\n\r\n"
STORED_AND_CLOSED = b"HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n"
BUSY = b"HTTP/1.1 503 Service Unavailable\r\nRetry-After: 0\r\nContent-Length: 4\r\n\r\nslow"
REFUSAL = b"HTTP/1.1 400 Bad Request\r\nContent-Length: 25\r\n\r\nevent 0: the show is over"
HANG_UP = b""
SILENCE = None  # until the client hangs up

# (body, how often these bytes have come, this time included) → the answer
Script = Callable[[bytes, int], bytes | None]


class Collector(socketserver.ThreadingTCPServer):
    """A collector as a script; remembers which bytes came, and which it acknowledged."""

    daemon_threads = True
    request_queue_size = 128

    def __init__(self, script: Script, tls: ssl.SSLContext | None) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.script, self.tls = script, tls
        self.lock = threading.Lock()
        self.came: Counter[bytes] = Counter()
        self.acknowledged: set[str] = set()
        self.connections = 0
        self.piece = 1000  # bytes of an answer that are written at once

    def finish_request(self, request, client_address) -> None:
        with suppress(OSError), self.tls.wrap_socket(request, server_side=True) if self.tls else request as peer:
            super().finish_request(peer, client_address)

    @property
    def address(self) -> tuple[str, int]:
        return "127.0.0.1", self.server_address[1]


class _Handler(socketserver.StreamRequestHandler):
    server: Collector
    disable_nagle_algorithm = True

    def handle(self) -> None:
        with self.server.lock:
            self.server.connections += 1
        while body := self._body():
            with self.server.lock:
                self.server.came[body] += 1
                times = self.server.came[body]
            answer = self.server.script(body, times)
            if answer is SILENCE:
                self.rfile.read(1)
                return
            if b" 204 " in answer:
                with self.server.lock:
                    self.server.acknowledged |= set(ids(body))
            for start in range(0, len(answer), self.server.piece):
                self.wfile.write(answer[start : start + self.server.piece])
            if answer != STORED and b"Content-Length" not in answer:
                return

    def _body(self) -> bytes:
        try:
            length = 0
            while (line := self.rfile.readline()).strip():
                if line.lower().startswith(b"content-length:"):
                    length = int(line.split(b":")[1])
            return self.rfile.read(length)
        except ConnectionError:
            return b""


def ids(body: bytes) -> list[str]:
    return [event["id"] for event in json.loads(body)]


@contextmanager
def collector(script: Script, tls: ssl.SSLContext | None = None) -> Iterator[Collector]:
    with Collector(script, tls) as server:
        thread = threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.02})
        thread.start()
        try:
            yield server
        finally:
            server.shutdown()
            thread.join()


def burst_of(updates: int, **more: Any) -> Burst:
    plan: dict[str, Any] = {"seconds": 0.1, "batch": 10, "connections": 4, "deadline_s": 20, **more}
    return Burst("01M7YFS0TCSDYY42QP", Plan("quiz-20261121", updates, **plan))


def send(burst: Burst, *collectors: tuple[str, int], attempt_timeout_s: float = 15, trust=None) -> Tally:
    """The whole burst, sent by this process."""
    share = WorkerAssignment(
        burst, list(collectors), burst.plan.connections, attempt_timeout_s=attempt_timeout_s, trust=trust
    )
    generator = Generator(share)
    try:
        assert generator.connect() > 0
        return generator.send(time.monotonic())
    finally:
        generator.close()


def ids_of(burst: Burst, tally: Tally, outcome: int) -> set[str]:
    requests = [request for request, became in enumerate(tally.outcomes) if became == outcome]
    return {json.loads(burst.event(number))["id"] for request in requests for number in burst.numbers(request)}


def body_of(burst: Burst, request: int) -> bytes:
    return burst.http(request).partition(b"\r\n\r\n")[2]


def by_request(burst: Burst, answers: dict[int, bytes | None]) -> Script:
    """The answer to the first attempt of some requests; 204 to everything else."""
    bodies = {body_of(burst, request): answer for request, answer in answers.items()}

    def script(body: bytes, times: int) -> bytes | None:
        return bodies.get(body, STORED) if times == 1 else STORED

    return script
