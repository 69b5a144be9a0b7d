"""Tests whether a collector recovers when more phones connect over HTTPS at once than its CPU can handle.

Each phone needs an acknowledgement for one update. It waits, gives up, and tries again after a moment, which causes the
same work again. The collector only runs for a part of the time (SIGSTOP and SIGCONT), because the phones need as much
CPU time on this machine as it does.
"""

import argparse
import contextlib
import os
import random
import resource
import select
import signal
import threading
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any

from bench import accept, servers
from bench.servers import Server
from bench.wrk import SHOW
from primetime.certificates.trust import Trust
from primetime.core.parsing.quantities import count, seconds
from primetime.core.terminal.console import table
from primetime.shows.rehearsal.connection import IDLE, LATER, TlsConnection
from primetime.shows.rehearsal.ids import new_run
from primetime.shows.rehearsal.plan import Burst, Plan

MAX_PHONES, MAX_SECONDS = 10_000, 120.0
TURN_S = 0.02  # a period, in which the collector runs for its share
COLUMNS = ("second", "phones answered", "attempts", "given up", "refused")


@dataclass
class Storm:
    """The results by second since the first phone."""

    answered: Counter[int] = field(default_factory=Counter)
    attempts: Counter[int] = field(default_factory=Counter)
    given_up: Counter[int] = field(default_factory=Counter)
    refused: Counter[int] = field(default_factory=Counter)
    lasted_s: float = 0
    cpu_s: float = 0

    def rows(self, step: int = 1) -> list[tuple[str, ...]]:
        """Return the sums up to the end of each step."""
        counters = (self.answered, self.attempts, self.given_up, self.refused)
        last = max(second for each in counters for second in each) + 1
        return [
            (str(until), *(f"{sum(n for second, n in each.items() if second < until):,}" for each in counters))
            for until in [*range(step, last, step), last]
        ]


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench/storm", description=__doc__.partition("\n")[0])
    parser.add_argument("--phones", default="2e3", help="phones that connect at once (default: 2e3)")
    parser.add_argument("--share", type=float, default=0.25, help="share of a core for the collector (default: 0.25)")
    parser.add_argument("--patience", default="5s", help="how long a phone waits before it gives up (default: 5s)")
    parser.add_argument("--no-limit", action="store_true", help="for comparison: the collector refuses no connection")
    parser.add_argument("--for", dest="lasting", default="60s", help="maximum duration (default: 60s)")
    arguments = parser.parse_args()
    accept.ready()
    phones, lasting_s = min(count(arguments.phones), MAX_PHONES), min(seconds(arguments.lasting), MAX_SECONDS)
    settings = {"handshake_wait_ms": 0} if arguments.no_limit else {}
    found = measure(phones, arguments.share, seconds(arguments.patience), lasting_s, **settings)
    print(table(found.rows(max(1, int(found.lasted_s) // 12)), COLUMNS))
    answered = sum(found.answered.values())
    print(
        f"{answered:,} of {phones:,} answered after {found.lasted_s:.1f} s; {found.cpu_s:.1f} s of the collector's CPU"
    )


def measure(phones: int, share: float, patience_s: float, lasting_s: float, **settings: Any) -> Storm:
    """Run a storm against a collector with one worker."""
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    with servers.collector(None, certificate="own", **settings) as server:
        trust = Trust((server.data.parent / "authority" / "certificate.pem").read_text())
        before = server.cpu_seconds()
        with slowed(server, share):
            found = storm(("127.0.0.1", server.https_port), trust, phones, patience_s, lasting_s)
        found.cpu_s = server.cpu_seconds() - before
    return found


@contextlib.contextmanager
def slowed(server: Server, share: float) -> Iterator[None]:
    """Let the server's processes run only for `share` of each period."""
    pids, over = server.pids(), threading.Event()

    def signalled(number: int) -> None:
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)

    def turns() -> None:
        while not over.wait(TURN_S * share):
            signalled(signal.SIGSTOP)
            over.wait(TURN_S * (1 - share))
            signalled(signal.SIGCONT)

    thread = threading.Thread(target=turns)
    thread.start()
    try:
        yield
    finally:
        over.set()
        thread.join()
        signalled(signal.SIGCONT)


def storm(address: tuple[str, int], trust: Trust, phones: int, patience_s: float, lasting_s: float) -> Storm:
    """Run phones that connect, send one update and keep the connection, until all have an answer or time is up."""
    burst = Burst(new_run(time.time_ns() // 1_000_000), Plan(SHOW, phones, 1, batch=1))
    found, context, epoll, began = Storm(), trust.phone_context(), select.epoll(), time.monotonic()
    crowd = [TlsConnection(address, epoll, context) for _ in range(phones)]
    by_fd: dict[int, int] = {}
    waiting = {number: began for number in range(phones)}  # phone → time of its next attempt
    trying: dict[int, float] = {}  # phone → time at which it gives up, in this order

    def second() -> int:
        return int(time.monotonic() - began)

    def end(number: int, counter: Counter[int]) -> None:
        counter[second()] += 1
        by_fd.pop(crowd[number].close(), None)
        trying.pop(number, None)
        waiting[number] = time.monotonic() + random.uniform(0.5, 1.5)  # see docs/develop/client-details.md

    try:
        while (waiting or trying) and time.monotonic() - began < lasting_s:
            now = time.monotonic()
            for number in [number for number, at in waiting.items() if at <= now][:200]:
                del waiting[number]
                found.attempts[second()] += 1
                trying[number] = time.monotonic() + patience_s
                by_fd[crowd[number].open(now)] = number
            for fd, _ in epoll.poll(0.01):
                number = by_fd[fd]
                try:
                    if _progress(crowd[number], burst.http(number)):
                        found.answered[second()] += 1
                        trying.pop(number, None)
                        epoll.unregister(fd)
                except LATER:
                    continue
                except OSError:
                    end(number, found.refused)
            for number in _late(trying, time.monotonic()):
                end(number, found.given_up)
    finally:
        found.lasted_s = time.monotonic() - began
        for each in crowd:
            each.close()
        epoll.close()
    return found


def _late(trying: dict[int, float], now: float) -> Sequence[int]:
    late = []
    for number, until in trying.items():
        if until > now:
            break
        late.append(number)
    return late


def _progress(phone: TlsConnection, request: bytes) -> bool:
    """Continue with a phone that epoll has reported. Returns whether it has its 204. OSError if it was refused."""
    if not phone.connected:
        if phone.finish_connecting():
            phone.carry(0, request, 0)
        return False
    if phone.request == IDLE:
        return False
    answer = phone.recv(4096)
    if not answer.startswith(b"HTTP/1.1 204"):
        raise ConnectionRefusedError(answer[:100])
    return True


if __name__ == "__main__":
    main()
