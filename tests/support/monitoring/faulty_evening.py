"""The evening of two shows, with phones of which a chosen share fails, and hosts that can be silenced."""

import os
import signal
import socket
import ssl
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field, replace
from threading import Event, Thread
from typing import NamedTuple

from primetime.core.shows.viewer_tokens import sign_token
from primetime.health import probe
from primetime.inventory.model import SILENT
from primetime.inventory.service_health import Health
from tests.support.monitoring.two_shows import KEY, LARGE, SMALL, Evening
from tests.support.polls import SPEC
from tests.support.servers.collector_server import compact, event, new_id
from tests.support.shipper.process import lanes_of

RATE = 25  # votes a second
STRICT, LENIENT = 0, 1  # one collector refuses a bad token, and the other stores its votes as unverified
OTHER_BROADCAST = f"{LARGE}-20260101"
ANSWER_S = 10


@dataclass(frozen=True)
class Vote:
    """A valid vote, unless a field is changed."""

    collector: int = STRICT
    show: str = LARGE
    user: str = ""  # a new one
    signed_for: str = ""  # another viewer
    key: str = KEY  # none for no token
    token_s: int = 600
    fields: dict[str, object] = field(default_factory=dict)
    data: dict[str, object] = field(default_factory=dict)
    hangs_up: bool = False  # during the TLS handshake


class Mistake(NamedTuple):
    """`answer` is the collector's status, and `reason` a part of the text that must name the mistake."""

    step: str
    vote: Vote
    answer: int
    reason: str


MISTAKES = {
    "show": Mistake("accepted", Vote(show="qiuz"), 400, "show is not declared"),
    "token": Mistake("accepted", Vote(signed_for="another"), 400, "for another show or viewer"),
    "format": Mistake("accepted", Vote(fields={"pos_ms": -1}), 400, "events are invalid"),
    "none": Mistake("accepted", Vote(key=""), 401, "no valid token"),
    "wrong": Mistake("accepted", Vote(key="another"), 401, "unknown key"),
    "ended": Mistake("accepted", Vote(token_s=-60), 401, "has expired"),
    "limited": Mistake("accepted", Vote(user="greedy"), 429, "exceed their limit"),
    "size": Mistake("accepted", Vote(data={"note": "x" * 300_000}), 413, "size"),
    "handshake": Mistake("accepted", Vote(hangs_up=True), 0, "TLS handshake, on collector-1"),
    "draining": Mistake("accepted", Vote(LENIENT), 503, "draining (503), on collector-2"),
    "unverified": Mistake("accepted", Vote(LENIENT, key=""), 204, "token"),
    "stray": Mistake("accepted", Vote(LENIENT, signed_for="another"), 204, "token"),
    "choice": Mistake("counted", Vote(data={"choice": "A"}), 204, "choice is not one"),
    "place": Mistake("counted", Vote(data={"place": 3}), 204, "place is not one"),
    "malformed": Mistake("counted", Vote(fields={"type": "Vote"}), 204, "malformed"),
    "poll": Mistake("counted", Vote(data={"poll": "finale"}), 204, "poll that was not opened"),
    "broadcast": Mistake("counted", Vote(show=OTHER_BROADCAST), 204, "another broadcast"),
}


class FaultyEvening(Evening):
    spec = replace(SPEC, votes_per_viewer=2)
    shows = (LARGE, SMALL, OTHER_BROADCAST)

    def collector_settings(self, name):
        return {"tokens": "required", "token_events": 1} if name == "collector-1" else {}

    def send(self, vote: Vote) -> int:
        """Returns the status of the answer."""
        server = self.collectors[vote.collector]
        if vote.hangs_up:
            _hang_up(server.settings.https_port)
            return 0
        user = vote.user or new_id()
        data = {"poll": "final", "choice": "a", **vote.data}
        body = compact([event(**{"show": vote.show, "user": user, "type": "vote", "data": data, **vote.fields})])
        claim = vote.show.encode(), (vote.signed_for or user).encode(), int(time.time()) + vote.token_s
        token = f"?t={sign_token(vote.key.encode(), *claim).decode()}" if vote.key else ""
        try:
            return server.request("POST", f"/events{token}", body).status
        except ConnectionError:  # it does not wait for the end of a body that is too large
            return 413

    @contextmanager
    def voting(self, mistake: Mistake | None = None, share: float = 0) -> Iterator[list[bool]]:
        """Send votes, of which this share has the mistake, evenly spread. Yields whether each one has failed."""
        stop, failed = Event(), []

        def send() -> None:
            due_s = time.monotonic()
            while not stop.wait(due_s - time.monotonic()):
                is_faulty = int((len(failed) + 1) * share) > int(len(failed) * share)
                answer = self.send(mistake.vote if is_faulty else Vote())
                failed.append(is_faulty and answer == mistake.answer)
                due_s = max(due_s + 1 / RATE, time.monotonic() - 1)

        (thread := Thread(target=send)).start()
        try:
            yield failed
        finally:
            stop.set()
            thread.join()

    @contextmanager
    def draining(self) -> Iterator[None]:
        file = self.collectors[LENIENT].root / "run/draining"
        file.touch()
        try:
            yield
        finally:
            file.unlink()

    @contextmanager
    def silenced(self, *parts: str) -> Iterator[None]:
        """Suspend `collector` or `shipper` of the second host, or `redis`."""
        server, shipper = self.collectors[LENIENT], self.shippers[LENIENT].processes[-1]
        processes = {"collector": server.workers(), "shipper": [shipper.pid, *lanes_of(shipper)]}
        processes["redis"] = [self.shippers[0].redis._process.pid]
        pids = [pid for part in parts for pid in processes[part]]
        try:
            for pid in pids:
                os.kill(pid, signal.SIGSTOP)
            yield
        finally:
            for pid in pids:
                os.kill(pid, signal.SIGCONT)

    def examine(self, inventory, node, pages, files) -> Health:
        """Stands in for the login of `status`. It reads the real pages, and a host without any is silent."""
        ports = {"monitoring": int(self.prometheus.url.rpartition(":")[2])}
        for collector, shipper in zip(self.collectors, self.shippers, strict=True):
            if shipper.config.parent.name == node.name:
                ports = {"collector": collector.settings.metrics_port, "shipper": shipper.metrics_port}
        requests = {
            page: ("127.0.0.1", ports[page.group], f"GET {page.path} HTTP/1.0\r\n\r\n", ANSWER_S)
            for page in pages
            if page.group in ports
        }
        answers = probe.exchange_all(requests)
        found = {page: answer for page, answer in answers.items() if answer and answer.split()[1] == "200"}
        bodies = {page: answer.partition("\r\n\r\n")[2] for page, answer in found.items()}
        return Health(node, pages=bodies) if bodies else Health(node, SILENT)


def _hang_up(port: int) -> None:
    """Send a ClientHello and the end of the connection in one packet, like a phone that has given up."""
    hello = ssl.MemoryBIO()
    with suppress(ssl.SSLWantReadError):
        ssl.create_default_context().wrap_bio(ssl.MemoryBIO(), hello, server_hostname="localhost").do_handshake()
    with socket.create_connection(("127.0.0.1", port)) as connection, suppress(ConnectionError):
        connection.sendall(hello.read(), socket.MSG_MORE)
        connection.shutdown(socket.SHUT_WR)
        connection.recv(100)
