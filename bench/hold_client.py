"""Phones that connect, wait and vote. None connects again, so a connection that the server closes ends the process.

Arguments: PORT PART PARTS PHONES RUN http|https. It prints a number after each step, and reads a line before the next.
"""

import http.client
import resource
import socket
import ssl
import sys
import time
from collections import deque
from http import HTTPStatus

from bench.wrk import SHOW
from primetime.certificates.trust import exchanging_keys_like_phones
from primetime.shows.rehearsal.browsers import Browsers
from primetime.shows.rehearsal.plan import Burst, Plan

TIMEOUT_S, KEEP_WARM_S, TOKEN_S, ATTEMPTS = 120, 200, 3600, 30


def burst_of(run: str, phones: int) -> Burst:
    return Burst(run, Plan(SHOW, phones, 5, batch=1, poll="q1"))


def _read_status(phone: socket.socket) -> int:
    with http.client.HTTPResponse(phone) as response:
        response.begin()
        response.read()
        return response.status


def _connect(number: int, port: int, source: str, context: ssl.SSLContext | None) -> list[socket.socket]:
    """On a slow machine the first phones would reach the collector's time-out, so they keep warm as real ones do."""
    used = deque[tuple[float, socket.socket]]()
    while len(used) < number:
        if used and time.monotonic() - used[0][0] > KEEP_WARM_S:
            _, phone = used.popleft()
        else:
            phone = socket.create_connection(("127.0.0.1", port), TIMEOUT_S, (source, 0))
            phone.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            phone = context.wrap_socket(phone) if context else phone
        phone.sendall(b"GET /live HTTP/1.1\r\nHost: bench\r\n\r\n")
        _read_status(phone)
        used.append((time.monotonic(), phone))
    return [phone for _, phone in used]


def _send(votes: dict[socket.socket, bytes]) -> None:
    for phone, request in votes.items():
        phone.sendall(request)


def _await_answers(votes: dict[socket.socket, bytes]) -> int:
    """Repeat votes until all are acknowledged, and return the number of repetitions."""
    repeated = 0
    for _ in range(ATTEMPTS):
        votes = {phone: request for phone, request in votes.items() if _read_status(phone) != HTTPStatus.NO_CONTENT}
        if not votes:
            return repeated
        repeated += len(votes)
        time.sleep(1)
        _send(votes)
    sys.exit(f"{len(votes)} votes were not acknowledged")


def _end_step(number: int) -> None:
    print(number, flush=True)
    input()


def main(port: int, part: int, parts: int, burst: Burst, https: bool) -> None:
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    context = exchanging_keys_like_phones(ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT))
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    requests = burst.http_of(range(part, burst.plan.updates, parts), Browsers("first", int(time.time()) + TOKEN_S))
    source = f"127.0.1.{part + 1}"  # one address has too few ports
    votes = dict(zip(_connect(len(requests), port, source, context if https else None), requests, strict=True))
    _end_step(len(votes))
    _send(votes)
    _end_step(len(votes))
    _end_step(_await_answers(votes))


if __name__ == "__main__":
    port, part, parts, phones = map(int, sys.argv[1:5])
    main(port, part, parts, burst_of(sys.argv[5], phones), sys.argv[6] == "https")
